"""Makes the README's sentences about performance from stored results.

A sentence either sorts its subjects by their results, or raises ValueError if a new result
contradicts its words.
"""

from typing import Sequence

from reference_features import added_bytes
from reference_rafts import RAFTS, Gain, gain, needless_elections, wait
from stored_results import FIRST, Read, caveat, find, first_cell, load, rounded, systems, whole

# C-Raft's lowest and highest gain from RDMA with one client, in three runs on one processor model.
_C_RAFT_SEEN = (3.2, 5.2)
# A gain does not come from RDMA if gRPC reaches this share of RDMA's rate.
_SHARE_WITHOUT_RDMA = 0.75


def _require(is_true: bool, claim: str) -> None:
    if not is_true:
        raise ValueError(f"the stored results contradict the README's claim that {claim}; "
                         "correct tools/ci/reference_headlines.py and bench/RESULTS.md")


def _span(*gains: Gain) -> str:
    """Returns the range that encloses all gains, with two decimals only if it is close to 1."""
    low, high = min(each.low for each in gains), max(each.high for each in gains)
    digits = 1 if low >= 1.2 else 2
    return f"{low:.{digits}f} to {high:.{digits}f}"


def _gains(read: Read, clients: str, link: str) -> dict[str, Gain]:
    """Returns the gain of each Raft with two members, by its title."""
    gains = {}
    for name, title in reversed(RAFTS.items()):
        found = gain(load(read, f"rates_{name}").tables[0], f"2 members, {clients}", link)
        if not found:
            raise ValueError(f"rates_{name} has no ratio for {clients} over {link}; "
                             f"run bench/rerun.py rates_{name}")
        gains[title] = found
    return gains


def _subject(names: Sequence[str], verb: str) -> str:
    if len(names) == 1:
        return f"{names[0]} {verb}s"
    return f"{', '.join(names[:-1])} and {names[-1]} {verb}"


def _verdicts(gains: dict[str, Gain]) -> str:
    """Returns clauses that name the Rafts that gain, those that lose, and the others."""
    winners = [name for name, each in gains.items() if each.is_resolved and each.low > 1]
    losers = [name for name, each in gains.items() if each.is_resolved and each.high < 1]
    ties = [name for name, each in gains.items() if not each.is_resolved]
    clauses = [f"{_subject(names, 'commit')} {_span(*map(gains.__getitem__, names))} times as fast"
               for names in (winners, losers) if names]
    if ties:
        subject = "the others show" if clauses and len(ties) > 1 else _subject(ties, "show")
        clauses.append(f"{subject} no measurable difference")
    return ", and ".join(clauses)


def machine(read: Read) -> str:
    results = [load(read, name) for name in (FIRST, "card", "codec", "waits_hashicorp",
                                             *(f"rates_{raft}" for raft in RAFTS))]
    return (f"These results come from {systems(*results)}. Other machines can differ widely.\n"
            + caveat(*results))


def one_client(read: Read) -> str:
    over_rdma, over_grpc = (_gains(read, "1 client", link) for link in ("RDMA", "gRPC"))
    c_raft = over_rdma.pop("C-Raft")
    lowest, highest = _C_RAFT_SEEN
    _require(c_raft.is_resolved and c_raft.low >= 1.5 and c_raft.high >= lowest * 0.75,
             f"C-Raft gains about {lowest} to {highest} times from RDMA with one client")
    _require(over_grpc["C-Raft"].high < _SHARE_WITHOUT_RDMA * c_raft.low,
             "C-Raft's gain with one client comes from RDMA")
    commit_us = rounded(find(load(read, "card").tables[0], "both nodes poll")["p50 us"])
    return (
        "**RDMA helps a single client.** On the emulated card with `rdma_spin_us_max=500`, which "
        "is not the default,\n"
        f"C-Raft commits about {min(lowest, c_raft.middle):.0f} to "
        f"{max(highest, c_raft.middle):.0f} times as fast, depending on the machine.\n"
        f"{_verdicts(over_rdma)}.\n"
        f"With one client over gRPC, {_verdicts(over_grpc)}.\n"
        f"Without a Raft library, a commit on the emulated card takes {commit_us} µs if the nodes "
        "poll instead of sleeping (`spin_us=200`).\n")


