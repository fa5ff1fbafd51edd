"""Collects the pauses that failover.py measures, compares them, and formats them."""

import json
import math
import statistics
from typing import Iterable, NamedTuple

# A variant is slower if its median is greater by this factor, and chance cannot explain its ranks.
SLOWER_FACTOR = 1.1
SLOWER_DEVIATIONS = 3


class Pause(NamedTuple):
    """The result of one fault."""
    ms: float
    terms: int
    campaigns: int  # Those that Hawser has logged.
    old_leader: int
    old_term: int


class Cell(NamedTuple):
    fault: str
    members: int
    variant: str

    def __str__(self) -> str:
        return f"{self.fault}, {self.members} members, {self.variant}"


def is_slower(times: list[float], baseline: list[float]) -> bool:
    """True if `times` are clearly greater, by their median and by the Mann-Whitney test."""
    pairs = len(times) * len(baseline)
    if not pairs or statistics.median(times) <= SLOWER_FACTOR * statistics.median(baseline):
        return False
    greater = sum(own > other for own in times for other in baseline)
    deviation = math.sqrt(pairs * (len(times) + len(baseline) + 1) / 12)
    return greater - pairs / 2 > SLOWER_DEVIATIONS * deviation


def milliseconds(ms: float) -> str:
    return f"{ms:.1f}" if ms < 100 else f"{ms:.0f}"


class Table:
    """The pauses of one Raft, with `count` faults in each complete cell."""

    def __init__(self, raft: str, cells: Iterable[Cell], count: int) -> None:
        self._raft = raft
        self._count = count
        self.pauses: dict[Cell, list[Pause]] = {cell: [] for cell in cells}

    def slower_than(self, variant: str) -> list[Cell]:
        """Returns the cells that are slower than that of `variant` in their row."""
        return [cell for cell in self.pauses
                if is_slower(self._times(cell), self._times(cell._replace(variant=variant)))]

    def as_json(self) -> str:
        return json.dumps([
            {"raft": self._raft, **cell._asdict(), "pauses": [each._asdict() for each in pauses]}
            for cell, pauses in self.pauses.items()])

    def as_markdown(self) -> str:
        variants = sorted({cell.variant for cell in self.pauses})
        titles = [f"{variant}: ms, median (maximum) | terms, mean (maximum)"
                  for variant in variants]
        lines = [f"| {self._raft} | members | {' | '.join(titles)} |",
                 "|---|--:|" + "--:|--:|" * len(variants)]
        for fault, members in sorted({(cell.fault, cell.members) for cell in self.pauses}):
            texts = [self._text(Cell(fault, members, variant)) for variant in variants]
            lines.append(f"| {fault} | {members} | {' | '.join(texts)} |")
        return "\n".join(lines)

    def _times(self, cell: Cell) -> list[float]:
        return [pause.ms for pause in self.pauses[cell]]

    def _text(self, cell: Cell) -> str:
        times = self._times(cell)
        if not times:
            return "- | -"
        text = f"{milliseconds(statistics.median(times))} ({milliseconds(max(times))})"
        if len(times) < self._count:
            text += f", {len(times)} of {self._count} faults"
        terms = [pause.terms for pause in self.pauses[cell]]
        return f"{text} | {statistics.mean(terms):.2f} ({max(terms)})"
