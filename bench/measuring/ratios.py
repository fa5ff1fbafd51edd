"""Decides whether measurements tell two transports apart (docs/internals/benchmarks.md)."""

import math
import statistics
from typing import NamedTuple, Sequence

# One of two equal transports wins all of five rounds in 6 % of the runs, and all of three in 25 %.
ROUNDS_MIN = 5
ERROR = 0.05
NOT_RESOLVED = "not resolved"


class Ratio(NamedTuple):
    """The median of the ratios within each round, and its range."""
    median: float
    low: float
    high: float
    rounds: int

    def is_resolved(self, control: "Ratio | None" = None) -> bool:
        """True if the range includes neither 1 nor what the baseline gives against itself."""
        equal = (1, control.low, control.high) if control else (1,)
        return self.rounds >= ROUNDS_MIN and (self.low > max(equal) or self.high < min(equal))

    def __str__(self) -> str:
        return f"{self.median:.2f} ({self.low:.2f} to {self.high:.2f})"

    def verdict(self, control: "Ratio | None" = None) -> str:
        """Returns the ratio as text, which has a factor only if the ratio is resolved."""
        if self.is_resolved(control):
            return str(self)
        if self.rounds < ROUNDS_MIN:
            return NOT_RESOLVED
        return f"{NOT_RESOLVED} ({self.low:.2f} to {self.high:.2f})"


def _outliers(count: int) -> int:
    """Returns how many values lie beyond each end of the confidence interval of their median."""
    outliers, outcomes = 0, 1 + count
    while 2 * outcomes / 2 ** count <= ERROR:
        outliers += 1
        outcomes += math.comb(count, outliers + 1)
    return outliers


def of_starts(starts: Sequence[Sequence[float]]) -> Ratio | None:
    """Returns the summary of the rounds' ratios for each start of the processes, if there are any.

    A process can be slow for its whole life, so the range also covers the median of each start that
    had several rounds.
    """
    ratios = sorted(ratio for start in starts for ratio in start)
    if not ratios:
        return None
    outliers = _outliers(len(ratios))
    ends = [ratios[outliers], ratios[-1 - outliers],
            *(statistics.median(start) for start in starts if len(start) > 1)]
    return Ratio(statistics.median(ratios), min(ends), max(ends), len(ratios))
