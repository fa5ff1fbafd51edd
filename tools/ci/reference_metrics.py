"""Makes the tables of docs/reference/metrics.md from admin/pages/metrics.cc."""

import re
from typing import Callable, NamedTuple

# A string literal, which can continue on the next lines.
_HELP = r'(?P<help>(?:\s*"[^"]*")+)'
_NAME = r'"(?P<name>hawser_\w+)",'


class Metric(NamedTuple):
    name: str
    type: str
    labels: tuple[str, ...]
    help: str


def _metric(found: re.Match[str], kind: str, *labels: str) -> Metric:
    text = "".join(re.findall(r'"([^"]*)"', found["help"]))
    return Metric(found["name"], kind.lower(), labels, text)


def metrics_of(code: str) -> list[Metric]:
    """Returns all metrics. Raises ValueError if one is defined in an unknown way."""
    metrics = []
    for found in re.finditer(rf"Family\({_NAME}{_HELP},\s+(?P<type>[\w:]+)\)", code):
        # The code that follows sets the labels, up to the end of its function.
        rest = code[found.end():].partition("\n}")[0]
        labels = ["peer"] if "PeerLabel" in rest else re.findall(r'\{"(\w+)",', rest)
        metrics.append(_metric(found, re.sub("^k|^MetricType::", "", found["type"]), *labels))
    for subject, table in re.findall(r"^constexpr (\S+) k\w+\[\] = \{\n(.*?)^\};", code,
                                     re.MULTILINE | re.DOTALL):
        if subject == "DurationFigure":
            metrics += [_metric(found, "histogram", "peer", "link")
                        for found in re.finditer(_NAME + _HELP, table)]
        row = rf'{_NAME}\s+k(?P<type>\w+),\s+(?:nullptr|"(?P<label>\w+)"),{_HELP}'
        for found in re.finditer(row, table):
            labels = ["peer"] if subject == "FigureOf<Stream>" else []
            labels += [found["label"]] if found["label"] else []
            metrics.append(_metric(found, found["type"], *labels))
    if unread := set(re.findall(r'"(hawser_\w+)"', code)) - {metric.name for metric in metrics}:
        raise ValueError(f"cannot read the definition of {', '.join(sorted(unread))}")
    return metrics


def tables(read: Callable[[str], str]) -> str:
    metrics = metrics_of(read("admin/pages/metrics.cc"))
    text = ""
    for title, of_peer in (("The node and its cluster", False), ("Each peer", True)):
        text += f"\n## {title}\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n"
        chosen = [metric for metric in metrics if ("peer" in metric.labels) == of_peer]
        for metric in sorted(chosen, key=lambda metric: metric.type == "histogram"):
            labels = ", ".join(f"`{label}`" for label in metric.labels)
            text += f"| `{metric.name}` | {metric.type} | {labels} | {metric.help} |\n"
    return text + "\n"
