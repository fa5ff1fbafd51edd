"""Checks and tests the Go modules of adapters/go with an installed Hawser."""

import os
import pwd
import re
import shutil
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402


def newer(needed: str) -> bool:
    """Returns true if Go is at least as new as `needed`."""
    found = re.search(r"go(\d+)\.(\d+)", installed.run(["go", "version"]))
    assert found is not None
    return tuple(map(int, found.groups())) >= tuple(map(int, needed.split(".")[:2]))


class GoTest(unittest.TestCase):
    """Runs the same steps for each module."""

    sources: str
    environment: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, scratch)
        library = os.path.join(installed.make_prefix(scratch), "lib")
        # The caches of Go are in the home directory. Without them, Go builds its own library first.
        cls.environment = {
            "HOME": pwd.getpwuid(os.getuid()).pw_dir, **os.environ, "GOTOOLCHAIN": "local",
            "PKG_CONFIG_PATH": os.path.join(library, "pkgconfig"), "LD_LIBRARY_PATH": library}
        # Go does not follow the symbolic links of Bazel.
        cls.sources = os.path.join(scratch, "go")
        for directory in ("adapters/go", "bench/hashicorp"):
            shutil.copytree(directory, os.path.join(cls.sources, directory))

    def check(self, module: str) -> None:
        directory = os.path.join(self.sources, module)
        with open(os.path.join(directory, "go.mod"), encoding="utf-8") as file:
            needed = file.read().split("\ngo ")[1].split()[0]
        if not newer(needed):
            self.skipTest(f"{module} needs Go {needed}")
        download = subprocess.run(
            ["go", "mod", "download"], cwd=directory, env=self.environment,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if download.returncode != 0:
            self.skipTest(f"Go cannot download modules: {download.stdout.strip()[-200:]}")
        # `go test` also runs the important checks of `go vet`.
        for command in (["go", "vet", "."], ["go", "test", "."]):
            installed.run(command, cwd=directory, env=self.environment)

    def test_module(self) -> None:
        self.check("adapters/go")

    def test_hashicorp(self) -> None:
        self.check("adapters/go/hashicorp")

    def test_benchmark(self) -> None:
        self.check("bench/hashicorp")


if __name__ == "__main__":
    installed.main("go", "gcc", "pkg-config")
