"""Reads the source tree for the rules of tidy.py."""

import os
import re
import subprocess
from collections.abc import Iterator

_NOT_TEXT = ("tests/golden/", "tests/fuzz/corpus/", "bench/results/", ".git/", "out/", ".cache/")


class Tree:
    """The text files of a source tree. Paths are relative to the root of the tree."""

    def __init__(self, root: str) -> None:
        self.root = root
        self.files: dict[str, str] = {}
        for path in self._list():
            if path.startswith(_NOT_TEXT) or os.path.islink(os.path.join(root, path)):
                continue
            try:
                with open(os.path.join(root, path), encoding="utf-8") as file:
                    self.files[path] = file.read()
            except (UnicodeDecodeError, FileNotFoundError, IsADirectoryError):
                continue

    def _list(self) -> list[str]:
        if os.path.exists(os.path.join(self.root, ".git")):
            return subprocess.run(
                ["git", "-c", "safe.directory=*", "ls-files", "--cached", "--others",
                 "--exclude-standard"],
                cwd=self.root, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
        found = []
        for directory, _, names in os.walk(self.root):
            found += [os.path.relpath(os.path.join(directory, name), self.root) for name in names]
        return sorted(found)

    def text(self, path: str) -> str:
        return self.files[path]

    def code(self, *kinds: str) -> list[str]:
        """Returns the paths of source files of these kinds, or of all kinds if none is given."""
        return [path for path in self.files if self._kind(path) in (kinds or
                ("cc", "h", "proto", "py", "bzl", "build", "sh"))]

    def markdown(self) -> list[str]:
        return [path for path in self.files if path.endswith(".md")]

    def build_files(self) -> list[str]:
        return self.code("build")

    def includes(self, path: str) -> Iterator[tuple[int, str]]:
        """Yields (line number, included path) for each #include."""
        for number, line in enumerate(self.text(path).splitlines(), 1):
            match = re.match(r'\s*#\s*include\s*[<"]([^>"]+)[>"]', line)
            if match:
                yield number, match[1]

    def _kind(self, path: str) -> str:
        name = os.path.basename(path)
        if name in ("BUILD.bazel", "BUILD", "WORKSPACE") or name.endswith(".BUILD"):
            return "build" if name.startswith("BUILD") else "bzl"
        extension = os.path.splitext(name)[1]
        if extension:
            return extension[1:]
        first = self.files[path].split("\n", 1)[0]
        if not first.startswith("#!"):
            return ""
        return "py" if "python" in first else "sh"
