#!/usr/bin/env python3
"""Tests that hawser-bench --check passes on soft-RoCE, and the watch of 20 ms on real verbs."""

import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
import fabric_check  # noqa: E402

# The watch is off for soft-RoCE, so the devices get other names and the vendor of a card.
CASES = """
for port in 0 1; do rdma dev set rxe$port name nic$port; done
PLANTED=vendor both healthy; finish healthy
"""


class FabricCheckTest(fabric_check.FabricCheck):

    def test_watch_notices_the_cuts_and_the_check_passes(self) -> None:
        # With --icount, the load of the host causes no false alarms.
        self.run_cases(CASES, "--accel=tcg", "--cpus=1", "--icount")
        report = self.report("healthy", 0)
        self.assertRegex(report, "(?s)^PASSED.*locked memory: 8192 KiB.*nic0: .*nic1: ")
        self.assertNotRegex(report, "rehearsal|back to back.*was busy")
        self.assertRegex(report, r"\d+ x .*the card has confirmed nothing for 20 ms")
        self.assertRegex(report, "rdma_silent_ms=20 (suits|does not suit) this fabric")
        self.assertIn("Messages reported as lost: 0.", report)


if __name__ == "__main__":
    unittest.main()
