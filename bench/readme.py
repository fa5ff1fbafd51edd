#!/usr/bin/env python3
"""Runs the benchmarks behind the tables about loopback in bench/RESULTS.md, and stores the results.

    bench/readme.py DIRECTORY     # the directory with the built benchmarks

The results go to bench/results.json, from which tools/ci/references.py writes tables and a plot.
tools/benchmark_readme builds the benchmarks and runs both programs.
"""

import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
from typing import Any

import report

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

# The flags of bench/replicate for each run.
RUNS = {
    "depths": ["--contestants=hawser,tcp,etcd,grpc_batch,hawser_merged,tcp_merged",
               "--depth=1,16,256", "--seconds=0.3", "--rounds=7"],
    "rates": ["--contestants=hawser,tcp,etcd,grpc_batch", "--rate=sweep", "--seconds=0.3",
              "--rounds=5"],
    "large": ["--contestants=hawser,tcp", "--entry_bytes=65536", "--depth=16", "--seconds=0.3",
              "--rounds=7"],
    "tls": ["--contestants=hawser,tcp", "--tls", "--depth=1,16,256", "--seconds=0.3", "--rounds=7"],
}
WORKLOAD = ("contestant", "followers", "depth", "rate")
METRICS = ("p50_us", "p99_us", "entries_per_second", "cpu_seconds_per_million_entries",
           "bytes_per_entry", "foreign_cores")
BUSY_SHARE = 0.2


def run(program: str, *arguments: str) -> str:
    print("running", os.path.basename(program), *arguments, file=sys.stderr)
    return subprocess.run([program, *arguments], check=True, cwd=ROOT, text=True,
                          stdout=subprocess.PIPE).stdout


def replicate(directory: str, flags: list[str]) -> dict[str, Any]:
    """Returns the date, the machine and the medians of a run of bench/replicate."""
    with tempfile.TemporaryDirectory() as temporary:
        path = os.path.join(temporary, "results.json")
        run(os.path.join(directory, "replicate"), f"--json={path}", "--progress=false", *flags)
        results = report.read(path)
    host = results["hosts"][0]
    cases = [{**{name: case["workload"][name] for name in WORKLOAD},
              **{name: round(case["median"][name], 3) for name in METRICS}}
             for case in results["summary"]]
    return {"flags": " ".join(flags), "date": results["date"][:10],
            "host": {name: host[name] for name in ("cpu_model", "cores", "os", "compiler")},
            "cases": cases}


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        model = re.search(r"^model name\s*: (.*)", file.read(), re.MULTILINE)
    cores = len(os.sched_getaffinity(0))
    return f"{cores} core{'s' * (cores > 1)} of {model[1] if model else platform.machine()}"


def machine_is_busy() -> bool:
    """Returns true if other programs use so much of the machine that they disturb the times."""
    def ticks() -> tuple[int, int]:
        with open("/proc/stat", encoding="ascii") as file:
            counts = [int(word) for word in file.readline().split()[1:9]]
        return sum(counts), counts[3] + counts[4]

    before = ticks()
    time.sleep(0.5)
    total, idle = (late - early for late, early in zip(ticks(), before))
    return total - idle > BUSY_SHARE * total


def version() -> str:
    with open(os.path.join(ROOT, "tools/packaging/version.bzl"), encoding="utf-8") as file:
        return re.findall(r'HAWSER_VERSION = "(.*)"', file.read())[0]


def main() -> None:
    if len(sys.argv) != 2 or not os.path.isdir(sys.argv[1]):
        sys.exit(__doc__)
    directory = os.path.abspath(sys.argv[1])
    results: dict[str, Any] = {"version": version()}
    results.update((name, replicate(directory, flags)) for name, flags in RUNS.items())
    # Each case gets one line, so that the differences between two runs are easy to read.
    text = re.sub(r"\{[^{}]*\}", lambda case: json.dumps(json.loads(case[0])),
                  json.dumps(results, indent=2))
    report.write(os.path.join(ROOT, "bench/results.json"), text + "\n")


if __name__ == "__main__":
    main()
