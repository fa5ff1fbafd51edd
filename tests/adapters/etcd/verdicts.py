#!/usr/bin/env python3
"""Checks that hawserctl agrees with a client that writes.

    tests/adapters/etcd/verdicts.py OVER_HAWSER OFFICIAL HAWSERCTL

The first two are builds of the same version of etcd. Of three members, one is official, and one has
Hawser but no link, as behind a proxy that passes no upgrades. hawserctl asks the third one.
"""

import subprocess
import sys
import tempfile

from elections import FIRST_PORT, PUT, Member, running, wait_for_leader, wait_until

ADMIN = f"127.0.0.1:{FIRST_PORT + 6}"
TIMEOUT = "--election-timeout=1000"


def expect(hawserctl: str, command: str, code: int, *texts: str) -> None:
    """Waits until a command exits with `code`, and prints all `texts`."""
    output = ""

    def matches() -> bool:
        nonlocal output
        done = subprocess.run([hawserctl, f"--address={ADMIN}", *command.split()], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        output = done.stdout
        return done.returncode == code and all(text in output for text in texts)

    try:
        wait_until(f"{command} exits with {code}, and prints {texts}", matches)
    finally:
        print(output)


def check_stock_transport(hawserctl: str, leader: Member) -> None:
    assert leader.links() == 0
    expect(hawserctl, "cluster", 0, "3 of 3 voters respond", f"({ADMIN}): up, leader",
           "uses the stock transport: its stream has not been connected")
    expect(hawserctl, "cluster --strict", 1, "lag unknown")
    expect(hawserctl, "health", 0, "healthy")


def check_alarm(hawserctl: str, leader: Member) -> None:
    member_id = leader.request("maintenance/status", {})["header"]["member_id"]
    alarm = {"memberID": member_id, "alarm": "NOSPACE"}
    leader.request("maintenance/alarm", {**alarm, "action": "ACTIVATE"})
    assert not leader.call("kv/put", PUT)
    expect(hawserctl, "cluster", 1, "An alarm is active.", f"NOSPACE at member {int(member_id):x}")
    expect(hawserctl, "health", 1, "NOSPACE")
    leader.request("maintenance/alarm", {**alarm, "action": "DEACTIVATE"})
    expect(hawserctl, "cluster", 0)


def check_lost_quorum(hawserctl: str, followers: list[Member]) -> None:
    for follower in followers:
        follower.process.kill()
    expect(hawserctl, "cluster", 1, "1 of 3 voters is healthy, but a quorum needs 2.",
           f"({ADMIN}): up, lag unknown")


def check_verdicts(over_hawser: str, official: str, hawserctl: str, directory: str) -> None:
    members = [Member(program, directory, number)
               for number, program in enumerate((over_hawser, over_hawser, official))]
    # Only the first member has a short timeout, so it leads.
    members[0].start(TIMEOUT, options=f"admin_address={ADMIN}")
    members[1].start(options="cluster_id=another")
    members[2].start()
    with running(members):
        leader = wait_for_leader(members)
        check_stock_transport(hawserctl, leader)
        check_alarm(hawserctl, leader)
        check_lost_quorum(hawserctl, members[1:])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        check_verdicts(sys.argv[1], sys.argv[2], sys.argv[3], scratch)
