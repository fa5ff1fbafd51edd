"""Compares the memory of a member with memory_bytes_max. See docs/reference/options.md."""

import re

from soak.plan import MIB, Plan
from waiting import Broken, expect

QUEUED, LEASED = "hawser_bytes_waiting", "hawser_leased_bytes"
RECEIVE_WINDOW_BYTES = 16 * MIB  # The default.
FREE_LEASE_BYTES = 20 * MIB
# Buffers, freed messages, and the cache for compression.
KEPT_BYTES = (10 + 64 + 32) * MIB
# A member has its log in memory, reads its journal at once, and can have a garbage collector.
COPIES_OF_COMMAND = 4
# etcd also maps its database, and copies all values for each request `history`.
COPIES_OF_STORED_COMMAND = 8


def _sum_of(metric: str, metrics: str) -> float:
    return sum(map(float, re.findall(rf"(?m)^{metric}\{{.*\}} (\S+)$", metrics)))


def expect_metrics(metrics: str) -> None:
    """Raises NotYet if a metric is missing. In a storm, a missing one counts as 0."""
    for metric in (QUEUED, LEASED):
        expect(f"\n{metric}{{" in metrics, f"{metric} is missing")


class MemoryLimit:
    """What a member of a cluster with memory_bytes_max may use."""

    def __init__(self, plan: Plan, at_first_mib: int) -> None:
        self._limit = int(str(plan.options["memory_bytes_max"]))
        window = int(str(plan.options.get("receive_window_bytes", RECEIVE_WINDOW_BYTES)))
        peers = plan.members  # One member can be joining.
        self._sending = peers * (window + plan.command_bytes_max())
        self._receiving = self._sending + peers * FREE_LEASE_BYTES
        self._copies = COPIES_OF_STORED_COMMAND if plan.raft.stores_commands else COPIES_OF_COMMAND
        self._at_first = at_first_mib * MIB

    def check_metrics(self, member: str, metrics: str) -> None:
        """Raises Broken if Hawser itself reports too many bytes."""
        self._check(member, "queues", _sum_of(QUEUED, metrics), self._sending)
        self._check(member, "buffer leases", _sum_of(LEASED, metrics), self._receiving)

    def check_peak(self, member: str, peak_bytes: int, command_bytes: int) -> None:
        """Raises Broken if the process has ever had more than Hawser and the Raft can explain."""
        of_program = self._at_first + self._copies * command_bytes
        self._check(member, "process", peak_bytes,
                    of_program + KEPT_BYTES + self._sending + self._receiving)

    def _check(self, member: str, place: str, used: float, allowance: int) -> None:
        if used > self._limit + allowance:
            raise Broken(f"{member} has had {used / MIB:.0f} MiB in its {place}; memory_bytes_max "
                         f"is {self._limit // MIB} MiB, and {allowance // MIB} MiB can come on top")
