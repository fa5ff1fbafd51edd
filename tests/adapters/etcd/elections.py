#!/usr/bin/env python3
"""Checks fast elections with an etcd of any version that was built over Hawser.

    tests/adapters/etcd/elections.py PROGRAM

The election timeout is longer than the wait for a new leader, so Raft's timers cannot help.
"""

import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from typing import Callable, Iterator

FIRST_PORT = 23020
LONGEST_TIMEOUT_MS = 50000
PATIENCE_SECONDS = 40
PUT = {"key": "YQ==", "value": "Yg=="}


def url_of(number: int, offset: int) -> str:
    return f"http://127.0.0.1:{FIRST_PORT + 2 * number + offset}"


class Member:
    """One of three members, which can be started again with its data."""

    process: subprocess.Popen

    def __init__(self, program: str, directory: str, number: int) -> None:
        self.log = pathlib.Path(directory, f"{number}.log")
        self.client, peer = url_of(number, 0), url_of(number, 1)
        self.command = [
            program, f"--name={number}", f"--data-dir={directory}/{number}", "--logger=zap",
            f"--listen-client-urls={self.client}", f"--advertise-client-urls={self.client}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
            "--initial-cluster=" + ",".join(f"{each}={url_of(each, 1)}" for each in range(3)),
            "--pre-vote", "--unsafe-no-fsync", "--initial-election-tick-advance=false",
            f"--election-timeout={LONGEST_TIMEOUT_MS}"]

    def start(self, *flags: str, fast_election: str = "direct", options: str = "") -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [*self.command, *flags], stdout=log, stderr=log,
                env={**os.environ, "HAWSER_OPTIONS": f"fast_election={fast_election} {options}"})

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)

    def call(self, method: str, arguments: dict, seconds: float = 1) -> dict:
        """Returns the response of etcd, which is empty after a failure."""
        try:
            return self.request(method, arguments, seconds)
        except OSError:
            return {}

    def request(self, method: str, arguments: dict, seconds: float = PATIENCE_SECONDS) -> dict:
        with urllib.request.urlopen(f"{self.client}/v3/{method}", json.dumps(arguments).encode(),
                                    seconds) as response:
            return json.load(response)

    def metrics(self) -> str:
        with urllib.request.urlopen(f"{self.client}/metrics", timeout=PATIENCE_SECONDS) as response:
            return response.read().decode()

    def has_pending_writes(self, count: int) -> bool:
        return f"etcd_server_proposals_pending {count}\n" in self.metrics()

    def links(self) -> int:
        """Returns the number of members to which the messages take Hawser."""
        return len(re.findall(r"(?m)^etcd_network_hawser_fallback\S+ 0$", self.metrics()))

    def leads(self) -> bool:
        status = self.call("maintenance/status", {})
        return bool(status) and status.get("leader") == status["header"]["member_id"]


