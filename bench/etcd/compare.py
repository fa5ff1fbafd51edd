#!/usr/bin/env python3
"""Compares etcd over Hawser with etcd as it is: puts per second, latency and CPU time.

    bench/etcd/compare.py --puts PUTS --hawser ETCD --stock ETCD [--clients=1,16,100] [--rounds=5]

PUTS is the program puts.go. Each round starts a cluster of three members with each etcd in turn.
The data is in memory (/dev/shm), so that the disk does not hide the difference.
docs/benchmarking.md describes how to build the programs.
"""

import argparse
import json
import statistics
import subprocess
import sys

import cluster

PORT = 24000


def measure(options, program, clients):
    """Returns puts per second, the median latency and the CPU time of the members per put."""
    members = cluster.Cluster(program, options.directory, PORT)
    try:
        subprocess.run([options.puts, "-seconds", "0.5", *members.endpoints()], check=True,
                       stdout=subprocess.DEVNULL)
        before = members.cpu_seconds()
        with subprocess.Popen(
                [options.puts, "-pause", "-clients", str(clients), "-seconds", str(options.seconds),
                 *members.endpoints()], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as puts:
            # The reads that check the written values do not count as CPU time of the puts.
            puts.stdout.readline()
            used = members.cpu_seconds() - before
            output = puts.communicate()[0]
        if puts.returncode != 0:
            sys.exit(f"{options.puts} exited with status {puts.returncode}")
    finally:
        members.close()
    result = json.loads(output)
    if result["missing"]:
        sys.exit(f"{result['missing']} acknowledged keys are missing")
    return {"puts/s": result["puts"] / result["seconds"], "p50 µs": result["p50_us"],
            "CPU µs per put": used / result["puts"] * 1e6}


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--puts", required=True)
    parser.add_argument("--hawser", required=True)
    parser.add_argument("--stock", required=True)
    parser.add_argument("--clients", default="1,16,100")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--directory", default="/dev/shm/hawser-etcd")
    options = parser.parse_args()
    counts = [int(count) for count in options.clients.split(",")]
    results = {}
    for number in range(options.rounds):
        for clients in counts:
            order = ("hawser", "stock") if number % 2 == 0 else ("stock", "hawser")
            for name in order:
                measured = measure(options, getattr(options, name), clients)
                results.setdefault((clients, name), []).append(measured)
                print(f"round {number + 1}: {clients} clients, {name}: "
                      + ", ".join(f"{value:.0f} {metric}" for metric, value in measured.items()),
                      file=sys.stderr, flush=True)
    print("| clients | metric | over Hawser | etcd | ratio |\n|--:|---|--:|--:|--:|")
    for clients in counts:
        for metric in results[clients, "hawser"][0]:
            ours, stock = (statistics.median(one[metric] for one in results[clients, name])
                           for name in ("hawser", "stock"))
            print(f"| {clients} | {metric} | {ours:,.0f} | {stock:,.0f} | {ours / stock:.2f} |")


if __name__ == "__main__":
    main()
