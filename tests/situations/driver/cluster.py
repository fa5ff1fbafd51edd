"""A cluster of members, with clients that write all the time."""

import random
import threading
from pathlib import Path
from typing import Callable

from checks.history import Writes
from driver.member import Member, Program
from driver.network import AnyHost, Host
from waiting import NotYet, expect, until

MEMBERS = 3
CLIENTS = 2
CLIENT_PAUSE_S = 0.04
CLIENT_ENTRY_BYTES = 64
CLIENT_TIMEOUT_S = 1
# For requests that wait for other members.
LONG_TIMEOUT_S = 20
LOG_LINES = 12


class Cluster:
    """Owns the hosts, the members and the threads of the clients."""

    def __init__(self, program: Program, directory: Path,
                 make_host: Callable[[int], AnyHost] = Host) -> None:
        self.program = program
        self.writes = Writes()
        self.members: list[Member] = []  # Those in the configuration of the Raft.
        self.created: list[Member] = []
        self._hosts: list[AnyHost] = []
        self._make_host = make_host
        self._directory = directory
        self._closing = threading.Event()

    def start(self, count: int, last_program: Program | None = None) -> None:
        """Starts the first members. Member 1 comes last, because it can ask for votes at once."""
        self.members = [self.new_member(self.new_host()) for _ in range(count)]
        self.members[-1].program = last_program or self.program
        for member in self.members[1:]:
            member.start("found", self.members)
        for member in self.members[1:]:
            until(f"the start of {member}", member.status)
        self.members[0].start("found", self.members)
        self.leader()

    def found(self) -> None:
        """Starts the first members and the clients."""
        self.start(MEMBERS)
        self.start_clients()

    def start_clients(self) -> None:
        for _ in range(CLIENTS):
            threading.Thread(target=self._run_client, daemon=True).start()
        self.await_writes()

    def close(self) -> None:
        self._closing.set()
        for member in self.created:
            member.kill()
        for host in self._hosts:
            host.close()

    def print_logs(self) -> None:
        for member in self.created:
            if member.log.exists():
                lines = member.log.read_text(errors="replace").splitlines()[-LOG_LINES:]
                print(*(f"    {member}: {line[:300]}" for line in lines), sep="\n")

    def is_observable(self) -> bool:
        """True if hawserctl can show the cluster."""
        return self.program.transport == "hawser"

    def new_host(self) -> AnyHost:
        self._hosts.append(self._make_host(len(self._hosts) + 1))
        return self._hosts[-1]

    def new_member(self, host: AnyHost) -> Member:
        self.created.append(Member(len(self.created) + 1, host, self.program, self._directory))
        return self.created[-1]

    def restart(self, member: Member) -> None:
        member.start("restart", self.members)

    def running(self) -> list[Member]:
        return [member for member in self.members if member.process]

    def current_leader(self) -> Member:
        """Returns the running member that leads in the highest term, or raises NotYet."""
        statuses = {member: member.status() for member in self.running()}
        leaders = [member for member, status in statuses.items() if status.leads]
        expect(leaders, "no member leads")
        return max(leaders, key=lambda member: statuses[member].term)

    def leader(self) -> Member:
        return until("a leader", self.current_leader)

    def follower(self) -> Member:
        leader = self.leader()
        return random.choice([member for member in self.running() if member is not leader])

    def ask_leader(self, *words: object) -> None:
        """Repeats a request until a leader has executed it."""
        until(f"the request {words[0]}",
              lambda: self.current_leader().request(*words, timeout_s=LONG_TIMEOUT_S))

    def write(self, count: int, entry_bytes: int, clients: int) -> None:
        """Writes entries. If one fails, writes `count` other entries."""
        until(f"{count} writes", lambda: self.write_at(
            self.current_leader(), count, entry_bytes, clients, LONG_TIMEOUT_S))

    def write_at(self, member: Member, count: int, entry_bytes: int, clients: int,
                 timeout_s: float) -> None:
        numbers = self.writes.begin(count)
        member.request("write", numbers[0], count, entry_bytes, clients, timeout_s=timeout_s)
        self.writes.acknowledge(numbers)

    def begin_write(self, member: Member, on_success: Callable[[], None] = lambda: None,
                    on_failure: Callable[[], None] = lambda: None) -> None:
        """Writes a small entry without waiting. Any thread can call one of the functions."""
        numbers = self.writes.begin(1)

        def acknowledge(_: list[int]) -> None:
            self.writes.acknowledge(numbers)
            on_success()

        member.send("write", numbers[0], 1, CLIENT_ENTRY_BYTES, 1, on_success=acknowledge,
                    on_failure=on_failure)

    def settle(self) -> tuple[Member, int]:
        """Waits until all members have a new entry of one leader. Returns it and its term."""
        goals: dict[int, int] = {}  # By term: what the leader has applied after the new entry.

        def look() -> tuple[Member, int]:
            leader = self.current_leader()
            term = leader.status().term
            if term not in goals:
                self.write_at(leader, 1, CLIENT_ENTRY_BYTES, 1, LONG_TIMEOUT_S)
                goals[term] = leader.status().applied
            for member in self.members:
                status = member.status()
                expect(status.term == term and status.applied >= goals[term],
                       f"{member} has {status}, and the leader {goals[term]} in term {term}")
            return leader, term

        return until("all members to follow one leader", look)

    def await_writes(self, count: int = 10) -> None:
        """Waits until the clients have received `count` more acknowledgements."""
        goal = self.writes.acknowledged_count() + count
        until("writes of the clients",
              lambda: expect(self.writes.acknowledged_count() >= goal, "too few are acknowledged"))

    def check_histories(self) -> None:
        """Waits until each running member has all writes that are acknowledged at this time."""
        required = self.writes.acknowledged()
        for member in self.running():
            until(f"the acknowledged writes at {member}",
                  lambda: self._check_history(member, required))

    def _check_history(self, member: Member, required: set[int]) -> None:
        applied = member.status().applied
        expect(applied >= len(required), f"it has applied {applied} of {len(required)}")
        self.writes.check(member.request("history", timeout_s=LONG_TIMEOUT_S), required)

    def _run_client(self) -> None:
        """Writes at one member until that fails, and then at the next one."""
        turn = 0
        while not self._closing.wait(CLIENT_PAUSE_S):
            members = list(self.members)
            try:
                self.write_at(members[turn % len(members)], 1, CLIENT_ENTRY_BYTES, 1,
                              CLIENT_TIMEOUT_S)
            except NotYet:
                turn += 1
