"""Decides whether a cluster makes the progress that its faults allow. The caller has the clock."""

import math
import threading
from collections import Counter
from typing import Hashable, Iterable, NamedTuple, Sequence

from waiting import Stalled

OUTAGE_S = 10
# After an outage on a long path, plain TCP needs up to 12 s for a snapshot of 8 MiB. Writes wait
# for it if the majority needs its receiver. OUTAGE_S has room for a third of that time.
SLOW_SNAPSHOT_S = 8
LAG_S = 10
# etcd, hashicorp/raft and NuRaft look for the end of a follower's valid log entry by entry, and
# send a whole append for each step.
CATCH_UP_S = 150
# Heartbeats alone do not add up to this amount while a follower stands still.
ADVANCE_BYTES = 1 << 20


class Disturbances:
    """Knows which members have faults, and since when the others have had none. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._faults: Counter[Hashable] = Counter()
        self._partial: Counter[Hashable] = Counter()
        self._ended_at: dict[Hashable, float] = {}

    def begin(self, member: Hashable, silences: bool) -> None:
        """Records a fault. With `silences`, the others hear nothing from the member."""
        with self._lock:
            self._faults[member] += 1
            self._partial[member] += not silences

    def end(self, member: Hashable, silences: bool, now: float) -> None:
        with self._lock:
            self._faults[member] -= 1
            self._partial[member] -= not silences
            self._ended_at[member] = now

    def has_fault(self, member: Hashable) -> bool:
        return self._faults[member] > 0

    def calm_since(self, members: Sequence[Hashable], leader: Hashable, now: float) -> float:
        """Returns since when one majority has been undisturbed, or `now` if none is.

        A slow leader disturbs all members, because no Raft replaces it while they hear it.
        """
        with self._lock:
            if self._partial[leader]:
                return now
            times = sorted(now if self._faults[each] else self._ended_at.get(each, -math.inf)
                           for each in members)
        return times[len(members) // 2]


class SnapshotNeeds:
    """Knows which members lack commands that a snapshot has replaced. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._takers: set[Hashable] = set()  # Their next status shows where their snapshot ends.
        self._replaced = 0

    def record_snapshot(self, member: Hashable) -> None:
        with self._lock:
            self._takers.add(member)

    def record_status(self, member: Hashable, applied: int) -> None:
        with self._lock:
            if member in self._takers:
                self._takers.remove(member)
                self._replaced = max(self._replaced, applied)

    def is_needed_after(self, applied: int) -> bool:
        return applied < self._replaced


class Service:
    """Requires that each kind of request succeeds in time. Thread-safe."""

    def __init__(self, requests: Iterable[str], outage_s: float, now: float) -> None:
        self.longest_s = 0.0
        self._outage_s = outage_s
        self._lock = threading.Lock()
        self._calm_since = now
        # Times of sending count, so that a queue that grows is an outage, although it moves.
        self._sent_at = dict.fromkeys(requests, -math.inf)
        self._checked_at = now
        self._slow_snapshots: list[tuple[float, float]] = []  # When each one began and ended.

    def record_success(self, request: str, sent_at: float) -> None:
        with self._lock:
            self._sent_at[request] = max(self._sent_at[request], sent_at)

    def unserved_since(self, time: float) -> list[str]:
        return [request for request, sent_at in self._sent_at.items() if sent_at < time]

    def check(self, calm_since: float, now: float, has_slow_snapshot: bool = False) -> None:
        """Raises Stalled at an outage. Its time with a slow snapshot is excused, up to a limit."""
        self._calm_since = max(self._calm_since, calm_since)
        if has_slow_snapshot:
            continues = self._slow_snapshots and self._slow_snapshots[-1][1] == self._checked_at
            begin = self._slow_snapshots.pop()[0] if continues else self._checked_at
            self._slow_snapshots.append((begin, now))
        self._checked_at = now
        for request, sent_at in self._sent_at.items():
            since = max(sent_at, self._calm_since)
            self.longest_s = max(self.longest_s, now - since)
            limit_s = self._outage_s + min(SLOW_SNAPSHOT_S, self._snapshot_s_since(since))
            if now - since > limit_s:
                raise Stalled("outage", f"no request `{request}` of the last {limit_s:.3g} s "
                                        "has succeeded, although a majority was undisturbed")

    def _snapshot_s_since(self, time: float) -> float:
        return sum(max(0, end - max(begin, time)) for begin, end in self._slow_snapshots)


class Position(NamedTuple):
    applied: int
    received_bytes: int  # Grows while a snapshot arrives.


class CatchUp:
    """Requires that members advance until they lag by at most `lag_s`."""

    def __init__(self, lag_s: float, standstill_s: float) -> None:
        self._lag_s = lag_s
        self._standstill_s = standstill_s
        self._fronts: list[tuple[float, int]] = []  # The most that was applied at each time.
        self._advances: dict[str, tuple[float, Position]] = {}

    def is_done(self, positions: dict[str, Position], now: float) -> bool:
        """Raises Stalled if a member stands still, or never catches up."""
        self._fronts.append((now, max(each.applied for each in positions.values())))
        begin, first = self._fronts[0]
        goal = max((front for at, front in self._fronts if at <= now - self._lag_s), default=first)
        lagging = {member: each for member, each in positions.items() if each.applied < goal}
        for member, position in lagging.items():
            state = f"{member} has applied {position.applied} of {goal} entries"
            if now - self._last_advance(member, position, now) > self._standstill_s:
                raise Stalled("lag", f"{state}, and has not advanced for {self._standstill_s:g} s")
            if now - begin > CATCH_UP_S:
                raise Stalled("lag", f"{state}, and has not caught up in {CATCH_UP_S} s")
        return not lagging

    def _last_advance(self, member: str, position: Position, now: float) -> float:
        _, last = self._advances.setdefault(member, (now, position))
        if (position.applied != last.applied  # A restart lowers it.
                or position.received_bytes > last.received_bytes + ADVANCE_BYTES):
            self._advances[member] = (now, position)
        return self._advances[member][0]
