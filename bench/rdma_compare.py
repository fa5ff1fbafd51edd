#!/usr/bin/env python3
"""Compares Hawser's RDMA links with other RDMA programs and with gRPC in one interleaved run.

    bench/rdma_compare.py --link_pingpong=PROGRAM --replicate=PROGRAM [--rounds=5] [--json=FILE]

Needs root privileges and a machine with two RDMA ports that are connected to each other, such as
the virtual machine of tools/rdma_vm, in which tools/benchmark_rdma runs this program. Each round
runs every contestant once: perftest (ib_send_lat, ib_send_bw), rstream (rsocket),
bench/link_pingpong over RDMA and over gRPC, and bench/replicate over both. Prints the best and the
median result of the rounds, and their ratio to the first contestant of each table. See
docs/internals/benchmarks.md for how to read the results.
"""

import argparse
import itertools
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # python3 -I leaves it out.
from measuring import ratios  # noqa: E402

READY_S = 20
RUN_S = 90
RETRIES = 40
# The first port for rstream. Each run uses another port.
RSTREAM_PORT = 7471
# Each run uses the next port, because the last one may still be in use.
perftest_runs = itertools.count()
rstream_runs = itertools.count()
# The port of `replicate --serve`.
REPLICATE_PORT = 7400


class Failed(Exception):
    """A contestant could not be measured."""


def run(command, timeout_s=RUN_S):
    # In "/", the benchmarks do not look for their commit, which takes emulated machines a minute.
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout_s, check=False,
                          cwd="/")
    if done.returncode != 0:
        raise Failed(f"{' '.join(command)}: {(done.stderr or done.stdout).strip()[-300:]}")
    return done.stdout


def on_core(core, command):
    return ["taskset", "-c", str(core), *command]


class Server:
    """The responding process of a contestant; exits, or is killed, at the end of the block."""

    def __init__(self, command):
        self.command = on_core(1, command)

    def __enter__(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)
        return self

    def __exit__(self, *_):
        try:
            self.process.wait(timeout=5)
        except subprocess.TimeoutExpired:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()


def listens(port):
    """Returns True if a process listens on this TCP port."""
    for path in ("/proc/net/tcp", "/proc/net/tcp6"):
        with open(path, encoding="ascii") as table:
            if re.search(rf":{port:04X} [0-9A-F]+:0000 0A", table.read()):
                return True
    return False


def wait_for_port(port):
    deadline = time.monotonic() + READY_S
    while not listens(port):
        if time.monotonic() > deadline:
            raise Failed(f"no process listens on port {port}")
        time.sleep(0.02)


def perftest(options, program, size, iterations, events=()):
    """Runs perftest and returns the numbers after size and count in its line of results."""
    port = 18515 + next(perftest_runs) % 100
    common = [program, "-s", str(size), "-n", str(iterations), "-p", str(port), *events]
    with Server(common + ["-d", options.devices[1]]):
        wait_for_port(port)
        text = run(on_core(0, common + ["-d", options.devices[0], options.addresses[1]]))
    match = re.search(rf"^\s*{size}\s+{iterations}\s+([\d. \t]+)$", text, re.M)
    if match is None:
        raise Failed(f"{program} printed no result")
    return [float(number) for number in match.group(1).split()]


def send_lat(options, size, wait):
    events = ["-e"] if wait == "sleep" else []
    numbers = perftest(options, "ib_send_lat", size, options.latency_iterations, events)
    return {"min_us": numbers[0], "p50_us": numbers[2], "p99_us": numbers[5]}


