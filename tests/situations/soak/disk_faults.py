"""The faults in a storm that let the writes of a member fail."""

import random
import re
import subprocess
from typing import Callable, ContextManager

from driver import disks, member as members
from driver.member import Member
from soak.storm import Storm
from waiting import Broken

# How long a member can go on after the fault, and spread what a lost write has done to its log.
AFTERMATH_S = 1
WITHDRAWN = b"takes no part in the cluster"
DISK_ERROR = re.compile(b"the disk has failed|no space left on device|file too large")


def full_disk(storm: Storm, _: random.Random, __: Member, seconds: float) -> None:
    _disturb(storm, storm.cluster.created[0], "full disk", disks.full, seconds)


def failing_writes(storm: Storm, _: random.Random, member: Member, seconds: float) -> None:
    _disturb(storm, member, "failing writes", disks.failing_writes, seconds)


def _disturb(storm: Storm, member: Member, name: str,
             fault: Callable[[Member], ContextManager[None]], seconds: float) -> None:
    """Ends with a restart, also of a member that runs: it can notice a failed write much later."""
    with storm.claimed(member) as is_in_time:
        process, has_hawser = member.process, member.program.transport == "hawser"
        if not (is_in_time and process and (has_hawser or not storm.plan.raft.needs_disk_guard)):
            return
        with storm.noted(member, name):
            log_begin = member.log.stat().st_size
            storm.watcher.may_fail.add(process)
            with fault(member):
                storm.wait_for(lambda: not member.is_alive(), seconds)
            storm.wait_for(lambda: not member.is_alive(), AFTERMATH_S)
            _check_end(storm, member, log_begin)
            storm.kill(member)
            storm.restart(member)


def _check_end(storm: Storm, member: Member, log_begin: int) -> None:
    """A member that has withdrawn must shut down, and one that has ended must have said why."""
    assert member.process
    if WITHDRAWN in member.log.read_bytes()[log_begin:]:
        storm.watcher.may_exit.add(member.process)
        member.process.input.close()
        try:
            member.process.popen.wait(members.SHUTDOWN_S)
        except subprocess.TimeoutExpired:
            raise Broken(f"{member} does not shut down with a failed disk") from None
    if member.is_alive():
        return
    if not DISK_ERROR.search(member.log.read_bytes()[log_begin:]):
        raise Broken(f"{member} has ended with the exit code {member.process.popen.returncode}, "
                     "and its log names no error of the disk")
    storm.note(f"{member}: has stopped because of its disk")
    storm.watcher.failed_disks += 1
