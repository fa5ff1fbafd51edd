"""Decides whether Hawser has lost a draw.

After a loss, the draw is repeated. The exit code of compare.py is 1 if Hawser loses most runs of a
draw, crashes, completes no run of a draw, or fails alone more than twice as often as the stock
transport does.

In the final table, rates and times come from the middle run of a draw, while failed writes and
elections are sums over all runs. The column `stock lost` applies the same rules to the stock
transport. If both transports lose often, the draw is noisy, so raise `seconds` or `--repeats`. That
is typical when other flows fill a short queue and entries have 128 KiB or more: both transports
then commit only a few entries per second.
"""

import math
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from draws.plan import Draw

RATE_SHARE_MIN = 0.8
# Where both transports sometimes fail alone, chance decides which of them does so more often.
FAILURES_FACTOR = 2
# By the reason of a loss: a figure of Run, and the factor and the allowance that give its limit.
LIMITS = {"median": ("p50_ms", 1.3, 1), "p99": ("p99_ms", 1.5, 5), "event": ("event_s", 1.2, 0.03),
          "failed writes": ("failed_writes", 1.3, 0), "elections": ("elections", 1, 0)}


class Run(NamedTuple):
    """The result of one transport. If the run has failed, it has no figures."""
    per_s: float = 0
    p50_ms: float = 0
    p99_ms: float = 0
    elections: int = 0  # The number of new terms.
    failed_writes: int = 0
    event_s: float = 0  # Until a new member has caught up, or else the longest pause of commits.
    busy: float = 0  # The share of the machine's CPU time that was in use.
    failure: str = ""
    has_crashed: bool = False


class Pair(NamedTuple):
    """The runs of both transports."""
    hawser: Run
    own: Run

    def has_figures(self) -> bool:
        return not (self.hawser.failure or self.own.failure)

    def losses(self) -> list[str]:
        """Returns the reasons for which Hawser has lost."""
        hawser, own = self
        if not self.has_figures():
            return ["failure"] if hawser.has_crashed or not own.failure else []
        return ["rate"] * (hawser.per_s < RATE_SHARE_MIN * own.per_s) + [
            reason for reason, (figure, factor, allowance) in LIMITS.items()
            if getattr(hawser, figure) > factor * getattr(own, figure) + allowance]

    def badness(self) -> tuple[int, float]:
        return len(self.losses()), self.hawser.p50_ms / (self.own.p50_ms or math.inf)


@dataclass
class Record:
    """A draw with its first pair of runs, and its repetitions."""
    draw: Draw
    pairs: list[Pair] = field(default_factory=list)

    def needs_repetition(self) -> bool:
        return any(pair.losses() or pair.hawser.failure for pair in self.pairs)

    def losses(self) -> Counter[str]:
        return Counter(reason for pair in self.pairs for reason in pair.losses())

    def lost_runs(self) -> int:
        return sum(bool(pair.losses()) for pair in self.pairs)

    def is_lost_by_failures(self) -> bool:
        """True if Hawser has crashed, or has failed alone much more often than the stock transport.

        One failure suffices if the stock transport has never failed alone.
        """
        own_alone = sum(bool(own.failure and not hawser.failure) for hawser, own in self.pairs)
        return (any(pair.hawser.has_crashed for pair in self.pairs)
                or self.losses()["failure"] > FAILURES_FACTOR * own_alone)

    def passes(self) -> bool:
        """True unless Hawser has no completed run, or has lost by failures or in most pairs."""
        compared = list(filter(Pair.has_figures, self.pairs))
        return (any(not pair.hawser.failure for pair in self.pairs)
                and not self.is_lost_by_failures()
                and 2 * sum(bool(pair.losses()) for pair in compared) <= len(compared))

    def typical_pair(self) -> Pair:
        """Returns the median pair, or the worse of two."""
        return sorted(self.pairs, key=Pair.badness)[len(self.pairs) // 2]

    def badness(self) -> tuple[bool, float, tuple[int, float]]:
        return not self.passes(), self.lost_runs() / len(self.pairs), self.typical_pair().badness()
