"""Runs the tests of the Go modules with an installed Hawser."""

import os
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

PROGRAMS = os.path.abspath("tests/adapters/go/programs")


class GoTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.environment = {**toolchains.environment_for(installed.make_prefix(cls.scratch)),
                           "HAWSER_SELF_CHECK": "1",
                           "HAWSER_LEASE_RULES": os.path.abspath("tests/lease/rules.txt"),
                           "HAWSER_DIGEST": installed.digest_of("adapters/go")}

    def check(self, program: str, *arguments: str) -> None:
        output = installed.run([f"{PROGRAMS}/{program}", "-test.v", "-test.timeout=10m",
                                *arguments], cwd=self.scratch, env=self.environment)
        self.assertIn("--- PASS", output)
        self.assertNotIn("--- SKIP", output)

    def test_module(self) -> None:
        self.check("module_test")

    def test_hashicorp(self) -> None:
        self.check("hashicorp_test")

    def test_fast_elections_with_latest_hashicorp(self) -> None:
        self.check("latest_hashicorp_test", "-test.run=^TestFastElection")

    def test_no_message_on_the_card_waits_for_a_timer(self) -> None:
        installed.run(["tests/bench/card/sweep_program", f"{PROGRAMS}/follower"],
                      env=self.environment)


if __name__ == "__main__":
    installed.main("pkg-config")
