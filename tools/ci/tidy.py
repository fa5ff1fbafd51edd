#!/usr/bin/env python3
"""Checks the project rules in tidy_rules.py.

    tools/ci/tidy.py [DIRECTORY]       (default: the source tree that contains this file)

Prints a line "path:line: rule: problem" for each finding, and exits with status 1 if there are any.
Reads the files that git tracks or would add. Without git, reads all files except build outputs.
"""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import tidy_rules  # noqa: E402
from tidy_tree import Tree  # noqa: E402


def findings(root):
    """Returns (rule, path, line number, problem) for each finding in the tree."""
    tree = Tree(root)
    return [(rule.__name__, path, line, what)
            for rule in tidy_rules.ALL for path, line, what in rule(tree)]


def main():
    here = os.path.dirname(os.path.abspath(__file__))
    root = sys.argv[1] if len(sys.argv) > 1 else os.path.join(here, "..", "..")
    found = findings(root)
    for rule, path, line, what in found:
        print(f"{path}:{line}: {rule}: {what}")
    print(f"tidy: {len(tidy_rules.ALL)} rules, {len(found)} findings", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
