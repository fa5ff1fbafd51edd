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

_FAULTS = {"kill": "`kill -9`", "freeze": "freeze", "cut": "cut"}
_WAITS = ("fast: ms, median (maximum)", "own: ms, median (maximum)")
_WAITS_AND_ERRORS = (_WAITS[0], "fast: errors", _WAITS[1], "own: errors")

_LABELS = (
    "rate with 1 client, log in memory",
    "rate with many clients, log in memory",
    "rate with 16 clients, log on disk, round trip of 1 ms",
    "rate of a snapshot",
    "bytes on the network for a request, with many clients (own transport)",
    "median ms for a round of heartbeats while entries fill 100 Mbit/s (own transport)",
    "median ms that a client at a surviving member waits after `kill -9` of the leader, with "
    "`fast_election=direct` (own transport)",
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
    kill = find(load(read, f"waits_{raft.name}").tables[0], "kill", "3", "surviving")
    return [*(_ratio(rows.get(name)) for name in ("1 client", raft.many, raft.on_disk, "snapshot")),
            _cost(*_cells(rows[raft.many], "bytes: Hawser", "bytes: own")),
            _cost(*_cells(beat, "verify, p50 ms: Hawser", "verify, p50 ms: own")),
            _cost(*(f"{float(cell.split()[0]):.0f}" for cell in _cells(kill, *_WAITS)))]


def summary(read: Read) -> str:
    """Returns the README's table of what each Raft gains and loses."""
    columns = [_summary(read, raft) for raft in _RAFTS]
    # A cell must not be broken into lines, however narrow its column is.
    return table(("", *(raft.title for raft in _RAFTS)),
                 ([label, *(cell.replace(" ", "&nbsp;") for cell in cells)]
                  for label, cells in zip(_LABELS, zip(*columns))))
