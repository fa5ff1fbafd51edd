"""Makes the README's sentences about performance from stored results.

tests/tidy/references_test.py compares the sentences around them with the same results.
"""

import os
import statistics

from reference_rafts import RAFTS
from stored_results import Read, Row, caveat, first_cell, footer, load, systems, table, whole

# A figure whose runs differ by a larger factor is shown as a range.
SPREAD_MAX = 1.25
LIBRARY = "gRPC library"
TCP = "TCP with protobuf"
# The stored runs with Debian's libraries, and with those of conda-forge.
_DEBIAN, _CONDA = "headlines", "headlines_conda"
_GROUPS = "1,000 groups"
# The words for each load, and the rows of tools/benchmark with a place for the link.
_LOADS = {"one client": "commit in us, {}, TLS, 1 client",
          "64 clients": "commits/s, {}, TLS, 64 clients",
          _GROUPS: "commits/s, {}, TLS, 1,000 groups",
          "occasional writes": "commit in us, {}, TLS, occasional"}
_LINKS = ("RDMA", "gRPC")
_CODEC = "codec: entries/s on 100 Mbit/s"
_FORMATS = ("etcd's formats", "TCP with varints")
# The results behind the sentences about the adapters.
_ADAPTERS = (*(f"rates_{raft}" for raft in RAFTS), "syncs_libraft", "syncs_nuraft")


def _loads(read: Read) -> dict[str, str]:
    """Returns _LOADS, without the groups if no stored run has measured them."""
    has_groups = any(_GROUPS in load(read, result).text for result in (_DEBIAN, _CONDA))
    return {words: name for words, name in _LOADS.items() if has_groups or words != _GROUPS}


def _rows(read: Read, result: str, name: str, baseline: str) -> list[Row]:
    """Returns a row from each run of a stored result. A version can follow `baseline`."""
    runs_of_result = load(read, result).tables
    found = [row for rows in runs_of_result for row in rows
             if first_cell(row) == name and row["compared with"].startswith(baseline)]
    if len(found) != len(runs_of_result):
        raise ValueError(f"a run of {result} does not compare {name} with {baseline}; "
                         f"run bench/rerun.py {result}")
    return found


def _speed(row: Row) -> float:
    """Returns how many times as fast as the baseline Hawser was."""
    ours, theirs = (float(row[title].replace(",", "")) for title in ("Hawser", "baseline"))
    return ours / theirs if "/s" in first_cell(row) else theirs / ours


def speeds(read: Read, name: str, baseline: str) -> list[float]:
    """Returns Hawser's relative speed in each run of a row.

    Of the two builds of gRPC's library, the one counts against which Hawser's median is lower.
    """
    results = (_DEBIAN, _CONDA) if baseline == LIBRARY else (_DEBIAN,)
    return min(([_speed(row) for row in _rows(read, result, name, baseline)] for result in results),
               key=statistics.median)


def commit_speeds(read: Read, link: str, rival: str) -> list[float]:
    """Returns the median speed of each load on a link, relative to a rival."""
    return [statistics.median(speeds(read, name.format(link), rival))
            for name in _loads(read).values()]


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


def _commits(read: Read) -> str:
    """Returns the table of RaftNetwork and its rivals, and the versions of gRPC's library."""
    debian, conda = (
        _rows(read, result, _LOADS["one client"].format("gRPC"), LIBRARY)[0]["compared with"]
        .removeprefix(f"{LIBRARY} ") for result in (_DEBIAN, _CONDA))
    loads = _loads(read)
    figures = table(
        ("Hawser's speed ÷ the rival's", *loads),
        ([f"on {link}, against {words}",
          *(_figure(speeds(read, name.format(link), rival)) for name in loads.values())]
         for rival, words in ((LIBRARY, "gRPC's library"), (TCP, "TCP")) for link in _LINKS))
    return (f"{figures}\nEach figure against gRPC's library is the lower one of two, with Debian's "
            f"gRPC {debian} and with conda-forge's {conda}.\n")


def transport(read: Read) -> str:
    """Returns the figures of RaftNetwork, the fallback and the codec."""
    etcd, varints = (_figure(speeds(read, _CODEC, each)) for each in _FORMATS)
    return (f"{_commits(read)}\n{_fallback(read)}\n"
            "The codec was measured with entries of 64 bytes at 100 Mbit/s. "
            f"It carries {etcd} times as many entries as etcd's formats. "
            f"It carries {varints} times as many as plain varints.\n")


def _runs_of(read: Read, result: str, rows: list[tuple[str, str]]) -> str:
    """Returns a table with each run of these rows, which are pairs of a name and a baseline."""
    stored = load(read, result)
    found = (_rows(read, result, *row) for row in rows)
    return table(
        ("baseline and row", *(f"run {i + 1}" for i in range(len(stored.tables)))),
        ([f"{each[0]['compared with']}: {first_cell(each[0])}",
          *(f"{_speed(row):.2f}" for row in each)] for each in found)) + footer(read, stored)


def runs(read: Read) -> str:
    """Returns each run of the rows that the README shows, for bench/RESULTS.md."""
    names = _loads(read).values()
    library, tcp = ([(name.format(link), rival) for name in names for link in _LINKS]
                    for rival in (LIBRARY, TCP))
    debian = _runs_of(read, _DEBIAN, [*library, *tcp, *((_CODEC, each) for each in _FORMATS)])
    return (f"{debian}\nIn the following runs, all transports have the compiler and the libraries "
            f"of conda-forge.\n\n{_runs_of(read, _CONDA, [*library, *tcp])}")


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
