#!/usr/bin/env python3
"""Runs the tests of hashicorp/raft over its transport in memory, over its TCP, and over Hawser.

    tests/adapters/go/hashicorp_suite.py [--runs 20] [--jobs 12] [--only REGEX]

Needs root, Go and an installed Hawser. Prints how often each test has failed with each transport.
Exits with 1 if a test has failed only over Hawser. The output of failed tests is in --logs.
"""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
MODULE = HERE.parents[2] / "adapters" / "go"
TRANSPORTS = ("memory", "tcp", "hawser")


def run(directory: pathlib.Path, *command: str) -> str:
    return subprocess.run(command, cwd=directory, check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def build(scratch: pathlib.Path) -> None:
    """Builds the programs `memory` and `real` in `scratch`, from a copy of hashicorp/raft."""
    run(MODULE / "hashicorp", "go", "mod", "download")
    source = run(MODULE / "hashicorp", "go", "list", "-m", "-f", "{{.Dir}}",
                 "github.com/hashicorp/raft").strip()
    copy = scratch / "raft"
    shutil.copytree(source, copy, copy_function=shutil.copyfile)
    run(copy, "go", "test", "-c", "-o", str(scratch / "memory"))
    (copy / "inmem_transport_test.go").unlink()
    shutil.copytree(HERE / "suite", copy, dirs_exist_ok=True)
    run(copy, "go", "mod", "edit", "-require=hawser@v0.0.0", f"-replace=hawser={MODULE}",
        "-require=hawser/hashicorp@v0.0.0", f"-replace=hawser/hashicorp={MODULE}/hashicorp")
    # The adapter requires a later Go, whose vet has findings in hashicorp's code.
    run(copy, "go", "test", "-mod=mod", "-vet=off", "-c", "-o", str(scratch / "real"))


def passes(scratch: pathlib.Path, test: str, transport: str, log: pathlib.Path) -> bool:
    program = scratch / ("memory" if transport == "memory" else "real")
    with tempfile.TemporaryDirectory(dir=scratch) as directory:
        done = subprocess.run(
            ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-", str(program),
             f"-test.run=^{test}$", "-test.timeout=5m"],
            env={**os.environ, "TRANSPORT": transport, "TMPDIR": directory}, cwd=directory,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        log.write_bytes(done.stdout)
    return done.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--jobs", type=int, default=12, help="tests at a time; most of them wait")
    parser.add_argument("--only", default="^Test(Raft|Transport)_", help="the tests with servers")
    parser.add_argument("--logs", type=pathlib.Path, default="/tmp/hashicorp-suite")
    arguments = parser.parse_args()
    arguments.logs.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        scratch = pathlib.Path(directory)
        build(scratch)
        tests = run(scratch, "./real", f"-test.list={arguments.only}").split()
        with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
            results = {
                (test, transport, number): pool.submit(
                    passes, scratch, test, transport,
                    arguments.logs / f"{test}.{transport}.{number}")
                for number in range(arguments.runs) for test in tests for transport in TRANSPORTS}
    failures = collections.Counter(key[:2] for key, passed in results.items()
                                   if not passed.result())
    print(f"{len(tests)} tests, {arguments.runs} runs; failures over {', '.join(TRANSPORTS)}:")
    rows = {test: [failures[test, transport] for transport in TRANSPORTS] for test in tests}
    for test, row in rows.items():
        if any(row):
            print(test, *row)
    return int(any(row[-1] > 0 and not any(row[:-1]) for row in rows.values()))


if __name__ == "__main__":
    sys.exit(main())
