"""Runs the tests and the examples of the crates with an installed Hawser."""

import os
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

PROGRAMS = os.path.abspath("tests/adapters/rust/programs")


class RustTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.environment = {**toolchains.environment_for(installed.make_prefix(cls.scratch)),
                           "HAWSER_SELF_CHECK": "1", "MANY_GROUPS": f"{PROGRAMS}/many-groups",
                           "HAWSER_DIGEST": installed.digest_of("adapters/rust")}

    def output_of(self, program: str, *arguments: str, timeout: float = 120) -> str:
        return installed.run([os.path.join(PROGRAMS, program), *arguments], cwd=self.scratch,
                             env=self.environment, timeout=timeout)

    def test_crates(self) -> None:
        names = sorted(os.listdir(f"{PROGRAMS}/tests"))
        self.assertLessEqual(
            {"batch", "hawser_openraft_units", "network", "program", "random_program"},
            {name.rpartition("-")[0] for name in names})
        outputs = []
        for name in names:
            with self.subTest(name):
                outputs.append(self.output_of(f"tests/{name}", timeout=900))
                self.assertIn("test result: ok.", outputs[-1])
        self.assertRegex("".join(outputs), r"test result: ok\. [1-9]")

    def test_example_of_hawser(self) -> None:
        self.assertIn("node 2 responds hello\n", self.output_of("echo"))
        self.assertIn("node 2 responds hello\n", self.output_of("shared_port"))

    def test_example_of_openraft(self) -> None:
        self.assertIn("server 3 has applied all entries\n", self.output_of("three_servers"))

    def test_no_message_on_the_card_waits_for_a_timer(self) -> None:
        installed.run(["tests/bench/card/sweep_program", f"{PROGRAMS}/card-follower"],
                      env=self.environment)


if __name__ == "__main__":
    installed.main("gcc", "pkg-config")
