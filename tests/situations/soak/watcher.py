"""Looks at the members all the time, because a restart or a snapshot can erase a wrong history."""

import re
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Callable, Iterable

from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.member import Member, Process
from soak.commands import Commands
from soak.fields import Fields
from soak.progress import Disturbances, SnapshotNeeds
from waiting import Broken, Crashed, NotYet, Stalled

STATUS_PAUSE_S = 0.2
CLOSE_S = 3
# A member that stops because of its disk has this code. A panic or an abort in Go has 2.
DISK_EXIT_CODE = 1
PANIC_EXIT_CODE = 2
# If etcd cannot write its own snapshot, it logs the cause, and then panics without it.
SNAPSHOT_ERROR = re.compile(rb'"msg":"failed to save snapshot","error":"[^"]*'
                            rb'(?:no space left on device|file too large)"')
DISK_PANIC = b"panic: failed to save snapshot"
# The scheduler of etcd 3.7 recovers from that panic, and raises one of its own.
DISK_CRASHES = ([DISK_PANIC], [DISK_PANIC + b" [recovered]", b"\tpanic: execute job failed"])
CRASH = re.compile(rb"^(?:\t?panic: |fatal error: |SIG[A-Z]+: ).*", re.MULTILINE)
START = b'"msg":"starting an etcd server"'
# A failure that can be excused must not hide a later one of these types.
GRAVER = {Stalled: (Crashed, Broken), Crashed: (Broken,)}


def _last_panic_is_of_disk(member: Member) -> bool:
    """True if the last process has crashed only with DISK_CRASHES since its SNAPSHOT_ERROR."""
    *earlier, rest = SNAPSHOT_ERROR.split(member.log.read_bytes())
    return bool(earlier) and START not in rest and CRASH.findall(rest) in DISK_CRASHES


class Watcher:
    """Knows the leader, and keeps the gravest failure that any thread has found. Thread-safe."""

    def __init__(self, cluster: Cluster, commands: Commands, history_pause_s: float) -> None:
        self.leader = cluster.leader()
        self.leaders = 1  # How many leaders there were.
        self.faults = 0
        self.moves = 0  # To Hawser, or out of it.
        self.shutdowns = 0  # Those that had to finish.
        self.failed_disks = 0  # How often a member has stopped because of its disk.
        self.peak_bytes: dict[Member, int] = {}
        self.applied: dict[Member, int] = {}
        self.disturbances = Disturbances()
        self.snapshots = SnapshotNeeds()
        self.fields = Fields()
        self.failure: Exception | None = None
        self.ending = threading.Event()  # Is set at a failure, too.
        self.removal = threading.Event()  # Is set before the first member is removed.
        self.may_exit: set[Process] = set()
        self.may_fail: set[Process] = set()  # These can end with DISK_EXIT_CODE or DISK_PANIC.
        self._cluster = cluster
        self._commands = commands
        self._history_pause_s = history_pause_s
        self._term = 0
        self._failing = threading.Lock()
        self._asked: set[tuple[Process, str]] = set()
        self._threads: list[threading.Thread] = []
        self.start_thread(self._run)

    def fail(self, failure: Exception) -> None:
        with self._failing:
            if not self.failure or type(failure) in GRAVER.get(type(self.failure), ()):
                self.failure = failure
        self.ending.set()

    def raise_failure(self) -> None:
        if self.failure:
            raise self.failure

    def start_thread(self, work: Callable[[], None]) -> threading.Thread:
        """Runs `work` on a new thread, and records its exception as a failure."""
        def run() -> None:
            try:
                work()
            except Exception as error:
                self.fail(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self._threads.append(thread)
        return thread

    def close(self) -> None:
        """Gives the faults time to end, because the next cluster has the same router."""
        self.fail(Broken("the cluster is closed"))
        end = time.monotonic() + CLOSE_S
        for thread in self._threads:
            thread.join(max(0, end - time.monotonic()))

    def awaits_snapshot(self) -> bool:
        """True if a member without a fault lacks commands that a snapshot has replaced."""
        return any(self.snapshots.is_needed_after(self.applied.get(member, 0))
                   for member in list(self._cluster.members)
                   if not self.disturbances.has_fault(member))

    def compare_fields(self) -> None:
        for member in list(self._cluster.created):
            for path in list(member.field_files):
                self.fields.compare(str(member), path)

    def check_exit(self, member: Member) -> None:
        """Records a failure if the process of the member has ended by itself or with an error."""
        process = member.process
        code = process.popen.poll() if process else None
        if code is not None and member.process is process:
            allowed = {0: self.may_exit, DISK_EXIT_CODE: self.may_fail}
            if code == PANIC_EXIT_CODE and _last_panic_is_of_disk(member):
                allowed[code] = self.may_fail
            if process not in allowed.get(code, ()):
                self.fail(Crashed(f"{member} has crashed, with the exit code {code}"))

    def look_last(self) -> None:
        """Compares what each member has applied since its last response, or checks its exit."""
        for member in list(self._cluster.members):
            with suppress(NotYet):
                self._compare(member, member.request("history", timeout_s=LONG_TIMEOUT_S))
            if not member.is_alive():
                self.check_exit(member)

    def _compare(self, member: Member, history: Iterable[int]) -> None:
        try:
            self._commands.compare(list(history))
        except Broken as broken:
            self.fail(Broken(f"{member}: {broken}"))

    def _run(self) -> None:
        compared_at = 0.0
        while not self.ending.wait(STATUS_PAUSE_S):
            compares = time.monotonic() > compared_at + self._history_pause_s
            if compares:
                compared_at = time.monotonic()
                self.compare_fields()
            for member in list(self._cluster.members):
                self.check_exit(member)
                self.peak_bytes[member] = max(self.peak_bytes.get(member, 0),
                                              member.peak_memory_bytes())
                if compares:
                    self._ask(member, "history")
                self._ask(member, "status")

    def _ask(self, member: Member, request: str) -> None:
        """Sends a request, unless the member has not responded to the last one."""
        if (process := member.process) and (process, request) not in self._asked:
            self._asked.add((process, request))
            process.send(request, partial(self._on_response, member, process, request))

    def _on_response(self, member: Member, process: Process, request: str,
                     words: list[str]) -> None:
        self._asked.discard((process, request))
        if words[0] != "ok":
            return
        numbers = list(map(int, words[1:]))
        if request == "history":
            self._compare(member, numbers)
            return
        self.applied[member] = numbers[2]
        self.snapshots.record_status(member, numbers[2])
        if numbers[0] and numbers[1] >= self._term:
            self.leaders += member is not self.leader
            self.leader, self._term = member, numbers[1]
