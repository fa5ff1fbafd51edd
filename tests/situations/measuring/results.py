"""Runs the transports of a contest in turn, and makes tables of the medians of their figures."""

import math
import statistics
from dataclasses import dataclass
from typing import Callable, Iterable

# When more clients stop at once, hashicorp/raft waits for a timer before each of its last appends.
# The rate of so many clients is therefore taken until the last request begins.
CLIENTS_IN_ONE_APPEND = 64

Figures = dict[str, float]
# The figures of each transport. They are None if the run has failed, mostly by an election.
Round = dict[str, Figures | None]


def quantile(values: list[int], share: float) -> float:
    """Returns the smallest value that at least `share` of the values do not exceed."""
    return sorted(values)[math.ceil(share * len(values)) - 1] if values else math.nan


def figures_of_times(times_us: list[int], clients: int) -> Figures:
    """Returns the rate and the latencies of requests with these pairs of begins and ends."""
    begins, ends = times_us[::2], times_us[1::2]
    latencies = [end - begin for begin, end in zip(begins, ends)]
    has_tail = CLIENTS_IN_ONE_APPEND < clients < len(begins)
    last_us = max(begins if has_tail else ends)
    return {"per_s": sum(end <= last_us for end in ends) * 1e6 / last_us,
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


def ratios(rounds: list[Round], transport: str, figure: str) -> list[float]:
    """Returns a figure of a transport divided by that of the transport "own" in the same round."""
    return [ours / own for each in rounds for ours in values([each], transport, figure)
            for own in values([each], "own", figure) if own]


@dataclass(frozen=True)
class Column:
    title: str
    cell: Callable[[list[Round]], str]  # Returns "" if there is no value.


def _median(numbers: list[float], digits: int) -> str:
    return f"{statistics.median(numbers):.{digits}f}" if numbers else ""


def median(title: str, transport: str, figure: str, digits: int = 0) -> Column:
    return Column(title, lambda rounds: _median(values(rounds, transport, figure), digits))


def ratio(title: str, transport: str, figure: str) -> Column:
    return Column(title, lambda rounds: _median(ratios(rounds, transport, figure), 2))


def ratio_range(title: str, transport: str, figure: str) -> Column:
    def cell(rounds: list[Round]) -> str:
        numbers = ratios(rounds, transport, figure)
        return f"{min(numbers):.2f} to {max(numbers):.2f}" if len(numbers) > 1 else ""

    return Column(title, cell)


def failed_runs(title: str, transports: list[str]) -> Column:
    def cell(rounds: list[Round]) -> str:
        lost = [sum(each.get(transport, {}) is None for each in rounds) for transport in transports]
        return ", ".join(map(str, lost)) if any(lost) else ""

    return Column(title, cell)


def table(columns: list[Column], rows: dict[str, list[Round]]) -> str:
    """Returns a table in Markdown with a row for each contest, and the columns that have values."""
    def line(cells: Iterable[str]) -> str:
        return f"| {' | '.join(cells)} |\n"

    used = [column for column in columns if any(map(column.cell, rows.values()))]
    return "".join((
        line(["contest", *(column.title for column in used)]),
        f"|---|{'--:|' * len(used)}\n",
        *(line([name, *(column.cell(runs) for column in used)]) for name, runs in rows.items())))
