"""Draws the plots of bench/RESULTS.md from stored results, as SVG."""

import html
import math
import re
from typing import Iterator, NamedTuple, Sequence

from reference_rafts import LINKS, RAFTS, Gain, gain, wait
from stored_results import Read, load

_WIDTH, _LEFT, _RIGHT, _TOP, _ROW = 760, 220, 725, 66, 36
# Stock transports are gray in each plot, and Hawser has the colors.
_BLACK, _GRAY, _ORANGE, _BLUE = "#24292f", "#8c959f", "#d55e00", "#0072b2"
# A logarithmic axis has no 0.
_SMALLEST = 0.01
# With more ticks, the labels would overlap, so only the powers of ten get one.
_LABELS_MAX = 9


class Mark(NamedTuple):
    """A line from `low` to `high`, with a dot at `median` if there is one."""
    low: float
    high: float
    median: float | None


# One mark for each series, by the label of the row. None stands for a missing measurement.
Rows = dict[str, list[Mark | None]]


def _text(x: float, y: float, words: str, anchor: str = "start") -> str:
    return f'<text x="{x:.1f}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'


def _shapes(mark: Mark, y: float, color: str) -> Iterator[str]:
    """Draws a mark whose values are in pixels."""
    yield (f'<path d="M{mark.low:.1f} {y}H{mark.high:.1f}" stroke="{color}" stroke-width="3" '
           'stroke-linecap="round"/>')
    if mark.median:
        yield f'<circle cx="{mark.median:.1f}" cy="{y}" r="4" fill="{color}"/>'


def _ticks(rows: Rows) -> list[float]:
    """Returns the numbers of the series 1, 2, 5, 10, ... that enclose all marks."""
    ends = [end for marks in rows.values() for mark in marks if mark for end in mark[:2]] or [1]
    steps = [digit * 10.0 ** power for power in range(-3, 7) for digit in (1, 2, 5)]
    first = max(step for step in steps if step < min(ends))
    last = min(step for step in steps if step > max(ends))
    return [step for step in steps if first <= step <= last]


def _plot(title: str, series: Sequence[str], colors: Sequence[str], rows: Rows) -> str:
    """Returns a plot with a logarithmic axis. Its white ground keeps it legible on a dark page."""
    ticks = _ticks(rows)
    bottom = _TOP + _ROW * len(rows)

    def x(value: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * math.log(value / ticks[0], ticks[-1] / ticks[0])

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" '
             f'viewBox="0 0 {_WIDTH} {bottom + 30}" font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" fill="white"/>',
             f'<g font-weight="bold">{_text(12, 22, title)}</g>']
    for i, name in enumerate(series):
        left = 14 + 240 * i
        parts += [*_shapes(Mark(left, left + 20, left + 10), 44, colors[i]),
                  _text(left + 28, 48, name)]
    parts += [f'<rect y="{y}" width="100%" height="{_ROW}" fill="#f3f5f7"/>'
              for y in range(_TOP, bottom, 2 * _ROW)]
    for tick in ticks:
        color = "black" if tick == 1 else "#d0d7de"
        parts.append(f'<path d="M{x(tick):.1f} {_TOP}V{bottom}" stroke="{color}"/>')
        if len(ticks) <= _LABELS_MAX or "1" in f"{tick:f}":
            parts.append(_text(x(tick), bottom + 18, f"{tick:,g}", "middle"))
    for y, (label, marks) in zip(range(_TOP, bottom, _ROW), rows.items()):
        parts.append(_text(12, y + 22, label))
        for i, mark in enumerate(marks):
            if mark:
                pixels = Mark(x(mark.low), x(mark.high), mark.median and x(mark.median))
                parts += _shapes(pixels, y + _ROW // (len(marks) + 1) * (i + 1), colors[i])
    return "\n".join([*parts, "</svg>\n"])


def _numbers(cell: str) -> list[float]:
    """Returns the numbers in a cell, each at least _SMALLEST."""
    return [max(_SMALLEST, float(number)) for number in re.findall(r"\d[\d.]*", cell)]


def _ratio(found: Gain | None) -> Mark | None:
    """Returns the mark of a range, with a dot in its middle if the difference is resolved."""
    if not found:
        return None
    shown = found._replace(low=max(_SMALLEST, found.low), high=max(_SMALLEST, found.high))
    return Mark(shown.low, shown.high, shown.middle if shown.is_resolved else None)


def rates(read: Read) -> str:
    rows = {f"{clients}: {title}": [
        _ratio(gain(load(read, f"rates_{name}").tables[0], f"2 members, {clients}", link))
        for link in LINKS]
        for clients in ("1 client", "64 clients") for name, title in RAFTS.items()}
    return _plot("Commit rate of two members ÷ that of the tuned stock transport (more is better)",
                 ("Hawser over gRPC", "Hawser over emulated RDMA"), (_ORANGE, _BLUE), rows)


def _wait(cell: str) -> Mark | None:
    """Reads a median and a maximum, as in "40.0 (158)"."""
    numbers = _numbers(cell)
    return Mark(numbers[0], numbers[1], numbers[0]) if len(numbers) > 1 else None


def pauses(read: Read) -> str:
    series = {"own": "stock, default timers", "tuned": "stock, tuned timers",
              "fast": "Hawser, fast_election=direct"}
    rows = {f"{words}: {title}": [_wait(wait(load(read, f"waits_{name}"), fault, variant))
                                  for variant in series]
            for fault, words in (("kill", "killed"), ("freeze", "frozen"))
            for name, title in RAFTS.items()}
    return _plot("Milliseconds that clients wait when the leader fails (less is better)",
                 list(series.values()), (_BLACK, _GRAY, _BLUE), rows)
