#!/usr/bin/env python3
"""Makes reports from the JSON files of hawser-bench and tools/benchmark (--json=RESULT).

    report.py RESULT...                    prints Markdown
    report.py --html=PAGE RESULT...        writes one HTML page with plots
    report.py --hgrm=DIRECTORY RESULT...   writes a percentile distribution for each workload
                                           and contestant, in the text format of HdrHistogram
    report.py --svg=FILE RESULT            writes the plot of a run with several rates
"""

import argparse
import contextlib
import html
import json
import math
import os
import re
import statistics
import sys
from collections import Counter, defaultdict
from typing import Any, Iterator, NoReturn

sys.dont_write_bytecode = True  # An installation must not get files that its list lacks.
from plots import NARROW, WIDE, Plot, by_rate, short  # noqa: E402

PERCENTILES = [0, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.95, 99.99]
NOISY_FOREIGN_CORES = 0.2  # As in bench/report/report.cc.
STORED = {"NOT_STORED": "do not store entries", "COPIED": "copy each entry",
          "WRITTEN": "write each entry to a file",
          "SYNCED": "write each entry to a file and call fdatasync before they respond"}


def size(entry_bytes):
    if entry_bytes >= 1024 and entry_bytes % 1024 == 0:
        return f"{entry_bytes // 1024} KiB"
    return f"{entry_bytes} B"


def sizes(workload):
    """Returns the size of the entries, or its limits."""
    low, high = workload["entry_bytes"], workload["max_entry_bytes"]
    return size(low) if low == high else f"{size(low)} to {size(high)}"


def name_of(workload):
    """Returns a name that all contestants with the same workload share."""
    if "overview" in workload:
        return f"{sizes(workload)}, {workload['overview']['name']}"
    load = f"{workload['rate']} entries/s" if workload["rate"] else f"depth {workload['depth']}"
    groups = f", {workload['groups']:,} groups" if workload.get("groups", 1) > 1 else ""
    return f"{sizes(workload)}, {load}{groups}"


def contestant(workload):
    return workload["contestant"] + "".join(f" ({mark})" for mark in ("emulated", "spin")
                                            if workload.get(mark))


def rdma_security(workload: dict, tls: bool) -> str:
    """Returns the value of the option rdma_security that applies to a workload."""
    options = dict(option.partition("=")[::2] for option in workload.get("options", ()))
    return options.get("rdma_security", "aead" if tls else "trust_fabric")


def link_of(workload: dict, tls: bool) -> str:
    """Returns what carries and protects the messages of a contestant."""
    name = workload["contestant"]
    if name.startswith("hawser_rdma"):
        protection = {"aead": " with encryption", "mac": " with MACs"}
        return (("Hawser over emulated RDMA" if workload.get("emulated") else "Hawser over RDMA")
                + protection.get(rdma_security(workload, tls), ""))
    if name.startswith("hawser"):
        return "Hawser over gRPC with TLS" if tls else "Hawser over gRPC"
    protocol = "gRPC" if name.startswith("grpc") else "TCP"
    return f"{protocol} with TLS" if tls else f"plain {protocol}"


# --- Tables ---


def without_empty_columns(columns: list[str],
                          rows: list[list[str]]) -> tuple[list[str], list[list[str]]]:
    """Returns a table without the columns that have only dashes."""
    kept = [i for i in range(len(columns)) if any(row[i] != "–" for row in rows)]
    return [columns[i] for i in kept], [[row[i] for i in kept] for row in rows]


def summary_table(results: dict) -> tuple[list[str], list[list[str]]]:
    """Returns the columns and rows of the contestant with the lowest median on each link."""
    rows = []
    for name, cases in workloads(results):
        fastest: dict[str, dict] = {}
        for case in sorted(cases, key=lambda case: case["median"]["p50_us"]):
            fastest.setdefault(link_of(case["workload"], results["tls"]), case)
        for link, case in fastest.items():
            median = case["median"]
            rows.append([name, link, case["workload"]["contestant"], short(median["p50_us"]),
                         short(median["p99_us"]), f"{median['entries_per_second']:.0f}"])
    return ["workload", "link", "fastest contestant", "p50 µs", "p99", "entries/s"], rows


