"""Draws the plots of bench/report.py and of the manual as SVG."""

import html
import math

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

WIDTH, HEIGHT = 900, 320
LEFT, RIGHT, TOP, BOTTOM = 64, 210, 28, 44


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


class Plot:
    """A plot of durations in microseconds on a logarithmic axis.

    curves maps the name of each curve to its points (x, us), with x from 0 to 1. ticks has the
    positions and texts of the horizontal axis.
    """

    def __init__(self, title, curves, ticks, x_title=""):
        values = [us for curve in curves.values() for _, us in curve if us > 0]
        self.low = math.floor(math.log10(min(values)))
        self.high = max(math.ceil(math.log10(max(values))), self.low + 1)
        self.parts = [f'<svg class="plot" xmlns="http://www.w3.org/2000/svg" role="img" '
                      f'viewBox="0 0 {WIDTH} {HEIGHT}" aria-label="{html.escape(title)}">'
                      f'<style>{STYLE}</style><text class="name" x="{LEFT}" y="14">'
                      f'{html.escape(title)}</text>']
        for power in range(self.low, self.high + 1):
            y = self.y(10 ** power)
            self.parts.append(f'<line class="grid" x1="{LEFT}" x2="{WIDTH - RIGHT}" y1="{y:.1f}" '
                              f'y2="{y:.1f}"/>')
            self.text(LEFT - 8, y + 4, duration(10 ** power), "end")
        for x, text in ticks:
            self.text(self.x(x), HEIGHT - BOTTOM + 18, text, "middle")
        self.text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 6, x_title, "middle")
        for number, (name, curve) in enumerate(curves.items()):
            self.curve(name, [point for point in curve if point[1] > 0], number)

    def x(self, share):
        return LEFT + share * (WIDTH - LEFT - RIGHT)

    def y(self, us):
        share = (math.log10(us) - self.low) / (self.high - self.low)
        return HEIGHT - BOTTOM - share * (HEIGHT - BOTTOM - TOP)

    def text(self, x, y, text, anchor="start"):
        self.parts.append(f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">'
                          f'{html.escape(text)}</text>')

    def curve(self, name, points, number):
        color = COLORS[number % len(COLORS)]
        path = " ".join(f"{self.x(x):.1f},{self.y(us):.1f}" for x, us in points)
        y = TOP + 8 + 20 * number
        self.parts.append(f'<polyline class="curve" stroke="{color}" points="{path}"/>'
                          f'<rect x="{WIDTH - RIGHT + 16}" y="{y - 6}" width="14" height="4" '
                          f'fill="{color}"/>')
        self.text(WIDTH - RIGHT + 38, y, name)

    def __str__(self):
        return "".join(self.parts) + "</svg>\n"


def by_rate(title: str, curves: dict[str, list[tuple[int, float]]]) -> Plot:
    """Plots curves of points (entries per second, us), which have at least two different rates."""
    rates = sorted({rate for curve in curves.values() for rate, _ in curve})
    width = math.log(rates[-1] / rates[0])
    place = {rate: math.log(rate / rates[0]) / width for rate in rates}
    return Plot(title,
                {name: [(place[rate], us) for rate, us in curve] for name, curve in curves.items()},
                [(place[rate], count(rate)) for rate in rates], "entries per second")
