"""Keeps members on fixed cores, and keeps these cores awake."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from typing import Iterator

PLACEMENTS = ("split", "one", "free")
# A member that yields its core must get it back at once.
_IDLE_LOOP = "import os\nprint(flush=True)\nwhile True: os.sched_yield()"


def of_members(placement: str, members: int) -> list[set[int]]:
    """Returns the cores of the leader, and then those of each follower."""
    first, *others = sorted(os.sched_getaffinity(0))
    if placement == "free":
        return [{first, *others}] * members
    if placement == "one" or not others:
        return [{first}] * members
    return [{first}, *({others[follower % len(others)]} for follower in range(members - 1))]


def move(pid: int, cores: set[int]) -> None:
    """Moves all threads of a process, including those that start meanwhile."""
    moved: set[str] = set()
    while threads := set(os.listdir(f"/proc/{pid}/task")) - moved:
        for thread in threads:
            with suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)
        moved |= threads


@contextmanager
def awake(cores: set[int]) -> Iterator[None]:
    """Runs a loop of the lowest priority on each core. A halted core wakes slowly and unevenly."""
    with ExitStack() as stack:
        for core in cores:
            loop = stack.enter_context(subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", sys.executable, "-ISc", _IDLE_LOOP],
                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
            stack.callback(loop.kill)
            assert loop.stdout
            loop.stdout.readline()
            move(loop.pid, {core})
            os.sched_setscheduler(loop.pid, os.SCHED_IDLE, os.sched_param(0))
        yield