def latency_table(cases, reference, tls):
    """Returns the columns and rows of latencies and rates."""
    columns = ["contestant", "p50 µs", "min–max", "p90", "p99", "p99.9", "max", "entries/s",
               "drops", f"p50 ÷ {reference}", "link"]
    rows = []
    for case in cases:
        median, low, high = case["median"], case["min"], case["max"]
        left_out = f" ({case['left_out']} left out)" if case.get("left_out") else ""
        rows.append([
            contestant(case["workload"]) + left_out, short(median["p50_us"]),
            f"{short(low['p50_us'])}–{short(high['p50_us'])}", short(median["p90_us"]),
            short(median["p99_us"]), short(median["p999_us"]), short(high["max_us"]),
            f"{median['entries_per_second']:.0f}", f"{high['drops']:.0f}",
            case.get("p50_verdict") or "–", link_of(case["workload"], tls)])
    return without_empty_columns(columns, rows)


def cost_table(cases, measurements):
    """Returns the columns and rows of what an entry costs."""
    columns = ["contestant", "leader, CPU µs", "followers, CPU µs", "bytes", "context switches",
               "system calls", "leader, MiB", "follower, MiB"]
    rows = []
    for case in cases:
        rounds = [m for m in measurements if m["workload"] == case["workload"]]

        def median(value, rounds=rounds):
            return short(statistics.median(value(m) for m in rounds))

        def cpu_us(usage: list[dict], measurement: dict) -> float:
            return sum(u["cpu_seconds"] for u in usage) / max(1, measurement["appended"]) * 1e6

        calls = case["median"].get("system_calls_per_entry")
        rows.append([
            contestant(case["workload"]),
            median(lambda m: cpu_us(m["usage"][:1], m)),
            median(lambda m: cpu_us(m["usage"][1:], m)),
            "–" if case["workload"].get("emulated") else short(case["median"]["bytes_per_entry"]),
            short(case["median"]["context_switches_per_entry"]),
            "–" if calls is None else short(calls),
            median(lambda m: m["usage"][0]["peak_memory_mib"]),
            median(lambda m: max(u["peak_memory_mib"] for u in m["usage"][1:]))])
    return without_empty_columns(columns, rows)


def workloads(results):
    """Yields the name of each workload and the summaries of its contestants."""
    grouped = defaultdict(list)
    for case in results["summary"]:
        grouped[name_of(case["workload"])].append(case)
    return grouped.items()


def limits(cases: list[dict]) -> list[str]:
    """Returns the lines that the benchmark has printed about what has limited the streams."""
    return [f"{case['workload']['contestant']}: messages almost never waited in Hawser's queues."
            if case["limited_by"] == "nothing"
            else f"{case['workload']['contestant']} was limited by: {case['limited_by']}"
            for case in cases if case.get("limited_by")]


def warnings(results: dict) -> list[str]:
    """Returns the warnings that the benchmark has printed below its tables."""
    cases = results["summary"]
    # The kernel's count of busy time is too inexact for short rounds on mostly idle cores.
    foreign = max((case["median"]["foreign_cores"] for case in cases
                   if not ("overview" in case["workload"] and case["workload"]["rate"])), default=0)
    found = [f"The run has failed: {results['error']}"] if results.get("error") else []
    left_out = Counter(f"{contestant(each['workload'])}, {name_of(each['workload'])}: "
                       f"{each['left_out_because']}" for each in results.get("left_out", ()))
    found += [f"Left out: {count} {'measurement' if count == 1 else 'measurements'} of {what}"
              for what, count in left_out.items()]
    if not results["optimized"]:
        found.append("Not an optimized build: the times are not valid results.")
    if foreign > NOISY_FOREIGN_CORES:
        found.append(f"Other programs used up to {foreign:.1f} cores during the run: the times are "
                     "not reliable.")
    if any(case["workload"].get("emulated") for case in cases):
        found.append("The emulated card is in shared memory. Its times are Hawser's own, not those "
                     "of RDMA.")
    return found


def origin(results: dict) -> str:
    """Returns the version, the date, and the commit if it is known."""
    commit = results.get("commit", "unknown")
    return (f"Hawser {results.get('version') or 'of an unknown version'}, {results['date']}"
            + ("" if commit == "unknown" else f", commit {commit}"))


