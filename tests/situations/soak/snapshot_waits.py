"""Finds members that accept no entries until the leader has a newer snapshot, in their logs."""

from pathlib import Path
from typing import Iterable

# See SnapshotWait in nuraft/member.cc.
BEGIN = b"this member refuses appends until it gets a snapshot\n"
END = b"this member does not wait for a snapshot\n"
# NuRaft repeats one of these warnings while the leader's snapshot is too old, or it has none.
USELESS_OFFERS = (b"that is older than current commit idx", b"this node is out of log range")


class SnapshotWaits:
    """Ignores what the logs contain when it is created."""

    def __init__(self, logs: Iterable[Path]) -> None:
        self._offsets = {log: log.stat().st_size for log in logs}

    def needs_newer_snapshot(self, log: Path, since: int) -> bool:
        """True if the member waits, and has had a useless offer behind the offset `since`.

        A member without such offers waits for a snapshot that the transport must deliver.
        """
        text = log.read_bytes()
        start = self._offsets.get(log, 0)
        return (text.rfind(BEGIN, start) > text.rfind(END, start) and
                any(text.find(offer, since) >= 0 for offer in USELESS_OFFERS))
