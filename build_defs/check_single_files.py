#!/usr/bin/env python3
"""Checks that each source compiles by itself, as an action of single_files.bzl.

    check_single_files.py STAMP SOURCE... -- CLANG FLAG...

Creates STAMP if no source lacks an include. Reading headers takes most of the time, so similar
sources share precompiled headers. Each of these sources includes them, but perhaps later, so a
header of the project that lacks an include can escape.
"""

import functools
import os
import re
import subprocess
import sys
import tempfile
from typing import Iterator

# Precompiling takes longer than it saves for fewer sources.
SIMILAR_SOURCES_MIN = 3
# Headers that work in any order. Those of C libraries can need a macro or extern "C".
SELF_CONTAINED = re.compile(r'"(.*\.h)"|<(\w+|(?:google|grpcpp)/.*\.h)>')


@functools.cache
def direct_includes(path: str) -> list[str]:
    """Returns the self-contained headers that a file includes without a condition."""
    found = []
    # A header's guard is no condition.
    depth = -1 if path.endswith(".h") else 0
    with open(path, encoding="utf-8") as file:
        for directive, rest in re.findall(r"(?m)^\s*#\s*(if|endif|include) *(.*)", file.read()):
            depth += {"if": 1, "endif": -1, "include": 0}[directive]
            if directive == "include" and depth <= 0 and (name := SELF_CONTAINED.match(rest)):
                found.append(name[1] or name[2])
    return found


def all_includes(source: str, roots: list[str]) -> set[str]:
    """Returns the headers that a source includes, also through headers below `roots`."""
    found: set[str] = set()
    paths = [source]
    while paths:
        for name in set(direct_includes(paths.pop())) - found:
            found.add(name)
            paths += filter(os.path.isfile, (os.path.join(root, name) for root in roots))
    return found


def similar_sources(includes: dict[str, set[str]]) -> Iterator[tuple[list[str], set[str]]]:
    """Divides sources into groups, and yields each with the headers that are worth precompiling."""
    def group_of(header: str) -> tuple[list[str], set[str]]:
        group = [source for source in left if header in includes[source]]
        return group, set.intersection(*(includes[source] for source in group))

    left = list(includes)
    while True:
        headers = sorted({header for source in left for header in includes[source]})
        groups = [each for each in map(group_of, headers) if len(each[0]) >= SIMILAR_SOURCES_MIN]
        if not groups:
            break
        # Long lists of headers tend to have the slow ones.
        group, common = max(groups, key=lambda each: len(each[0]) * len(each[1]) ** 2)
        yield group, common
        left = [source for source in left if source not in group]
    yield left, set()


def compiles(*command: str) -> bool:
    return subprocess.run(command, check=False).returncode == 0


def check(sources: list[str], common: set[str], compiler: list[str]) -> bool:
    """Returns whether all sources compile. Each of them includes the headers in `common`."""
    with tempfile.TemporaryDirectory() as scratch:
        if common:
            with open(f"{scratch}/common.h", "w", encoding="utf-8") as file:
                for name in sorted(common):
                    print(f'#include "{name}"', file=file)
            if not compiles(*compiler, "-xc++-header", file.name, "-o", f"{scratch}/common.pch"):
                return False
            compiler = [*compiler, "-include-pch", f"{scratch}/common.pch"]
        return all([compiles(*compiler, "-fsyntax-only", source) for source in sources])


def main() -> int:
    end = sys.argv.index("--")
    stamp, *sources = sys.argv[1:end]
    compiler = [*sys.argv[end + 1:], "-w", "-fpch-instantiate-templates"]
    roots = [root for flag, root in zip(compiler, compiler[1:]) if flag == "-iquote"]
    groups = similar_sources({source: all_includes(source, roots) for source in sources})
    if not all([check(group, common, compiler) for group, common in groups]):
        print("Each file must compile without the files that are joined with it.", file=sys.stderr)
        return 1
    with open(stamp, "w", encoding="utf-8"):
        return 0


if __name__ == "__main__":
    sys.exit(main())
