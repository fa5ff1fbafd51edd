"""Makes the README's two tables about performance from stored results.

tests/tidy/references_test.py compares the sentences around them with the same results.
"""

import os

from reference_rafts import LINKS, RAFTS, Gain, gain
from stored_results import FIRST, Read, caveat, first_cell, load, systems, table, whole

CLIENTS = ("1 client", "64 clients")
_VERDICTS = {"better": "faster", "worse": "slower", "not resolved": "within the noise"}


def raft_gain(read: Read, name: str, workload: str, link: str) -> Gain:
    found = gain(load(read, name).tables[0], workload, link)
    if not found:
        raise ValueError(f"{name} has no ratio for {workload} over {link}; "
                         f"run bench/rerun.py {name}")
    return found


def rafts(read: Read) -> str:
    """Returns the commit rates of three members, relative to the stock transport."""
    def cell(found: Gain) -> str:
        return f"{found.middle:.1f}" if found.is_resolved else f"({found.middle:.1f})"

    rows = [(title, f"rates_{raft}", "") for raft, title in reversed(RAFTS.items())]
    rows += [(f"{RAFTS[raft]}, 0.1 ms per sync", f"syncs_{raft}", "sync of 0.1 ms, ")
             for raft in ("libraft", "nuraft")]
    columns = [(link, clients) for link in reversed(LINKS) for clients in CLIENTS]
    return table(
        ("", *(f"{link}, {clients}" for link, clients in columns)),
        ([title, *(cell(raft_gain(read, name, start + clients, link)) for link, clients in columns)]
         for title, name, start in rows))


def _first(read: Read, end: str, baseline: str) -> list[str]:
    """Returns the cells for the row of tools/benchmark whose name has this end.

    They show only the ratio. On a virtual machine, the times of two runs can differ by half.
    """
    for row in load(read, FIRST).tables[0]:
        _, _, _, compared_with, verdict, *_ = row.values()
        if first_cell(row).endswith(end) and compared_with == baseline:
            for old, new in _VERDICTS.items():
                verdict = verdict.replace(old, new)
            return [verdict, baseline]
    raise ValueError(f"{FIRST} has no row {end}; run bench/rerun.py {FIRST}")


def _commits(read: Read) -> list[list[str]]:
    """Returns the rows for the commits of three members with TLS."""
    rows = (list(row.values()) for row in load(read, FIRST).tables[0])
    return [[name.replace(" in us", ""), *_first(read, name, baseline)]
            for name, _, _, baseline, *_ in rows if ", TLS, " in name]


def _fallback(read: Read) -> list[str]:
    """Returns the cells for the median pauses and the losses of all Rafts."""
    rows = [load(read, f"fallback_{raft}").tables[0][0] for raft in RAFTS]
    pauses = [float(row["median pause, ms"]) for row in rows]
    span = " to ".join(dict.fromkeys(map(whole, (min(pauses), max(pauses)))))
    cuts, lost = (sum(int(row[title]) for row in rows) for title in ("cuts", "lost messages"))
    return [f"{span} ms; {lost} messages lost in {cuts} cuts", ""]


def transport(read: Read) -> str:
    """Returns the figures of RDMA, the fallback and the codec."""
    return table(("", "Hawser", "compared with"), (
        *_commits(read),
        ["fallback: each Raft's median pause", *_fallback(read)],
        ["codec: replication at 100 Mbit/s", *_first(read, "on 100 Mbit/s", "etcd's formats")],
        ["codec: replication at 100 Mbit/s", *_first(read, "on 100 Mbit/s", "TCP with varints")]))


def sources(read: Read) -> list[str]:
    """Returns the names of the stored results that the two tables show."""
    names = set()

    def read_noting(path: str) -> str:
        text = read(path)
        names.add(os.path.basename(path).removesuffix(".txt"))
        return text

    rafts(read_noting)
    transport(read_noting)
    return sorted(names)


def machine(read: Read) -> str:
    results = [load(read, name) for name in sources(read)]
    return f"These results come from {systems(*results)}.\n{caveat(*results)}"
