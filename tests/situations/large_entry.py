#!/usr/bin/env python3
"""Commits one large entry in a cluster of one Raft, and checks its bytes at each member.

Three members need about ten times the size of the entry in memory.
"""

import argparse
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from checks import operator_view
from driver import network
from driver.card import Card
from driver.cluster import MEMBERS, Cluster
from driver.faults import MIB
from driver.member import Member, Program
from waiting import Broken, NotYet, expect, until

WRITE_TIMEOUT_S = 180


def await_begin(follower: Member, bytes_before: int, entry_bytes: int) -> None:
    """Waits until a follower has received about a tenth of the entry."""
    until("the begin of the entry", lambda: expect(
        follower.peak_memory_bytes() > bytes_before + entry_bytes // 10, "little has arrived"))


def commit(cluster: Cluster, entry_bytes: int, cut: Card | None) -> str:
    """Returns a remark. Cuts the card `cut` while the entry travels."""
    leader, term = cluster.settle()
    follower, begin = cluster.follower(), time.monotonic()
    bytes_before = follower.peak_memory_bytes()
    with ThreadPoolExecutor() as pool:
        written = pool.submit(cluster.write_at, leader, 1, entry_bytes, 1, WRITE_TIMEOUT_S)
        if cut:
            await_begin(follower, bytes_before, entry_bytes)
            with cut.cut():
                written.result()
        written.result()
    seconds = time.monotonic() - begin
    cluster.check_histories()
    elections = cluster.settle()[1] - term
    received_mib = follower.host.received_bytes() // MIB
    peak_mib = max(member.peak_memory_bytes() for member in cluster.members) // MIB
    return (f"committed in {seconds:.1f} s; further terms: {elections}, "
            f"a follower's network: {received_mib} MiB, peak memory: {peak_mib} MiB")


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("--mib", type=int, default=600, help="the size of the entry")
    parser.add_argument("--transport", choices=("hawser", "own"), default="hawser")
    parser.add_argument("--compression", default="off")
    parser.add_argument("--election-ms", type=int, help="for a Raft that blocks while it writes")
    parser.add_argument("--link", choices=("grpc", "rdma", "cut"), default="grpc",
                        help="rdma uses the emulated card, and cut ends that during the entry")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    network.enter_own_namespace()
    library = arguments.prefix / "lib/hawser/libhawser_card.so"
    card = None if arguments.link == "grpc" else Card(library, strict=False)
    nodes = ",".join(map(network.address_of_host, (1, 2, 3)))
    program = Program(arguments.prefix, arguments.member, arguments.transport, card=card,
                      compression=arguments.compression, election_ms=arguments.election_ms,
                      variables={"MEMBER_NODES": nodes})
    with tempfile.TemporaryDirectory(prefix="large_entry_") as directory:
        cluster = Cluster(program, Path(directory))
        try:
            cluster.start(MEMBERS)
            if card:
                cluster.settle()
                operator_view.await_link(cluster, "LINK_RDMA")
            print(commit(cluster, arguments.mib * MIB, card if arguments.link == "cut" else None))
        except (Broken, NotYet) as broken:
            print(f"FAILED: {broken}")
            cluster.print_logs()
            return 1
        finally:
            cluster.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
