"""Gives each member a network namespace. The namespace of the driver routes between them."""

import ctypes
import os
import random
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Callable, Iterator

from driver import emulated_path
from waiting import Broken, expect, until

RAFT_PORT = 7001
# The admin server of a member listens on loopback, at its port for the Raft plus this number.
ADMIN_PORT_OFFSET = 100
CUT_TABLE = "79"  # Drops all packets.
# The packets of a host that a cut drops.
BOTH_DIRECTIONS = ("from", "to")
CLONE_NEWNET = 0x40000000
TCP_ESTABLISHED = "01"


def is_in_own_namespace() -> bool:
    """True if enter_own_namespace has restarted this program."""
    return bool(os.environ.get("HAWSER_OWN_NETWORK"))


def enter_own_namespace(with_mounts: bool = False) -> None:
    """Restarts this program in a network namespace from which no other machine is reachable."""
    if is_in_own_namespace():
        _become_router()
        return
    os.environ["PATH"] += ":/usr/sbin"  # For tc.
    probe = ("ip link add near type veth peer name far && unshare -n true && "
             "echo 1 > /proc/sys/net/ipv4/ip_forward")
    kinds = "-nm" if with_mounts else "-n"
    for unshare in (["unshare", kinds], ["unshare", "-r", kinds]):
        if subprocess.run([*unshare, "sh", "-c", probe], stderr=subprocess.DEVNULL,
                          check=False).returncode == 0:
            os.environ["HAWSER_OWN_NETWORK"] = "1"
            os.execvp(unshare[0], [*unshare, sys.executable, *sys.argv])
    sys.exit("cannot create network namespaces: install iproute2, and permit `unshare -r -n`")


