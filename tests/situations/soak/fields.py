"""Compares the fields that the state machines of the members have seen for each entry."""

import threading
from pathlib import Path

from waiting import Broken


class Fields:
    """Follows the files of MEMBER_FIELDS, whose lines begin with an index. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._offsets: dict[Path, int] = {}
        self._first: dict[str, tuple[str, str]] = {}  # By index: the fields, and their member.
        self.comparisons = 0  # Between different members.

    def compare(self, member: str, path: Path) -> None:
        """Raises Broken if a new line of a file differs from an earlier one with its index."""
        with self._lock:
            for line in self._new_lines(path):
                index, _, fields = line.partition(" ")
                first, witness = self._first.setdefault(index, (fields, member))
                if fields != first:
                    raise Broken(f"the fields of entry {index} differ: {member} has {fields}, "
                                 f"and {witness} had {first}")
                self.comparisons += witness != member

    def _new_lines(self, path: Path) -> list[str]:
        """Leaves out an unfinished line, which SIGKILL can cause."""
        offset = self._offsets.get(path, 0)
        with path.open("rb") as file:
            file.seek(offset)
            *lines, unfinished = file.read().split(b"\n")
            self._offsets[path] = file.tell() - len(unfinished)
        return [line.decode() for line in lines]
