"""The rules of tidy.py for the direction of dependencies. See tidy_rules.py."""

import ast
from pathlib import PurePath
from typing import Iterator, Tuple

import tidy_lists
from tidy_tree import Tree


def _layer(path):
    """Returns the number of the layer that contains the file, or None. The highest layer is 0."""
    matches = [(len(prefix), number) for number, prefixes in enumerate(tidy_lists.LAYERS)
               for prefix in prefixes if path.startswith(prefix)]
    return max(matches)[1] if matches else None


def upward_includes(tree):
    """Bazel's visibility cannot separate the layers that share a package, such as transport/."""
    for path in tree.code("cc", "h"):
        layer = _layer(path)
        if layer is None:
            continue
        for number, included in tree.includes(path):
            other = _layer(included)
            if other is not None and other < layer:
                yield path, number, f"includes {included}, which is in a higher layer"


def _imports(code: str) -> Iterator[Tuple[int, str]]:
    """Yields (line number, module) for each import of a Python file."""
    for node in ast.walk(ast.parse(code)):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.lineno, node.module


def imports_of_benchmarks(tree: Tree) -> Iterator[Tuple[str, int, str]]:
    paths = tree.code("py")
    of_ci = {PurePath(path).stem for path in paths if path.startswith("tools/ci/")}
    for path in (path for path in paths if path.startswith("bench/")):
        for number, module in _imports(tree.text(path)):
            if module in of_ci or f"{module}.".startswith(("tools.", "ci.")):
                yield path, number, f"imports {module}; bench/ must not depend on tools/ci"