def enter_further_namespace() -> None:
    """Gives a child process of the driver a router of its own. It must have only one thread."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise Broken(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    _become_router()


def _become_router() -> None:
    # With rp_filter, a cut in one direction would drop the packets of both.
    settings = {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0"}
    for name, value in settings.items():
        Path("/proc/sys/net/ipv4", name).write_text(value, encoding="ascii")
    _run("ip", "link", "set", "lo", "up")


def _run(*command: str) -> None:
    subprocess.run(command, check=True)


def _received_bytes(pid: int, device: str) -> int:
    with open(f"/proc/{pid}/net/dev", encoding="ascii") as devices:
        return next(int(line.split()[1]) for line in devices if line.split()[0] == f"{device}:")


class LoopbackHost:
    """A port on the loopback device of the driver."""

    def __init__(self, number: int) -> None:
        self.ip = "127.0.0.1"
        self.address = f"{self.ip}:{RAFT_PORT + number}"
        self.listen_address = self.address
        self.admin_address = f"127.0.0.1:{RAFT_PORT + number + ADMIN_PORT_OFFSET}"

    def inside(self, *command: str) -> list[str]:
        return list(command)

    def received_bytes(self) -> int:
        """Returns what all hosts have received."""
        return _received_bytes(os.getpid(), "lo")

    def close(self) -> None:
        pass


def host_with_free_port(number: int) -> LoopbackHost:
    """Returns a host for a driver without a namespace. It has no room for an admin server.

    Different numbers below 10 get different ports, even before their members listen.
    """
    for _attempt in range(100):
        # The kernel gives higher ports to connections, also while a member is away.
        host = LoopbackHost(random.SystemRandom().randrange(10000, 25000, 10) + number)
        with socket.socket() as probe, suppress(OSError):
            probe.bind((host.ip, int(host.address.partition(":")[2])))
            return host
    raise Broken("cannot find a free port on the loopback device")


def ip_of_host(number: int) -> str:
    return f"10.78.{number}.1"


def address_of_host(number: int) -> str:
    """Returns the address that the Raft has on the Host with this number."""
    return f"{ip_of_host(number)}:{RAFT_PORT}"


class Host:
    """A network namespace with one address, and its link to the router."""

    def __init__(self, number: int) -> None:
        self.address = address_of_host(number)
        self.ip = ip_of_host(number)
        self.listen_address = self.address
        self.admin_address = f"127.0.0.1:{RAFT_PORT + ADMIN_PORT_OFFSET}"
        self._subnet = f"10.78.{number}"
        self._port = f"port{number}"
        # Keeps the namespace alive while no member runs in it. Ends with its input.
        self._holder = subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE)
        own = os.readlink("/proc/self/ns/net")
        until("a network namespace", lambda: expect(
            os.readlink(f"/proc/{self._holder.pid}/ns/net") != own, "unshare has made none"))
        _run("sh", "-ec", f"""
            ip link add {self._port} type veth peer name eth netns {self._holder.pid}
            ip address add {self._subnet}.254/24 dev {self._port}
            ip link set {self._port} up""")
        _run(*self.inside("sh", "-ec", f"""
            ip address add {self._subnet}.1/24 dev eth
            ip link set eth up
            ip link set lo up
            ip route add default via {self._subnet}.254"""))

    def inside(self, *command: str) -> list[str]:
        """Returns a command that runs `command` on this host."""
        return ["nsenter", "-t", str(self._holder.pid), "-n", *command]

    def open_socket(self) -> socket.socket:
        """Returns a TCP socket of this host."""
        def enter_and_open() -> socket.socket:
            with open(f"/proc/{self._holder.pid}/ns/net", "rb") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET) != 0:
                    raise Broken(f"cannot enter {self.ip}: {os.strerror(ctypes.get_errno())}")
            return socket.socket()

        with ThreadPoolExecutor(1) as thread:  # Only that thread changes its namespace.
            return thread.submit(enter_and_open).result()

    def use_congestion_control(self, name: str) -> None:
        _run(*self.inside("ip", "route", "change", "default", "via", f"{self._subnet}.254",
                          "congctl", name))

    def set_cut(self, cut: bool, directions: tuple[str, ...] = BOTH_DIRECTIONS) -> None:
        """Makes the router drop the packets from and to this host, without reporting it."""
        for direction in directions:
            _run("ip", "rule", "add" if cut else "delete", direction, self.ip, "blackhole")

    def connections(self) -> dict[tuple[str, str], int]:
        """Returns the ends of each TCP connection, and how often it has repeated a lost segment."""
        found = {}
        for table in Path(f"/proc/{self._holder.pid}/net").glob("tcp*"):
            for line in table.read_text(encoding="ascii").splitlines()[1:]:
                _, local, remote, state, _, _, retransmissions, *_ = line.split()
                if state == TCP_ESTABLISHED:
                    found[local, remote] = int(retransmissions, 16)
        return found

    def tcp_counters(self) -> dict[str, int]:
        """Returns the kernel's counters, such as PassiveOpens and CurrEstab (RFC 4022)."""
        lines = Path(f"/proc/{self._holder.pid}/net/snmp").read_text(encoding="ascii").splitlines()
        names, values = (line.split()[1:] for line in lines if line.startswith("Tcp:"))
        return dict(zip(names, map(int, values)))

    def limit_rate(self, rate: str, burst: str = "16kb") -> None:
        """Limits the rate at which this host receives, for example to "2mbit"."""
        _run("tc", "qdisc", "add", "dev", self._port, "root", "tbf", "rate", rate,
             "burst", burst, "latency", "100ms")

    def remove_limit(self) -> None:
        _run("tc", "qdisc", "delete", "dev", self._port, "root")

    def received_bytes(self) -> int:
        return _received_bytes(self._holder.pid, "eth")

    def close(self) -> None:
        _run("ip", "link", "delete", self._port)
        self._holder.communicate()


AnyHost = Host | LoopbackHost


def received_bytes(all_hosts: list[AnyHost]) -> int:
    """Returns the bytes of all packets that the hosts have received, with their headers."""
    if isinstance(all_hosts[0], LoopbackHost):
        return all_hosts[0].received_bytes()
    return sum(host.received_bytes() for host in all_hosts)


@contextmanager
def hosts(round_trip_ms: float, mbit: int) -> Iterator[Callable[[int], AnyHost]]:
    """Yields a function that makes hosts with such links. Without both, the hosts use loopback."""
    def make(number: int) -> AnyHost:
        if not round_trip_ms and not mbit:
            return LoopbackHost(number)
        host = Host(number)
        if mbit:
            host.limit_rate(f"{mbit}mbit", burst="96kb")  # A smaller one splits the packets of TCP.
        return host

    with ExitStack() as stack:
        if round_trip_ms:
            stack.enter_context(emulated_path.between_hosts(emulated_path.Shape(round_trip_ms)))
        yield make
