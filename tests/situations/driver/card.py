"""Gives the members an RDMA card in shared memory (docs/benchmarking.md)."""

import os
import struct
import tempfile
import threading
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator


class Card:
    """Owns the directory of a card, which is removed when the program ends."""

    def __init__(self, library: Path, strict: bool = True) -> None:
        """A strict card aborts a member that breaks a rule of verbs, but is too slow to measure."""
        self._strict = strict
        self._library = library
        self._directory = tempfile.TemporaryDirectory(prefix="card_")
        self._lock = threading.Lock()
        self._cuts = 0

    def environment(self) -> dict[str, str]:
        """Returns the variables that give the card to a process."""
        # On a busy machine, the card often loses a comparison with TCP on the same host. With the
        # default delay, a link would get too few comparisons before the deadline of a check.
        options = f"rdma_retry_ms_max=1000 {os.getenv('MEMBER_OPTIONS', '')}".strip()
        return {"LD_PRELOAD": str(self._library), "HAWSER_CARD": self._directory.name,
                "HAWSER_CARD_STRICT": str(int(self._strict)), "MEMBER_OPTIONS": options}

    @contextmanager
    def cut(self) -> Iterator[None]:
        """Cuts the wire between all processes for a `with` block. Cuts can overlap."""
        self._add_cuts(1)
        try:
            yield
        finally:
            self._add_cuts(-1)

    def _add_cuts(self, count: int) -> None:
        with self._lock, Path(self._directory.name, "switches").open("r+b") as switches:
            self._cuts += count
            switches.write(struct.pack("=I", self._cuts > 0))
