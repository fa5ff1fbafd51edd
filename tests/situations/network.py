"""Gives each member a network namespace. The namespace of the driver routes between them."""

import os
import subprocess
import sys

from waiting import expect, until

RAFT_PORT = 7001


def enter_own_namespace() -> None:
    """Restarts this program in a network namespace from which no other machine is reachable."""
    if os.environ.get("HAWSER_OWN_NETWORK"):
        with open("/proc/sys/net/ipv4/ip_forward", "w", encoding="ascii") as forward:
            forward.write("1")
        return
    os.environ["PATH"] += ":/usr/sbin"  # For tc.
    probe = ("ip link add near type veth peer name far && unshare -n true && "
             "echo 1 > /proc/sys/net/ipv4/ip_forward")
    for unshare in (["unshare", "-n"], ["unshare", "-r", "-n"]):
        if subprocess.run([*unshare, "sh", "-c", probe], stderr=subprocess.DEVNULL,
                          check=False).returncode == 0:
            os.environ["HAWSER_OWN_NETWORK"] = "1"
            os.execvp(unshare[0], [*unshare, sys.executable, *sys.argv])
    sys.exit("cannot create network namespaces: install iproute2, and permit `unshare -r -n`")


def _run(*command: str) -> None:
    subprocess.run(command, check=True)


class Host:
    """A network namespace with one address, and its link to the router."""

    def __init__(self, number: int) -> None:
        self.address = f"10.78.{number}.1:{RAFT_PORT}"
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

    def set_cut(self, cut: bool) -> None:
        """Makes the router drop the packets from and to this host, without reporting it."""
        for direction in ("from", "to"):
            _run("ip", "rule", "add" if cut else "delete", direction, f"{self._subnet}.1",
                 "blackhole")

    def limit_rate(self, rate: str) -> None:
        """Limits the rate at which this host receives, for example to "2mbit"."""
        _run("tc", "qdisc", "add", "dev", self._port, "root", "tbf", "rate", rate,
             "burst", "16kb", "latency", "100ms")

    def remove_limit(self) -> None:
        _run("tc", "qdisc", "delete", "dev", self._port, "root")

    def received_bytes(self) -> int:
        with open(f"/proc/{self._holder.pid}/net/dev", encoding="ascii") as devices:
            return next(int(line.split()[1]) for line in devices if line.split()[0] == "eth:")

    def close(self) -> None:
        _run("ip", "link", "delete", self._port)
        self._holder.communicate()
