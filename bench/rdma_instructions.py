#!/usr/bin/env python3
"""Counts the instructions for a request and its response in Hawser and in other RDMA libraries.

Builds the programs of bench/rdma_libraries, and runs them on soft-RoCE in tools/rdma_vm. Use it
through `tools/benchmark_rdma instructions`.

All libraries run under one program, because their own benchmarks differ in traffic and in how they
wait. A client sends requests of 64 bytes, 4 KiB or 1 MiB over one connection, with at most 1, 8 or
64 in flight. The server sends a response for each: 16 bytes, or Hawser's kAppResp. Neither process
reads the payload. Both sleep when they have no work, and share one CPU. They use SCHED_BATCH, so a
wake-up does not preempt the sender. A cell is the mean after a warm-up. With 1 MiB and 64 in
flight, it covers a single burst of 64 requests. A plugin of QEMU counts every instruction.

The tables:
  user space   The library, the calling program, libc, libibverbs and its soft-RoCE provider.
  all          Also the kernel: system calls, the scheduler, and the emulated device with its
               copies, checksums and IP stack.
  entries      System calls, page faults and interrupts of user code. Soft-RoCE needs a system call
               to post sends and to arm a queue, which hardware does not.
  packets      Packets in both directions, with acknowledgements. The MTU is 4 KiB.

A card does most of the kernel's part in hardware, so the first table is the better guide to CPU
cost. The second mostly follows the number of packets. The command warns if the machine's clock and
the count differ by more than a twentieth, which means that both processes have waited for a timer.

The columns:
  Hawser       An append with one entry from ordinary memory, with a Hold and Poll. The options are
               the defaults without TLS, except for link_policy=rdma and rdma_spin_us_max=0.
  in place     The entry is in payload_pool(), which saves a copy, and rdma_slot_bytes is 65536.
  raw verbs    A SEND for each message, as in perftest's ib_send_lat -e. Every 64th is signaled.
  rsockets     Blocking calls, buffers of 2 MiB, and a polling time of 0.
  libfabric    FI_EP_MSG over verbs, with fi_cq_sread.
  UCX          Active messages over rc_verbs. It polls once more after ucp_worker_arm, as soft-RoCE
               requires. Its faster transports need an NVIDIA card.

The columns do not provide the same service. Raw verbs and libfabric have no flow control here, and
post every receive with room for the largest message. rsockets has flow control, but no message
boundaries. UCX and Hawser have both. Raw verbs, libfabric and UCX receive all large messages into
one buffer, which a log could not do.

What explains the counts:
  1 in flight  Each message pays for a whole turn of Hawser's event loop, with its lanes,
               acknowledgements and timers. The other libraries only move bytes.
  64 B         Hawser and rsockets put many messages into one work request. rsockets treats them as
               one buffer, while Hawser encodes and delivers each.
  4 KiB        With the default slots, each entry has a frame of its own. With slots of 16 KiB,
               three entries can share one.
  1 MiB        Raw verbs, libfabric and UCX let the device move the whole message between registered
               buffers. Hawser sends a frame for each slot, and the receiver copies them together.
               rsockets copies at both ends.
"""

import argparse
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from typing import Callable, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1]
SOURCES = ROOT / "bench/rdma_libraries"
BUILT = ROOT / "out/rdma_libraries"
FIRST_PORT = 18000
# The limit for one library, in the time of the guest.
GUEST_LIMIT_S = 30
# The share by which the plugin's count may differ from that of QEMU's clock.
CLOCK_TOLERANCE = 0.05


class Library(NamedTuple):
    title: str
    program: str  # Its source is PROGRAM_end.cc.
    packages: str  # For pkg-config.
    environment: str = ""


class Case(NamedTuple):
    title: str
    size: int
    depth: int
    warm_up: int
    requests: int


class Counts(NamedTuple):
    """What one request and its response cost."""
    user: float
    kernel: float
    entries: float
    packets: float


LIBRARIES = {
    "hawser": Library("Hawser", "hawser", "hawser"),
    "in_place": Library("Hawser, in place", "hawser", "hawser", "IN_PLACE=1"),
    "verbs": Library("raw verbs", "verbs", "librdmacm libibverbs"),
    "rsockets": Library("rsockets", "rsockets", "librdmacm"),
    "libfabric": Library("libfabric", "libfabric", "libfabric", "FI_PROVIDER=verbs"),
    "ucx": Library("UCX", "ucx", "ucx"),
}
CASES = (Case("64 B", 64, 1, 300, 512), Case("64 B", 64, 8, 512, 1024),
         Case("64 B", 64, 64, 1024, 2048),
         Case("4 KiB", 4096, 1, 300, 256), Case("4 KiB", 4096, 64, 512, 1024),
         Case("1 MiB", 1 << 20, 1, 4, 8), Case("1 MiB", 1 << 20, 64, 16, 64))
