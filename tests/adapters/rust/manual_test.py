"""Runs the commands of the manual for Rust in a new package, without a lock file or a build."""

import os
import shutil
import sys
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

# The address of the repository in the manual. Debian 12's Cargo cannot fetch from git.
GIT = "--git https://example.com/hawser.git"
CRATES = {"hawser": "hawser", "hawser-openraft": "hawser-openraft",
          "hawser-example-store": "example-store"}


def script_for(name: str, commands: str, sources: str) -> str:
    """Returns a script that runs the commands in a new package, with the crates of `sources`."""
    for crate, directory in CRATES.items():
        commands = commands.replace(f"{crate} {GIT}",
                                    f"{crate} --path /path/to/hawser/adapters/rust/{directory}")
    return f"cargo new --vcs none {name}\ncd {name}\n{commands}".replace("/path/to/hawser", sources)


class ManualTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        # The packages share the builds of their common dependencies.
        cls.environment = {**toolchains.environment_for(installed.make_prefix(cls.scratch)),
                           "CARGO_TARGET_DIR": f"{cls.scratch}/target",
                           "CARGO_PROFILE_DEV_DEBUG": "0", "CARGO_INCREMENTAL": "0"}
        cls.sources = os.path.join(cls.scratch, "hawser")
        installed.copy_sources(cls.sources, "adapters/rust")

    def run_in_new_package(self, name: str, commands: str) -> str:
        return installed.run(["sh", "-ec", script_for(name, commands, self.sources)],
                             cwd=self.scratch, env=self.environment)

    def test_example_of_hawser_runs(self) -> None:
        commands = installed.commands_of_manual("docs/code/rust.md", "macros,rt-multi-thread")
        commands += "cp /path/to/hawser/adapters/rust/hawser/examples/echo.rs src/main.rs\n"
        self.assertIn("node 2 responds hello\n",
                      self.run_in_new_package("echo", commands + "cargo run"))

    def test_three_servers_of_openraft_run(self) -> None:
        for name, words in (("servers", "hawser-example-store"), ("servers_0_9", "v0_9")):
            with self.subTest(name):
                commands = installed.commands_of_manual("docs/code/openraft.md", words)
                self.assertIn("server 3 has applied all entries\n",
                              self.run_in_new_package(name, commands))


if __name__ == "__main__":
    installed.main("cargo", "gcc", "pkg-config")
