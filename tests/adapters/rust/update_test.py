"""Makes projects by the manual of an earlier release, and updates them to the current crates."""

import os
import shutil
import sys
import tomllib
import unittest
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import releases  # noqa: E402
import toolchains  # noqa: E402
from manual_test import script_for  # noqa: E402

COMMIT = "d159e3a"
# The name of each project, and the page and the words of its commands.
PROJECTS = (("echo", "rust.md", "macros,rt-multi-thread"),
            ("with_raft_rs", "rust.md", "--features raft-rs"),
            ("servers", "openraft.md", "hawser-example-store"),
            ("servers_0_9", "openraft.md", "v0_9"))


class UpdateTest(unittest.TestCase):

    def setUp(self) -> None:
        """Makes the projects, and then replaces the crates like a `git pull` in their clone."""
        if not releases.find(COMMIT):
            self.skipTest(releases.describe_lack(COMMIT))
        self.scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, self.scratch)
        clone = f"{self.scratch}/hawser"
        self.environment = toolchains.environment_for(self.scratch)
        installed.run(["git", "archive", f"--output={clone}.tar", COMMIT, "adapters/rust", "docs"],
                      cwd=releases.ROOT)
        shutil.unpack_archive(f"{clone}.tar", clone)
        for name, page, words in PROJECTS:
            commands = installed.commands_of_manual(f"{clone}/docs/{page}", words)
            commands = commands.replace("cargo run", "") + "cargo generate-lockfile"
            installed.run(["sh", "-ec", script_for(name, commands, clone)], cwd=self.scratch,
                          env=self.environment)
        shutil.rmtree(clone)
        installed.copy_sources(clone, "adapters/rust")
        self.manifest = Path(clone, "adapters/rust/Cargo.toml")
        workspace = tomllib.loads(self.manifest.read_text(encoding="utf-8"))["workspace"]
        self.version = workspace["package"]["version"]

    def update(self, name: str) -> None:
        installed.run(["cargo", "update"], cwd=f"{self.scratch}/{name}", env=self.environment)

    def locked_versions(self, name: str) -> set[str]:
        """Returns the versions of Hawser's crates in the lock file of a project."""
        with open(f"{self.scratch}/{name}/Cargo.lock", "rb") as file:
            return {crate["version"] for crate in tomllib.load(file)["package"]
                    if crate["name"].startswith("hawser")}

    def test_projects_get_the_current_version(self) -> None:
        for name, _, _ in PROJECTS:
            with self.subTest(name):
                self.assertEqual({"0.3.0"}, self.locked_versions(name))
                self.update(name)
                self.assertEqual({self.version}, self.locked_versions(name))

    def test_incompatible_version_would_be_refused(self) -> None:
        text = self.manifest.read_text(encoding="utf-8")
        self.manifest.write_text(text.replace(f'"{self.version}"', '"0.4.0"'), encoding="utf-8")
        with self.assertRaisesRegex(AssertionError, "failed to select a version .*`hawser"):
            self.update("echo")


if __name__ == "__main__":
    installed.require("cargo", "git")
    installed.run_tests()
