#!/usr/bin/env python3
"""Copies public headers, and the headers of this project that they include, into a directory.

build_defs/packaging.bzl runs this program. A header is copied to hawser/<its path in this tree>.
Includes are changed to this path, so that they never find a file of the application instead.
"""

import argparse
import os
import re
import sys

_INCLUDE = re.compile(r'^([ \t]*#[ \t]*include[ \t]*)"([^"]+)"', re.MULTILINE)
# Libraries whose headers are included with quotes. Generated code does that since protobuf 22.
_LIBRARIES = ("absl/", "google/protobuf/")


class Headers:
    """The headers of this project by the path that includes use."""

    def __init__(self, files, generated, tree):
        self._files = {}
        for file in files:
            path = file
            for prefix in (generated, tree):
                if prefix and path.startswith(prefix + "/"):
                    path = path[len(prefix) + 1:]
            self._files[path] = file
        self._text = {}

    def path_of(self, file):
        return next(path for path, known in self._files.items() if known == file)

    def text(self, path):
        if path not in self._text:
            with open(self._files[path], encoding="utf-8") as file:
                self._text[path] = file.read()
        return self._text[path]

    def reachable(self, roots):
        """Returns the roots and the headers that they include directly or indirectly."""
        found, waiting = set(), list(roots)
        while waiting:
            path = waiting.pop()
            if path in found:
                continue
            found.add(path)
            for match in _INCLUDE.finditer(self.text(path)):
                if match[2] in self._files:
                    waiting.append(match[2])
                elif not match[2].startswith(_LIBRARIES):
                    sys.exit(f"{path} includes {match[2]}, which is not a header of any target")
        return found

    def rewritten(self, path):
        def named(match):
            if match[2] in self._files:
                return f'{match[1]}"hawser/{match[2]}"'
            return match[0]
        return _INCLUDE.sub(named, self.text(path))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--out", required=True)
    parser.add_argument("--generated", required=True, help="the directory of generated headers")
    parser.add_argument("--tree", default="", help="the directory of this tree")
    for name in ("--root", "--elsewhere", "--header"):
        parser.add_argument(name, action="append", default=[])
    arguments = parser.parse_args()
    headers = Headers(arguments.header, arguments.generated, arguments.tree)
    elsewhere = headers.reachable(headers.path_of(file) for file in arguments.elsewhere)
    mine = headers.reachable(headers.path_of(file) for file in arguments.root) - elsewhere
    for path in sorted(mine):
        out = os.path.join(arguments.out, "hawser", path)
        os.makedirs(os.path.dirname(out), exist_ok=True)
        with open(out, "w", encoding="utf-8") as file:
            file.write(headers.rewritten(path))


if __name__ == "__main__":
    sys.exit(main())
