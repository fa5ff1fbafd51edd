"""Compares what an entry costs in the installed libraries with the table of this directory.

With --write, replaces the table. Each table holds for one kind of processor, compiler and C
library. Without a table for this machine, the test prints the counts and is skipped.

A leader and two followers run in turns, on a frozen clock, so that each run executes the same
instructions. Callgrind counts instructions, indirect branches, atomics, clock reads, system calls
and allocations for each entry of 64 bytes, including the work of libraries such as OpenSSL.
callgrind.py lists the system calls that count, and the code that is left out.

A row such as c/16x16/leader names the variant, the appends in flight, the entries in each, and the
member that is counted. The members of the variants use:

- c++: Transport::Poll, over gRPC on loopback
- thread, other_thread: the event loop's own thread; the leader sends from a callback, or from
  another thread
- tls, card: Poll, with TLS or over the emulated RDMA card, whose own code is not counted
- card_thread, card_tls: the card, and a leader that sends from another thread, or encrypted frames
- shared, card_shared: Poll in LoopMode::kShared, over gRPC or the card; the leader sends between
  two calls
- c, c_turn: the C interface with hawser_borrow, or with hawser_turn as Go and Rust do
- network: RaftNetwork over gRPC; the counts include making and freeing the port's messages
- groups: RaftGroups with 1,000 groups on two threads, otherwise as network; it must send bundles

The rows of groups are not in the table. They must stay below LIMITS.
"""

import os
import platform
import re
import sys
import tempfile
import unittest
from pathlib import Path

import callgrind
from callgrind import COLUMNS, Dump, Table

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
from driver.certificates import Authority  # noqa: E402

TOLERANCE = 0.01
# Where the linker puts the code changes the count by a page or two.
PAGES_MAX = 24
# An entry is two appends and their responses at the leader, and one of each at a follower.
LIMITS = {
    "groups/256x1/leader": {"instructions": 6450, "atomics": 30.2, "mallocs": 5.5},
    "groups/256x1/follower": {"instructions": 2550, "atomics": 9, "mallocs": 3.3},
}
WRITE = "bazel run --config=opt //tests/costs:costs_test -- --write"


def name_of_table() -> str:
    """Returns a name with the processor, the compiler of the library, and the C library."""
    comment = installed.run(["readelf", "-p", ".comment", f"{installed.BUILT}/libhawser.so"])
    compiler = re.search(r"clang version \d+", comment) or re.search(r"GCC: .*\) \d+", comment)
    words = compiler[0].lower().replace(":", "").split() if compiler else ["unknown", ""]
    return f"{platform.machine()}_{words[0]}{words[-1]}_{''.join(platform.libc_ver())}.txt"


def measure() -> list[Dump]:
    program = os.path.abspath("tests/costs/lockstep")
    with installed.temporary_installation() as (scratch, prefix):
        authority = Authority(Path(scratch))
        for node in (1, 2, 3):
            authority.issue(Path(scratch, str(node)), node, "127.0.0.1")
        environment = {"PATH": os.environ["PATH"], "LD_LIBRARY_PATH": f"{prefix}/lib"}
        dumps = []
        for variant in ("card", "card_thread", "card_tls", "card_shared"):
            card = {"LD_PRELOAD": os.path.abspath("tools/card/libhawser_card.so"),
                    "HAWSER_CARD": tempfile.mkdtemp(dir=scratch)}
            dumps += callgrind.count(program, variant, scratch, {**environment, **card})
        for variant in ("c++", "c", "c_turn", "thread", "other_thread", "tls", "shared",
                        "network", "groups"):
            dumps += callgrind.count(program, variant, scratch, environment)
        return dumps


def rows_of(dumps: list[Dump]) -> Table:
    return {dump.name: dump.row for dump in dumps}


def without_limited(table: Table) -> Table:
    return {name: row for name, row in table.items() if name not in LIMITS}


def excesses(measured: Table) -> list[str]:
    return [f"{name}: {column} {count:g} > {limits[column]:g}" for name, limits in LIMITS.items()
            for column, count in zip(COLUMNS, measured[name], strict=True)
            if count > limits.get(column, count)]


def text_of(table: Table) -> str:
    rows = [("", COLUMNS), *((name, [f"{count:g}" for count in table[name]])
                             for name in sorted(table))]
    return "".join(f"{name:28}{''.join(f'{cell:>13}' for cell in cells)}\n" for name, cells in rows)


def table_of(text: str) -> Table:
    return {name: list(map(float, cells)) for name, *cells in map(str.split, text.splitlines()[1:])}


def differences(stored: Table, measured: Table) -> list[str]:
    found = [f"{name}: only in one table" for name in stored.keys() ^ measured.keys()]
    for name in stored.keys() & measured.keys():
        found += [f"{name}: {column} {was:g} -> {now:g}"
                  for column, was, now in zip(COLUMNS, stored[name], measured[name], strict=True)
                  if abs(now - was) > TOLERANCE * was]
    return sorted(found)


class CostsTest(unittest.TestCase):
    maxDiff = None

    def test_costs_are_those_of_the_table(self) -> None:
        dumps = measure()
        path, measured = Path("tests/costs", name_of_table()), rows_of(dumps)
        pages = next(dump.pages for dump in dumps if dump.name == "c++/1x1/follower")
        print(f"{text_of(measured)}pages of code in a follower's turn: {pages}")
        if not path.exists():
            self.skipTest(f"no table of costs for {path.stem}; this writes one: {WRITE}")
        self.assertEqual([], excesses(measured), "If the change is intended, raise LIMITS")
        self.assertEqual([], differences(table_of(path.read_text()), without_limited(measured)),
                         f"If the change is intended, commit the result of: {WRITE}")
        self.assertLessEqual(pages, PAGES_MAX, "mark new functions of the turn ABSL_ATTRIBUTE_HOT")

    def test_debian_12_has_a_table(self) -> None:
        self.assertTrue(Path("tests/costs/x86_64_gcc12_glibc2.36.txt").exists())

    def test_gains_losses_and_missing_rows_are_differences(self) -> None:
        stored = table_of(text_of({"a": [1000, 100, 10, 2, 3, 0]}))
        self.assertEqual([], differences(stored, {"a": [1009, 99.5, 10, 2, 3, 0]}))
        self.assertEqual(
            ["a: indirect 100 -> 98", "a: instructions 1000 -> 1011", "a: mallocs 0 -> 0.001"],
            differences(stored, {"a": [1011, 98, 10, 2, 3, 0.001]}))
        self.assertEqual(["a: only in one table"], differences(stored, {}))


if __name__ == "__main__":
    if sys.argv[1:] == ["--write"]:
        tree = Path(os.environ["BUILD_WORKSPACE_DIRECTORY"])
        text = text_of(without_limited(rows_of(measure())))
        (tree / "tests/costs" / name_of_table()).write_text(text)
    else:
        installed.main("openssl", "readelf", "valgrind")
