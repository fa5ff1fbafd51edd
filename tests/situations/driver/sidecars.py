"""Hosts whose member is behind a proxy, and the faults of these proxies."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator

from driver.cluster import Cluster
from driver.member import Member, Process
from driver.network import RAFT_PORT, Host
from waiting import PATIENCE_S, Broken

HIDDEN_PORT = 7501


class ProxiedHost(Host):
    """A host on which proxy.py has the address of the member, which listens on loopback."""

    def __init__(self, directory: Path, number: int) -> None:
        super().__init__(number)
        self.listen_address = f"127.0.0.1:{HIDDEN_PORT}"
        ports = f"{RAFT_PORT}:{HIDDEN_PORT}"
        program = str(Path(__file__).with_name("proxy.py"))
        self._proxy = Process(self.inside(sys.executable, program, self.ip, ports),
                              dict(os.environ), directory / f"{number}.proxy")
        self.ask_proxy("listen")

    def ask_proxy(self, line: str) -> list[int]:
        result, *values = self._proxy.request(line, PATIENCE_S)
        if result != "ok":
            raise Broken(f"the proxy at {self.ip}, {line}: {result} {' '.join(values)}")
        return list(map(int, values))

    def close(self) -> None:
        self._proxy.popen.kill()
        self._proxy.popen.wait()
        super().close()


def _ask(member: Member, line: str) -> list[int]:
    assert isinstance(member.host, ProxiedHost), f"{member} has no proxy"
    return member.host.ask_proxy(line)


def reset_connections(cluster: Cluster, member: Member) -> int:
    """Resets the connections to and from a member, and returns their number."""
    return sum(_ask(each, "reset" if each is member else f"reset {member.host.ip}")[0]
               for each in cluster.members)


@contextmanager
def reset(cluster: Cluster, member: Member) -> Iterator[None]:
    reset_connections(cluster, member)
    yield


@contextmanager
def outage(cluster: Cluster, member: Member) -> Iterator[None]:
    """Isolates a member that lives. Its address refuses connections, as if it had died."""
    for each in cluster.members:
        _ask(each, "refuse" if each is member else f"reject {member.host.ip}")
    reset_connections(cluster, member)
    yield
    for each in cluster.members:
        _ask(each, "listen")


@contextmanager
def all_away(cluster: Cluster) -> Iterator[None]:
    """Resets all connections and refuses new ones, like a shared proxy that restarts."""
    with ThreadPoolExecutor(len(cluster.members)) as pool:
        def ask_all(line: str) -> None:
            list(pool.map(lambda member: _ask(member, line), cluster.members))

        ask_all("refuse")
        ask_all("reset")
        yield
        ask_all("listen")
