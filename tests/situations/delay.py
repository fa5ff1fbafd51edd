"""Delays the packets of a new TUN device, because many kernels are built without netem.

    delay.py DEVICE SECONDS

Prints a line when the device exists, and ends with its input. A line of input sets the share of
packets that are lost, from 0 to 1.
"""

import collections
import fcntl
import os
import random
import select
import struct
import sys
import time
from contextlib import suppress
from pathlib import Path

# From linux/if_tun.h.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2
PACKET_BYTES_MAX = 66 << 10


def open_device(name: str) -> int:
    """Returns a device that passes up to 64 KiB of TCP as one packet, and needs no checksums."""
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), flags))
    fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    return device


def echo_late(device: int, delay_s: float, control: int) -> None:
    """Writes the packets of `device` back after `delay_s`, until the input `control` ends."""
    lost_share = 0.0
    waiting: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout_s = max(waiting[0][0] - time.monotonic(), 0) if waiting else None
        readable = select.select([device, control], [], [], timeout_s)[0]
        if control in readable:
            if not (shares := os.read(control, select.PIPE_BUF).split()):
                return
            lost_share = float(shares[-1])
        with suppress(BlockingIOError):
            while readable:
                packet = os.read(device, PACKET_BYTES_MAX)
                if random.random() >= lost_share:
                    waiting.append((time.monotonic() + delay_s, packet))
        now = time.monotonic()
        while waiting and waiting[0][0] <= now:
            os.write(device, waiting.popleft()[1])


def main() -> None:
    Path("/proc/self/timerslack_ns").write_text("1", encoding="ascii")
    device = open_device(sys.argv[1])
    print(flush=True)
    echo_late(device, float(sys.argv[2]), sys.stdin.fileno())


if __name__ == "__main__":
    main()
