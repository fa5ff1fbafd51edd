"""Makes the tables about many groups in bench/RESULTS.md and the README from stored results."""

from stored_results import Read, Row, find, first_cell, footer, load, table, whole

_GROUPS = ("1000", "10000", "100000")
_PEERS = ("2", "12", "120")


def _rounded(number: str) -> str:
    """Returns a number with three significant digits."""
    value = float(f"{float(number):.3g}")
    return whole(value) if value >= 100 else f"{value:.1f}"


def costs(read: Read) -> str:
    dead_peer, election = (load(read, f"groups_{case}") for case in ("dead_peer", "election"))
    rows = []
    for row in dead_peer.tables[0]:
        burst = find(election.tables[0], row["groups"], row["peers"])
        rows.append([whole(row["groups"]), row["peers"], row["bytes of a heartbeat"],
                     row["event loop, % of a core"], row["ratio"], whole(burst["refused"]),
                     whole(burst["ms until all responses"]),
                     f"{burst['MiB before']}, {burst['at the peak']}, {burst['afterwards']}"])
    return table(
        ("groups", "peers", "bytes of a heartbeat", "event loop, % of a core",
         "with a dead peer / without", "all groups elect: refused", "ms until all responses",
         "MiB before, at the peak, 10 s later"), rows) + footer(dead_peer, election)


def churn(read: Read) -> str:
    result = load(read, "groups_churn")
    return table(
        ("peers of 1,000 groups", "bytes of a heartbeat", "after 20,000 groups have come and gone"),
        ([row["peers"], row["bytes of a heartbeat"], row["after 20 generations"]]
         for row in result.tables[0])) + footer(result)


def overload(read: Read) -> str:
    result = load(read, "groups_overload")
    return table(
        ("groups", "2 peers: capacity", "when four times that is offered", "12 peers: capacity",
         "four times", "120 peers: capacity", "four times"),
        ([whole(groups), *(find(result.tables[0], groups, peers)[title] for peers in _PEERS
                           for title in ("capacity, million/s", "delivered"))]
         for groups in _GROUPS)) + footer(result)


def _label(row: Row) -> str:
    return first_cell(row).replace("kill -9", "`kill -9`")


def _both(row: Row) -> list[str]:
    return [_rounded(row["Hawser"]), _rounded(row["gRPC"])]


def _ratio_with_range(row: Row) -> str:
    least, most = (f"{float(end):.2f}" for end in row["range"].split(" to "))
    ends = least if least == most else f"{least} to {most}"
    return f"{float(row['Hawser / gRPC']):.2f} ({ends})"


def raft_rs(read: Read) -> str:
    results = [load(read, f"raft_rs_{groups}") for groups in _GROUPS]

    def rows_named(name: str) -> list[Row]:
        return [find(result.tables[0], name) for result in results]

    rows = [[_label(row), *(" / ".join(_both(each)) for each in rows_named(first_cell(row)))]
            for row in results[0].tables[0]]
    rows.insert(1, ["ratio of the commits/s within a round: median (range)",
                    *map(_ratio_with_range, rows_named("commits/s"))])
    return table(("Hawser / gRPC", *(f"{whole(groups)} groups" for groups in _GROUPS)),
                 rows) + footer(*results)


def summary(read: Read) -> str:
    """Returns the README's table of raft-rs."""
    return table(
        ("10,000 groups of raft-rs on three nodes", "Hawser", "a gRPC stream with batches"),
        ([_label(row), *_both(row)] for row in load(read, "raft_rs_10000").tables[0]))