def send_bw(options, size, wait):
    events = ["-e"] if wait == "sleep" else []
    iterations = max(100, options.stream_bytes // size)
    # The third number is the rate in millions of messages per second. It is used instead of the
    # bandwidth, which perftest rounds and prints in units of 2^20 bytes.
    rate = perftest(options, "ib_send_bw", size, iterations, events)[2]
    return {"mb_per_second": rate * size}


def rstream(options, size, wait, test):
    port = RSTREAM_PORT + next(rstream_runs) % 100
    ways = ["-T", "n" if wait == "spin" else "b", "-p", str(port)]
    count = options.latency_iterations if test == "pingpong" else options.stream_bytes // size
    amount = ["-I", str(count), "-C", "1"] if test == "pingpong" else ["-I", "1", "-C", str(count)]
    common = ["rstream", "-S", str(size), *amount, *ways]
    with Server(common + ["-b", options.addresses[1]]) as server:
        client = on_core(0, common + ["-s", options.addresses[1], "-b", options.addresses[0]])
        for attempt in range(RETRIES):
            if server.process.poll() is not None:
                raise Failed("rstream's server exited")
            try:
                text = run(client)
                break
            except Failed:
                # rstream does not report when it listens, so retry until the connection works.
                if attempt + 1 == RETRIES:
                    raise
                time.sleep(0.1)
    us_per_transfer = float(text.split("\n")[1].split()[-1])
    if test == "pingpong":
        return {"p50_us": us_per_transfer}  # The mean, the only value that rstream prints.
    return {"mb_per_second": size / us_per_transfer}


def with_json(command):
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "results.json")
        run(command + [f"--json={path}", "--progress=false"])
        with open(path, encoding="utf-8") as file:
            return json.load(file)


def link(options, kind, size, wait, test, slot=None):
    results = with_json([
        options.link_pingpong, f"--link={kind}", f"--bytes={size}", f"--wait={wait}",
        f"--test={test}", f"--addresses={','.join(options.addresses)}", "--cores=0,1",
        f"--seconds={options.seconds}", "--rounds=1", f"--slot_bytes={slot or options.slot_bytes}"])
    median = results["summary"][0]["median"]
    keys = ("min_us", "p50_us", "p99_us") if test == "pingpong" else ("mb_per_second",)
    return {key: median[key] for key in keys}


def replicate(options, contestant, depth):
    serving = subprocess.Popen(on_core(1, [options.replicate, f"--serve={options.addresses[1]},"
                                           + options.addresses[0]]),
                               stdout=subprocess.DEVNULL)
    try:
        wait_for_port(REPLICATE_PORT)
        results = with_json(on_core(0, [
            options.replicate, f"--hosts={','.join(options.addresses)}",
            f"--contestants={contestant}", f"--depth={depth}", "--rounds=1",
            f"--seconds={options.seconds}"]))
    finally:
        serving.kill()
        serving.wait()
    median = results["summary"][0]["median"]
    return {"p50_us": median["p50_us"], "p99_us": median["p99_us"],
            "entries_per_second": median["entries_per_second"]}


def size_name(size):
    return f"{size // 1024} KiB" if size >= 1024 else f"{size} B"


def contestants(options):
    """Yields (table, row, function). The first row of a table is the reference of its ratios."""
    slots = sorted({options.slot_bytes, *options.slots})
    for wait in ("spin", "sleep"):
        table = f"64 B one way, {wait}"
        yield table, "ib_send_lat", lambda w=wait: send_lat(options, 64, w)
        yield table, "RDMA link", lambda w=wait: link(options, "rdma", 64, w, "pingpong")
        yield table, "rstream (mean)", lambda w=wait: rstream(options, 64, w, "pingpong")
        yield table, "gRPC link", lambda w=wait: link(options, "grpc", 64, w, "pingpong")
    for size in (options.slot_bytes, 65536):
        for wait in ("spin", "sleep"):
            table = f"{size_name(size)} stream, {wait}"
            yield table, "ib_send_bw", lambda s=size, w=wait: send_bw(options, s, w)
            for slot in slots:
                yield (table, f"RDMA link, slots of {size_name(slot)}",
                       lambda s=size, w=wait, b=slot: link(options, "rdma", s, w, "stream", b))
            yield table, "rstream", lambda s=size, w=wait: rstream(options, s, w, "stream")
            yield table, "gRPC link", lambda s=size, w=wait: link(options, "grpc", s, w, "stream")
    for depth in (1, 16):
        table = f"bench/replicate, 64 B, depth {depth}, one follower"
        yield table, "gRPC", lambda d=depth: replicate(options, "hawser", d)
        yield table, "RDMA", lambda d=depth: replicate(options, "hawser_rdma", d)


METRICS = (("mb_per_second", "MB/s", max), ("entries_per_second", "entries/s", max),
           ("p50_us", "us", min))


