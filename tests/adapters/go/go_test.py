"""Checks and tests the Go modules and builds their benchmark, with an installed Hawser.

Debian's Go builds the example of docs/go.md. hashicorp/raft needs a later Go than Debian has.
"""

import os
import re
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402


class GoTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.environment = {**toolchains.go_environment(cls.prefix), "HAWSER_SELF_CHECK": "1"}
        # Go does not follow the symbolic links of Bazel.
        cls.sources = os.path.join(cls.scratch, "hawser")
        for directory in ("adapters/go", "bench/hashicorp", "tests/bench/card/go",
                          "tests/situations/hashicorp"):
            shutil.copytree(directory, os.path.join(cls.sources, directory))
        cls.later_go = toolchains.later_go(cls.environment)

    def go(self, module: str, *arguments: str) -> str:
        return installed.run([self.later_go, *arguments], cwd=os.path.join(self.sources, module),
                             env=self.environment)

    def check(self, module: str) -> None:
        self.go(module, "vet", "./...")
        output = self.go(module, "test", "-vet=off", "-count=1", "-ldflags=-w", "-v", ".")
        self.assertIn("--- PASS", output)
        self.assertNotIn("--- SKIP", output)

    def test_module(self) -> None:
        self.check("adapters/go")

    def test_hashicorp(self) -> None:
        self.check("adapters/go/hashicorp")

    def test_fast_elections_with_latest_hashicorp(self) -> None:
        # The adapter's module selects the oldest supported version, and the member's the latest.
        output = self.go("tests/situations/hashicorp", "test", "-vet=off", "-count=1",
                         "-ldflags=-w", "-v", "-run=^TestFastElection", "hawser/hashicorp")
        self.assertIn("--- PASS", output)

    def test_benchmark_builds(self) -> None:
        self.go("bench/hashicorp", "vet", ".")
        self.go("bench/hashicorp", "build", "-ldflags=-w", ".")

    def test_no_message_on_the_card_waits_for_a_timer(self) -> None:
        follower = os.path.join(self.scratch, "follower")
        self.go("tests/bench/card/go", "vet", ".")
        self.go("tests/bench/card/go", "build", "-ldflags=-w", "-o", follower, ".")
        installed.run(["tests/bench/card/sweep_program", follower], env=self.environment)

    def test_situations(self) -> None:
        member = os.path.join(self.scratch, "member")
        self.go("tests/situations/hashicorp", "vet", ".")
        self.go("tests/situations/hashicorp", "build", "-ldflags=-w", "-o", member, ".")
        installed.run_situations(self.prefix, member)
        installed.run_soak("hashicorp", self.prefix, member)
        installed.run_card_cut(self.prefix, member)
        installed.run_contests("hashicorp", self.prefix, member)

    def run_commands_of_manual(self, page: str, example: str, go: str) -> tuple[str, str]:
        """Runs the block of a page that copies an example. Returns its directory and output."""
        with open(page, encoding="utf-8") as file:
            (commands,) = [block for block in re.findall(r"\n\n((?: {4}.*\n)+)", file.read())
                           if f"examples/{example}/" in block]
        directory = os.path.join(self.scratch, example)
        os.mkdir(directory)
        # The program finds the library by itself.
        environment = {**self.environment, "LD_LIBRARY_PATH": "",
                       "PATH": f"{os.path.dirname(go)}:{installed.DEBIAN_FIRST}"}
        return directory, installed.run(
            ["sh", "-ec", commands.replace("/path/to/hawser", self.sources)],
            cwd=directory, env=environment, timeout=500)

    def test_example_runs_with_commands_of_manual_and_go_of_debian(self) -> None:
        directory, output = self.run_commands_of_manual("docs/go.md", "echo", "/usr/bin/go")
        expected = "node 2 responds hello, and has a heartbeat of term 3\n"
        self.assertIn(expected, output)
        program = os.path.join(directory, "orders")
        installed.run(["go", "build", "-ldflags=-w"], cwd=directory, env=self.environment)
        installed.check_old_library_is_named(self, program, self.scratch)
        installed.run(["go", "build", "-tags=hawser_static", "-ldflags=-w"], cwd=directory,
                      env=self.environment)
        self.assertNotIn("[libhawser", installed.run(["readelf", "-d", program]))
        self.assertIn(expected, installed.run([program], env={}, timeout=120))

    def test_three_servers_run_with_commands_of_manual(self) -> None:
        _, output = self.run_commands_of_manual("docs/hashicorp.md", "three_servers", self.later_go)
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
