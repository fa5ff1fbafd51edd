"""Makes the tables of the five Rafts in bench/RESULTS.md and the README from stored results."""

from typing import Iterator, NamedTuple, Optional

from stored_results import Read, Row, Stored, find, first_cell, footer, load, table, whole


class _Raft(NamedTuple):
    title: str
    name: str  # In tests/situations and bench/results.
    many: str  # The workload with many clients.
    on_disk: str = "1 ms, disk, 16 clients"


_RAFTS = (
    _Raft("hashicorp/raft", "hashicorp", "64 clients", "1 ms, raft-boltdb, 16 clients"),
    _Raft("etcd", "etcd", "100 clients"),
    _Raft("openraft", "openraft", "64 clients"),
    _Raft("NuRaft", "nuraft", "16 clients"),
    _Raft("C-Raft", "libraft", "64 clients"),
)

_FAULTS = {"kill": "`kill -9`", "sigterm": "SIGTERM", "sigterm_proxies": "SIGTERM, proxies",
           "kill_proxies": "`kill -9`, proxies", "freeze": "freeze", "cut": "cut"}
_PAUSES = ("fast: ms, median (maximum)", "own: ms, median (maximum)")

_LABELS = (
    "rate with 1 client, log in memory",
    "rate with many clients, log in memory",
    "rate with 16 clients, log on disk, round trip of 1 ms",
    "rate of a snapshot",
    "bytes on the network for a request, with many clients (own transport)",
    "median ms for a round of heartbeats while entries fill 100 Mbit/s (own transport)",
    "median ms without writes after `kill -9` of the leader, with `fast_election=direct` "
    "(own transport)",
)


def _load_all(read: Read, kind: str) -> dict[_Raft, Stored]:
    return {raft: load(read, f"{kind}_{raft.name}") for raft in _RAFTS}


def _cells(row: Row, *titles: str) -> list[str]:
    return [row.get(title, "") for title in titles]


def _whole_cells(row: Row, *titles: str) -> list[str]:
    return [cell and whole(cell) for cell in _cells(row, *titles)]


def rates(read: Read) -> str:
    def cells(raft: _Raft, row: Row) -> list[str]:
        tuned = "".join(cell for title, cell in row.items() if title.startswith("ratio of "))
        return [f"{raft.title}: {first_cell(row)}",
                *_whole_cells(row, "per s: Hawser", "per s: own"), *_cells(row, "ratio", "range"),
                tuned, *_whole_cells(row, "µs: Hawser", "µs: own", "bytes: Hawser", "bytes: own"),
                *_cells(row, "short form, %")]

    results = _load_all(read, "rates")
    return table(
        ("workload", "per second: Hawser", "own", "ratio", "range of the ratio",
         "ratio of own, tuned", "median latency, µs: Hawser", "own", "bytes: Hawser", "own",
         "appends in a short form, %"),
        (cells(raft, row) for raft, result in results.items() for row in result.tables[0])
    ) + footer(*results.values())


def followers(read: Read) -> str:
    titles = ("CPU µs per entry: 2 followers", "4 followers", "ratio")
    return table(("Raft", *titles), ([raft.title, *_cells(result.tables[1][0], *titles)]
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


def _pauses_of(raft: _Raft, result: Stored) -> Iterator[list[str]]:
    for fault, words in _FAULTS.items():
        three, five = (_cells(find(result.tables[0], fault, size), *_PAUSES) for size in "35")
        yield [f"{raft.title}: {words}", *three, *five]
    if raft.name == "nuraft":
        yield ["NuRaft: freeze, `--election-ms=1000`", *_cells(result.tables[1][0], *_PAUSES),
               "-", "-"]


def pauses(read: Read) -> str:
    results = _load_all(read, "pauses")
    return table(
        ("fault of the leader", "3 members: Hawser", "own", "5 members: Hawser", "own"),
        (row for raft, result in results.items() for row in _pauses_of(raft, result))
    ) + footer(*results.values())


def _ratio(row: Optional[Row]) -> str:
    if row is None:
        return "-"
    least, most = (float(end) for end in row["range"].split(" to "))
    if least <= 1 <= most:
        return f"≈ {row['ratio']}"
    return f"**{row['ratio']}**" if most < 1 else row["ratio"]


def _cost(ours: str, own: str) -> str:
    """Returns two values of which the smaller one is better."""
    if not own:
        return "-"
    return (f"**{ours}**" if float(ours) > float(own) else ours) + f" ({own})"


def _summary(read: Read, raft: _Raft) -> list[str]:
    """Returns the cells of a Raft for _LABELS."""
    rows = {first_cell(row): row for row in load(read, f"rates_{raft.name}").tables[0]}
    beat = find(load(read, f"heartbeats_{raft.name}").tables[0], "heartbeats, 100 Mbit/s, 1 MiB")
    kill = find(load(read, f"pauses_{raft.name}").tables[0], "kill", "3")
    return [*(_ratio(rows.get(name)) for name in ("1 client", raft.many, raft.on_disk, "snapshot")),
            _cost(*_cells(rows[raft.many], "bytes: Hawser", "bytes: own")),
            _cost(*_cells(beat, "verify, p50 ms: Hawser", "verify, p50 ms: own")),
            _cost(*(f"{float(cell.split()[0]):.0f}" for cell in _cells(kill, *_PAUSES)))]


def summary(read: Read) -> str:
    """Returns the README's table of what each Raft gains and loses."""
    columns = [_summary(read, raft) for raft in _RAFTS]
    # A cell must not be broken into lines, however narrow its column is.
    return table(("", *(raft.title for raft in _RAFTS)),
                 ([label, *(cell.replace(" ", "&nbsp;") for cell in cells)]
                  for label, cells in zip(_LABELS, zip(*columns))))