def header(results):
    """Returns paragraphs that describe the run."""
    workload = (results["summary"] or results["left_out"])[0]["workload"]
    goal, every = results["goal"], workload["ack_every"]
    length = f"{goal['entries']} entries" if goal["entries"] else f"{goal['seconds']:g} s"
    entries, followers = workload["entries_per_message"], workload["followers"]
    lines = [f"Machine: {host['cpu_model']}, {host['cores']} cores, {host['memory']}, "
             f"{host['os']}, kernel {host['kernel']}. Build: {host['build']}, "
             f"{host['compiler']}." for host in results["hosts"]]
    layout = "the workloads of the overview" if "overview" in workload else (
        f"placement {results['placement']}, "
        f"{entries} {'entry' if entries == 1 else 'entries'} per message")
    lines += [
        f"{origin(results)}. Command: {results['command']}",
        f"A leader and {followers} {'follower' if followers == 1 else 'followers'}, "
        f"{layout}, a response to "
        f"{'each message' if every == 1 else f'every {every} messages'}. Followers "
        f"{STORED[workload['storage']]}. {length} per measurement, medians of "
        f"{results['rounds']} rounds. Bytes are counted by {results['counted_traffic']}.",
    ]
    if any(case.get("p50_verdict") for case in results["summary"]):
        lines.append(
            "A ratio is not resolved if its range includes 1, or if there were too few rounds.")
    return lines + [f"Not run: {why}" for why in results.get("not_run", ())]


def markdown_text(text: str) -> str:
    """Escapes what would begin a tag, a link, a cell or other markup."""
    return re.sub(r"[\\`*<\[|&]", r"\\\g<0>", text)


def markdown_table(columns, rows):
    align = ["---"] + ["--:"] * (len(columns) - 1)
    return ["| " + " | ".join(map(markdown_text, cells)) + " |"
            for cells in [columns, align, *rows]]


def markdown(results):
    lines = ["\n\n".join([*map(markdown_text, header(results)),
                          *(f"**{markdown_text(text)}**" for text in warnings(results)),
                          *map(markdown_text, results.get("overview_verdict", ()))])]
    for name, cases in workloads(results):
        lines += ["", f"**{markdown_text(name)}**", "",
                  *markdown_table(*latency_table(cases, results["reference"], results["tls"])), "",
                  *(f"{markdown_text(text)}\n" for text in limits(cases)),
                  "Costs per entry:", "",
                  *markdown_table(*cost_table(cases, results["measurements"]))]
    return "\n".join(lines)


# --- Distributions ---


def distributions(results):
    """Returns the latencies of all rounds together: {workload: {contestant: [(us, count)]}}."""
    merged = defaultdict(lambda: defaultdict(lambda: defaultdict(int)))
    for measurement in results["measurements"]:
        workload = measurement["workload"]
        buckets = merged[name_of(workload)][contestant(workload)]
        for bucket in measurement["latencies"]:
            buckets[bucket["up_to_us"]] += bucket["count"]
    # A short measurement can end before its first commit.
    return {workload: {name: sorted(buckets.items()) for name, buckets in contestants.items()
                       if any(buckets.values())}
            for workload, contestants in merged.items()}


def percentile_us(buckets, percent):
    total = sum(number for _, number in buckets)
    seen = 0
    for up_to_us, number in buckets:
        seen += number
        if seen >= percent / 100 * total:
            return up_to_us
    return buckets[-1][0]


def hgrm(buckets):
    """Returns the distribution as HdrHistogram prints it, in microseconds."""
    total = sum(number for _, number in buckets)
    lines = [f"{'Value':>12} {'Percentile':>14} {'TotalCount':>10} {'1/(1-Percentile)':>14}", ""]
    seen = 0
    for up_to_us, number in buckets:
        seen += number
        share = seen / total
        last = f"{1 / (1 - share):14.2f}" if seen < total else ""
        lines.append(f"{up_to_us:12.3f} {share:2.12f} {seen:10d} {last}")
    mean = sum(us * number for us, number in buckets) / total
    deviation = math.sqrt(sum((us - mean) ** 2 * number for us, number in buckets) / total)
    lines += [f"#[Mean    = {mean:12.3f}, StdDeviation   = {deviation:12.3f}]",
              f"#[Max     = {buckets[-1][0]:12.3f}, Total count    = {total:12d}]"]
    return "\n".join(lines) + "\n"


