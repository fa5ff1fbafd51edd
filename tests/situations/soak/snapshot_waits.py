"""Finds members that accept no entries until they get a snapshot, in their logs."""

from pathlib import Path
from typing import Iterable

# See SnapshotWait in nuraft/member.cc.
BEGIN = b"this member refuses appends until it gets a snapshot\n"
END = b"this member does not wait for a snapshot\n"


class SnapshotWaits:
    """Ignores what the logs contain when it is created."""

    def __init__(self, logs: Iterable[Path]) -> None:
        self._offsets = {log: log.stat().st_size for log in logs}

    def is_waiting(self, log: Path) -> bool:
        """True if the member has begun to wait, and has not reported the end since."""
        with log.open("rb") as file:
            file.seek(self._offsets.get(log, 0))
            text = file.read()
        return text.rfind(BEGIN) > text.rfind(END)
