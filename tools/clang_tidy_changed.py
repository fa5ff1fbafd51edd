#!/usr/bin/env python3
"""Runs clang-tidy on the C++ files that changed last, because all files take over 20 minutes.

    tools/clang_tidy_changed.py [--files 8]

`bazel build --config=clang-tidy //...` checks everything.
"""

import argparse
import os
import subprocess
import sys


def output_of(*command: str) -> "list[str]":
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.split()


def sources_that_changed() -> "list[str]":
    """Returns all sources, with the last changed ones first. A header counts as its source."""
    changed = output_of("git", "diff", "--name-only", "HEAD", "--", "*.cc", "*.h")
    changed += output_of("git", "log", "--format=", "--name-only", "--", "*.cc", "*.h")
    sources = dict.fromkeys(os.path.splitext(path)[0] + ".cc" for path in changed)
    return [path for path in sources if os.path.isfile(path)]


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n", maxsplit=1)[0])
    parser.add_argument("--files", type=int, default=8, help="how many files")
    files = sources_that_changed()[:parser.parse_args().files]
    # Sources that no rule compiles, such as those that need NuRaft, are left out.
    rules = output_of("bazel", "query", "--keep_going", "--noshow_progress",
                      f"kind('cc_.* rule', same_pkg_direct_rdeps(set({' '.join(files)})))")
    groups = ",".join("clang_tidy:" + path for path in files)
    return subprocess.run([
        "bazel", "build", "--config=clang", f"--output_groups={groups}",
        "--aspects=//build_defs:clang_tidy.bzl%clang_tidy_aspect", "--keep_going", "--color=no",
        "--curses=no", "--show_progress_rate_limit=20", "--", *rules], check=False).returncode


if __name__ == "__main__":
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
    sys.exit(main())