def best_and_median(values, metric, best):
    """Returns the best value (for latencies, that of a single message if known) and the median."""
    least = [value["min_us"] for value in values if "min_us" in value]
    series = [value[metric] for value in values]
    first = min(least) if metric == "p50_us" and least else best(series)
    return first, statistics.median(series)


def same_rounds(ours: list[dict], theirs: list[dict]) -> list[tuple[dict, dict]]:
    """Returns the pairs of values of those rounds in which neither was left out."""
    return [(one, other) for one in ours for other in theirs if one["round"] == other["round"]]


def table_lines(table, rows):
    known = {key for values in rows.values() for value in values for key in value}
    metric, unit, best = next(entry for entry in METRICS if entry[0] in known)
    lines = [f"**{table}**", "",
             f"| contestant | best {unit} | median {unit} | ratio (range) | rounds |",
             "|---|---|---|---|---|"]
    reference = next(iter(rows.values()))
    for row, values in rows.items():
        if not values:
            lines.append(f"| {row} | did not run | | | 0 |")
            continue
        numbers = best_and_median(values, metric, best)
        ratio = ratios.of_starts([[ours[metric] / theirs[metric]]
                                  for ours, theirs in same_rounds(values, reference)])
        verdict = ratio.verdict() if ratio and values is not reference else ""
        lines.append(f"| {row} | {numbers[0]:.4g} | {numbers[1]:.4g} | {verdict} | {len(values)} |")
    return lines + [""]


def route_tcp_over_wire(options):
    """Routes TCP to the second port over the wire. Returns False if the machine cannot do that."""
    command = ["ip", "rule", "add", "pref", "0", "iif", "lo", "ipproto", "tcp", "to",
               options.addresses[1], "lookup", str(options.tcp_table)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.returncode == 0


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--link_pingpong", required=True)
    parser.add_argument("--replicate", required=True)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.5, help="duration of a measurement")
    parser.add_argument("--devices", default="rxe0,rxe1", help="RDMA devices of the two ports")
    parser.add_argument("--addresses", default="10.77.0.1,10.77.0.2",
                        help="IP addresses of the two ports")
    parser.add_argument("--tcp_table", type=int, default=700,
                        help="routing table that sends packets from the first port over the wire")
    parser.add_argument("--slot_bytes", type=int, default=8192)
    parser.add_argument("--slots", default="8192,65536", help="slot sizes for the stream tests")
    parser.add_argument("--latency_iterations", type=int, default=1000)
    parser.add_argument("--stream_bytes", type=int, default=8 << 20)
    parser.add_argument("--only", default="", help="run only tables whose name contains this text")
    parser.add_argument("--json", default="")
    options = parser.parse_args()
    options.devices = options.devices.split(",")
    options.addresses = options.addresses.split(",")
    options.slots = [int(slot) for slot in options.slots.split(",")]
    return options


def main():
    options = parse_arguments()
    on_wire = route_tcp_over_wire(options)
    print(f"TCP uses {'the wire' if on_wire else 'the loopback device'}", flush=True)
    plan = [entry for entry in contestants(options) if options.only in entry[0]]
    results = {}
    left_out = []
    for table, row, _ in plan:
        results.setdefault(table, {}).setdefault(row, [])
    for number in range(options.rounds):
        for table, row, measure in plan:
            try:
                value = measure()
            except (Failed, subprocess.TimeoutExpired, OSError, IndexError, ValueError) as error:
                left_out.append(f"round {number + 1}: {table}: {row}: {error}")
                print(left_out[-1], file=sys.stderr, flush=True)
                continue
            results[table][row].append({**value, "round": number + 1})
        print(f"round {number + 1}/{options.rounds} done", file=sys.stderr, flush=True)
        if options.json:
            with open(options.json, "w", encoding="utf-8") as file:
                json.dump({"schema_version": 1, "benchmark": "rdma_compare",
                           "command": " ".join(sys.argv), "tcp_on_wire": on_wire,
                           "rounds": number + 1, "results": results, "left_out": left_out},
                          file, indent=1)
    for table, rows in results.items():
        print("\n".join(table_lines(table, rows)))
    for reason in left_out:
        print(f"Left out: {reason}")
    return 0 if all(values for rows in results.values() for values in rows.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
