"""Runs the transports of a contest in turn, and makes tables of the medians of their figures."""

import math
import statistics
from dataclasses import dataclass
from typing import Callable, Sequence

from measuring import ratios

Figures = dict[str, float]
# The figures of each transport. They are None if the run has failed, mostly by an election.
Round = dict[str, Figures | None]
# The longest wait of a turn's last request that a timer can explain.
TIMERS_US_MAX = 150_000


def quantile(values: Sequence[float], share: float) -> float:
    """Returns the smallest value that at least `share` of the values do not exceed."""
    return sorted(values)[math.ceil(share * len(values)) - 1] if values else math.nan


def _under_load(times_us: list[int], clients: int) -> list[tuple[int, int]]:
    """Returns the begin and the end of each request that has ended before the clients stopped.

    The last requests of many clients wait for timers: hashicorp/raft's own, or those of TCP with
    C-Raft. They count only if there are too few others, or if no such timer explains them.
    """
    requests = list(zip(times_us[::2], times_us[1::2]))
    if clients == 1 or len(requests) < 2 * clients:
        return requests
    last_us = max(times_us[::2])
    return [(begin, end) for begin, end in requests
            if end <= last_us or end - begin > TIMERS_US_MAX]


def latencies_of(times_us: list[int], clients: int) -> list[int]:
    return [end - begin for begin, end in _under_load(times_us, clients)]


def figures_of_times(times_us: list[int], clients: int) -> Figures:
    """Returns the rate and the latencies of requests with these pairs of begins and ends."""
    requests = _under_load(times_us, clients)
    latencies = [end - begin for begin, end in requests]
    return {"per_s": len(requests) * 1e6 / max(end for _, end in requests),
            "p50_us": quantile(latencies, 0.5), "p99_us": quantile(latencies, 0.99)}


def interleave(transports: list[str], rounds: int,
               measure: Callable[[str], Figures | None]) -> list[Round]:
    """Measures each transport once in each round. Each round begins with the next transport."""
    def order(number: int) -> list[str]:
        first = number % len(transports)
        return transports[first:] + transports[:first]

    return [{transport: measure(transport) for transport in order(number)}
            for number in range(rounds)]


def values(rounds: list[Round], transport: str, figure: str) -> list[float]:
    runs = (each.get(transport) or {} for each in rounds)
    return [run[figure] for run in runs if figure in run]


def ratio(rounds: list[Round], transport: str) -> ratios.Ratio | None:
    """Returns the rate of a transport divided by that of the transport "own" in the same round."""
    starts: dict[float, list[float]] = {}
    for number, each in enumerate(rounds):
        ours, own = each.get(transport), each.get("own")
        if ours and own and own["per_s"]:
            starts.setdefault(own.get("start", number), []).append(ours["per_s"] / own["per_s"])
    return ratios.of_starts(list(starts.values()))


@dataclass(frozen=True)
class Column:
    title: str
    cell: Callable[[list[Round]], str]  # Returns "" if there is no value.


def _median(numbers: list[float], digits: int) -> str:
    return f"{statistics.median(numbers):.{digits}f}" if numbers else ""


def median(title: str, transport: str, figure: str, digits: int = 0) -> Column:
    return Column(title, lambda rounds: _median(values(rounds, transport, figure), digits))


def failed_runs(title: str, transports: list[str]) -> Column:
    def cell(rounds: list[Round]) -> str:
        lost = [sum(each.get(transport, {}) is None for each in rounds) for transport in transports]
        return ", ".join(map(str, lost)) if any(lost) else ""

    return Column(title, cell)


def markdown(titles: list[str], rows: list[list[str]]) -> str:
    """Returns a table with the columns that have values."""
    used = [column for column in zip(titles, *rows) if any(column[1:])]
    head, *body = (f"| {' | '.join(cells)} |\n" for cells in zip(*used))
    return "".join((head, f"|---|{'--:|' * (len(used) - 1)}\n", *body))


def table(columns: list[Column], rows: dict[str, list[Round]]) -> str:
    """Returns a table with a row for each contest."""
    return markdown(["contest", *(column.title for column in columns)],
                    [[name, *(column.cell(runs) for column in columns)]
                     for name, runs in rows.items()])
