"""Decides whether Hawser has lost a draw, and whether that loss repeats."""

import math
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from draws.plan import Draw

RATE_SHARE_MIN = 0.8
MEDIAN_FACTOR_MAX, MEDIAN_ALLOWANCE_MS = 1.3, 1


class Run(NamedTuple):
    """The result of one transport. If the run has failed, it has no figures."""
    per_s: float = 0
    p50_ms: float = 0
    p99_ms: float = 0
    elections: int = 0  # The number of new terms.
    failed_writes: int = 0
    event_s: float = 0
    busy: float = 0  # The share of the machine's CPU time that was in use.
    failure: str = ""


class Pair(NamedTuple):
    """The simultaneous runs of one draw."""
    hawser: Run
    own: Run

    def has_figures(self) -> bool:
        return not (self.hawser.failure or self.own.failure)

    def losses(self) -> list[str]:
        """Returns the reasons for which Hawser has lost."""
        hawser, own = self
        if not self.has_figures():
            return [] if own.failure else ["failure"]
        is_lost = {"rate": hawser.per_s < RATE_SHARE_MIN * own.per_s,
                   "median": hawser.p50_ms > MEDIAN_FACTOR_MAX * own.p50_ms + MEDIAN_ALLOWANCE_MS,
                   "elections": hawser.elections > own.elections}
        return [reason for reason, is_met in is_lost.items() if is_met]

    def distance(self) -> float:
        """Returns how close Hawser's rate or median is to a loss, which begins above 1."""
        hawser, own = self
        if not self.has_figures():
            return math.inf if self.losses() else 0
        return max(RATE_SHARE_MIN * own.per_s / hawser.per_s,
                   hawser.p50_ms / (MEDIAN_FACTOR_MAX * own.p50_ms + MEDIAN_ALLOWANCE_MS))


@dataclass
class Record:
    """A draw with its first pair of runs, and its repetitions."""
    draw: Draw
    pairs: list[Pair] = field(default_factory=list)

    def needs_repetition(self) -> bool:
        return any(pair.losses() or pair.hawser.failure for pair in self.pairs)

    def losses(self) -> Counter[str]:
        return Counter(reason for pair in self.pairs for reason in pair.losses())

    def repeated_losses(self) -> list[str]:
        """Returns the reasons that most repetitions have. The first pair has chosen the draw."""
        repetitions = Record(self.draw, self.pairs[1:])
        return [reason for reason, count in repetitions.losses().items()
                if 2 * count > len(repetitions.pairs)]

    def passes(self) -> bool:
        """True if Hawser has completed a run, and no loss repeats."""
        return any(not pair.hawser.failure for pair in self.pairs) and not self.repeated_losses()

    def typical_pair(self) -> Pair:
        """Returns the pair with the median distance, or the worse of two."""
        return sorted(self.pairs, key=Pair.distance)[len(self.pairs) // 2]

    def badness(self) -> tuple[bool, float, float]:
        lost_share = sum(bool(pair.losses()) for pair in self.pairs) / len(self.pairs)
        return not self.passes(), lost_share, self.typical_pair().distance()