def write_hgrm(all_results, directory):
    if not any(any(distributions(results).values()) for results in all_results):
        fail("--hgrm needs a result with latencies")
    try:
        os.makedirs(directory, exist_ok=True)
    except OSError as error:
        fail(f"cannot create the directory {directory}: {error.strerror}")
    for number, results in enumerate(all_results, 1):
        for workload, contestants in distributions(results).items():
            title = workload.replace(", ", "-").replace(" ", "").replace("/", "-per-")
            for name, buckets in contestants.items():
                file = re.sub(r"[ /]", "-", f"{number}-{title}-{name}.hgrm")
                write(os.path.join(directory, file), hgrm(buckets))


# --- Plots and the HTML page ---


def distribution_plot(contestants, width):
    """Plots the latency over the percentile, with more room for the high ones."""
    step = 1 / (len(PERCENTILES) - 1)
    curves = {name: [(i * step, percentile_us(buckets, percent))
                     for i, percent in enumerate(PERCENTILES)]
              for name, buckets in contestants.items()}
    ticks = [(i * step, f"p{percent:g}") for i, percent in enumerate(PERCENTILES)]
    return str(Plot("Latency by percentile", curves, ticks, width=width))


def rate_plots(results, width=WIDE):
    """Returns a plot of p99 by rate for each entry size that was measured at several rates."""
    grouped = defaultdict(lambda: defaultdict(list))
    for case in results["summary"]:
        workload = case["workload"]
        if workload["rate"] and "overview" not in workload:
            grouped[sizes(workload)][contestant(workload)].append(
                (workload["rate"], case["median"]["p99_us"]))
    return [str(by_rate(f"Time until a majority has an entry of {entry_size} (p99)", curves,
                        width))
            for entry_size, curves in grouped.items()
            if len({rate for curve in curves.values() for rate, _ in curve}) > 1]


STYLE = """
:root { color-scheme: light dark; --text: #1c2330; --quiet: #667085; --line: #e1e4e9;
  --page: #fff; }
@media (prefers-color-scheme: dark) {
  :root { --text: #e6e9ef; --quiet: #98a2b3; --line: #2b3240; --page: #11141a; }
}
body { background: var(--page); color: var(--text); font: 14px/1.5 system-ui, sans-serif;
  font-variant-numeric: tabular-nums; margin: 32px auto; max-width: 1000px; padding: 0 16px; }
h1 { font-size: 22px; } h2 { font-size: 17px; margin-top: 40px; }
p { overflow-wrap: anywhere; } .quiet { color: var(--quiet); }
table { border-collapse: collapse; margin: 16px 0; }
th, td { border-bottom: 1px solid var(--line); padding: 4px 14px 4px 0; text-align: right; }
td { white-space: nowrap; }
th:last-child, td:last-child { padding-right: 0; }
.words { text-align: left; white-space: normal; }
svg { display: block; height: auto; max-width: 100%; }
.narrow { display: none; max-width: 480px; }
/* On a narrow screen, each row is a block whose cells show the names of their columns. */
@media screen and (max-width: 959px) {
  .wide, thead { display: none; }
  .narrow, table, tbody { display: block; }
  tr { border-top: 1px solid var(--line); display: grid; gap: 4px 12px; padding: 8px 0;
    grid-template-columns: repeat(auto-fill, minmax(min(104px, 28%), 1fr)); }
  td { align-self: end; border: 0; overflow-wrap: anywhere; padding: 0; text-align: left;
    white-space: normal; }
  td.words { grid-column: span 3; }
  td:first-child { font-weight: 600; grid-column: 1 / -1; }
  td + td::before { color: var(--quiet); content: attr(data-column); display: block;
    font-size: 12px; }
}
"""


def html_table(columns, rows):
    # Only columns with words can wrap, so that a number stays on one line.
    kinds = [" class=words" if any(re.search("[A-Za-z(]", row[i]) for row in rows) else ""
             for i in range(len(columns))]
    names = [html.escape(column) for column in columns]
    head = "".join(f"<th{kind}>{name}</th>" for kind, name in zip(kinds, names))
    body = "".join("<tr>" + "".join(f'<td{kind} data-column="{name}">{html.escape(cell)}</td>'
                                    for kind, name, cell in zip(kinds, names, row)) + "</tr>"
                   for row in rows)
    return f"<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


