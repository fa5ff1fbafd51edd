"""Lets the kernel refuse the writes of a member."""

import resource
import shutil
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Iterator

from driver.member import Member

PAGE_BYTES = 4096
REPORT_BYTES = 32 << 10  # How much a log or a file of fields can grow during a fault.


@contextmanager
def own_disk(directory: Path) -> Iterator[None]:
    """Mounts a file system in memory, which `full` can fill."""
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", directory], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)


def _resize(directory: Path, size: int) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["mount", "--options-mode=ignore", "-o", f"remount,size={size}",
                           directory], capture_output=True, check=False)


@contextmanager
def full(member: Member) -> Iterator[None]:
    """Takes the free space of a member with an `own_disk`."""
    size = shutil.disk_usage(member.directory).total
    for spare in (PAGE_BYTES << shift for shift in range(16)):  # The member writes meanwhile.
        done = _resize(member.directory, shutil.disk_usage(member.directory).used + spare)
        if done.returncode == 0:
            break
    done.check_returncode()
    yield
    _resize(member.directory, size).check_returncode()


@contextmanager
def failing_writes(member: Member) -> Iterator[None]:
    """Cuts or refuses the writes beyond an offset that only the member's data reaches."""
    # A member that replays its log or catches up reports as many fields as any process before it.
    reports = (member.log, *member.log.parent.glob("*.fields"))
    reported = max(path.stat().st_size for path in reports)
    offset = (reported + REPORT_BYTES) // PAGE_BYTES * PAGE_BYTES
    usual, pid = resource.getrlimit(resource.RLIMIT_FSIZE), member.pid
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (offset, usual[1]))
    yield
    with suppress(ProcessLookupError):
        if member.is_alive():
            resource.prlimit(pid, resource.RLIMIT_FSIZE, usual)
