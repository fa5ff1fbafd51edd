"""Makes the tables of the five Rafts in bench/RESULTS.md from stored results."""

import math
import re
from collections import Counter
from typing import Callable, Iterable, NamedTuple, Sequence

from stored_results import Read, Row, Stored, find, first_cell, footer, load, rounded, table

# The titles of the Rafts, by their names in tests/situations and bench/results.
RAFTS = {"hashicorp": "hashicorp/raft", "etcd": "etcd", "openraft": "openraft",
         "nuraft": "NuRaft", "libraft": "C-Raft"}
_VARIANTS = {"own": "stock transport, default timers", "tuned": "stock transport, tuned timers",
             "fast": "Hawser, `fast_election=direct`"}
LINKS = ("gRPC", "RDMA")
_TRANSPORTS = ("stock", "stock again", "stock, tuned", *LINKS)


class Gain(NamedTuple):
    """The range of a rate over Hawser divided by a baseline."""
    low: float
    high: float
    is_resolved: bool

    @property
    def middle(self) -> float:
        return math.sqrt(self.low * self.high)


def _load_all(read: Read, kind: str, names: Iterable[str] = RAFTS) -> dict[str, Stored]:
    """Returns the results by the titles of their Rafts."""
    return {RAFTS[name]: load(read, f"{kind}_{name}") for name in names}


def _figures(row: Row, *titles: str) -> list[str]:
    """Returns rounded cells. A cell is empty if its runs have failed, or do not apply."""
    return [rounded(row[title]).removesuffix(".0") if row.get(title) else "" for title in titles]


def _contests(read: Read, results: dict[str, Stored], titles: Sequence[str],
              cells: Callable[[Row], list[str]]) -> str:
    """Returns a table with a row for each contest of each Raft, and the runs that have failed."""
    rows = [(f"{raft}: {first_cell(row).removeprefix('slow link, ')}", row)
            for raft, result in results.items() for printed in result.tables for row in printed]
    failed = "".join(f"\n{name} had {title}: {cell}.\n" for name, row in rows
                     for title, cell in row.items() if title.startswith("failed runs") and cell)
    return (table(titles, ([name, *cells(row)] for name, row in rows)) + failed
            + footer(read, *results.values()))


def gain(rows: Iterable[Row], workload: str, link: str) -> Gain | None:
    """Compares a link with the faster stock transport, tuned or not. None if a range is missing.

    The stored ratios all refer to the untuned transport. Each end of the range is divided by the
    opposite end of the tuned transport's range, so the result has the uncertainty of both.
    """
    cells = {row["transport"]: row.get("ratio (range)", "")
             for row in rows if row["contest"] == workload}
    ours, tuned, control = (re.search(r"([\d.]+) to ([\d.]+)", cell) for cell in (
        cells.get(link, ""), cells.get("stock, tuned", "1 to 1"), cells.get("stock again", "")))
    if not ours or not tuned:
        return None
    low = round(float(ours[1]) / max(1, float(tuned[2])), 2)
    high = round(float(ours[2]) / max(1, float(tuned[1])), 2)
    # A rate within the noise of the untuned transport can still lose to the tuned one.
    is_noise = "not resolved" in cells[link] and not high < min(1, float(ours[2]))
    if control and low <= float(control[2]) and float(control[1]) <= high:
        is_noise = True
    return Gain(low, high, not is_noise and not low <= 1 <= high)


def _gain_cell(rows: dict[str, Row], link: str) -> str:
    """Returns the cell of a link, from the rows of one workload by their transports."""
    if not rows[link]:
        return ""
    found = gain(filter(None, rows.values()), rows[link]["contest"], link)
    if not found:
        return "not resolved"
    span = f"{found.low:.2f} to {found.high:.2f}"
    return span if found.is_resolved else f"({span})"


def _rates(read: Read, results: list[tuple[str, Stored]]) -> str:
    """Returns the ratios of the workloads with three members, and all runs that have failed."""
    workloads: dict[str, dict[str, Row]] = {}
    failed = ""
    for raft, result in results:
        for row in result.tables[0]:
            name, transport = f"{raft}: {row['contest']}", row["transport"]
            if not row["contest"].startswith("2 members"):
                workloads.setdefault(name, {each: {} for each in _TRANSPORTS})[transport] = row
            if row.get("failed runs"):
                failed += f"\n{name} had {row['failed runs']} failed runs ({transport}).\n"
    ratios = table(("three members", *LINKS, "stock, per second"), (
        [name, *(_gain_cell(rows, link) for link in LINKS), *_figures(rows["stock"], "per s")]
        for name, rows in workloads.items()))
    return ratios + failed + footer(read, *(result for _, result in results))


def rates(read: Read) -> str:
    return _rates(read, [*_load_all(read, "rates").items(),
                         *_load_all(read, "runs", ("hashicorp",)).items()])


