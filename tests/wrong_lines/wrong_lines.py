#!/usr/bin/env python3
"""Measures how many wrong lines the tests notice.

    git worktree add --detach /tmp/copy
    tests/wrong_lines/wrong_lines.py /tmp/copy --seed 1 --count 60

Plants mistakes in random lines of a copy of the source tree, and builds all of them at once. The
environment variable HAWSER_WRONG_LINE turns one on. A first run finds out which test reaches which
mistake. Then each mistake runs with the tests that reach it, fast ones first, until one fails.

Needs root, because each test gets a network of its own. Takes about an hour on two cores. Somebody
must judge what was missed: some mistakes have no effect that a user could notice.
"""

import argparse
import collections
import concurrent.futures
import glob
import os
import random
import re
import subprocess
import sys
import tempfile
import time
import typing
from dataclasses import dataclass, field

# The product without what only real RDMA devices run.
DIRECTORIES = ("adapters/c", "adapters/libraft", "admin", "codec", "raftpb", "transport")
LEFT_OUT = ("transport/link/rdma/verbs.cc",)
PER_FILE_MAX = 2
# A test that takes longer without a mistake is left out.
TEST_SECONDS_MAX = 120
# The configuration in which tools/test runs most tests. Its tests also compile fastest.
BUILD = ["bazel", "build", "--config=asan-ubsan", "--define=joined=no", "--keep_going",
         "--color=no", "--curses=no", "--"]
# As in .bazelrc.
ASAN_OPTIONS = "allow_user_poisoning=0:detect_stack_use_after_return=1:strict_string_checks=1"

IS_WRONG = "hawser_wrong_line({})"
# Begins each changed file.
HEAD = """\
#pragma clang diagnostic ignored "-Weverything"
#include <cstdio>
#include <cstdlib>
extern "C" __attribute__((weak)) bool hawser_wrong_line(int number) {
  static const char* const wrong = std::getenv("HAWSER_WRONG_LINE");
  static const int wrong_number = wrong == nullptr ? 0 : std::atoi(wrong);
  static const char* const reached = std::getenv("HAWSER_REACHED_LINES");
  static bool seen[1000];
  if (reached != nullptr && !seen[number]) {
    seen[number] = true;
    char path[256];
    std::snprintf(path, sizeof(path), "%s/%d", reached, number);
    if (FILE* file = std::fopen(path, "w")) std::fclose(file);
  }
  return number == wrong_number;
}
"""


@dataclass
class Mistake:
    """A wrong line."""
    path: str
    line: int  # In the original file, starting at 1.
    kind: str
    before: str
    after: str  # With {} for the number.
    number: int = 0
    tests: "list[str]" = field(default_factory=list)  # That reach the line.
    noticed: str = ""


def left_out(line: str) -> "str | None":
    """Returns the line with a condition before its statement, or None."""
    match = re.fullmatch(
        r"(\s+)((?:[\w\[\]]+(?:\.|->|::))*\w+\(.*\);|(?:\+\+|--)[\w.>\-]+;"
        r"|[\w.>\-\[\]]+ (?:[-+|&]?=) .*;)", line)
    if match is None or line.count("(") != line.count(")"):
        return None
    if re.match(r"\s+(HAWSER_|static_assert|throw|default|case|delete|return|assert)", line):
        return None
    return f"{match[1]}if (!{IS_WRONG}) {match[2]}"


def negated(line: str) -> "str | None":
    """Returns the line with its condition reversed, or None."""
    match = re.match(r"\s*(?:} else )?if \(", line)
    if match is None:
        return None
    depth, end = 1, match.end()
    while end < len(line) and depth > 0:
        depth += {"(": 1, ")": -1}.get(line[end], 0)
        end += 1
    condition = line[match.end():end - 1]
    if depth > 0 or ";" in condition or re.search(r"[^=!<>]=[^=]", condition):
        return None
    return f"{line[:match.end()]}{IS_WRONG} != static_cast<bool>({condition}){line[end - 1:]}"


