#!/usr/bin/env python3
"""Runs NuRaft's raft_bench alternately over Hawser and over NuRaft's own transport.

    bench/nuraft/compare.py DIRECTORY [--rounds 5] [--seconds 3] [--build /var/tmp/hawser-nuraft]

DIRECTORY has the sources of the installed NuRaft. Needs an installed Hawser. Each run has three new
processes. Their log is in memory, or also in a file below --build that is synced after each batch.
"""

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The adapter for programs that use asio_service derives the id of a server from its port.
ADDRESSES = [f"127.0.0.1:200{server}0" for server in (1, 2, 3)]
SYNCED_LOG = """
    void end_of_append_batch(ulong start, ulong count) override {
        if (getenv("SYNCED_LOG") == nullptr) return;
        static FILE* const file = fopen(getenv("SYNCED_LOG"), "w");
        const auto entries = log_entries(start, start + count);
        for (const auto& entry : *entries) {
            fwrite(entry->get_buf().data_begin(), 1, entry->get_buf().size(), file);
        }
        if (fflush(file) != 0 || fdatasync(fileno(file)) != 0) abort();
        // Gets one byte for each sync, and is never synced itself.
        static FILE* const syncs = fopen(getenv("SYNCS"), "w");
        if (write(fileno(syncs), ".", 1) != 1) abort();
    }
"""


def build(source: pathlib.Path, directory: pathlib.Path) -> None:
    """Builds the programs `asio` and `hawser` in `directory`."""
    shutil.copytree(source / "examples", directory, dirs_exist_ok=True)
    store = directory / "in_memory_log_store.hxx"
    store.write_text(store.read_text().replace("public:", "public:" + SYNCED_LOG, 1))
    include = [f"-I{source / name}" for name in ("include/libnuraft", "src", "tests", "tests/unit")]
    hawser = subprocess.check_output(["pkg-config", "--cflags", "--libs", "hawser"], text=True)
    compiler = ["g++", "-std=c++17", "-O2", "-w", "-include", "unistd.h", "-I.", *include]
    subprocess.run([*compiler, "-c", str(source / "tests/bench/raft_bench.cxx"), "logger.cc",
                    "in_memory_log_store.cxx"], cwd=directory, check=True)
    adapter = [str(ROOT / "tests/adapters/nuraft/asio_service.cc"), *hawser.split()]
    for name in ("asio", "hawser"):
        more = adapter if name == "hawser" else []
        subprocess.run([*compiler, "-o", name, "raft_bench.o", "logger.o", "in_memory_log_store.o",
                        *more, "-lnuraft", "-lssl", "-lcrypto", "-pthread"],
                       cwd=directory, check=True)


def run(program: pathlib.Path, synced: bool, clients: int, seconds: int) -> tuple[float, ...]:
    """Returns the requests per second, the median latency in µs, and the syncs per request."""
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=program.parent))

        def start(server: int, *arguments: object) -> subprocess.Popen:
            files = {"SYNCED_LOG": f"{server}.data", "SYNCS": f"{server}.syncs"} if synced else {}
            process = stack.enter_context(subprocess.Popen(
                ["stdbuf", "-oL", *map(str, (program, server, ADDRESSES[server - 1], *arguments))],
                env={**os.environ, **files},
                cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True))
            stack.callback(process.kill)
            return process

        for follower in [start(2, 600), start(3, 600)]:
            assert follower.stdout is not None
            next(line for line in follower.stdout if "done" in line)
        output = start(1, seconds, 1_000_000, clients, 256, *ADDRESSES[1:]).communicate(
            timeout=seconds + 60)[0]
        percentiles = next(pathlib.Path(directory).glob("raft_latency_*")).read_text().splitlines()
        syncs = sum(file.stat().st_size for file in pathlib.Path(directory).glob("*.syncs"))
    requests = int(re.findall(rf"\d+/{seconds}\s+(\d+)", output)[-1])
    return requests / seconds, float(percentiles[50].split()[1]), syncs / requests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("source", type=pathlib.Path)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--build", type=pathlib.Path, default="/var/tmp/hawser-nuraft")
    arguments = parser.parse_args()
    if not (arguments.build / "hawser").exists():
        build(arguments.source.resolve(), arguments.build)
    print("| log | clients | per s: Hawser | asio | ratio | µs: Hawser | asio | ratio "
          "| syncs per request: Hawser | asio |")
    print("|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|")
    for synced, clients in ((False, 1), (False, 16), (True, 1), (True, 16)):
        pairs = [[run(arguments.build.resolve() / name, synced, clients, arguments.seconds)
                  for name in ("hawser", "asio")] for _ in range(arguments.rounds)]
        print(f"| {'synced' if synced else 'in memory'} | {clients} |", end="")
        for figure in (0, 1):
            ours, other = ([pair[which][figure] for pair in pairs] for which in (0, 1))
            ratio = statistics.median(a / b for a, b in zip(ours, other))
            medians = (statistics.median(values) for values in (ours, other))
            print(*(f" {median:.0f} |" for median in medians), f" {ratio:.2f} |", sep="", end="")
        syncs = (statistics.median(pair[which][2] for pair in pairs) for which in (0, 1))
        print(*(f" {median:.2f} |" for median in syncs), sep="", flush=True)


if __name__ == "__main__":
    main()
