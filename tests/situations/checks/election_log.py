"""Counts the lines about fast elections in the logs of members."""

from pathlib import Path
from typing import Iterable, NamedTuple


class Lines(NamedTuple):
    losses: int
    campaigns: int
    new_leaders: int

    def __str__(self) -> str:
        return f"{self.losses} losses, {self.campaigns} campaigns, {self.new_leaders} new leaders"


class ElectionLog:
    """What has been added to some logs since this object was created."""

    def __init__(self, logs: Iterable[Path]) -> None:
        self._offsets = {log: log.stat().st_size for log in logs}

    def lines(self) -> Lines:
        text = b""
        for log, offset in self._offsets.items():
            with log.open("rb") as file:
                file.seek(offset)
                text += file.read()
        return Lines(text.count(b"has lost its leader, node"), text.count(b"campaigns in group"),
                     text.count(b"is the new leader of group"))
