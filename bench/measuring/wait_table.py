"""Collects the waits of clients that `failover.py waits` measures, and formats them."""

import json
import statistics
from typing import Iterable, NamedTuple

from measuring.pause_table import Cell, milliseconds

SURVIVING, FAILED = "surviving", "failed"


class Wait(NamedTuple):
    """What one client has seen of one fault."""
    member: str  # SURVIVING or FAILED: the member that the client has used before the fault.
    ms: float  # The longest time from the start of a write until an acknowledgement.
    errors: int


class Table:
    """The waits of the clients of one Raft, with `count` faults in each complete cell."""

    def __init__(self, raft: str, cells: Iterable[Cell], count: int) -> None:
        self._raft = raft
        self._count = count
        self.faults: dict[Cell, list[list[Wait]]] = {cell: [] for cell in cells}

    def as_json(self) -> str:
        return json.dumps([
            {"raft": self._raft, **cell._asdict(),
             "faults": [[wait._asdict() for wait in fault] for fault in faults]}
            for cell, faults in self.faults.items()])

    def as_markdown(self) -> str:
        variants = sorted({cell.variant for cell in self.faults})
        titles = [f"{variant}: ms, median (maximum) | {variant}: errors" for variant in variants]
        lines = [f"| {self._raft} | members | member of the client | {' | '.join(titles)} |",
                 "|---|--:|---|" + "--:|--:|" * len(variants)]
        for fault, members in sorted({(cell.fault, cell.members) for cell in self.faults}):
            for member in (SURVIVING, FAILED):
                texts = [self._text(Cell(fault, members, variant), member) for variant in variants]
                lines.append(f"| {fault} | {members} | {member} | {' | '.join(texts)} |")
        return "\n".join(lines)

    def _text(self, cell: Cell, member: str) -> str:
        faults = self.faults[cell]
        waits = [wait for fault in faults for wait in fault if wait.member == member]
        if not waits:
            return "- | -"
        times = [wait.ms for wait in waits]
        text = f"{milliseconds(statistics.median(times))} ({milliseconds(max(times))})"
        if len(faults) < self._count:
            text += f", {len(faults)} of {self._count} faults"
        return f"{text} | {sum(wait.errors > 0 for wait in waits)} of {len(waits)}"
