"""Records which writes were acknowledged, and checks the histories of members against that."""

import math
import threading
import time

from waiting import Broken, expect

# Members record this number for an entry whose bytes are wrong.
CORRUPT = 0


class Writes:
    """The writes of all clients. Each entry has a number of its own. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._sent_at = [math.inf]  # By number.
        self._acknowledged_at: dict[int, float] = {}
        self._longest: list[int] = []  # The longest history that a member has had.

    def begin(self, count: int) -> range:
        """Returns the numbers for entries that are about to be sent."""
        with self._lock:
            self._sent_at += [time.monotonic()] * count
            return range(len(self._sent_at) - count, len(self._sent_at))

    def acknowledge(self, numbers: range) -> None:
        with self._lock:
            self._acknowledged_at.update(dict.fromkeys(numbers, time.monotonic()))

    def acknowledged(self) -> set[int]:
        with self._lock:
            return set(self._acknowledged_at)

    def acknowledged_count(self) -> int:
        return len(self._acknowledged_at)

    def times(self) -> dict[int, tuple[float, float | None]]:
        """Returns when each number was sent, and when it was acknowledged."""
        with self._lock:
            return {number: (self._sent_at[number], self._acknowledged_at.get(number))
                    for number in range(1, len(self._sent_at))}

    def check(self, history: list[int], required: set[int]) -> None:
        """Raises Broken if a history is wrong, and NotYet if it lacks a required number."""
        numbers = set(history)
        if CORRUPT in numbers or max(numbers, default=0) >= len(self._sent_at):
            raise Broken("an entry has bytes that no client has written")
        if len(numbers) != len(history):
            raise Broken("an entry was applied twice")
        for position, (own, other) in enumerate(zip(history, self._longest)):
            if own != other:
                raise Broken(f"position {position} has entry {own}, and had entry {other} before")
        self._check_order(history)
        self._longest = max(self._longest, history, key=len)
        missing = required - numbers
        expect(not missing, f"{len(missing)} are missing, such as {min(missing, default=0)}")

    def _check_order(self, history: list[int]) -> None:
        latest_sending = 0.0
        for number in history:
            if self._acknowledged_at.get(number, math.inf) < latest_sending:
                raise Broken(f"entry {number} follows one that was sent after its acknowledgement")
            latest_sending = max(latest_sending, self._sent_at[number])
