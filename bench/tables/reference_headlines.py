"""Makes the README's sentences about performance from stored results.

tests/tidy/references_test.py compares the sentences around them with the same results.
"""

import os
import statistics

from reference_rafts import RAFTS
from stored_results import Read, caveat, first_cell, footer, load, systems, table, whole

# A figure whose runs differ by a larger factor is shown as a range.
SPREAD_MAX = 1.25
_TCP = "TCP with protobuf"
# The words for each load, and the rows of tools/benchmark with a place for the link.
_LOADS = {"One client commits": "commit in us, {}, TLS, 1 client",
          "64 clients commit": "commits/s, {}, TLS, 64 clients",
          "Occasional writes commit": "commit in us, {}, TLS, occasional"}
_LINKS = ("RDMA", "gRPC")
_CODEC = "codec: entries/s on 100 Mbit/s"
_FORMATS = ("etcd's formats", "TCP with varints")
# The results behind the sentences about the adapters.
_ADAPTERS = (*(f"rates_{raft}" for raft in RAFTS), "syncs_libraft", "syncs_nuraft")


def speeds(read: Read, name: str, baseline: str) -> list[float]:
    """Returns how many times as fast as the baseline Hawser was in each run of a row."""
    found = []
    for rows in load(read, "headlines").tables:
        row = next((row for row in rows
                    if (first_cell(row), row["compared with"]) == (name, baseline)), None)
        if not row:
            raise ValueError(f"a run of headlines has no row {name}; run bench/rerun.py headlines")
        ours, theirs = (float(row[title].replace(",", "")) for title in ("Hawser", "baseline"))
        found.append(ours / theirs if "/s" in name else theirs / ours)
    return found


def commit_speeds(read: Read, link: str) -> list[float]:
    """Returns the speeds of all loads and runs on a link, relative to TCP."""
    return [each for name in _LOADS.values() for each in speeds(read, name.format(link), _TCP)]


def _figure(values: list[float]) -> str:
    """Returns the median of the runs, or their range if they differ too much."""
    low, high = min(values), max(values)
    shown = [statistics.median(values)] if high <= SPREAD_MAX * low else [low, high]
    return " to ".join(f"{value:#.2g}".rstrip(".") for value in shown)


def _fallback(read: Read) -> str:
    """Returns the sentences about the median pauses and the losses of all Rafts."""
    rows = [load(read, f"fallback_{raft}").tables[0][0] for raft in RAFTS]
    pauses = [float(row["median pause, ms"]) for row in rows]
    span = " to ".join(dict.fromkeys(map(whole, (min(pauses), max(pauses)))))
    cuts, lost = (sum(int(row[title]) for row in rows) for title in ("cuts", "lost messages"))
    return (f"When RDMA is cut, the median pause of five real Rafts is {span} ms. "
            f"{cuts} cuts lost {lost or 'no'} messages.")


def transport(read: Read) -> str:
    """Returns the figures of RaftNetwork, the fallback and the codec."""
    def commits(words: str, name: str) -> str:
        rdma, grpc = (_figure(speeds(read, name.format(link), _TCP)) for link in _LINKS)
        return (f"- {words} {rdma} times as fast on RDMA as on TCP. "
                f"gRPC reaches {grpc} of TCP's speed.\n")

    etcd, varints = (_figure(speeds(read, _CODEC, each)) for each in _FORMATS)
    return ("".join(commits(*each) for each in _LOADS.items()) + f"\n{_fallback(read)}\n"
            "The codec was measured with entries of 64 bytes at 100 Mbit/s. "
            f"It carries {etcd} times as many entries as etcd's formats. "
            f"It carries {varints} times as many as plain varints.\n")


def runs(read: Read) -> str:
    """Returns each run of the rows that the README shows, for bench/RESULTS.md."""
    rows = [*((name.format(link), _TCP) for name in _LOADS.values() for link in _LINKS),
            *((_CODEC, each) for each in _FORMATS)]
    result = load(read, "headlines")
    return table(
        ("baseline and row", *(f"run {i + 1}" for i in range(len(result.tables)))),
        ([f"{baseline}: {name}", *(f"{each:.2f}" for each in speeds(read, name, baseline))]
         for name, baseline in rows)) + footer(read, result)


def sources(read: Read) -> list[str]:
    """Returns the names of the stored results on which the README rests."""
    names = set()

    def read_noting(path: str) -> str:
        text = read(path)
        names.add(os.path.basename(path).removesuffix(".txt"))
        return text

    transport(read_noting)
    return sorted({*names, *_ADAPTERS})


def machine(read: Read) -> str:
    results = [load(read, name) for name in sources(read)]
    return f"These results come from {systems(*results)}.\n{caveat(*results)}"