def wait_until(what: str, done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not done():
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {PATIENCE_SECONDS} s: {what}")
        time.sleep(0.02)


def wait_for_leader(members: list[Member]) -> Member:
    """Returns the leader after each of the members has accepted a write."""
    leaders: list[Member] = []

    def serves() -> bool:
        leaders[:] = filter(Member.leads, members)
        return len(leaders) == 1 and all(member.call("kv/put", PUT) for member in members)

    wait_until("the members have a leader and accept writes", serves)
    return leaders[0]


def wait_for_watched_leader(members: list[Member]) -> Member:
    """Returns the leader after its messages have reached the other members over Hawser."""
    wait_for_leader(members)
    wait_until("all members have links", lambda: all(member.links() == 2 for member in members))
    time.sleep(0.3)  # Heartbeats follow the last messages that have taken etcd's transport.
    return wait_for_leader(members)


def check_faults(members: list[Member]) -> None:
    # Only the first process has a short timeout. It becomes the leader, and hands over at its end.
    wait_for_leader(members)
    members[0].process.terminate()
    members[0].process.wait(PATIENCE_SECONDS)
    members[0].start()
    for fault in (signal.SIGKILL, signal.SIGSTOP):
        leader = wait_for_watched_leader(members)
        leader.process.send_signal(fault)
        wait_for_leader([member for member in members if member is not leader])
        if fault == signal.SIGSTOP:
            leader.process.send_signal(signal.SIGCONT)
        else:
            leader.process.wait()
            leader.start()
    wait_for_leader(members)
    name = int(leader.request("maintenance/status", {})["header"]["member_id"])
    wait_until("an election is logged", lambda: any(
        b"node %x: silent; writes have paused" % name in member.log.read_bytes()
        for member in members))


def check_lost_writes(members: list[Member]) -> None:
    """A frozen leader has a write of a follower and one of its own when it wakes up."""
    leader = wait_for_watched_leader(members)
    follower = next(member for member in members if member is not leader)
    time.sleep(1)  # The follower asks the leader up to three times whether it takes bound writes.
    keys = [base64.b64encode(key).decode() for key in (b"follower", b"leader")]
    leader.freeze()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        own = pool.submit(leader.request, "kv/put", {**PUT, "key": keys[1]})
        follower.request("kv/put", {**PUT, "key": keys[0]})
        leader.process.send_signal(signal.SIGCONT)
        own.result()
    wait_for_leader(members)
    for key in keys:
        stored = follower.request("kv/range", {"key": key})["kvs"][0]
        assert stored["version"] == "1", stored


def check_requests_outside_raft(members: list[Member]) -> None:
    """A follower has forwarded requests to a frozen leader. Their timeout exceeds the patience."""
    leader = wait_for_watched_leader(members)
    follower, other = (member for member in members if member is not leader)
    lease = {"ID": follower.request("lease/grant", {"TTL": 1000})["ID"]}
    other.freeze()  # No election begins before the requests are on their way.
    leader.freeze()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        renewal = pool.submit(follower.request, "lease/keepalive", lease)
        query = pool.submit(follower.request, "lease/timetolive", lease)
        promotion = pool.submit(follower.request, "cluster/member/promote", {"ID": 1})
        time.sleep(2)  # No metric counts these requests.
        other.process.send_signal(signal.SIGCONT)
        assert renewal.result()["result"]["TTL"] == query.result()["grantedTTL"] == "1000"
        error = promotion.exception()
        assert isinstance(error, urllib.error.HTTPError) and error.code == 404, error
    leader.process.send_signal(signal.SIGCONT)


def check_unsent_writes(members: list[Member]) -> None:
    """A follower keeps a write while it has no leader, and no majority to elect one."""
    leader = wait_for_watched_leader(members)
    follower, frozen = (member for member in members if member is not leader)
    frozen.process.send_signal(signal.SIGSTOP)
    logged = follower.log.stat().st_size
    leader.process.kill()
    wait_until("the leader is lost",
               lambda: b"has lost its leader" in follower.log.read_bytes()[logged:])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        write = pool.submit(follower.call, "kv/put", PUT, PATIENCE_SECONDS)
        time.sleep(0.5)  # No metric counts a write that waits for a leader.
        assert not write.done(), "the write has not waited"
        frozen.process.send_signal(signal.SIGCONT)
        assert write.result(), "the write has not reached the new leader"


@contextlib.contextmanager
def running(members: list[Member]) -> Iterator[None]:
    """Ends members that have started, and prints their logs after a failure."""
    try:
        yield
    except (AssertionError, OSError, subprocess.TimeoutExpired):
        for member in members:
            print(member.log.name, member.log.read_text(errors="replace")[-8000:], file=sys.stderr)
        raise
    finally:
        for member in members:
            member.process.kill()
            member.process.wait()


def check_elections(program: str, directory: str) -> None:
    members = [Member(program, directory, number) for number in range(3)]
    members[0].start("--election-timeout=2000")
    for member in members[1:]:
        member.start()
    with running(members):
        check_faults(members)
        check_lost_writes(members)
        check_requests_outside_raft(members)
        check_unsent_writes(members)


def check_write_that_cannot_be_repeated(program: str, directory: str) -> None:
    """The leader lacks the option. etcd's own timeout at the follower exceeds the patience."""
    members = [Member(program, directory, number) for number in range(3)]
    follower = members[0]
    follower.start()
    for member in members[1:]:
        member.start("--election-timeout=1000", fast_election="off")
    with running(members), concurrent.futures.ThreadPoolExecutor() as pool:
        leader = wait_for_leader(members)
        wait_until("earlier writes have ended", lambda: follower.has_pending_writes(0))
        leader.freeze()
        write = pool.submit(follower.request, "kv/put", PUT)
        wait_until("the write is sent", lambda: follower.has_pending_writes(1))
        leader.process.kill()
        leader.process.wait()
        leader.start("--election-timeout=1000", fast_election="off")
        error = write.exception()
        assert isinstance(error, urllib.error.HTTPError), error
        text = error.read()
        assert error.code == 503 and b"previous leader failure" in text, text


def check_refusal_without_pre_vote(program: str, directory: str) -> None:
    member = Member(program, directory, 0)
    member.start("--pre-vote=false")
    try:
        code = member.process.wait(PATIENCE_SECONDS)
    finally:
        member.process.kill()
    log = member.log.read_text(errors="replace")
    assert code == 1 and "fast_election needs pre-vote" in log, log


if __name__ == "__main__":
    for check in (check_elections, check_write_that_cannot_be_repeated,
                  check_refusal_without_pre_vote):
        with tempfile.TemporaryDirectory() as scratch:
            check(sys.argv[1], scratch)
