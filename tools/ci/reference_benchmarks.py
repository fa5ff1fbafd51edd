"""Makes tables and a plot from bench/results.json, which tools/benchmark_readme writes."""

import json
import os
import re
import sys
from typing import Any, Callable

from stored_results import Read, code_block, ratio, rounded

sys.path.append(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../bench"))
import plots  # noqa: E402

Record = dict[str, Any]

_TRANSPORTS = {
    "hawser": "Hawser",
    "tcp": "plain TCP",
    "etcd": "etcd's formats over TCP",
    "grpc_batch": "gRPC stream with batches",
    "hawser_merged": "Hawser with `merge_runs`",
    "tcp_merged": "plain TCP with merged appends",
}

# A transport keeps up with a rate if it commits this share of it, as in bench/replicate.
_KEEPS_UP = 0.95


def _results(read: Read) -> Record:
    return json.loads(read("bench/results.json"))


def _case(run: Record, **wanted: Any) -> Record:
    return next(case for case in run["cases"] if wanted.items() <= case.items())


def _row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |\n"


def _command(target: str, run: Record) -> str:
    """Returns the command of a run as an indented block, with an empty line before it."""
    return "\n" + code_block(f"bazel run --config=opt {target} -- {run['flags']}")


def machine(read: Read) -> str:
    """Returns the sentence that says what was measured, when and where."""
    results = _results(read)
    date, host = results["depths"]["date"], results["depths"]["host"]
    processor = re.sub(r"\((R|TM)\)| Processor", "", host["cpu_model"])
    return (f"`tools/benchmark_readme` measured this section and the next one on {date}, with "
            f"version {results['version']}.\nThe machine had {host['cores']} cores ({processor}) "
            f"and {host['os']}.\n")


def commits(name: str) -> Callable[[Read], str]:
    """Returns the function that makes the table and the command of one run of bench/replicate."""
    def table(read: Read) -> str:
        run = _results(read)[name]
        text = ("| entries in flight | transport | p50 µs | p99 µs | entries/s "
                "| ratio to plain TCP | CPU µs per entry | bytes per entry |\n"
                "|--:|---|--:|--:|--:|--:|--:|--:|\n")
        order = list(_TRANSPORTS)
        for case in sorted(run["cases"], key=lambda c: (c["depth"], order.index(c["contestant"]))):
            rate = case["entries_per_second"]
            baseline = _case(run, contestant="tcp", depth=case["depth"])["entries_per_second"]
            text += _row(str(case["depth"]), _TRANSPORTS[case["contestant"]],
                         rounded(case["p50_us"]), rounded(case["p99_us"]), rounded(rate),
                         ratio(rate, baseline), rounded(case["cpu_seconds_per_million_entries"]),
                         f"{case['bytes_per_entry']:,.0f}")
        return text + _command("//bench:replicate", run)
    return table


def plot_command(read: Read) -> str:
    return _command("//bench:replicate", _results(read)["rates"])


def plot(read: Read) -> str:
    """Returns the plot of the median latency at each rate with which a transport has kept up."""
    curves: dict[str, list[tuple[int, float]]] = {}
    for case in _results(read)["rates"]["cases"]:
        if case["entries_per_second"] >= _KEEPS_UP * case["rate"]:
            curves.setdefault(_TRANSPORTS[case["contestant"]], []).append(
                (case["rate"], case["p50_us"]))
    return str(plots.by_rate("Median time until a majority has an entry of 64 bytes", curves))
