#!/usr/bin/env python3
"""Tests that hawser-bench --check names the cause of each failure on soft-RoCE."""

import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
import fabric_check  # noqa: E402

CASES = """
for fault in byte drop; do PLANTED=$fault both $fault; finish $fault; done
start memory 1 2 64; finish memory
both partner
until grep -q 'cut 1:' output || [[ ! -e /proc/${pids[1]} ]]; do sleep 0.1; done
kill ${pids[2]}; finish partner
ip rule add pref 1 ipproto tcp lookup local  # TCP avoids the wire, so only RDMA is blocked.
rdma_wire mute 1; both blocked; finish blocked
"""


class FabricFaultsTest(fabric_check.FabricCheck):

    def test_each_failure_has_its_cause(self) -> None:
        self.run_cases(CASES)
        for case, code, cause in (
                ("byte", 3, "entry 40 has a changed byte"),
                ("drop", 3, "have neither arrived nor been reported as lost"),
                ("memory", 2, "can lock 0.06 MiB.*\n.*ulimit -l"),
                ("partner", 2, "the command on the other machine has ended"),
                ("blocked", 2, "TCP works, but RDMA does not connect.*\n.*UDP port 4791")):
            with self.subTest(case):
                self.assertRegex(self.report(case, code), f"^.*{cause}")


if __name__ == "__main__":
    unittest.main()
