"""Makes the router drop packets for a short time. The program `ip` starts too slowly for that."""

import ipaddress
import os
import socket
import struct
import subprocess
from contextlib import contextmanager
from functools import cache
from typing import Iterator, NamedTuple

from driver.network import CUT_TABLE

ALL_HOSTS = "10.78.0.0/16"

# From linux/netlink.h, linux/rtnetlink.h and linux/fib_rules.h.
RTM_NEWRULE, RTM_DELRULE = 32, 33
NLM_F_REQUEST, NLM_F_ACK = 0x1, 0x4
FRA_DST, FRA_SRC = 1, 2
FR_ACT_TO_TBL = 1
NETLINK_HEADER = struct.Struct("IHH8x")


class Flow(NamedTuple):
    """The packets from one IP address or network to another one."""
    source: str
    destination: str


def both_directions(one: str, other: str = ALL_HOSTS) -> list[Flow]:
    return [Flow(one, other), Flow(other, one)]


def _request(kind: int, flow: Flow) -> bytes:
    source, destination = map(ipaddress.IPv4Network, flow)
    rule = struct.pack("BBBxBxxB4x", socket.AF_INET, destination.prefixlen, source.prefixlen,
                       int(CUT_TABLE), FR_ACT_TO_TBL)
    for attribute, network in ((FRA_SRC, source), (FRA_DST, destination)):
        rule += struct.pack("HH4s", 8, attribute, network.network_address.packed)
    size = NETLINK_HEADER.size + len(rule)
    return NETLINK_HEADER.pack(size, kind, NLM_F_REQUEST | NLM_F_ACK) + rule


def _change_rules(kind: int, flows: list[Flow]) -> None:
    """Changes all rules with one system call."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.send(b"".join(_request(kind, flow) for flow in flows))
        for flow in flows:
            error, = struct.unpack_from("i", kernel.recv(4096), NETLINK_HEADER.size)
            if error:
                raise OSError(-error, f"the rule for {flow}: {os.strerror(-error)}")


@cache
def prepare() -> None:
    """Creates the table that drops packets. Otherwise, the first gap of a process begins late."""
    subprocess.run(["ip", "route", "replace", "blackhole", "default", "table", CUT_TABLE],
                   check=True)


@contextmanager
def dropped(flows: list[Flow]) -> Iterator[None]:
    """Drops the packets of these flows, without reporting it. Gaps and cuts can overlap."""
    prepare()
    _change_rules(RTM_NEWRULE, flows)
    try:
        yield
    finally:  # The rules of the router outlast the cluster.
        _change_rules(RTM_DELRULE, flows)
