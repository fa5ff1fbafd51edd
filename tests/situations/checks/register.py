"""Checks writes and reads as operations on a register, whose value is the last entry."""

import json
import math
import subprocess
from pathlib import Path
from typing import NamedTuple

from waiting import Broken

# By the number of an entry: when it was sent, and when it was acknowledged.
WriteTimes = dict[int, tuple[float, float | None]]


class Read(NamedTuple):
    """A read that has succeeded."""
    begin: float
    end: float
    value: int


def _operation(kind: str, value: int, begin: float, end: float | None) -> dict[str, object]:
    return {"kind": kind, "value": value, "begin": round(begin * 1e9),
            "end": None if end is None else round(end * 1e9)}


def operations(writes: WriteTimes, reads: list[Read]) -> list[dict[str, object]]:
    """Returns the input of the checker in the directory porcupine.

    A write without an acknowledgement can take effect at any later time. If nobody has read it, it
    can be the last operation, so leaving it out shortens the search without changing the verdict.
    """
    seen = {read.value for read in reads}
    found = [_operation("read", read.value, read.begin, read.end) for read in reads]
    for value, (begin, end) in writes.items():
        if end is not None or value in seen:
            found.append(_operation("write", value, begin, end))
    return found


def is_linearizable(writes: WriteTimes, reads: list[Read], checker: Path, file: Path) -> bool:
    """Writes the operations to `file` and returns the checker's verdict, or raises Broken."""
    file.write_text(json.dumps(operations(writes, reads)))
    done = subprocess.run([checker, file], capture_output=True, text=True, check=False)
    verdict = done.stdout.strip()
    if verdict not in ("linearizable", "not linearizable"):
        raise Broken(f"the checker has no verdict: {done.stderr}")
    return verdict == "linearizable"


def stale_reads(writes: WriteTimes, reads: list[Read], log: list[int]) -> list[Read]:
    """Returns the reads that have begun after a later entry of `log` was acknowledged."""
    replaced_at = {}
    earliest = math.inf
    for value, successor in reversed(list(zip([0, *log], log))):
        _, acknowledged_at = writes[successor]
        earliest = min(earliest, acknowledged_at or math.inf)
        replaced_at[value] = earliest
    return [read for read in reads if replaced_at.get(read.value, math.inf) < read.begin]
