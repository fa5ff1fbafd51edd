#!/usr/bin/env python3
"""Runs benchmarks and writes their results to README.md, bench/RESULTS.md and docs/replication.svg.

    bench/readme.py DIRECTORY     # the directory with the built benchmarks

tools/benchmark_readme builds the benchmarks and runs this program.

Each of the two texts has a pair of comments, <!-- NAME: begin --> and <!-- NAME: end -->, between
which this program replaces everything.
"""

import os
import re
import subprocess
import sys
import tempfile

import report

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

DEPTHS = ["--contestants=hawser,tcp,etcd,grpc_batch,hawser_merged,tcp_merged", "--depth=1,16,256",
          "--seconds=0.5", "--rounds=5"]
RATES = ["--contestants=hawser,tcp,etcd,grpc_batch", "--rate=sweep", "--seconds=0.5",
         "--rounds=3"]
HEARTBEATS = ["--loads=idle,bulk", "--mbit=1000", "--seconds=2", "--rounds=3"]


def run(program, *arguments):
    print("running", os.path.basename(program), *arguments, file=sys.stderr)
    return subprocess.run([program, *arguments], check=True, cwd=ROOT, text=True,
                          stdout=subprocess.PIPE).stdout


def replicate(directory, arguments):
    with tempfile.TemporaryDirectory() as temporary:
        path = os.path.join(temporary, "results.json")
        run(os.path.join(directory, "replicate"), f"--json={path}", "--progress=false", *arguments)
        return report.read(path)


def rows(text):
    """Returns the rows of a Markdown table as dictionaries."""
    table = [[cell.strip() for cell in line.strip("|").split("|")]
             for line in text.splitlines() if line.startswith("|")]
    return [dict(zip(table[0], row)) for row in table[2:]]


def find(table, **cells):
    return next(row for row in table if all(row[name] == value for name, value in cells.items()))


def replace(path, name, text):
    """Replaces what is between the comments of this name in a file."""
    path = os.path.join(ROOT, path)
    with open(path, encoding="utf-8") as file:
        old = file.read()
    begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->"
    new, count = re.subn(re.escape(begin) + ".*?" + re.escape(end),
                         lambda _: begin + text + end, old, flags=re.DOTALL)
    if count != 1:
        sys.exit(f"{path} has no section {name}")
    report.write(path, new)


def median(results, contestant, depth, metric):
    case = next(case for case in results["summary"]
                if case["workload"]["contestant"] == contestant
                and case["workload"]["depth"] == depth)
    return case["median"][metric]


def results_text(results):
    """Returns the first section of bench/RESULTS.md."""
    lines = ["| entries in flight | contestant | p50 µs | p99 µs | entries/s | CPU µs per entry "
             "| bytes per entry |",
             "|--:|---|--:|--:|--:|--:|--:|"]
    names = {"hawser": "Hawser", "tcp": "plain TCP", "etcd": "etcd's formats over TCP",
             "grpc_batch": "gRPC stream with batches", "hawser_merged": "Hawser with `merge_runs`",
             "tcp_merged": "plain TCP with merged appends"}
    for depth in (1, 16, 256):
        for contestant, name in names.items():
            value = {metric: median(results, contestant, depth, metric)
                     for metric in ("p50_us", "p99_us", "entries_per_second",
                                    "cpu_seconds_per_million_entries", "bytes_per_entry")}
            lines.append(f"| {depth} | {name} | {report.short(value['p50_us'])} "
                         f"| {report.short(value['p99_us'])} | {value['entries_per_second']:,.0f} "
                         f"| {report.short(value['cpu_seconds_per_million_entries'])} "
                         f"| {value['bytes_per_entry']:.0f} |")
    return "\n".join(lines + [
        "", f"Measured on {results['date'][:10]} at commit {results['commit']} by "
        "`tools/benchmark_readme`, which runs:", "",
        "    bazel run --config=opt //bench:replicate -- " + " ".join(DEPTHS), ""])


def readme_text(results, heartbeats):
    """Returns the table of README.md."""
    ours = find(heartbeats, load="bulk", contestant="hawser")
    fifo = find(heartbeats, load="bulk", contestant="fifo")
    followers = results["summary"][0]["workload"]["followers"]
    bytes_of = {name: median(results, name, 256, "bytes_per_entry") / followers
                for name in ("hawser", "etcd")}
    rates = {name: f"{median(results, name, 256, 'entries_per_second'):,.0f}"
             for name in ("hawser", "tcp", "grpc_batch")}
    return "\n".join([
        "| measured on one machine, without RDMA | Hawser | baseline |", "|---|--:|--:|",
        f"| heartbeat round trip (p99) while snapshots fill a 1 Gbit/s link "
        f"| {ours['p99 ms']} ms | {fifo['p99 ms']} ms over one gRPC stream |",
        f"| bytes on the network for a 64-byte log entry to one follower, its response and all "
        f"headers | {bytes_of['hawser']:.0f} | {bytes_of['etcd']:.0f} in etcd's stream formats |",
        f"| 64-byte log entries that three nodes commit per second, 256 in flight "
        f"| {rates['hawser']} | {rates['tcp']} over plain TCP, "
        f"{rates['grpc_batch']} over gRPC with batches |",
        "",
        f"Measured in {results['date'][:7]} by `tools/benchmark_readme`.", ""])


def main():
    if len(sys.argv) != 2 or not os.path.isdir(sys.argv[1]):
        sys.exit(__doc__)
    directory = os.path.abspath(sys.argv[1])
    depths = replicate(directory, DEPTHS)
    rates = replicate(directory, RATES)
    heartbeats = rows(run(os.path.join(directory, "urgent_bound/urgent_bound"), *HEARTBEATS))
    report.write(os.path.join(ROOT, "docs/replication.svg"), report.rate_plots(rates)[0])
    replace("bench/RESULTS.md", "replicate", results_text(depths))
    replace("README.md", "benchmark", readme_text(depths, heartbeats))


if __name__ == "__main__":
    main()
