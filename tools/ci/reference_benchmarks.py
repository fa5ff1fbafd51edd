"""Makes tables and a plot from bench/results.json, which tools/benchmark_readme writes."""

import json
import os
import re
import sys
from typing import Any, Callable

from stored_results import Read, code_block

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

_LOADS = {"idle": "none", "appends": "appends of 64 KiB", "bulk": "snapshots of 1 MiB",
          "content": "one endless snapshot"}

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
    return (f"`tools/benchmark_readme` measured this section and the next two on {date}, with "
            f"version {results['version']}.\nThe machine had {host['cores']} cores ({processor}) "
            f"and {host['os']}.\n")


def score(read: Read) -> str:
    return "\n".join(["```text", *_results(read)["score"], "```", ""])


def headlines(read: Read) -> str:
    results = _results(read)
    ours, fifo = (_case(results["heartbeats"], load="bulk", contestant=name)["p99 ms"]
                  for name in ("hawser", "fifo"))
    cases = {name: _case(results["depths"], contestant=name, depth=256) for name in _TRANSPORTS}
    size = {name: f"{case['bytes_per_entry'] / case['followers']:.0f}"
            for name, case in cases.items()}
    rate = {name: f"{case['entries_per_second']:,.0f}" for name, case in cases.items()}
    return "".join([
        "| on one machine, without RDMA | Hawser | baseline |\n|---|--:|--:|\n",
        _row("heartbeat round trip (p99) while snapshots fill a 1 Gbit/s link", f"{ours} ms",
             f"{fifo} ms over one gRPC stream"),
        _row("bytes on the network for a 64-byte log entry to one follower, its response and all "
             "headers", size["hawser"], f"{size['etcd']} in etcd's stream formats"),
        _row("64-byte log entries that three nodes commit per second, 256 in flight",
             rate["hawser"],
             f"{rate['tcp']} over plain TCP, {rate['grpc_batch']} over gRPC with batches")])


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
                         plots.short(case["p50_us"]), plots.short(case["p99_us"]), f"{rate:,.0f}",
                         f"{rate / baseline:.2f}",
                         plots.short(case["cpu_seconds_per_million_entries"]),
                         f"{case['bytes_per_entry']:,.0f}")
        return text + _command("//bench:replicate", run)
    return table


def heartbeats(read: Read) -> str:
    run = _results(read)["heartbeats"]
    text = ("| round trip, by other traffic on 1 Gbit/s | Hawser, p50 ms | p99 ms "
            "| one gRPC stream, p50 ms | p99 ms |\n|---|--:|--:|--:|--:|\n")
    for load, words in _LOADS.items():
        text += _row(words, *(_case(run, load=load, contestant=name)[column]
                              for name in ("hawser", "fifo") for column in ("p50 ms", "p99 ms")))
    return text + _command("//bench/urgent_bound", run)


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
