"""Draws the plots of bench/report.py and of the manual as SVG."""

import html
import math
import textwrap

COLORS = ["#2563eb", "#d97706", "#059669", "#dc2626", "#7c3aed", "#0891b2", "#be185d", "#65a30d",
          "#64748b", "#92400e", "#f472b6", "#4338ca"]

STYLE = """
.plot text { fill: #667085; font: 12px system-ui, sans-serif; }
.plot .name { font-weight: 600; }
.plot .grid { stroke: #d5d9e0; } .plot .curve { fill: none; stroke-width: 2.5;
  stroke-linejoin: round; }
@media (prefers-color-scheme: dark) {
  .plot text { fill: #98a2b3; } .plot .grid { stroke: #2b3240; }
}
"""

# The widths of a plot for a desktop and for a phone.
WIDE, NARROW = 900, 360
LEFT, RIGHT = 56, 24
GRID_HEIGHT, LINE_HEIGHT = 248, 18
# An upper estimate of the average width of a character.
CHARACTER_WIDTH = 7.2
# The width of a curve's sample in the legend, with the space after it.
SAMPLE_WIDTH = 28


def short(value):
    """Formats value with two decimals below 10, with one below 100, and otherwise with none."""
    if value >= 100:
        return f"{value:.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def duration(us):
    """Formats a duration in microseconds, such as "20 ms"."""
    for unit, size in (("s", 1e6), ("ms", 1e3)):
        if us >= size:
            return f"{us / size:g} {unit}"
    return f"{us:g} µs"


def count(number):
    """Formats a number such as "20k"."""
    for unit, size in (("M", 1e6), ("k", 1e3)):
        if number >= size:
            return f"{number / size:g}{unit}"
    return f"{number:g}"


def stroke(number: int) -> str:
    """Returns the attributes of a curve's line, which is dashed if its color is used again."""
    dashes = ' stroke-dasharray="5 3"' if number >= len(COLORS) else ""
    return f'stroke="{COLORS[number % len(COLORS)]}"{dashes}'


class Plot:
    """A plot of durations in microseconds on a logarithmic axis, with a legend below it.

    curves maps the name of each curve to its points (x, us), with x from 0 to 1. ticks has the
    positions and texts of the horizontal axis, from left to right.
    """

    def __init__(self, title, curves, ticks, x_title="", width=WIDE):
        values = [us for curve in curves.values() for _, us in curve if us > 0] or [1]
        self.low = math.floor(math.log10(min(values)))
        self.high = max(math.ceil(math.log10(max(values))), self.low + 1)
        self.width = width
        lines = textwrap.wrap(title, int(width / CHARACTER_WIDTH))
        self.parts = [f'<text class="name" y="{14 + LINE_HEIGHT * number}">{html.escape(line)}'
                      '</text>' for number, line in enumerate(lines)]
        self.bottom = LINE_HEIGHT * len(lines) + 14 + GRID_HEIGHT
        for power in range(self.low, self.high + 1):
            y = self.y(10 ** power)
            self.parts.append(f'<line class="grid" x1="{LEFT}" x2="{width - RIGHT}" y1="{y:.1f}" '
                              f'y2="{y:.1f}"/>')
            self.text(LEFT - 8, y + 4, duration(10 ** power), "end")
        self.label_ticks(ticks)
        if x_title:
            self.text(self.x(0.5), self.bottom + 2 * LINE_HEIGHT, x_title, "middle")
        for number, curve in enumerate(curves.values()):
            self.curve([point for point in curve if point[1] > 0], number)
        height = self.legend(list(curves), self.bottom + LINE_HEIGHT * (3 if x_title else 2) + 8)
        self.parts.insert(0, f'<svg class="plot" xmlns="http://www.w3.org/2000/svg" role="img" '
                             f'viewBox="0 0 {width} {height}" aria-label="{html.escape(title)}">'
                             f'<style>{STYLE}</style>')

    def x(self, share):
        return LEFT + share * (self.width - LEFT - RIGHT)

    def y(self, us):
        share = (math.log10(us) - self.low) / (self.high - self.low)
        return self.bottom - share * GRID_HEIGHT

    def text(self, x, y, text, anchor="start"):
        self.parts.append(f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">'
                          f'{html.escape(text)}</text>')

    def label_ticks(self, ticks: list[tuple[float, str]]) -> None:
        """Labels the horizontal axis from the right, and omits labels that would overlap."""
        free_until = math.inf
        for share, text in reversed(ticks):
            half = (len(text) + 1.5) * CHARACTER_WIDTH / 2
            if self.x(share) + half <= free_until:
                self.text(self.x(share), self.bottom + LINE_HEIGHT, text, "middle")
                free_until = self.x(share) - half

    def curve(self, points, number):
        path = " ".join(f"{self.x(x):.1f},{self.y(us):.1f}" for x, us in points)
        self.parts.append(f'<polyline class="curve" {stroke(number)} points="{path}"/>')

    def legend(self, names: list[str], top: int) -> int:
        """Draws the names of the curves in as many columns as fit. Returns where they end."""
        column_width = SAMPLE_WIDTH + (max(map(len, names), default=0) + 2) * CHARACTER_WIDTH
        columns = max(1, int(self.width / column_width))
        y = top
        for number, name in enumerate(names):
            x, y = number % columns * column_width, top + number // columns * LINE_HEIGHT
            self.parts.append(f'<path class="curve" {stroke(number)} '
                              f'd="M{x:.0f} {y - 4}h{SAMPLE_WIDTH - 6}"/>')
            self.text(x + SAMPLE_WIDTH, y, name)
        return y + 8

    def __str__(self):
        return "".join(self.parts) + "</svg>\n"


def by_rate(title: str, curves: dict[str, list[tuple[int, float]]], width: int = WIDE) -> Plot:
    """Plots curves of points (entries per second, us), which have at least two different rates."""
    rates = sorted({rate for curve in curves.values() for rate, _ in curve})
    span = math.log(rates[-1] / rates[0])
    place = {rate: math.log(rate / rates[0]) / span for rate in rates}
    return Plot(title,
                {name: [(place[rate], us) for rate, us in curve] for name, curve in curves.items()},
                [(place[rate], count(rate)) for rate in rates], "entries per second", width)
