#!/usr/bin/env python3
"""Moves a cluster with TLS from an official etcd to Hawser and back, one member at a time.

    tests/adapters/etcd/moves.py OVER_HAWSER OFFICIAL PUTS

The first two are builds of the same version of etcd, and PUTS is puts.go. Clients write
all the time, and some members return by a snapshot. Each acknowledged write must be applied once.
"""

import base64
import contextlib
import itertools
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from typing import Iterator

from elections import PATIENCE_SECONDS, PUT, Member, running, url_of, wait_for_leader, wait_until

SNAPSHOT_COUNT = 500
KEPT_ENTRIES = 5000  # etcd 3.4 has no flag for this.
FLAGS = ("--election-timeout=1000", "--peer-auto-tls", f"--snapshot-count={SNAPSHOT_COUNT}")


def new_member(program: str, directory: str, number: int) -> Member:
    member = Member(program, directory, number)
    for peer in (url_of(each, 1) for each in range(3)):
        member.command = [word.replace(peer, peer.replace("http", "https"))
                          for word in member.command]
    return member


@contextlib.contextmanager
def writing(members: list[Member]) -> Iterator[list[str]]:
    """Writes new keys at each member, and yields a list that gets the acknowledged ones."""
    acknowledged: list[str] = []
    ended, numbers = threading.Event(), itertools.count()

    def write(member: Member) -> None:
        while not ended.wait(0.01):
            key = base64.b64encode(b"move/%d" % next(numbers)).decode()
            if member.call("kv/put", {**PUT, "key": key}, seconds=10):
                acknowledged.append(key)

    threads = [threading.Thread(target=write, args=(member,)) for member in members]
    for thread in threads:
        thread.start()
    try:
        yield acknowledged
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def outrun(puts: str, members: list[Member]) -> None:
    """Writes so much that an absent member needs a snapshot."""
    def index() -> int:
        return int(members[0].request("maintenance/status", {})["raftIndex"])

    end = index() + KEPT_ENTRIES + 2 * SNAPSHOT_COUNT
    endpoints = (member.client.removeprefix("http://") for member in members)
    with subprocess.Popen([puts, "-clients", "64", "-bytes", "8", "-seconds", "600",
                           *endpoints]) as writers:
        try:
            while index() < end and writers.poll() is None:
                time.sleep(0.1)
        finally:
            writers.kill()


def check_official_leader_stays(members: list[Member], official: Member) -> None:
    """The other members still have evidence that an earlier process of the leader has stopped."""
    target = official.request("maintenance/status", {})["header"]["member_id"]
    wait_until("the official member leads", lambda: official.leads() or bool(
        wait_for_leader(members).call("maintenance/transfer-leadership", {"targetID": target})
        and official.leads()))
    logged = [member.log.stat().st_size for member in members]
    time.sleep(1)
    for member, begin in zip(members, logged):
        assert b"has lost its leader" not in member.log.read_bytes()[begin:]


def check_writes(members: list[Member], acknowledged: list[str]) -> None:
    for member in members:
        stored = member.request("kv/range", {"key": "bW92ZS8=", "range_end": "bW92ZTA="})["kvs"]
        assert {pair["version"] for pair in stored} == {"1"}, "a write is applied twice"
        assert not set(acknowledged) - {pair["key"] for pair in stored}, "a write is lost"


def move(over_hawser: str, official: str, puts: str, directory: str) -> None:
    members = [new_member(official, directory, number) for number in range(3)]
    for member in members:
        member.start(*FLAGS)
    with running(members):
        wait_for_leader(members)
        with writing(members) as acknowledged:
            for step, member in enumerate(2 * members):
                member.process.terminate()
                member.process.wait(PATIENCE_SECONDS)
                others = [other for other in members if other is not member]
                wait_for_leader(others)
                # A leader keeps its log for 30 s after it has sent a snapshot.
                if step in (0, 3):
                    outrun(puts, others)
                member.command[0] = over_hawser if step < 3 else official
                member.start(*FLAGS)
                wait_for_leader(members)
                if step < 3:
                    wait_until("the moved members have links", lambda: member.links() == step)
                if step == 3:
                    check_official_leader_stays(members, member)
        check_writes(members, acknowledged)
        snapshots = sum(log.read_bytes().count(b'"applied snapshot"')
                        for log in pathlib.Path(directory).glob("*.log"))
        assert snapshots >= 2, f"{snapshots} snapshots"
        print(f"{len(acknowledged)} acknowledged writes, each applied once; {snapshots} snapshots")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        move(sys.argv[1], sys.argv[2], sys.argv[3], scratch)
