"""Checks that members return to the resources that they had in a new cluster."""

import os
from pathlib import Path
from typing import NamedTuple

from driver.cluster import Cluster
from driver.member import Member
from waiting import expect, until


class Resources(NamedTuple):
    descriptors: int
    threads: int
    tasks: int  # Goroutines, tasks of tokio, or handles of libuv.
    memory_mib: int
    files: int  # In directories for temporary files and for arriving snapshots.


# Pools of connections, threads and buffers grow with their use.
GROWTH_MAX = Resources(descriptors=6, threads=8, tasks=12, memory_mib=64, files=0)
# For the environment of the members. malloc_trim does not shrink the further arenas, which would
# look like a leak.
VARIABLES = {"MALLOC_ARENA_MAX": "1"}


def resources_of(member: Member) -> Resources:
    # Go never ends a thread, and starts more on a busy machine. A blocked one counts as a task.
    tasks, *threads_of_go = member.request("trim")
    process = Path("/proc", str(member.pid))
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    directories = [member.temporary, *member.directory.glob("*/*.hawser")]
    return Resources(
        descriptors=len(os.listdir(process / "fd")),
        threads=int(status["Threads"]) - sum(threads_of_go), tasks=tasks,
        memory_mib=int(status["RssAnon"].split()[0]) >> 10,
        files=sum(len(files) for each in directories for _, _, files in os.walk(each)))


def most_resources(cluster: Cluster) -> Resources:
    """Returns the largest amount of each resource that a member has."""
    used = until("the resources", lambda: [resources_of(member) for member in cluster.members])
    return Resources(*(max(amounts) for amounts in zip(*used)))


def check(cluster: Cluster, at_first: Resources, patience_s: float | None = None) -> None:
    """Waits until no member has much more than `at_first`."""
    def look() -> None:
        # Each member must empty its pools, because their connections also count at the others.
        for member, used in [(each, resources_of(each)) for each in cluster.members]:
            for name, now, first, growth in zip(Resources._fields, used, at_first, GROWTH_MAX):
                expect(now <= first + growth, f"{member} has {now} {name}, and at first {first}")

    until("the release of resources", look, patience_s)