def other_result(line: str) -> "str | None":
    """Returns the line with the opposite result, or None."""
    match = re.fullmatch(r"(\s+return )(.*);", line)
    if match is None or "?" in line or "{" in line:
        return None
    if match[2] not in ("true", "false") and not re.search(r" (==|!=|&&|\|\||<=?|>=?) ", match[2]):
        return None
    return f"{match[1]}{IS_WRONG} != ({match[2]});"


def other_constant(line: str) -> "str | None":
    """Returns the line with a number that is larger by one, or None."""
    if re.search(r"constexpr|static|case |[{\"'#]|//|template", line) or not line.endswith(";"):
        return None
    match = re.search(r"(?<= )([1-9]\d*)(?=[ ;),])", line)
    if match is None:
        return None
    return f"{line[:match.start()]}({match[1]} + {IS_WRONG}){line[match.end():]}"


KINDS = {"left out": left_out, "condition reversed": negated, "opposite result": other_result,
         "off by one": other_constant}


def mistakes_in(root: str, path: str) -> "list[Mistake]":
    with open(os.path.join(root, path), encoding="utf-8") as file:
        lines = file.read().split("\n")
    found = []
    for i in range(1, len(lines)):
        # A statement starts after the end of another one.
        before = lines[i - 1].split("//")[0].rstrip()
        if not lines[i].startswith("  ") or (before and before[-1] not in ";{}:"):
            continue
        for kind, change in KINDS.items():
            after = change(lines[i])
            if after is not None:
                found.append(Mistake(path, i + 1, kind, lines[i].strip(), after))
    return found


def choose(root: str, seed: int, count: int) -> "list[Mistake]":
    """Returns random mistakes, always the same ones for a seed and a source tree."""
    paths = sorted(os.path.relpath(path, root) for directory in DIRECTORIES
                   for path in glob.glob(f"{root}/{directory}/**/*.cc", recursive=True))
    candidates = [mistake for path in paths if path not in LEFT_OUT
                  for mistake in mistakes_in(root, path)]
    random.Random(seed).shuffle(candidates)
    chosen: "list[Mistake]" = []
    in_file: "collections.Counter[str]" = collections.Counter()
    for mistake in candidates:
        same = any(other.path == mistake.path and other.line == mistake.line for other in chosen)
        if len(chosen) < count and not same and in_file[mistake.path] < PER_FILE_MAX:
            in_file[mistake.path] += 1
            mistake.number = len(chosen) + 1
            chosen.append(mistake)
    return chosen


def restore(root: str) -> None:
    subprocess.run(["git", "-C", root, "checkout", "--quiet", "."], check=True)


def write(root: str, mistakes: "list[Mistake]") -> None:
    """Writes the files with these mistakes, and restores all others."""
    restore(root)
    for path in {mistake.path for mistake in mistakes}:
        with open(os.path.join(root, path), encoding="utf-8") as file:
            lines = file.read().split("\n")
        for mistake in mistakes:
            if mistake.path == path:
                lines[mistake.line - 1] = mistake.after.replace("{}", str(mistake.number), 1)
        with open(os.path.join(root, path), "w", encoding="utf-8") as file:
            file.write(HEAD + "\n".join(lines))


def build(root: str, mistakes: "list[Mistake]", tests: "list[str]") -> "list[Mistake]":
    """Builds the tests. Returns the mistakes that can be compiled."""
    while True:
        write(root, mistakes)
        done = subprocess.run(BUILD + tests, cwd=root, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode == 0:
            return mistakes
        errors = {(match[1], int(match[2]) - HEAD.count("\n")) for match in
                  re.finditer(r"^(\S+\.cc):(\d+):\d+: error", done.stdout, re.MULTILINE)}
        left = [mistake for mistake in mistakes if (mistake.path, mistake.line) not in errors]
        if len(left) == len(mistakes):
            sys.exit(done.stdout[-5000:])
        print(f"{len(mistakes) - len(left)} mistakes cannot be compiled", flush=True)
        mistakes = left


def run(root: str, test: str, seconds: float, **environment: str) -> "str | None":
    """Runs a test in a network of its own. Returns how it has failed, or None."""
    package, name = test[2:].split(":")
    program = f"{root}/out/bin/{package}/{name}"
    with tempfile.TemporaryDirectory(prefix="hawser-wrong-") as scratch:
        command = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                   "sh", "-c", 'ip link set lo up; exec "$0"', program]
        try:
            done = subprocess.run(
                command, cwd=f"{program}.runfiles/hawser", timeout=seconds, check=False,
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL,
                env={**os.environ, "TEST_TMPDIR": scratch, "TEST_SRCDIR": f"{program}.runfiles",
                     "TEST_WORKSPACE": "hawser", "ASAN_OPTIONS": ASAN_OPTIONS, **environment})
        except subprocess.TimeoutExpired:
            return "hangs"
        return None if done.returncode == 0 else "fails" if done.returncode == 1 else "aborts"


