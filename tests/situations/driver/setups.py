"""Starts the clusters of failover.py, which sync their logs."""

import shutil
import tempfile
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Callable, Iterator

from driver.certificates import Authority
from driver.cluster import MEMBERS, Cluster
from driver.member import Program
from driver.network import AnyHost, Host
from driver.sidecars import ProxiedHost
from waiting import Broken


@dataclass(frozen=True)
class Setup:
    """The description of a cluster."""
    program: Program
    members: int = MEMBERS
    proxies: bool = False
    other: Program | None = None  # The program of one member, if it differs.
    keep_files: bool = False
    tls: bool = True
    log: str = "durable"
    make_host: Callable[[int], AnyHost] = Host  # Without proxies.

    def with_option(self, fast_election: str) -> "Setup":
        return replace(self, program=replace(self.program, fast_election=fast_election))

    def with_safe_option(self) -> "Setup":
        """Returns the setup with the fastest value of the option that is safe on its network."""
        return self.with_option("on" if self.proxies else "direct")

    @contextmanager
    def started(self, name: str) -> Iterator[Cluster]:
        """Yields a cluster with a leader. Afterwards, each member must have every write."""
        directory = Path(tempfile.mkdtemp(prefix="failover_"))
        authority = Authority(directory) if self.tls else None

        def complete(program: Program) -> Program:
            return replace(program, log=self.log, authority=authority)

        def make_host(number: int) -> AnyHost:
            return ProxiedHost(directory, number) if self.proxies else self.make_host(number)

        cluster = Cluster(complete(self.program), directory, make_host)
        try:
            cluster.start(self.members, complete(self.other or self.program))
            yield cluster
            cluster.settle()
            cluster.check_histories()
        except Broken:
            cluster.print_logs()
            raise
        finally:
            cluster.close()
            if self.keep_files:
                print(f"    The files of {name} are in {directory}.")
            else:
                shutil.rmtree(directory)
