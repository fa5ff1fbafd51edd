"""Builds the member for C-Raft with an installed Hawser, and runs the short forms."""

import json
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402


class LibraftTest(unittest.TestCase):
    scratch: str
    prefix: str
    member: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix, cls.member = installed.make_prefix(cls.scratch), f"{cls.scratch}/member"
        environment = {**os.environ, "PKG_CONFIG_PATH": f"{cls.prefix}/lib/pkgconfig",
                       "LD_LIBRARY_PATH": f"{cls.prefix}/lib"}
        flags = installed.run(["pkg-config", "--cflags", "--libs", "hawser-raft", "hawser-admin"],
                              env=environment)
        installed.run(["g++", "-std=c++17", "-Wall", "-I.", "tests/situations/libraft/member.cc",
                       "-o", cls.member, *flags.split()], env=environment)

    def failover(self, command: str, *arguments: str) -> None:
        print(installed.run([sys.executable, "tests/situations/failover.py", command, "libraft",
                             self.prefix, self.member, "--members=3", "--jobs=3",
                             f"--directory={self.scratch}", *arguments]))

    def test_situations(self) -> None:
        installed.run_situations(self.prefix, self.member)
        installed.run_contests("libraft", self.prefix, self.member)

    def test_soak(self) -> None:
        installed.run_soak("libraft", self.prefix, self.member)

    def test_each_fault_of_the_leader_gives_a_pause_and_loses_no_write(self) -> None:
        results = Path(self.scratch, "pauses.json")
        self.failover("pauses", "--variants=fast", "--faults=1", f"--json={results}")
        cells = json.loads(results.read_text())
        self.assertEqual([len(cell["pauses"]) for cell in cells], [1] * 6)

    def test_living_leader_stays(self) -> None:
        # An overloaded machine can stall a leader for so long that it is rightly replaced.
        self.failover("living", "resets", "follower_deaf", "--faults=10", "--attempts=4")

    def test_cluster_with_a_member_without_the_option_loses_no_write(self) -> None:
        self.failover("mixed", "kill", "--faults=1")  # One fault never counts as slower.


if __name__ == "__main__":
    installed.main("g++", "openssl", "pkg-config")
