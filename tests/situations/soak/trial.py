"""Runs the cluster of one seed through storms of faults, and checks it after each of them."""

import shutil
import tempfile
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import faults
import leaks
import operator_view
from card import Card
from certificates import Authority
from cluster import Cluster
from member import Program
from network import address_of_host
from soak.clients import Clients
from soak.commands import Commands
from soak.plan import MIB, Plan
from soak.snapshot_waits import SnapshotWaits
from soak.storm import Storm
from soak.watcher import Watcher
from waiting import Broken, NotYet

STORMS = 2
STORM_S = 20
STORM_S_MIN = 5
HISTORY_PAUSE_S = 0.6
SNAPSHOT_WAIT_S = 2
COMPRESSION_CACHE_MIB = 32  # See "Memory" in docs/production.md.


@dataclass(frozen=True)
class Programs:
    """What a soak runs."""
    current: Program
    earlier: Program | None = None  # The member program with an earlier release of Hawser.
    card: Path | None = None  # libhawser_card.so
    groups: Path | None = None  # The random test with many groups.
    own: Path | None = None  # The member program for the Raft's own transport, if members can move.


@dataclass
class Tally:
    """How much a soak has done."""
    clusters: int = 0
    commands: int = 0  # Those that were acknowledged.
    mib: float = 0
    reads: int = 0
    faults: int = 0
    leaders: int = 0
    moves: int = 0

    def __add__(self, other: "Tally") -> "Tally":
        return Tally(**{name: value + vars(other)[name] for name, value in vars(self).items()})

    def __str__(self) -> str:
        return (f"passed clusters: {self.clusters}, commands: {self.commands:,} "
                f"({self.mib:,.0f} MiB), reads: {self.reads:,}, faults: {self.faults:,}, "
                f"leaders: {self.leaders:,}" + (f", moves: {self.moves:,}" if self.moves else ""))


def _text_of(options: dict[str, object]) -> str:
    return " ".join(f"{name}={value}" for name, value in options.items())


