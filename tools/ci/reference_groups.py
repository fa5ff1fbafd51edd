"""Makes the tables about many groups in bench/RESULTS.md from stored results."""

from stored_results import Read, Row, find, first_cell, footer, load, rounded, table, tenths, whole

_GROUPS = ("1000", "10000", "100000")
_PEERS = ("2", "12", "120")


def costs(read: Read) -> str:
    dead_peer, election = (load(read, f"groups_{case}") for case in ("dead_peer", "election"))
    rows = []
    for row in dead_peer.tables[0]:
        burst = find(election.tables[0], row["groups"], row["peers"])
        rows.append([whole(row["groups"]), row["peers"], row["bytes of a heartbeat"],
                     tenths(row["event loop, % of a core"]), tenths(row["ratio"]),
                     whole(burst["refused"]),
                     whole(burst["ms until all responses"]),
                     ", ".join(whole(burst[title])
                               for title in ("MiB before", "at the peak", "afterwards"))])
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
        ([whole(groups), *(tenths(find(result.tables[0], groups, peers)[title])
                           for peers in _PEERS for title in ("capacity, million/s", "delivered"))]
         for groups in _GROUPS)) + footer(result)


def _label(row: Row) -> str:
    return first_cell(row).replace("kill -9", "`kill -9`")


def _both(row: Row) -> list[str]:
    return [rounded(row["Hawser"]), rounded(row["gRPC"])]


def _ratio_with_range(row: Row) -> str:
    least, most = tenths(row["range"]).split(" to ")
    return f"{tenths(row['Hawser / gRPC'])} ({least if least == most else f'{least} to {most}'})"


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
