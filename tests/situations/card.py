"""Gives the members an RDMA card in shared memory (docs/benchmarking_rdma.md)."""

import struct
import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator


class Card:
    """Owns the directory of a card, which is removed when the program ends."""

    def __init__(self, library: Path) -> None:
        self._library = library
        self._directory = tempfile.TemporaryDirectory(prefix="card_")

    def environment(self) -> dict[str, str]:
        """Returns the variables that give the card to a process."""
        return {"LD_PRELOAD": str(self._library), "HAWSER_CARD": self._directory.name}

    @contextmanager
    def cut(self) -> Iterator[None]:
        """Cuts the wire between all processes for a `with` block."""
        self._set_cut(True)
        try:
            yield
        finally:
            self._set_cut(False)

    def _set_cut(self, cut: bool) -> None:
        with Path(self._directory.name, "switches").open("r+b") as switches:
            switches.write(struct.pack("=I", cut))