class Trial:
    """Owns one cluster and its directory."""

    def __init__(self, plan: Plan, programs: Programs) -> None:
        self.plan = replace(plan, card=plan.card and programs.card is not None,
                            earlier_member=plan.earlier_member and programs.earlier is not None,
                            moves=plan.moves and programs.own is not None)
        self.directory = Path(tempfile.mkdtemp(prefix=f"soak_{plan.raft.name}_{plan.seed}_"))
        self.last_note = ""
        self._earlier = programs.earlier if self.plan.earlier_member else None
        self._own = programs.own if self.plan.moves else None
        self._commands = Commands()
        self._cluster = Cluster(self._configured(programs), self.directory)
        self._cluster.writes = self._commands
        self._watcher: Watcher | None = None

    def _configured(self, programs: Programs) -> Program:
        plan = self.plan
        variables = {
            "MEMBER_OPTIONS": _text_of(plan.options),
            "MEMBER_NODES": ",".join(map(address_of_host, range(1, plan.members + STORMS + 1))),
            "MEMBER_HANDED": "1" if plan.handed else "",
            "MEMBER_APPEND_BYTES": str(plan.append_bytes or ""),
            "HAWSER_SELF_CHECK": "1" if plan.self_check else "0",
            # Memory that is used after it was freed has other bytes.
            "MALLOC_PERTURB_": "165" if plan.self_check else "0",
            # malloc_trim does not shrink the further arenas, which would look like a leak.
            "MALLOC_ARENA_MAX": "1"}
        return replace(
            programs.current, compression=plan.compression, fast_election=plan.fast_election,
            election_ms=plan.election_ms, variables=variables,
            authority=Authority(self.directory) if plan.tls else None,
            card=Card(programs.card) if plan.card and programs.card else None)

    def _note(self, text: str) -> None:
        self.last_note = text
        with (self.directory / "faults.log").open("a", encoding="utf-8") as log:
            now = time.time()
            print(f"{time.strftime('%H:%M:%S', time.gmtime(now))}.{int(now % 1 * 1000):03} {text}",
                  file=log)

    def run(self, deadline: float) -> None:
        """Raises Broken if a check fails. Starts no storm after `deadline`, except the first."""
        self._start()
        at_first = leaks.most_resources(self._cluster)
        # A member that stores its commands keeps a wrong one, and needs long to check them all.
        pause_s = STORM_S if self.plan.raft.stores_commands else HISTORY_PAUSE_S
        watcher = self._watcher = Watcher(self._cluster, self._commands, pause_s)

        def go_through() -> None:
            for number in range(STORMS):
                self._storm(f"storm {number + 1}", watcher, deadline - time.monotonic())
                if time.monotonic() > deadline:
                    break
            self._check_leaks(at_first)
            watcher.ending.set()

        # A crash or a wrong history ends the trial at once, whatever that thread waits for.
        watcher.start_thread(go_through)
        watcher.ending.wait()
        watcher.raise_failure()

    def _start(self) -> None:
        cluster = self._cluster
        self._note(f"seed {self.plan.seed}: {self.plan}")
        cluster.start(self.plan.members, self._odd_program())
        cluster.start_clients()
        if self.plan.card:
            operator_view.await_any_rdma(cluster)
        cluster.check_histories()

    def _odd_program(self) -> Program | None:
        """Returns the program of the member that differs from the others, if there is one."""
        program = self._cluster.program
        if self._earlier:
            return replace(program, prefix=self._earlier.prefix, path=self._earlier.path)
        if self.plan.lower_limit:
            options = _text_of({**self.plan.options, "message_bytes_max": self.plan.lower_limit})
            return replace(program, variables={**program.variables, "MEMBER_OPTIONS": options})
        return None

    def _storm(self, name: str, watcher: Watcher, seconds_left: float) -> None:
        self._note(name)
        storm = Storm(self._cluster, watcher, self.plan, name, self._note, self._own)
        waits = SnapshotWaits(member.log for member in self._cluster.members)
        with Clients(self._cluster, self._commands, watcher, self.plan, name):
            storm.run(min(STORM_S, max(STORM_S_MIN, seconds_left)))
        recovered = threading.Event()
        if self.plan.raft.awaits_snapshots:
            # Each of the following steps can need the member that waits.
            watcher.start_thread(partial(self._supply_snapshots, watcher, waits, recovered))
        try:
            storm.repair()
            self._note("all faults have ended")
            self._cluster.await_writes()
            self._cluster.check_histories()
        finally:
            recovered.set()
        self._commands.check_reads()

    def _supply_snapshots(self, watcher: Watcher, waits: SnapshotWaits,
                          recovered: threading.Event) -> None:
        """Lets the leader take a snapshot if a member cannot go on without a newer one."""
        while True:
            sizes = {member: member.log.stat().st_size for member in list(self._cluster.created)
                     if member.process}
            if recovered.wait(SNAPSHOT_WAIT_S) or watcher.ending.is_set():
                return
            if names := ", ".join(str(member) for member, size in sizes.items()
                                  if waits.needs_newer_snapshot(member.log, size)):
                self._note(f"{watcher.leader}: snapshot for the waiting {names}")
                print(f"    {self.plan.raft.name} needs a new snapshot for {names}", flush=True)
                with suppress(NotYet):
                    watcher.leader.request("snapshot", faults.SNAPSHOT_MIB)

    def _check_leaks(self, at_first: leaks.Resources) -> None:
        self._note("looking for leaks")
        kept_mib = COMPRESSION_CACHE_MIB if self.plan.compression == "on" else 0
        if self.plan.raft.stores_commands:
            kept_mib += 3 * self._commands.sent_bytes // MIB
        else:
            self._cluster.write(300, 64, 16)  # More than a member keeps after a snapshot.
            faults.drop_logs(self._cluster, 0)
        leaks.check(self._cluster, at_first._replace(memory_mib=at_first.memory_mib + kept_mib))

    def crash_of_raft(self) -> str | None:
        """Returns the known fault of the Raft itself that has ended a member, if there is one."""
        if not self.plan.raft.own_crash:
            return None
        text, fault = self.plan.raft.own_crash
        ended = [member for member in self._cluster.members
                 if member.process and member.process.popen.poll()]
        if ended and all(text.encode() in member.log.read_bytes()[-500:] for member in ended):
            return fault
        return None

    def tally(self) -> Tally:
        assert self._watcher
        commands = self._commands
        return Tally(1, commands.acknowledged_count(), commands.acknowledged_bytes() / MIB,
                     len(commands.reads), self._watcher.faults, self._watcher.leaders,
                     self._watcher.moves)

    def close(self, keep_files: bool) -> None:
        if self._watcher:
            self._watcher.fail(Broken("the cluster is closed"))
        self._cluster.close()
        if not keep_files:
            shutil.rmtree(self.directory)