TABLES: dict[str, Callable[[Counts], str]] = {
    "instructions in user space": lambda counts: f"{counts.user:.0f}",
    "all instructions": lambda counts: f"{counts.user + counts.kernel:.0f}",
    "entries into the kernel": lambda counts: f"{counts.entries:.2f}",
    "packets": lambda counts: f"{counts.packets:.2f}",
}


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def compile_to(name: str, *arguments: str) -> str:
    output_of("g++", "-std=c++17", "-O2", "-DNDEBUG", f"-I{ROOT}", "-o", str(BUILT / name),
              *arguments)
    return str(BUILT / name)


def build(libraries: list[Library]) -> None:
    BUILT.mkdir(parents=True, exist_ok=True)
    major = re.findall(r"version (\d+)", output_of("qemu-system-x86_64", "--version"))[0]
    compile_to("counter.so", "-shared", "-fPIC", f"-DQEMU_MAJOR={major}",
               str(SOURCES / "counter_plugin.cc"))
    main_object = compile_to("main.o", "-c", str(SOURCES / "exchange_main.cc"))
    for program, packages in {each.program: each.packages for each in libraries}.items():
        flags = shlex.split(output_of("pkg-config", "--cflags", "--libs", *packages.split()))
        compile_to(program, main_object, str(SOURCES / f"{program}_end.cc"), *flags)


def guest_script(libraries: list[Library], cases: list[Case]) -> str:
    # rsockets polls before it sleeps, unless this file forbids it. The guest's changes are lost.
    lines = ["mkdir -p /etc/rdma/rsocket", "echo 0 > /etc/rdma/rsocket/polling_time"]
    arguments = " ".join(f"{c.size},{c.depth},{c.warm_up},{c.requests}" for c in cases)
    for port, library in enumerate(libraries, FIRST_PORT):
        lines.append(f"{library.environment} timeout {GUEST_LIMIT_S} "
                     f"{shlex.quote(str(BUILT / library.program))} {port} {arguments} || exit")
    return "\n".join(lines)


def counts_of(case: Case, guest_line: str, plugin_line: str) -> Counts:
    packets, ns = map(int, guest_line.split())
    user, kernel, entries = map(int, plugin_line.split())
    if abs(user + kernel - ns) > CLOCK_TOLERANCE * ns:
        print(f"{case}: {user + kernel} instructions in {ns} ns; the guest has waited for a timer",
              file=sys.stderr)
    return Counts(*(total / case.requests for total in (user, kernel, entries, packets)))


def measure(libraries: list[Library], cases: list[Case], limit_s: int) -> list[list[Counts]]:
    """Returns the counts of each library for each case. Exits if a library fails."""
    with tempfile.NamedTemporaryFile("r", encoding="ascii") as file:
        machine = subprocess.run(
            [str(ROOT / "tools/rdma_vm"), "run", "--accel=tcg", "--cpus=1", "--icount",
             f"--plugin={BUILT}/counter.so,out={file.name}", f"--timeout-s={limit_s}", "--",
             "bash", "-c", guest_script(libraries, cases)],
            stdout=subprocess.PIPE, text=True, check=False)
        plugin_lines = file.read().splitlines()
    guest_lines = re.findall(r"^case (.*)", machine.stdout, re.MULTILINE)
    if machine.returncode != 0:
        failed = libraries[min(len(guest_lines) // len(cases), len(libraries) - 1)]
        sys.exit(f"{machine.stdout}the run ended with code {machine.returncode} at {failed.title}")
    counts = [counts_of(*each)
              for each in zip(cases * len(libraries), guest_lines, plugin_lines, strict=True)]
    return [counts[i:i + len(cases)] for i in range(0, len(counts), len(cases))]


def print_tables(libraries: list[Library], cases: list[Case], counts: list[list[Counts]]) -> None:
    for title, cell in TABLES.items():
        print(f"| {title} | {' | '.join(library.title for library in libraries)} |")
        print(f"|---|{'--:|' * len(libraries)}")
        for case, row in zip(cases, zip(*counts)):
            print(f"| {case.title}, {case.depth} in flight | {' | '.join(map(cell, row))} |")
        print()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--prefix", required=True, help="an installation of Hawser")
    parser.add_argument("--only", nargs="+", choices=LIBRARIES, default=list(LIBRARIES))
    parser.add_argument("--short", action="store_true", help="leave out the slowest case")
    parser.add_argument("--timeout-s", type=int, default=1800)
    arguments = parser.parse_args()
    os.environ["PKG_CONFIG_PATH"] = os.path.abspath(f"{arguments.prefix}/lib/pkgconfig")
    libraries = [LIBRARIES[name] for name in arguments.only]
    cases = list(CASES[:-1] if arguments.short else CASES)
    build(libraries)
    print_tables(libraries, cases, measure(libraries, cases, arguments.timeout_s))


if __name__ == "__main__":
    main()
