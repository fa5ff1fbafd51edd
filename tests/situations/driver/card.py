"""Gives the members an RDMA card in shared memory (docs/benchmarking.md)."""

import os
import struct
import tempfile
import threading
from contextlib import contextmanager
from enum import IntEnum
from pathlib import Path
from typing import ContextManager, Iterator


class Fault(IntEnum):
    """See tools/card/card.h. A card that is not strict takes each fault for a cut."""
    CUT = 1
    CUT_FROM_DIALER = 2
    CUT_TO_DIALER = 3
    ERRORS = 4
    LARGE_FRAMES = 5
    PAUSE = 6


class Card:
    """Owns the directory of a card, which is removed when the program ends."""

    def __init__(self, library: Path, strict: bool = True) -> None:
        """A strict card aborts a member that breaks a rule of verbs, but is too slow to measure."""
        self._strict = strict
        self._library = library
        self._directory = tempfile.TemporaryDirectory(prefix="card_")
        self._lock = threading.Lock()
        self._faults: list[Fault] = []

    def environment(self) -> dict[str, str]:
        """Returns the variables that give the card to a process."""
        # On a busy machine, the card often loses a comparison with TCP on the same host. With the
        # default delay, a link would get too few comparisons before the deadline of a check.
        options = f"rdma_retry_ms_max=1000 {os.getenv('MEMBER_OPTIONS', '')}".strip()
        return {"LD_PRELOAD": str(self._library), "HAWSER_CARD": self._directory.name,
                "HAWSER_CARD_STRICT": str(int(self._strict)), "MEMBER_OPTIONS": options}

    def cut(self) -> ContextManager[None]:
        """Cuts the wire between all processes for a `with` block. Cuts can overlap."""
        return self.faulty(Fault.CUT)

    @contextmanager
    def faulty(self, fault: Fault) -> Iterator[None]:
        """Causes a fault for a `with` block. Of overlapping faults, the lowest number applies."""
        with self._lock:
            self._faults.append(fault)
            self._write_switch()
        try:
            yield
        finally:
            with self._lock:
                self._faults.remove(fault)
                self._write_switch()

    def _write_switch(self) -> None:
        with Path(self._directory.name, "switches").open("r+b") as switches:
            switches.write(struct.pack("=I", min(self._faults, default=0)))
