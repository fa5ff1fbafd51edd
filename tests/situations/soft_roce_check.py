#!/usr/bin/env python3
"""Runs three members of a Raft on soft-RoCE through faults, and checks their histories.

    tools/rdma_vm run -- tests/situations/soft_roce_check.py MEMBER [--shards]

With --shards, MEMBER is that of raft-network. It has fast elections, and one member is replaced.
"""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import waiting
from driver.cluster import Cluster
from driver.member import Program
from driver.network import host_with_free_port
from driver.setups import Setup
from soak import shards
from soak.fields import Fields

# Members 1 and 3 share the first port, so only member 2 needs the wire.
PORTS = ("10.77.0.1", "10.77.0.2")
WIRE = "1"


def await_links(cluster: Cluster, expected: list[list[int]]) -> None:
    """Waits until each member sends to so many peers over RDMA, and to so many over gRPC."""
    def look() -> None:
        links = [member.request("links") for member in cluster.members]
        waiting.expect(links == expected, f"they are {links}")

    waiting.until(f"the links {expected}", look)


def commit_over_rdma(cluster: Cluster) -> None:
    await_links(cluster, [[2, 0]] * 3)
    cluster.await_writes()


def cut_wire(cluster: Cluster) -> None:
    subprocess.run(["rdma_wire", "cut", WIRE], check=True)
    await_links(cluster, [[1, 1], [0, 2], [1, 1]])
    cluster.await_writes()
    subprocess.run(["rdma_wire", "heal", WIRE], check=True)


def kill_leader(cluster: Cluster) -> None:
    """Restarts the leader when its successor has dropped the entries that it lacks."""
    leader = cluster.leader()
    leader.kill()
    cluster.await_writes()
    cluster.ask_leader("snapshot", 0)
    cluster.restart(leader)


def replace_member(cluster: Cluster) -> None:
    """Replaces member 3 by a fourth one, which shares the port of member 2."""
    new, old = cluster.new_member(cluster.new_host()), cluster.members[-1]
    new.start("join", [*cluster.members, new])
    cluster.ask_leader("add", new.number, new.address)
    cluster.ask_leader("remove", old.number)
    cluster.members[-1] = new
    shards.await_groups(cluster.members)
    old.kill()


def check_shards(cluster: Cluster) -> None:
    fields, events = Fields(), shards.events_of(cluster.created)
    for member in cluster.created:
        for path in member.field_files:
            fields.compare(str(member), path)
    shards.check_removals(events)
    shards.check_counts(shards.count(events))
    print(f"{fields.comparisons} equal entries, {dict(shards.count(events))}", flush=True)


def main() -> None:
    has_shards = sys.argv[2:] == ["--shards"]
    if len(sys.argv) != 2 + has_shards:
        sys.exit(__doc__)
    member = Path(sys.argv[1]).absolute()
    waiting.PATIENCE_S = 120  # The emulated machine is slow, and can pause for seconds.
    program = Program(member.parent, member, "hawser", election_ms=8000, rdma_addresses=PORTS,
                      options={"peer_silent_ms": "5000"})
    if has_shards:
        program = replace(program, fast_election="direct", reports_fields=True)
    with Setup(program, tls=False, make_host=host_with_free_port).started("soft-RoCE") as cluster:
        cluster.start_clients()
        commit_over_rdma(cluster)
        for fault in (cut_wire, kill_leader, *[replace_member] * has_shards):
            fault(cluster)
            commit_over_rdma(cluster)
            cluster.check_histories()
            print(f"{fault.__name__}: {cluster.writes.acknowledged_count()} writes", flush=True)
        if has_shards:
            check_shards(cluster)


if __name__ == "__main__":
    main()
