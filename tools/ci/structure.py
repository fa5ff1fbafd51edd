#!/usr/bin/env python3
"""Prints how much there is to read: lines, classes and interfaces.

    tools/ci/structure.py [DIRECTORY]       (default: the source tree that contains this file)

Needs no build.
"""

import os
import sys
from typing import Dict

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import tidy_cpp  # noqa: E402
import tidy_structure  # noqa: E402
from tidy_tree import Tree  # noqa: E402

CLASSES = 10
PARTS = ["transport/", "codec/", "admin/", "adapters/", "base/"]


def print_parts(tree: Tree) -> None:
    """Prints the size of each part of the product. Lines include comments and empty lines."""
    interfaces = tidy_structure.interfaces(tree)
    print("lines of C++  classes and structs  interfaces  directory")
    for part in PARTS:
        texts = [tree.text(path) for path in tree.code("cc", "h") if path.startswith(part)]
        lines = sum(len(text.splitlines()) for text in texts)
        classes = sum(len(tidy_cpp.classes(text)) for text in texts)
        count = sum(path.startswith(part) for path, _ in interfaces)
        print(f"{lines:12}  {classes:19}  {count:10}  {part}")
    single = [entry for entry, implementations in interfaces.items() if implementations == 1]
    print(f"\ninterfaces with one implementation and no test double: {len(single)}")
    for path, name in single:
        print(f"  {name} ({path})")


def print_classes(tree: Tree) -> None:
    print("\nmethods  data members  class")
    for methods, data, path, _, name in sorted(
            tidy_structure.classes(tree), key=lambda entry: (-entry[0], -entry[1]))[:CLASSES]:
        print(f"{methods:7}  {data:12}  {name} ({path})")


def print_lines(tree: Tree) -> None:
    """Prints the lines of C++, Python and shell files, with comments and empty lines."""
    lines: Dict[bool, int] = {True: 0, False: 0}
    for path in tree.code("cc", "h", "proto", "py", "sh"):
        lines[path.startswith("tests/")] += len(tree.text(path).splitlines())
    print(f"lines of source: {lines[False]}\nlines of tests: {lines[True]}")


def main() -> None:
    here = os.path.dirname(os.path.abspath(__file__))
    tree = Tree(sys.argv[1] if len(sys.argv) > 1 else os.path.join(here, "..", ".."))
    print_parts(tree)
    print_classes(tree)
    direct = [path for path in tree.files if os.path.dirname(path) == "transport"]
    print(f"\nfiles directly in transport/: {len(direct)}")
    upward = list(tidy_structure.upward_includes(tree))
    print(f"includes of a higher layer: {len(upward)}")
    for path, line, problem in upward:
        print(f"  {path}:{line}: {problem}")
    print_lines(tree)


if __name__ == "__main__":
    main()
