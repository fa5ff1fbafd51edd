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

    def test_example_runs_with_commands_of_manual_and_go_of_debian(self) -> None:
        directory, output = self.run_commands_of_manual("docs/code/go.md", "echo", "/usr/bin/go")
        expected = "node 2 responds hello, and has a heartbeat of term 3\n"
        self.assertIn(expected, output)
        program = os.path.join(directory, "orders")
        installed.run(["go", "build", "-tags=hawser_static", "-ldflags=-w"], cwd=directory,
                      env=self.environment)
        self.assertNotIn("[libhawser", installed.run(["readelf", "-d", program]))
        self.assertIn(expected, installed.run([program], env={}, timeout=120))

    def test_three_servers_run_with_commands_of_manual(self) -> None:
        _, output = self.run_commands_of_manual("docs/code/hashicorp.md", "three_servers",
                                                self.later_go)
        self.assertIn("server 3 has applied 100 entries\n", output)


if __name__ == "__main__":
    installed.main("go", "gcc", "pkg-config")
