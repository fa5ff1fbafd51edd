"""Collects the trials of `failover.py gaps`, and formats them."""

import json
import statistics
from typing import Callable, Iterable, Iterator, NamedTuple

from measuring.pause_table import milliseconds
from measuring.results import quantile

# A trial does not count if its gap was longer than planned by more than this.
EXCESS_MS_MAX = 30
# The trials for one row that may be discarded one after the other.
ATTEMPTS_MAX = 5

# When each write was sent, and when it was acknowledged.
WriteTimes = Iterable[tuple[float, float | None]]


class Gap(NamedTuple):
    """The result of one gap."""
    amount: int  # The planned length in ms.
    actual_ms: float
    ms: float  # From the end of the gap until the cluster works again.
    terms: int
    connections: int  # Those that the hosts have accepted.


class Loss(NamedTuple):
    """The result of one period with lost packets."""
    amount: int  # The share of lost packets, in percent.
    write_ms: list[float]
    failed_writes: int
    terms: int
    connections: int
    disconnects: int | None  # Hawser's count, which has each of them at both ends.


Trial = Gap | Loss


class Cell(NamedTuple):
    """One cluster."""
    case: str
    members: int
    round_trip_ms: float
    variant: str

    def __str__(self) -> str:
        return f"{self.case}, {self.members} members, {self.round_trip_ms:g} ms, {self.variant}"


def is_discarded(trial: Trial) -> bool:
    return isinstance(trial, Gap) and trial.actual_ms > trial.amount + EXCESS_MS_MAX


def repeated_if_discarded(run: Callable[[], Trial]) -> Iterator[Trial]:
    """Yields trials until one counts, or until there were ATTEMPTS_MAX."""
    for _ in range(ATTEMPTS_MAX):
        trial = run()
        yield trial
        if not is_discarded(trial):
            return


def next_acknowledgement(writes: WriteTimes, after: float) -> float:
    """Returns the time of the first acknowledgement after a time, whenever its write was sent."""
    return min(end for _, end in writes if end is not None and end > after)


def latencies_ms(writes: WriteTimes, begin: float, end: float) -> tuple[list[float], int]:
    """Returns the times of the writes that were sent in a period, and how many more have failed."""
    chosen = [(sent, done) for sent, done in writes if begin <= sent < end]
    times = [round((done - sent) * 1000, 2) for sent, done in chosen if done is not None]
    return times, len(chosen) - len(times)


def _median_and(share: float, times: list[float]) -> str:
    if not times:
        return "-"
    return f"{milliseconds(statistics.median(times))} ({milliseconds(quantile(times, share))})"


def _texts(trials: list[Trial]) -> dict[str, str]:
    """Returns the columns of one variant in one row, by their titles."""
    texts = {"elections": f"{sum(trial.terms > 0 for trial in trials)}/{len(trials)}"}
    if gaps := [trial for trial in trials if isinstance(trial, Gap)]:
        texts["ms, median (maximum)"] = _median_and(1, [gap.ms for gap in gaps])
    if losses := [trial for trial in trials if isinstance(trial, Loss)]:
        times = [ms for loss in losses for ms in loss.write_ms]
        failed = sum(loss.failed_writes for loss in losses)
        texts["ms for a write, median (p99)"] = _median_and(0.99, times)
        texts["failed writes"] = f"{failed}/{failed + len(times)}"
        texts["new connections"] = str(sum(loss.connections for loss in losses))
        if counts := [loss.disconnects for loss in losses if loss.disconnects is not None]:
            texts["disconnects"] = str(sum(counts))
    return texts


class Table:
    """The trials of one Raft. A complete cell has `count` of them for each of its amounts."""

    def __init__(self, raft: str, tls: bool, amounts: dict[Cell, tuple[int, ...]],
                 count: int) -> None:
        self._raft = raft
        self._tls = tls
        self._amounts = amounts
        self._count = count
        self.trials: dict[Cell, list[Trial]] = {cell: [] for cell in amounts}

    def incomplete(self) -> list[Cell]:
        return [cell for cell, amounts in self._amounts.items()
                if any(len(self._counted(cell, amount)) < self._count for amount in amounts)]

    def as_json(self) -> str:
        return json.dumps([
            {"raft": self._raft, "tls": self._tls, **cell._asdict(),
             "trials": [{**each._asdict(), "discarded": is_discarded(each)} for each in trials]}
            for cell, trials in self.trials.items()])

    def as_markdown(self, units: dict[str, str]) -> str:
        """Returns a table for each case. `units` has the unit of the amounts of each case."""
        tables = [self._table(case, unit) for case, unit in units.items()]
        discarded = sum(is_discarded(each) for trials in self.trials.values() for each in trials)
        return "\n\n".join([*tables, f"Discarded because the gap was too long: {discarded}"])

    def _counted(self, cell: Cell, amount: int) -> list[Trial]:
        return [trial for trial in self.trials[cell]
                if trial.amount == amount and not is_discarded(trial)]

    def _table(self, case: str, unit: str) -> str:
        rows: dict[str, dict[tuple[str, str], str]] = {}
        columns: dict[str, dict[str, None]] = {}  # The titles of each variant, in their order.
        for cell in (cell for cell in self.trials if cell.case == case):
            for amount in self._amounts[cell]:
                name = f"{amount} {unit} | {cell.members} | {cell.round_trip_ms:g}"
                for title, text in _texts(self._counted(cell, amount)).items():
                    rows.setdefault(name, {})[cell.variant, title] = text
                    columns.setdefault(cell.variant, {})[title] = None
        keys = [(variant, title) for variant, titles in columns.items() for title in titles]
        heads = " | ".join(f"{variant}: {title}" for variant, title in keys)
        lines = [f"| {self._raft}{', TLS' if self._tls else ''}, {case} | members "
                 f"| round trip, ms | {heads} |", "|---|--:|--:|" + "--:|" * len(keys)]
        lines += [f"| {name} | {' | '.join(row.get(key, '-') for key in keys)} |"
                  for name, row in rows.items()]
        return "\n".join(lines)
