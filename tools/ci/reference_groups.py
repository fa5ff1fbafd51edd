"""Makes the tables about many groups in bench/RESULTS.md and the README from stored results."""

from stored_results import Read, find, footer, load, table, whole

_GROUPS = ("1000", "10000", "100000")
_PEERS = ("2", "12", "120")

# The rows that the example prints, and those of the manual.
_RAFT_RS = {
    "commits/s": "commits/s",
    "CPU time of all nodes for a commit, µs": "CPU time of all nodes for a commit, µs",
    "CPU time of all nodes while idle, ms/s": "CPU time of all nodes while idle, ms/s",
    "from kill -9 until each group has committed a write, ms":
        "from `kill -9` until each group has committed a write, ms",
}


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


def raft_rs(read: Read) -> str:
    results = [load(read, f"raft_rs_{groups}") for groups in _GROUPS]
    rows = []
    for name, words in _RAFT_RS.items():
        found = [find(result.tables[0], name) for result in results]
        rows.append([words, *(f"{_rounded(row['Hawser'])} / {_rounded(row['gRPC'])}"
                              for row in found)])
    rates = [find(result.tables[0], "commits/s") for result in results]
    rows.insert(1, ["ratio of the commits/s within a round: median (range)",
                    *(f"{float(row['Hawser / gRPC']):.2f} ("
                      + " to ".join(dict.fromkeys(f"{float(end):.2f}"
                                                  for end in row["range"].split(" to "))) + ")"
                      for row in rates)])
    return table(("Hawser / gRPC", *(f"{whole(groups)} groups" for groups in _GROUPS)),
                 rows) + footer(*results)


def summary(read: Read) -> str:
    """Returns the README's table of raft-rs."""
    rows = load(read, "raft_rs_10000").tables[0]
    return table(
        ("10,000 groups of raft-rs on three nodes", "Hawser", "a gRPC stream with batches"),
        ([words, *(_rounded(find(rows, name)[network]) for network in ("Hawser", "gRPC"))]
         for name, words in _RAFT_RS.items()))
