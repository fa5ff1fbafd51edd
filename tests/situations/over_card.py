#!/usr/bin/env python3
"""Compares a Raft over its own transport, over gRPC, and over RDMA on the card in shared memory.

The three clusters run at once and take short turns, so that they meet the same noise.
See docs/situations.md.
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from checks import operator_view
from driver import network
from driver.card import Card
from driver.cluster import MEMBERS, Cluster
from driver.member import Program
from measuring import contests, results
from measuring.results import Figures, median, ratio
from waiting import PATIENCE_S, NotYet, expect

ENTRY_BYTES = 128
# No log is shortened, so a turn writes at most this many entries.
ENTRIES_MAX = 200_000
# Hawser uses no RDMA on a loopback address. Packets to this one still pass the loopback device.
ADDRESS = "10.78.0.1"
COLUMNS = [
    median("per s: own", "own", "per_s"),
    *(column for title, link in (("gRPC", "grpc"), ("RDMA", "rdma")) for column in (
        ratio(f"ratio of {title}", link, "per_s"),
        results.ratio_range(f"range of {title}", link, "per_s"))),
    *(median(f"{title}: {name}", name.lower(), figure, digits)
      for title, figure, digits in (("µs", "p50_us", 0), ("sleeps", "sleeps", 2))
      for name in ("own", "gRPC", "RDMA")),
    results.failed_runs("failed runs: own, gRPC, RDMA", ["own", "grpc", "rdma"])]


def start(stack: ExitStack, program: Program, members: int, first_port: int) -> Cluster:
    # etcd has its log in files.
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="card_", dir="/dev/shm"))
    cluster = Cluster(replace(program, log="memory"), Path(directory),
                      lambda number: network.LoopbackHost(first_port + 2 * number, ADDRESS))
    stack.callback(cluster.close)
    cluster.start(members)
    cluster.write(1, ENTRY_BYTES, 1)
    if program.card:
        operator_view.await_link(cluster, "LINK_RDMA")
    return cluster


def give_each_member_a_core(cluster: Cluster) -> None:
    for member, core in zip(cluster.members, sorted(os.sched_getaffinity(0))):
        for thread in os.listdir(f"/proc/{member.pid}/task"):
            os.sched_setaffinity(int(thread), {core})


def take_turn(cluster: Cluster, clients: int, entry_bytes: int, seconds: float) -> Figures | None:
    """Returns the rate, the latencies and the sleeps for a commit, or None after an election."""
    try:
        leader = cluster.leader()
        sleeps = -sum(member.sleeps() for member in cluster.members)
        times_us = leader.request("load", round(seconds * 1000), ENTRIES_MAX, entry_bytes, clients,
                                  timeout_s=PATIENCE_S)
        sleeps += sum(member.sleeps() for member in cluster.members)
        expect(times_us, "no client has started in time")
        cluster.settle()  # The slower follower must not work during the next turn.
    except NotYet as lost:
        print(f"a run has failed ({lost})", file=sys.stderr)
        return None
    return results.figures_of_times(times_us, clients) | {"sleeps": sleeps / (len(times_us) / 2)}


def measure(arguments: argparse.Namespace) -> dict[str, list[results.Round]]:
    over_grpc = Program(arguments.prefix, arguments.member, "hawser")
    programs = {"own": Program(arguments.prefix, arguments.own or arguments.member, "own"),
                "grpc": over_grpc, "rdma": replace(over_grpc, card=Card(arguments.card))}
    rows = {}
    with ExitStack() as stack:
        clusters = {name: start(stack, program, arguments.members, 20 * number)
                    for number, (name, program) in enumerate(programs.items())}
        if arguments.pin:
            for cluster in clusters.values():
                give_each_member_a_core(cluster)
        for clients in arguments.clients:
            rounds = results.interleave(
                list(clusters), 1 + arguments.rounds,
                lambda name: take_turn(clusters[name], clients, arguments.entry_bytes,
                                       arguments.seconds))
            title = f"{clients} client{'s' * (clients > 1)}"
            if arguments.members != MEMBERS:
                title += f", {arguments.members} members"
            if arguments.entry_bytes != ENTRY_BYTES:
                title += f", {arguments.entry_bytes} bytes"
            rows[title] = rounds[1:]  # The first round is a warm-up.
        operator_view.await_link(clusters["rdma"], "LINK_RDMA")
    return rows


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raft", choices=contests.RAFTS)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("card", type=path, help="libhawser_card.so")
    parser.add_argument("--own", type=path, metavar="MEMBER",
                        help="the member program for the Raft's own transport; etcd needs it")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 64], help="a row for each")
    parser.add_argument("--entry-bytes", type=int, default=ENTRY_BYTES)
    parser.add_argument("--members", type=int, choices=range(2, 6), default=MEMBERS)
    parser.add_argument("--pin", action="store_true", help="give each member a core of its own")
    parser.add_argument("--rounds", type=int, default=11, help="turns of each transport")
    parser.add_argument("--seconds", type=float, default=0.1, help="the duration of a turn")
    arguments = parser.parse_args()
    if arguments.raft == "etcd" and not arguments.own:
        parser.error("the build of etcd's member decides its transport, so --own is needed")
    if arguments.pin and arguments.members > len(os.sched_getaffinity(0)):
        parser.error("--pin needs a core for each member")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    network.enter_own_namespace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Removes the files.
    subprocess.run(["sh", "-ec", "ip link add card type veth peer name other; ip link set card up;"
                    f"ip link set other up; ip address add {ADDRESS}/24 dev card"], check=True)
    print(results.table(COLUMNS, measure(arguments)))


if __name__ == "__main__":
    main()
