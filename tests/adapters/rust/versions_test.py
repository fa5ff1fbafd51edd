"""Runs the tests of hawser-openraft in its own workspace, and with openraft 0.9."""

import os
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

VERSIONS = "tests/adapters/rust/versions"


class VersionsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.environment = toolchains.cargo_environment(installed.make_prefix(scratch))
        cls.sources = os.path.join(scratch, "hawser")
        installed.copy_sources(cls.sources, "adapters/rust", "examples/many_groups", "tests/lease",
                               "tests/situations", VERSIONS)

    def expect_tests_to_pass(self, directory: str, *options: str) -> None:
        workspace = os.path.join(self.sources, directory)
        with toolchains.cargo_target(workspace, self.environment):
            output = installed.run(["cargo", "test", *options], cwd=workspace, env=self.environment)
        self.assertRegex(output, r"test result: ok\. [1-9]")

    def test_own_workspace(self) -> None:
        self.expect_tests_to_pass("adapters/rust", "--locked", "--package=hawser-openraft")

    def test_0_9(self) -> None:
        self.expect_tests_to_pass(VERSIONS, "--package=with-openraft-0-9")


if __name__ == "__main__":
    installed.main("cargo", "gcc", "pkg-config")