def syncs(read: Read) -> str:
    return _rates(read, list(_load_all(read, "syncs", ("libraft", "nuraft")).items()))


def compression(read: Read) -> str:
    names = ("stock", "stock with zstd", "on", "stream")

    def cells(row: Row) -> list[str]:
        pairs = (_figures(row, f"per s: {name}", f"bytes: {name}") for name in names)
        return [*_figures(row, "bytes of an entry"),
                *(rate and f"{rate} ({size})" for rate, size in pairs)]

    return _contests(read, _load_all(read, "compression", ("hashicorp", "etcd")), (
        "commits/s (bytes on the network for a commit)", "bytes of an entry", "stock",
        "stock with zstd", "Hawser, `on`", "Hawser, `stream`"), cells)


def recovery(read: Read) -> str:
    titles = [f"{figure}: {transport}" for figure in ("p50 ms", "p90 ms", "snapshot, s")
              for transport in ("Hawser", "own")]
    return _contests(read, _load_all(read, "recovery", ("hashicorp", "etcd", "libraft")), (
        "case", "median commit, ms: Hawser", "stock", "p90 ms: Hawser", "stock",
        "s for the snapshot: Hawser", "stock"), lambda row: _figures(row, *titles))


def wait(result: Stored, fault: str, variant: str) -> str:
    """Returns the median and the maximum for clients of the surviving members, if measured."""
    row = find(result.tables[0], fault, "3", "surviving")
    return row.get(f"{variant}: ms, median (maximum)", "")


def needless_elections(result: Stored, variant: str) -> str:
    return result.tables[1][0][f"{variant}: elections"].replace("/", " of ")


def waits(read: Read) -> str:
    results = _load_all(read, "waits")
    return table(
        ("Raft and transport", "wait after `kill -9`, ms", "after a freeze, ms",
         "brief outages that caused an election"),
        ([f"{raft}: {words}", wait(result, "kill", variant), wait(result, "freeze", variant),
          needless_elections(result, variant)]
         for raft, result in results.items() for variant, words in _VARIANTS.items()
         if wait(result, "kill", variant))) + footer(read, *results.values())


def fallbacks(read: Read) -> str:
    results = _load_all(read, "fallback")
    rows = {raft: result.tables[0][0] for raft, result in results.items()}
    return table(list(next(iter(rows.values()))),
                 ([raft, *list(row.values())[1:]] for raft, row in rows.items())
                 ) + footer(read, *results.values())


def _draw_sets(result: Stored) -> dict[str, str]:
    """Returns the output of each command, by the words for its kind of seeds."""
    kinds = ("fixed" if "--seed=" in command else "new"
             for command in result.commands if "--draws=" in command)
    return dict(zip(kinds, re.findall(r"(?s).*?\d+ had CPUs", result.text), strict=True))


def _draw_totals(result: Stored) -> list[str]:
    """Returns the cells of one Raft in the table of random scenarios."""
    def count(words: str, text: str = result.text) -> int:
        return sum(map(int, re.findall(rf"(\d+) {words}", text)))

    sets = _draw_sets(result)
    losses = [row["lost"] for rows in result.tables for row in rows if row["lost"]]
    reasons = Counter(reason for cell in losses
                      for reason in re.findall(r"(?:^|\(|, )([a-z][\w ]*?) \d", cell))
    return [*(f"{count('lost at least once', sets[kind])} of {count('compared', sets[kind])}"
              for kind in ("fixed", "new")),
            str(count("lost in most runs")),
            ", ".join(f"{reason} ({number})" for reason, number in reasons.most_common())]


def _draw_notes(raft: str, result: Stored) -> str:
    """Returns the runs that have failed, and a warning if a lack of CPU time can hide a loss."""
    counts = re.findall(r"(\d+) pairs of runs: (\d+) failed over Hawser, (\d+) .* (\d+) had CPUs",
                        result.text)
    pairs, ours, stock, busy = (sum(map(int, column)) for column in zip(*counts))
    notes = ""
    if ours or stock:
        notes += (f"\nWith {raft}, {ours} runs failed over Hawser, and {stock} over the stock "
                  "transport.\n")
    if 4 * busy > pairs:
        notes += (f"\nWith {raft}, the CPUs were nearly saturated in {busy} of the {pairs} runs, "
                  "so they may have decided those runs instead of the transports.\n")
    return notes


def draws(read: Read) -> str:
    results = _load_all(read, "draws")
    notes = "".join(_draw_notes(*each) for each in results.items())
    return table(
        ("scenarios lost at least once", "fixed seeds", "new seeds",
         "of these, lost in most runs or by a failure", "what was worse, in how many scenarios"),
        ([raft, *_draw_totals(result)] for raft, result in results.items())
    ) + notes + footer(read, *results.values())