def many_clients(read: Read) -> str:
    over_rdma, over_grpc = (_gains(read, "64 clients", link) for link in ("RDMA", "gRPC"))
    rdma, grpc = over_rdma.pop("C-Raft"), over_grpc.pop("C-Raft")
    _require(grpc.is_resolved and grpc.low > 1 and grpc.middle - 1 > (rdma.middle - 1) / 2,
             "C-Raft has most of its gain with 64 clients over gRPC too")
    return (
        f"**Batching helps C-Raft with 64 clients.** It commits {_span(grpc)} times as fast over "
        f"gRPC and {_span(rdma)} over RDMA, so most of that gain is not RDMA's.\n"
        f"Over gRPC, {_verdicts(over_grpc)}.\nOver RDMA, {_verdicts(over_rdma)}.\n")


def _factors(read: Read, start: str, baseline: str, verdict: str) -> list[Gain]:
    """Returns by how much Hawser is "better" or "worse" in resolved rows of the first table."""
    rows = [row for row in load(read, FIRST).tables[0] if first_cell(row).startswith(start)
            and row["which is"] == baseline and row["Hawser is"] != "not resolved"]
    _require(bool(rows) and all(row["Hawser is"].endswith(verdict) for row in rows),
             f"Hawser is {verdict} than {baseline} in {start}")
    ranges = (map(float, row["range"].split("-")) for row in rows)
    return [Gain(low, high, True) for low, high in ranges]


def codec(read: Read) -> str:
    ours, etcd = added_bytes(read, "hawser"), added_bytes(read, "msgapp_v2")
    _require(ours < etcd, "the codec saves bytes")
    rate = _factors(read, "entries per second on 100 Mbit/s", "etcd's formats", "better")[0]
    return (
        f"**The codec helps on a slow network.** It adds {ours:g} bytes to an append of 64 bytes, "
        f"where etcd's format adds {etcd:g}.\n"
        "The messages of a batch also share a frame header of 16 bytes.\n"
        f"At 100 Mbit/s, Hawser sends {rate.middle:.1f} times as many such "
        "appends. Larger ones gain less.\n")


def elections(read: Read) -> str:
    result = load(read, "waits_hashicorp")
    fast, tuned, fast_frozen, tuned_frozen = (
        float(wait(result, fault, variant).split()[0])
        for fault in ("kill", "freeze") for variant in ("fast", "tuned"))
    _require(fast < tuned, "fast elections shorten the pause after a crash")
    return (
        "**Fast elections help after a crash.** With `fast_election=direct`, which "
        "[needs a network without proxies](docs/elections.md#assumptions),\n"
        f"hashicorp/raft's writes pause for {whole(fast)} ms in the median, "
        f"against {whole(tuned)} ms over the stock transport with tuned timers.\nIf the leader "
        f"freezes instead, they pause for {whole(fast_frozen)} ms, against "
        f"{whole(tuned_frozen)} ms.\nWith the tuned timers, {needless_elections(result, 'tuned')} "
        f"brief outages cause a needless election, against {needless_elections(result, 'fast')} "
        "over Hawser.\n")


def cost(read: Read) -> str:
    factors = _factors(read, "CPU us per entry", "plain TCP", "worse")
    return (f"**The cost is CPU time.** Over gRPC, a small entry can need {_span(*factors)} times "
            "as much as over plain TCP.\n")


def results(read: Read) -> str:
    """Returns the list of results, and the machine from which they come."""
    items = (each(read).rstrip().replace("\n", "\n  ")
             for each in (one_client, many_clients, codec, elections, cost))
    return "".join(f"- {item}\n" for item in items) + f"\n{machine(read)}"
