"""Runs the commands of the manual for Go in a new directory, with empty caches.

Debian's Go builds the example of docs/go.md. hashicorp/raft needs a later Go than Debian has.
"""

import os
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402


class ManualTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        environment = toolchains.go_environment(installed.make_prefix(cls.scratch))
        cls.later_go = toolchains.later_go(environment)
        cls.environment = {**environment, "GOCACHE": f"{cls.scratch}/cache",
                           "GOMODCACHE": f"{cls.scratch}/modules", "GOFLAGS": "-modcacherw"}
        cls.sources = os.path.join(cls.scratch, "hawser")
        installed.copy_sources(cls.sources, "adapters/go")

    def run_commands_of_manual(self, page: str, example: str, go: str) -> tuple[str, str]:
        """Runs the block of a page that copies an example. Returns its directory and output."""
        commands = installed.commands_of_manual(page, f"examples/{example}/")
        directory = os.path.join(self.scratch, example)
        os.mkdir(directory)
        # The program finds the library by itself.
        environment = {**self.environment, "LD_LIBRARY_PATH": "",
                       "PATH": f"{os.path.dirname(go)}:{installed.DEBIAN_FIRST}"}
        return directory, installed.run(
            ["sh", "-ec", commands.replace("/path/to/hawser", self.sources)],
            cwd=directory, env=environment, timeout=1200)

    def check_library_of_version_0_2_1_is_named(self, program: str) -> None:
        """That version has hawser_start_content, but not hawser_confirm_loss."""
        directory = os.path.join(self.scratch, "version_0_2_1")
        os.mkdir(directory)
        installed.run(["gcc", "-shared", "-fPIC", "-Dhawser_wake=hawser_start_content",
                       "tests/packaging/version_0_1/library.c", "-o",
                       f"{directory}/libhawser_c.so.0.1"])
        with self.assertRaisesRegex(AssertionError, "is too old for this package"):
            installed.run([program], env={"LD_LIBRARY_PATH": directory}, timeout=120)

    def test_example_runs_with_commands_of_manual_and_go_of_debian(self) -> None:
        directory, output = self.run_commands_of_manual("docs/code/go.md", "echo", "/usr/bin/go")
        expected = "node 2 responds hello, and has a heartbeat of term 3\n"
        self.assertIn(expected, output)
        program = os.path.join(directory, "orders")
        installed.run(["go", "build", "-ldflags=-w"], cwd=directory, env=self.environment)
        installed.check_old_library_is_named(self, program, self.scratch)
        self.check_library_of_version_0_2_1_is_named(program)
        installed.run(["go", "build", "-tags=hawser_static", "-ldflags=-w"], cwd=directory,
                      env=self.environment)
        self.assertNotIn("[libhawser", installed.run(["readelf", "-d", program]))
        self.assertIn(expected, installed.run([program], env={}, timeout=120))

    def test_three_servers_run_with_commands_of_manual(self) -> None:
        _, output = self.run_commands_of_manual("docs/code/hashicorp.md", "three_servers",
                                                self.later_go)
        self.assertIn("server 3 has applied 100 entries\n", output)

    def test_old_header_is_named(self) -> None:
        # Go's build cache does not notice another header, but it does notice another directory.
        module = shutil.copytree("adapters/go", os.path.join(self.scratch, "with_old_header"))
        # The directory of a package comes first in the search for headers. This one is as good as
        # that of version 0.1, because it lacks names that the package uses.
        os.makedirs(f"{module}/hawser/adapters/c")
        with open(f"{module}/hawser/adapters/c/hawser.h", "w", encoding="utf-8") as file:
            file.write("enum { HAWSER_MESSAGE = 1 };\n")
        for go in ("go", self.later_go):
            with self.assertRaisesRegex(AssertionError, "the installed Hawser is too old"):
                installed.run([go, "build"], cwd=module, env=self.environment)


if __name__ == "__main__":
    installed.main("go", "gcc", "pkg-config")
