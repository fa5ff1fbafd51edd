"""Makes the tables of the five Rafts in bench/RESULTS.md and the README from stored results."""

from typing import Iterator, NamedTuple

from stored_results import (Read, Row, Stored, find, first_cell, footer, load, rounded, table,
                            tenths, whole)


class _Raft(NamedTuple):
    title: str
    name: str  # In tests/situations and bench/results.


_RAFTS = (_Raft("hashicorp/raft", "hashicorp"), _Raft("etcd", "etcd"),
          _Raft("openraft", "openraft"), _Raft("NuRaft", "nuraft"), _Raft("C-Raft", "libraft"))
# The rates of these Rafts with a single client are stored apart, so that they are quick to repeat.
_WITH_SINGLE = ("hashicorp", "etcd")

_FAULTS = {"kill": "`kill -9`", "freeze": "freeze", "cut": "cut"}
_WAITS = ("fast: ms, median (maximum)", "own: ms, median (maximum)")
_WAITS_AND_ERRORS = (_WAITS[0], "fast: errors", _WAITS[1], "own: errors")


def _load_all(read: Read, kind: str) -> dict[_Raft, Stored]:
    return {raft: load(read, f"{kind}_{raft.name}") for raft in _RAFTS}


def _cells(row: Row, *titles: str) -> list[str]:
    return [row.get(title, "") for title in titles]


def _rounded_cells(row: Row, *titles: str) -> list[str]:
    return [cell and rounded(cell).removesuffix(".0") for cell in _cells(row, *titles)]


def _ratio_with_range(row: Row, ratio: str, ends: str) -> str:
    return tenths(f"{row[ratio]} ({row[ends]})")


def rates(read: Read) -> str:
    def cells(raft: _Raft, row: Row) -> list[str]:
        tuned = "".join(cell for title, cell in row.items() if title.startswith("ratio of "))
        return [f"{raft.title}: {first_cell(row)}",
                *_rounded_cells(row, "per s: Hawser", "per s: own"),
                _ratio_with_range(row, "ratio", "range"), tenths(tuned),
                *_rounded_cells(row, "µs: Hawser", "µs: own", "bytes: Hawser", "bytes: own")]

    results = [(raft, load(read, f"{kind}_{raft.name}")) for raft in _RAFTS
               for kind in ("single", "rates") if kind == "rates" or raft.name in _WITH_SINGLE]
    return table(
        ("workload", "per second: Hawser", "own", "ratio (range)", "ratio of own, tuned",
         "median latency, µs: Hawser", "own", "bytes: Hawser", "own"),
        (cells(raft, row) for raft, result in results for row in result.tables[0])
    ) + footer(*(result for _, result in results))


def over_card(read: Read) -> str:
    def cells(raft: _Raft, row: Row) -> list[str]:
        sleeps = [row[f"sleeps: {link}"] for link in ("own", "gRPC", "RDMA")]
        return [f"{raft.title}: {first_cell(row)}", rounded(row["per s: own"]),
                *(_ratio_with_range(row, f"ratio of {link}", f"range of {link}")
                  for link in ("gRPC", "RDMA")), *map(tenths, sleeps)]

    results = _load_all(read, "card")
    return table(
        ("workload", "commits/s, own transport", "ratio (range): gRPC", "RDMA",
         "sleeps for a commit: own", "gRPC", "RDMA"),
        (cells(raft, row) for raft, result in results.items() for rows in result.tables
         for row in rows)) + footer(*results.values())


def followers(read: Read) -> str:
    titles = ("CPU µs per entry: 2 followers", "4 followers", "ratio")
    return table(("Raft", *titles), (
        [raft.title, *map(tenths, _cells(result.tables[1][0], *titles))]
        for raft, result in _load_all(read, "rates").items()))


def heartbeats(read: Read) -> str:
    titles = ("Mbit/s: Hawser", "Mbit/s: own", "PING, ms: p50", "longest", "verify, p50 ms: Hawser",
              "verify, p50 ms: own", "p99 ms: Hawser", "p99 ms: own")
    results = _load_all(read, "heartbeats")
    return table(
        ("Raft, link and load", *("own" if title.endswith("own") else title for title in titles)),
        ([first_cell(row).replace("heartbeats,", f"{raft.title}:"), *_cells(row, *titles)]
         for raft, result in results.items() for row in result.tables[0])
    ) + footer(*results.values())


def _waits_of(raft: _Raft, result: Stored) -> Iterator[list[str]]:
    def cells(rows: list[Row], fault: str) -> list[str]:
        return [cell for member in ("surviving", "failed")
                for cell in _cells(find(rows, fault, "3", member), *_WAITS_AND_ERRORS)]

    for fault, words in _FAULTS.items():
        yield [f"{raft.title}: {words}", *cells(result.tables[0], fault)]
    if raft.name == "nuraft":
        yield ["NuRaft: cut, `--election-ms=1000`", *cells(result.tables[1], "cut")]


def waits(read: Read) -> str:
    results = _load_all(read, "waits")
    return table(
        ("fault of the leader", "at a surviving member: Hawser", "errors", "own", "errors",
         "at the failed member: Hawser", "errors", "own", "errors"),
        (row for raft, result in results.items() for row in _waits_of(raft, result))
    ) + footer(*results.values())


def pauses(read: Read) -> str:
    """Returns the README's table of how long clients wait after kill -9 of the leader."""
    rows = [find(result.tables[0], "kill", "3", "surviving")
            for result in _load_all(read, "waits").values()]

    def medians(title: str) -> list[str]:
        return [whole(f"{float(row[title].split()[0]):.2g}") for row in rows]

    return table(
        ("a client's wait after `kill -9` of the leader, ms", *(raft.title for raft in _RAFTS)),
        (["over the Raft's own transport", *medians(_WAITS[1])],
         ["over Hawser, with `fast_election=direct`", *medians(_WAITS[0])]))
