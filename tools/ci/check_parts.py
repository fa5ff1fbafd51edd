#!/usr/bin/env python3
"""Fails if a Bazel target belongs to no part of tools/test, or if no part runs a test.

Also fails if clang-tidy would not see a C++ file.
"""

import os
import subprocess
import sys

import parts

# The files that no C++ target has: those that need NuRaft, which nuraft_test.py checks, and the
# plugin of clang-tidy itself.
WITHOUT_TARGET = ("build_defs/skip_system_headers.cc", "examples/counter.cc",
                  "tests/adapters/nuraft/", "tests/situations/nuraft/")


def lines_of(*command: str) -> set[str]:
    return set(subprocess.run(command, check=True, stdout=subprocess.PIPE,
                              text=True).stdout.split())


def query(expression: str) -> set[str]:
    return lines_of("bazel", "query", "--noshow_progress", expression)


def union_of(selected: list[parts.Part]) -> str:
    """Returns a query for the targets of the parts."""
    union = "set()"
    for pattern in parts.patterns_of(selected):
        union += f" - {pattern[1:]}" if pattern.startswith("-") else f" + {pattern}"
    return union


def problems() -> list[str]:
    """Returns a line for each target that tools/test would not build or run."""
    covered = union_of(list(parts.PARTS))
    found = [f"{label} belongs to no part in tools/ci/parts.py"
             for label in query(f"//... - ({covered})")]
    compiling = union_of([part for part in parts.PARTS if part.compiles])
    found += [f"{label} has the tag compiles, but its part lacks compiles=True"
              for label in query(rf'attr(tags, "\bcompiles\b", tests(//...)) - ({compiling})')]
    # Patterns do not match tests that have the tag "manual".
    manual = query(r'attr(tags, "\bmanual\b", tests(//...))')
    named = lines_of("tools/vm/checks.py", "--list") | set(parts.THREADED_TESTS)
    found += [f"{label} has the tag manual, but runs neither in the virtual machine nor in tsan"
              for label in manual - named]
    found += [f"{label} runs only with sanitizers, but has a tag that excludes them"
              for label in query(r'attr(tags, "\bsanitized\b", '
                                 r'attr(tags, "\b(once|optimized)\b", tests(//...)))')]
    sources = {label[2:].replace(":", "/")
               for label in query('labels(srcs, kind("cc_.* rule", //...))')}
    found += [f"{path} is in no C++ target, so clang-tidy does not see it"
              for path in lines_of("git", "ls-files", "*.cc") - sources
              if not path.startswith(WITHOUT_TARGET)]
    return sorted(found)


def main() -> int:
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    found = problems()
    for line in found:
        print(line)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