def html_plot(wide: str, narrow: str) -> str:
    """Returns both forms of a plot. The style shows the one that fits the screen."""
    return f"<div class=wide>{wide}</div><div class=narrow>{narrow}</div>"


def html_page(all_results):
    page = ""
    for results in all_results:
        page += "<h2>Summary</h2>"
        page += "".join(f"<p>{html.escape(text)}</p>"
                        for text in results.get("overview_verdict", ()))
        if results["summary"]:
            page += html_table(*summary_table(results))
        page += "".join(f"<p><strong>{html.escape(text)}</strong></p>"
                        for text in warnings(results))
        page += "".join(f"<p class=quiet>{html.escape(text)}</p>" for text in header(results))
        page += "".join(map(html_plot, rate_plots(results, WIDE), rate_plots(results, NARROW)))
        found = distributions(results)
        for name, cases in workloads(results):
            page += (f"<h2>{html.escape(name)}</h2>"
                     + html_plot(distribution_plot(found[name], WIDE),
                                 distribution_plot(found[name], NARROW))
                     + html_table(*latency_table(cases, results["reference"], results["tls"]))
                     + "".join(f"<p>{html.escape(text)}</p>" for text in limits(cases))
                     + "<p class=quiet>Costs per entry:</p>"
                     + html_table(*cost_table(cases, results["measurements"])))
    return ("<!DOCTYPE html><html lang=en><head><meta charset=utf-8>"
            "<meta name=viewport content='width=device-width'><title>Replication benchmark</title>"
            f"<style>{STYLE}</style></head><body><h1>Replication benchmark</h1>{page}</body>"
            "</html>\n")


# --- Files ---

# The fields of bench/replicate.proto that the reports read, with their types. A list has the type
# of its elements. A field whose name ends with "?" can be missing.
WORKLOAD = {
    "contestant": str, "storage": str, "emulated?": bool, "spin?": bool, "options?": [str],
    "overview?": {"name": str}, "groups?": int,
    **dict.fromkeys(("followers", "entry_bytes", "max_entry_bytes", "depth", "rate",
                     "entries_per_message", "ack_every"), int)}
METRICS = dict.fromkeys(
    ("p50_us", "p90_us", "p99_us", "p999_us", "max_us", "entries_per_second", "bytes_per_entry",
     "context_switches_per_entry", "system_calls_per_entry?", "drops", "foreign_cores"), float)
RESULTS = {
    "summary": [{"workload": WORKLOAD, "median": METRICS, "min": METRICS, "max": METRICS,
                 "p50_verdict?": str, "limited_by?": str, "left_out?": int}],
    "measurements": [{"workload": WORKLOAD, "appended": float,
                      "usage": [{"cpu_seconds": float, "peak_memory_mib": float}],
                      "latencies": [{"up_to_us": float, "count": int}]}],
    "left_out?": [{"workload": WORKLOAD, "left_out_because": str}],
    "hosts": [{"cpu_model": str, "cores": int, "memory": str, "os": str, "kernel": str,
               "build": str, "compiler": str}],
    "goal": {"entries": int, "seconds": float}, "rounds": int, "optimized": bool, "tls": bool,
    "not_run?": [str], "overview_verdict?": [str],
    **dict.fromkeys(("command", "date", "placement", "counted_traffic", "reference", "commit?",
                     "version?", "error?"), str)}
TYPE_NAMES = {dict: "an object", list: "a list", str: "a string", bool: "true or false",
              int: "an integer", float: "a number"}
NUMBER_MAX = 1e18


def type_problems(value: Any, expected: Any, where: str) -> Iterator[str]:
    """Yields how `value` differs from `expected`, which is RESULTS or a part of it."""
    kind = expected if isinstance(expected, type) else type(expected)
    if type(value) is not kind and (kind, type(value)) != (float, int):
        yield f"{where} is not {TYPE_NAMES[kind]}"
    elif kind in (int, float) and not 0 <= value <= NUMBER_MAX:
        yield f"{where} is out of range"
    elif kind is list:
        for number, element in enumerate(value):
            yield from type_problems(element, expected[0], f"{where}[{number}]")
    elif kind is dict:
        for key, field in expected.items():
            name = key.rstrip("?")
            path = f"{where}.{name}" if where else name
            if name in value:
                yield from type_problems(value[name], field, path)
            elif name == key:
                yield f"{path} is missing"


