"""Sends the packets of the router through path_emulator.cc, which delays, limits and loses them."""

import fcntl
import math
import os
import struct
import subprocess
import tempfile
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

from waiting import Broken

# The device of the emulator, and the routing table that leads to it.
DEVICE, TABLE = "slow", "78"
SEGMENT_BYTES = 1448

# From linux/if_tun.h.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2


class Shape(NamedTuple):
    """The properties of the uplink of each host."""
    round_trip_ms: float = 0
    mbit: float = 0  # 0 means no limit.
    queue_ms: float = 100  # A packet that would wait longer for the uplink is dropped.
    jitter_ms: float = 0  # Each direction has a further delay of up to this time.
    loss: float = 0  # The share of packets, where each segment of TCP counts as one.

    def __str__(self) -> str:
        return " ".join(f"{name}={value:g}" for name, value in self._asdict().items() if value)

    def tcp_bytes_per_s(self, flows: int) -> float:
        """Estimates the rate of each of so many flows on an uplink, with the formula of Mathis."""
        share = (self.mbit or math.inf) * 1e6 / 8 / flows
        seconds_per_segment = (self.round_trip_ms + self.jitter_ms) / 1000 * math.sqrt(self.loss)
        return min(share, SEGMENT_BYTES / seconds_per_segment) if seconds_per_segment else share


Reshape = Callable[[Shape], None]


@cache
def program() -> int:
    """Compiles the emulator. Returns a descriptor of the program, so that no file stays behind."""
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "path_emulator")
        source = Path(__file__).absolute().with_name("path_emulator.cc")
        subprocess.run(["g++", "-std=c++17", "-O1", "-I", source.parents[3], source, "-o", path],
                       check=True)
        return os.open(path, os.O_RDONLY)


@contextmanager
def emulator(device: int, shape: Shape) -> Iterator[Reshape]:
    """Runs the emulator on a non-blocking descriptor. Yields a function that changes the shape."""
    def reshape(new: Shape) -> None:
        assert process.stdin and process.stdout
        process.stdin.write(f"{' '.join(map(str, new))}\n".encode())
        if not process.stdout.readline():
            raise Broken("the emulator of the path has ended")

    with subprocess.Popen(["path_emulator", str(device)], executable=f"/proc/self/fd/{program()}",
                          pass_fds=(device, program()), bufsize=0, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        reshape(shape)
        yield reshape


@contextmanager
def _device() -> Iterator[int]:
    """Yields a device that passes up to 64 KiB of TCP as one packet, and needs no checksums."""
    try:
        device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    except OSError as error:
        raise Broken(f"cannot emulate a path: {error}") from None
    try:
        flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), flags))
        fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
        yield device
    finally:
        os.close(device)


@contextmanager
def between_hosts(shape: Shape) -> Iterator[Reshape]:
    """Puts the emulator between all hosts. Yields a function that changes the shape."""
    with _device() as device, emulator(device, shape) as reshape:
        # Packets go to the device, unless they come from it. The route ends with the device.
        subprocess.run(["sh", "-ec", f"""
            echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter > /dev/null
            ip link set dev {DEVICE} txqueuelen 30000 up
            ip route add default dev {DEVICE} table {TABLE}
            ip rule add preference 1 iif {DEVICE} table main
            ip rule add preference 2 table {TABLE}"""], check=True)
        try:
            yield reshape
        finally:
            for preference in ("1", "2"):
                subprocess.run(["ip", "rule", "delete", "preference", preference], check=True)