Reached = typing.Dict[str, typing.Tuple[float, typing.Set[int]]]


def find_reached(root: str, tests: "list[str]", workers: int) -> Reached:
    """Returns the time of each test that passes, and the mistakes that it reaches."""
    def reach(test: str) -> "tuple[float, set[int]] | None":
        with tempfile.TemporaryDirectory(prefix="hawser-reached-") as reached:
            began = time.monotonic()
            failed = run(root, test, TEST_SECONDS_MAX, HAWSER_REACHED_LINES=reached)
            if failed is not None:
                print(f"left out: {test} {failed} without a mistake", flush=True)
                return None
            return time.monotonic() - began, {int(number) for number in os.listdir(reached)}
    with concurrent.futures.ThreadPoolExecutor(workers) as pool:
        results = zip(tests, pool.map(reach, tests))
        return {test: result for test, result in results if result is not None}


def try_mistake(root: str, mistake: Mistake, seconds: "dict[str, float]") -> None:
    """Runs the tests that reach the mistake until one fails that passes without it."""
    began = time.monotonic()
    for test in sorted(mistake.tests, key=lambda test: seconds[test]):
        limit = 4 * seconds[test] + 20
        failed = run(root, test, limit, HAWSER_WRONG_LINE=str(mistake.number))
        if failed is not None and run(root, test, limit) is None:
            mistake.noticed = f"{test} {failed}"
            break
    result = mistake.noticed or f"**missed** by {len(mistake.tests)} tests"
    print(f"| {mistake.number} | {mistake.path}:{mistake.line} | {mistake.kind} | "
          f"`{mistake.before}` | {result} | {time.monotonic() - began:.0f} s |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n", maxsplit=1)[0])
    parser.add_argument("copy", help="a copy of the source tree, whose files are changed")
    parser.add_argument("--seed", type=int, default=1, help="chooses the lines")
    parser.add_argument("--count", type=int, default=60, help="how many mistakes")
    parser.add_argument("--workers", type=int, default=os.cpu_count(), help="tests at a time")
    parser.add_argument("--list", action="store_true", help="only list the mistakes")
    arguments = parser.parse_args()
    root = os.path.abspath(arguments.copy)
    if os.path.abspath(__file__).startswith(root + os.sep):
        parser.error("COPY must be another directory, because its changes are lost")
    restore(root)
    mistakes = choose(root, arguments.seed, arguments.count)
    if arguments.list:
        for mistake in mistakes:
            print(f"{mistake.path}:{mistake.line}: {mistake.kind}: {mistake.before}")
        return
    query = ('tests(//tests/...) except attr(tags, "once|optimized|manual|block-network",'
             " //tests/...) except //tests/packaging/... except //tests/fuzz/...")
    tests = subprocess.run(["bazel", "query", query], cwd=root, text=True, check=True,
                           stdout=subprocess.PIPE).stdout.split()
    mistakes = build(root, mistakes, tests)
    reached = find_reached(root, tests, arguments.workers)
    seconds = {test: time for test, (time, _) in reached.items()}
    for mistake in mistakes:
        mistake.tests = [test for test, (_, found) in reached.items() if mistake.number in found]
    print("| number | line | mistake | code | result | time |")
    print("|--:|---|---|---|---|--:|", flush=True)
    with concurrent.futures.ThreadPoolExecutor(arguments.workers) as pool:
        list(pool.map(lambda mistake: try_mistake(root, mistake, seconds), mistakes))
    noticed = sum(1 for mistake in mistakes if mistake.noticed)
    print(f"noticed: {noticed} of {len(mistakes)}")


if __name__ == "__main__":
    main()
