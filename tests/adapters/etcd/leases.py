#!/usr/bin/env python3
"""Checks that a leader without a majority neither confirms nor revokes the leases of its successor.

    tests/adapters/etcd/leases.py PROGRAM

Also checks that a busy state machine does not hold up keep-alives.
A busy machine can keep a check from finding a fault, but cannot make it fail.
"""

import base64
import signal
import sys
import tempfile
import time

from elections import PUT, Member, running, wait_for_leader, wait_for_watched_leader, wait_until

ELECTION_TIMEOUT_SECONDS = 1
SHORT_TTL = 2  # The shortest that etcd grants with this timeout.
LEASES = 40  # etcd revokes 16 at a time.


def grant(member: Member, lease: int, ttl: int) -> None:
    def exists() -> bool:
        return bool(member.call("lease/grant", {"ID": lease, "TTL": ttl})) or renew(member, lease)

    wait_until("a lease is granted", exists)


def renew(member: Member, lease: int) -> bool:
    return "TTL" in member.call("lease/keepalive", {"ID": lease}, 0.5).get("result", {})


def check_confirmations(members: list[Member]) -> None:
    """A successor can take over at once, and extends the leases by only one election timeout."""
    leader = wait_for_watched_leader(members)
    followers = [member for member in members if member is not leader]
    grant(leader, 1000, 1000)
    wait_until("a keep-alive is confirmed", lambda: renew(leader, 1000))
    for follower in followers:
        follower.freeze()
    cut = sent = time.monotonic()
    while renew(leader, 1000):
        assert sent - cut < ELECTION_TIMEOUT_SECONDS, f"confirmed {sent - cut} s after the cut"
        sent = time.monotonic()
    for follower in followers:
        follower.process.send_signal(signal.SIGCONT)


def check_revocations(members: list[Member]) -> None:
    """Leases expire at a leader without a majority, and the next leader confirms keep-alives."""
    leader = wait_for_watched_leader(members)
    followers = [member for member in members if member is not leader]
    leases = range(1, LEASES + 1)
    for lease in leases:
        grant(leader, lease, SHORT_TTL)
    for lease in leases:
        renew(leader, lease)
    time.sleep(SHORT_TTL - 0.2)
    for follower in followers:
        follower.freeze()
    time.sleep(0.8)  # The leader looks for expired leases twice a second.
    leader.freeze()
    for follower in followers:
        follower.process.send_signal(signal.SIGCONT)
    successor = wait_for_leader(followers)
    promised = time.monotonic() + SHORT_TTL
    confirmed = {str(lease) for lease in leases if renew(successor, lease)}
    leader.process.send_signal(signal.SIGCONT)
    while True:
        listed = successor.call("lease/leases", {})
        if time.monotonic() > promised:
            break
        ended = confirmed - {lease["ID"] for lease in listed.get("leases", [])}
        assert not listed or not ended, f"{len(ended)} of {len(confirmed)} leases have ended early"
        time.sleep(0.05)
    wait_until("the leases expire",
               lambda: len(successor.call("lease/leases", {}).get("leases", [])) == 1)


def check_busy_state_machine(members: list[Member]) -> None:
    """A keep-alive overtakes committed entries. Leaves the members busy."""
    leader = wait_for_leader(members)
    if leader.request("maintenance/status", {})["version"].startswith(("3.4.", "3.5.", "3.6.")):
        return  # These versions themselves wait for the state machine.
    for batch in range(30):
        keys = (base64.b64encode(b"%d/%d" % (batch, key)).decode() for key in range(128))
        leader.call("kv/txn", {"success": [{"request_put": {"key": key}} for key in keys]})
    scan = {"request_range": {"key": "AA==", "range_end": "AA==", "limit": 1,
                              "sort_order": "DESCEND", "sort_target": "VALUE"}}

    def overtakes() -> bool:
        for _ in range(20):
            leader.call("kv/txn", {"success": [{"request_put": PUT}] + 127 * [scan]}, 0.02)
        committed = proposals(leader, "committed")
        time.sleep(ELECTION_TIMEOUT_SECONDS / 2)  # The last round of ReadIndex becomes too old.
        return any(member.leads() and renew(member, 1000) and
                   proposals(member, "applied") < committed for member in members)

    wait_until("a keep-alive is confirmed before earlier entries are applied", overtakes)


def proposals(member: Member, state: str) -> float:
    return float(member.metrics().split(f"\netcd_server_proposals_{state}_total ")[1].split()[0])


def main(program: str, directory: str) -> None:
    members = [Member(program, directory, number) for number in range(3)]
    for member in members:
        member.start(f"--election-timeout={1000 * ELECTION_TIMEOUT_SECONDS}")
    with running(members):
        check_confirmations(members)
        check_revocations(members)
        check_busy_state_machine(members)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(sys.argv[1], scratch)
