#!/usr/bin/env python3
"""Runs clang-tidy on the C++ files that have changed, because all files take over 20 minutes.

    tools/ci/clang_tidy_changed.py [--since origin/main] [--files 8] [--files_max 24]

Checks all sources that differ from a commit, and at least a number of those that changed last.
`bazel build --config=clang-tidy //...` checks everything.
"""

import argparse
import os
import subprocess
import sys


def output_of(*command: str, check: bool = True) -> "list[str]":
    return subprocess.run(command, check=check, stdout=subprocess.PIPE, text=True).stdout.split()


def sources_of(*git_arguments: str) -> "list[str]":
    """Returns the sources that a command of git lists. A header counts as its source."""
    changed = output_of("git", *git_arguments, "--", "*.cc", "*.h")
    sources = dict.fromkeys(os.path.splitext(path)[0] + ".cc" for path in changed)
    return [path for path in sources if os.path.isfile(path)]


def sources_to_check(since: str, at_least: int) -> "list[str]":
    # A source tree need not have the commit.
    base = output_of("git", "rev-parse", "--quiet", "--verify", since, check=False)
    base = output_of("git", "merge-base", "HEAD", *base, check=False) if base else []
    files = sources_of("diff", "--name-only", *(base or ["HEAD"]))
    files += sources_of("ls-files", "--others", "--exclude-standard")
    last = [path for path in sources_of("log", "--format=", "--name-only") if path not in files]
    return files + last[:max(at_least - len(files), 0)]


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n", maxsplit=1)[0])
    parser.add_argument("--since", default="origin/main", help="the commit to compare with")
    parser.add_argument("--files", type=int, default=8, help="how many files at least")
    parser.add_argument("--files_max", type=int, default=24, help="how many files at most")
    arguments = parser.parse_args()
    files = sources_to_check(arguments.since, arguments.files)
    files, left_out = files[:arguments.files_max], files[arguments.files_max:]
    if left_out:
        print("clang-tidy leaves out (see --files_max)", *left_out)
    print("clang-tidy checks", *files, flush=True)
    # Sources that no rule compiles, such as those that need NuRaft, are left out.
    query = subprocess.run(
        ["bazel", "query", "--keep_going", "--noshow_progress",
         f"kind('cc_.* rule', same_pkg_direct_rdeps(set({' '.join(files)})))"],
        check=False, stdout=subprocess.PIPE, text=True)
    # The exit code is 3 if Bazel does not know a file, such as one that only CMake compiles.
    if query.returncode not in (0, 3):
        return query.returncode
    rules = query.stdout.split()
    groups = ",".join("clang_tidy:" + path for path in files)
    return subprocess.run([
        "bazel", "build", "--config=clang", "--define=joined=no", f"--output_groups={groups}",
        "--aspects=//build_defs:clang_tidy.bzl%clang_tidy_aspect", "--keep_going", "--color=no",
        "--curses=no", "--show_progress_rate_limit=20", "--", *rules], check=False).returncode


if __name__ == "__main__":
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    sys.exit(main())