def content_problems(results: dict) -> Iterator[str]:
    """Yields what a result with the right types lacks for a report."""
    if not results["summary"] and not results.get("left_out"):
        error = results.get("error")
        yield f"its run has failed: {error}" if error else "it has no measurements"
    measured = [measurement["workload"] for measurement in results["measurements"]]
    for number, case in enumerate(results["summary"]):
        if case["workload"] not in measured:
            yield f"summary[{number}] has no measurements"
    for number, measurement in enumerate(results["measurements"]):
        if len(measurement["usage"]) < 2:
            yield f"measurements[{number}].usage lacks the leader or a follower"
    for case in results["summary"] + results.get("left_out", []):
        if case["workload"]["storage"] not in STORED:
            yield f"the storage {case['workload']['storage']} is unknown"


def fail(problem: str) -> NoReturn:
    """Prints one line, and exits with 1."""
    sys.exit(f"report.py: {printable(problem)}")


def printable(value: Any) -> Any:
    """Returns a value of JSON whose texts have a question mark for each unprintable character."""
    if isinstance(value, dict):
        return {key: printable(each) for key, each in value.items()}
    if isinstance(value, list):
        return [printable(each) for each in value]
    if isinstance(value, str):
        return "".join(character if character.isprintable() else "?" for character in value)
    return value


def read_json(path: str) -> Any:
    """Returns the value of a file in UTF-8, UTF-16 or UTF-32, with or without a byte order mark."""
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError as error:
        fail(f"cannot read {path}: {error.strerror}")
    if not data.strip():
        fail(f"{path} is empty; hawser-bench stores a result when it ends, and only if its first "
             "round is complete")
    try:
        return printable(json.loads(data))
    except json.JSONDecodeError as error:
        fail(f"{path} is not JSON, or is truncated (line {error.lineno}, column {error.colno}); "
             "use the file of hawser-bench --json=FILE")
    except (ValueError, RecursionError):
        fail(f"{path} is not JSON, or is truncated; use the file of hawser-bench --json=FILE")


def read(path):
    results = read_json(path)
    if not isinstance(results, dict) or results.get("benchmark") != "replicate":
        fail(f"{path} is not a result of hawser-bench")
    if results.get("schema_version") != 2:
        fail(f"{path} was not written by this version of hawser-bench")
    problem = next(type_problems(results, RESULTS, ""), "") or next(content_problems(results), "")
    if problem:
        fail(f"cannot use {path}: {problem}")
    return results


def is_result(path: str) -> bool:
    """Returns true if a path has the name of a result, or is a file that contains JSON."""
    if os.path.isfile(path):
        with contextlib.suppress(OSError, ValueError, RecursionError), open(path, "rb") as file:
            json.load(file)
            return True
    return path.lower().endswith(".json")


def write(path, text):
    try:
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
    except FileNotFoundError:
        fail(f"cannot write {path}: its directory does not exist; create it first")
    except OSError as error:
        fail(f"cannot write {path}: {error.strerror}")


def write_output(text: str) -> None:
    """Writes UTF-8 to the standard output. Exits without a message if the reader has ended."""
    try:
        with open(1, "w", encoding="utf-8", closefd=False) as output:
            output.write(text)
    except BrokenPipeError:
        sys.exit(1)
    except OSError as error:
        fail(f"cannot write the standard output: {error.strerror}")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", nargs="+", metavar="RESULT")
    parser.add_argument("--html", metavar="PAGE")
    parser.add_argument("--hgrm", metavar="DIRECTORY")
    parser.add_argument("--svg", metavar="FILE")
    arguments = parser.parse_args()
    for output in (arguments.html, arguments.svg):
        if output and is_result(output):
            fail(f"{output} looks like a result, and is not overwritten; name the output first")
    all_results = [read(path) for path in arguments.results]
    if arguments.hgrm:
        write_hgrm(all_results, arguments.hgrm)
    if arguments.html:
        write(arguments.html, html_page(all_results))
    if arguments.svg:
        plots = rate_plots(all_results[0])
        if len(plots) != 1:
            fail("--svg needs a result with several rates and one entry size")
        write(arguments.svg, plots[0])
    if not (arguments.html or arguments.hgrm or arguments.svg):
        write_output("\n\n".join(markdown(results) for results in all_results) + "\n")


if __name__ == "__main__":
    main()
