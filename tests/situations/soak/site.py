"""Sets up the cluster of a plan: the programs of its members, their hosts and their network."""

import secrets
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from checks import leaks, operator_view
from driver import competing_flow, disks, emulated_path, faults
from driver.card import Card
from driver.certificates import Authority
from driver.cluster import Cluster
from driver.member import Program
from driver.network import Host, address_of_host
from driver.sidecars import ProxiedHost
from soak.plan import STORMS, Plan


@dataclass(frozen=True)
class Programs:
    """What a soak runs."""
    current: Program
    earlier: Program | None = None  # The member program with an earlier release of Hawser.
    card: Path | None = None  # libhawser_card.so
    groups: Path | None = None  # The random test with many groups.
    own: Path | None = None  # The member program for the Raft's stock transport.
    for_moves: "Programs | None" = None  # Replaces these in a cluster with Plan.moves.

    def over_stock_transport(self) -> "Programs | None":
        if not self.own:
            return None
        return Programs(replace(self.current, path=self.own, transport="own"))


class Site:
    """Owns a cluster and its network."""

    def __init__(self, plan: Plan, programs: Programs, directory: Path) -> None:
        self._plan = plan
        self._programs = programs
        self._directory = directory
        self._network = ExitStack()
        self._disk = ExitStack()
        self._token = directory / operator_view.TOKEN_FILE
        self._token.touch(0o600)
        self._token.write_text(secrets.token_hex(), encoding="ascii")
        self.cluster = Cluster(self._usual_program(), directory, self._make_host)

    def start(self) -> None:
        plan, cluster = self._plan, self.cluster
        if plan.path:
            self._network.enter_context(emulated_path.between_hosts(plan.path))
        if plan.disks_fail:
            (self._directory / "1").mkdir()
            self._disk.enter_context(disks.own_disk(self._directory / "1"))
        cluster.start(plan.members, self._odd_program())
        cluster.start_clients()
        if cluster.program.card:
            operator_view.await_any_rdma(cluster)
        cluster.check_histories()
        if plan.competing_flow:
            self._network.enter_context(competing_flow.leaving(faults.namespace(cluster.leader())))

    def close(self) -> None:
        self._network.close()
        self.cluster.close()
        self._disk.close()

    def _make_host(self, number: int) -> Host:
        host = ProxiedHost(self._directory, number) if self._plan.proxies else Host(number)
        if self._plan.path:
            host.use_congestion_control("cubic")  # Linux's default, but not that of each machine.
        return host

    def _options(self, **further: object) -> str:
        options = {**self._plan.options, **further, "change_token_file": self._token}
        return " ".join(f"{name}={value}" for name, value in options.items())

    def _usual_program(self) -> Program:
        plan, programs = self._plan, self._programs
        variables = {
            "MEMBER_OPTIONS": self._options(),
            "MEMBER_NODES": ",".join(map(address_of_host, range(1, plan.members + STORMS + 1))),
            "MEMBER_HANDED": "1" if plan.handed else "",
            "MEMBER_LEASE": "1" if plan.lease else "",
            "MEMBER_GROUPS": "1" if plan.one_group else "",
            "MEMBER_APPEND_BYTES": str(plan.append_bytes or ""),
            "HAWSER_SELF_CHECK": "1" if plan.self_check else "0",
            # Memory that is used after it was freed has other bytes.
            "MALLOC_PERTURB_": "165" if plan.self_check else "0",
            **leaks.VARIABLES}
        return replace(
            programs.current, compression=plan.compression, fast_election=plan.fast_election,
            election_ms=plan.election_ms, variables=variables, has_names=plan.names,
            reports_fields=True, authority=Authority(self._directory) if plan.tls else None,
            card=Card(programs.card) if plan.card and programs.card else None)

    def _odd_program(self) -> Program:
        """Returns the program of the one member that can differ from the others."""
        program, earlier = self.cluster.program, self._programs.earlier
        if self._plan.earlier_member and earlier:
            program = replace(program, prefix=earlier.prefix, path=earlier.path)
        if self._plan.lower_limit:
            options = self._options(message_bytes_max=self._plan.lower_limit)
            program = replace(program, variables={**program.variables, "MEMBER_OPTIONS": options})
        return program
