"""Describes the version, the machine and the settings from which a result comes."""

import os
import platform
import re
import shlex
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUSY_SHARE = 0.2


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        model = re.search(r"^model name\s*: (.*)", file.read(), re.MULTILINE)
    cores = len(os.sched_getaffinity(0))
    return f"{cores} core{'s' * (cores > 1)} of {model[1] if model else platform.machine()}"


def kernel() -> str:
    return f"{platform.system()} {platform.release()}"


def exports() -> list[str]:
    """Returns commands that set the inherited variables with which members change their options."""
    return [f"export {name}={shlex.quote(value)}" for name, value in sorted(os.environ.items())
            if name.startswith("MEMBER_")]


def machine_is_busy() -> bool:
    """Returns true if other programs use so much of the machine that they disturb the times."""
    def ticks() -> tuple[int, int]:
        with open("/proc/stat", encoding="ascii") as file:
            counts = [int(word) for word in file.readline().split()[1:9]]
        return sum(counts), counts[3] + counts[4]

    before = ticks()
    time.sleep(0.5)
    total, idle = (late - early for late, early in zip(ticks(), before))
    return total - idle > BUSY_SHARE * total


def version() -> str:
    with open(os.path.join(ROOT, "tools/packaging/version.bzl"), encoding="utf-8") as file:
        return re.findall(r'HAWSER_VERSION = "(.*)"', file.read())[0]
