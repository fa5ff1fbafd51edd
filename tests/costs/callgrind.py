"""Runs lockstep.cc under callgrind, and reads what each entry has cost."""

import re
import subprocess
import tempfile
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path

COLUMNS = ("instructions", "indirect", "atomics", "clock", "syscalls", "mallocs")
# The program's own code, and the card, which stands for hardware.
NOT_COUNTED = re.compile(r"/lockstep$|/libhawser_card\.so$")
# OpenSSL looks up its parameters by name. Where the linker puts these names decides whether strcmp
# takes its path for the end of a page, so only its calls count, as indirect branches.
DEPENDS_ON_ADDRESSES = re.compile(r"__strcmp_")
# The functions of the C library whose calls are counted.
CALLS = {
    "mallocs": re.compile(r"(malloc|calloc|realloc|(posix_)?memalign|aligned_alloc)(@|$)"),
    "syscalls": re.compile(
        r"(epoll_(p?wait|ctl)|p?poll|(recv|send)(from|to|m?msg)?|(read|write)v?|timerfd_settime|"
        r"[gs]etsockopt|ioctl|fcntl|mmap|munmap|madvise|get(pid|tid|rusage|random)|sched_yield|"
        r"pthread_sigmask|sigprocmask|sched_getscheduler|getpriority|"
        r"syscall|__lll_lock_wa(it|ke)|pthread_cond_(signal|broadcast))(@|$)"),
}

PAGE_BYTES = 4096

Table = dict[str, list[float]]


@dataclass(frozen=True)
class Dump:
    name: str
    row: list[float]  # The COLUMNS.
    pages: int  # The pages of code that each entry needs.


def _read_dump(path: Path) -> Dump:
    total: Counter[str] = Counter()
    # Callgrind counts calls and system calls while it is paused, too. The calls of a function are
    # therefore taken from the count of its first instruction.
    executed: dict[str, Counter[int]] = defaultdict(Counter)
    places: Counter[tuple[str, int]] = Counter()
    lines = iter(path.read_text(errors="replace").splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if line.startswith("desc: Trigger: Client Request:"):
            name, entries, clock_reads = line.split()[-3:]
        elif line.startswith("events:"):
            events = line.split()[1:]
        elif key == "ob":
            library = value
            is_counted = not NOT_COUNTED.search(value)
        elif key == "fn":
            function = value
        elif key == "calls":
            next(lines)  # The cost of the whole call.
        elif line.startswith("0x") and is_counted:
            address, *numbers = line.split()
            costs = dict(zip(events, map(int, numbers)))
            if not DEPENDS_ON_ADDRESSES.match(function):
                total.update(costs)
            executed[function][int(address, 16)] += costs.get("Ir", 0)
            places[library, int(address, 16)] += costs.get("Ir", 0)
    for column, functions in CALLS.items():
        total[column] = sum(counts[min(counts)] for function, counts in executed.items()
                            if functions.match(function))
    row = (total["Ir"], total["Bi"], total["Ge"], int(clock_reads), total["syscalls"],
           total["mallocs"])
    pages = {(library, address // PAGE_BYTES) for (library, address), count in places.items()
             if count >= int(entries)}
    return Dump(name, [float(f"{count / int(entries):.5g}") for count in row], len(pages))


def count(program: str, variant: str, cwd: str, environment: dict[str, str]) -> list[Dump]:
    with tempfile.TemporaryDirectory() as dumps:
        subprocess.run(
            ["valgrind", "-q", "--tool=callgrind", "--vgdb=no", "--instr-atstart=no",
             "--collect-atstart=no", "--compress-pos=no", "--compress-strings=no",
             "--branch-sim=yes", "--collect-bus=yes", "--dump-instr=yes", "--dump-line=no",
             f"--callgrind-out-file={dumps}/out", program, variant],
            cwd=cwd, env={**environment, "LD_BIND_NOW": "1"}, check=True)
        return list(map(_read_dump, Path(dumps).glob("out.*")))
