"""Records the commands and the reads of a soak, and checks the histories of members against them.

The number of a command has its size in the upper 32 bits, so that a member can check the size too.
A command of less than 8 bytes has only the start of its number, which other commands share.
"""

import bisect
import itertools
import threading
import time
from collections import Counter
from typing import NamedTuple

from checks.history import CORRUPT, Writes
from waiting import Broken, NotYet, expect

NUMBER_BYTES = 8
SIZE_SHIFT = 32
SERIAL_MASK = (1 << SIZE_SHIFT) - 1
SHORT_MARK = 1 << 63


def recorded_as(serial: int, size: int) -> int:
    """Returns what the history of a member has for a command."""
    number = size << SIZE_SHIFT | serial
    if size >= NUMBER_BYTES:
        return number
    return SHORT_MARK | size << 56 | number & (1 << 8 * size) - 1


class Read(NamedTuple):
    """A linearizable read that has succeeded."""
    begin: float
    end: float
    length: int  # Of the history.


class Commands(Writes):
    """Writes whose sizes are checked, and reads. Thread-safe."""

    def __init__(self) -> None:
        super().__init__()
        self.reads: list[Read] = []
        self.sent_bytes = 0
        self._sizes: dict[int, int] = {}  # By serial number. Writes.begin leaves a size open.
        self._agreed: list[int] = []  # The longest history that a member has had.
        self._checking = threading.RLock()

    def begin_sized(self, count: int, size: int) -> range:
        """Returns the serial numbers for commands that are about to be sent."""
        serials = self.begin(count)
        with self._lock:
            self._sizes.update(dict.fromkeys(serials, size))
            self.sent_bytes += count * size
        return serials

    def acknowledged_bytes(self) -> int:
        return sum(self._sizes.get(serial, 0) for serial in self.acknowledged())

    def describe(self, recorded: int) -> str:
        if recorded == CORRUPT:
            return "wrong bytes"
        if recorded & SHORT_MARK:
            return f"a command of {recorded >> 56 & 7} bytes ({recorded & SERIAL_MASK:#x})"
        return f"command {recorded & SERIAL_MASK} of {recorded >> SIZE_SHIFT or 64} bytes"

    def compare(self, history: list[int]) -> None:
        """Raises Broken if a history has wrong bytes, or differs from an earlier one."""
        with self._checking:
            common = min(len(history), len(self._agreed))
            if history[:common] != self._agreed[:common]:
                at = next(at for at in range(common) if history[at] != self._agreed[at])
                raise Broken(f"members differ at position {at}: {self.describe(history[at])} "
                             f"instead of {self.describe(self._agreed[at])}")
            if CORRUPT in history[common:]:
                raise Broken(f"a member has wrong bytes at position {history.index(CORRUPT)}")
            self._agreed += history[common:]

    def check(self, history: list[int], required: set[int]) -> None:
        """Raises Broken if a history is wrong, and NotYet if it lacks a required command."""
        with self._checking:
            self.compare(history)
            with self._lock:
                short = {serial: recorded_as(serial, size) for serial, size in self._sizes.items()
                         if size < NUMBER_BYTES}
            super().check(self._serials_of(history), required - short.keys())
        applied = Counter(recorded for recorded in history if recorded & SHORT_MARK)
        if surplus := applied - Counter(short.values()):
            raise Broken(f"{self.describe(min(surplus))} was applied more often than written")
        missing = Counter(short[serial] for serial in required & short.keys()) - applied
        expect(not missing, f"{missing.total()} short commands are missing")

    def check_agreed(self) -> None:
        """Raises Broken if the longest history that was seen is wrong. It need not be complete."""
        with self._checking:
            times = self.times()
            last_sent = max((times[each][0] for each in self._serials_of(self._agreed)), default=0)
            required = {serial for serial, (_, at) in times.items() if at and at < last_sent}
            try:
                self.check(list(self._agreed), required)
            except NotYet as missing:
                raise Broken(f"acknowledged commands were skipped: {missing}") from None

    def _serials_of(self, history: list[int]) -> list[int]:
        """Returns the serial numbers of the commands that have a whole one."""
        numbers = [recorded for recorded in history if not recorded & SHORT_MARK]
        for number in numbers:
            if self._sizes.get(number & SERIAL_MASK, 0) != number >> SIZE_SHIFT:
                raise Broken(f"no client has written {self.describe(number)}")
        return [number & SERIAL_MASK for number in numbers]

    def check_reads(self) -> None:
        """Raises Broken if no read has succeeded, or one is stale."""
        if not self.reads:
            raise Broken("no read has succeeded")
        self.check_staleness()

    def check_staleness(self) -> None:
        """Raises Broken if a read lacks what a write or a read had reported before it began."""
        reads = list(self.reads)
        reports = [(read.end, read.length) for read in reads]
        with self._checking:
            times = self.times()
            for length, recorded in enumerate(self._agreed, 1):
                if not recorded & SHORT_MARK and (at := times[recorded & SERIAL_MASK][1]):
                    reports.append((at, length))
        reports.sort()
        known = list(itertools.accumulate((length for _, length in reports), max, initial=0))
        for read in reads:
            length = known[bisect.bisect(reports, (read.begin,))]
            if read.length < length:
                began = time.gmtime(time.time() - time.monotonic() + read.begin)
                raise Broken(f"a read is stale: it has seen {read.length} commands, although "
                             f"command {length} was reported before it began, "
                             f"at {time.strftime('%H:%M:%S', began)}")
