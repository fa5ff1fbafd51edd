"""Finds classes and interfaces, and has the rules of tidy.py for the direction of dependencies."""

import ast
import collections
from pathlib import PurePath
from typing import Dict, Iterator, Tuple

import tidy_cpp
import tidy_lists
from tidy_tree import Tree


def classes(tree):
    """Returns (number of methods, number of data members, path, line, name) of each class.

    Does not return the classes of tests, nor classes without methods.
    """
    return [(methods, data, path, line, name)
            for path in tree.code("cc", "h") if not path.startswith("tests/")
            for name, line, methods, data in tidy_cpp.classes(tree.text(path)) if methods]


def interfaces(tree) -> Dict[Tuple[str, str], int]:
    """Returns the number of direct implementations, also in tests, by (path, name) of interface.

    Interfaces with the same name in different scopes share their implementations.
    """
    found = [(path, *entry) for path in tree.code("cc", "h")
             for entry in tidy_cpp.inheritance(tree.text(path))]
    derived = collections.Counter(base for _, _, bases, _ in found for base in bases)
    return {(path, name): derived[name] for path, name, _, pure in found
            if pure and not path.startswith(("tests/", "bench/"))}


def _layer(path):
    """Returns the number of the layer that contains the file, or None. The highest layer is 0."""
    matches = [(len(prefix), number) for number, prefixes in enumerate(tidy_lists.LAYERS)
               for prefix in prefixes if path.startswith(prefix)]
    return max(matches)[1] if matches else None


def upward_includes(tree):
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
