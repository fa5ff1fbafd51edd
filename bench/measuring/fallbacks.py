"""Measures what a silent cut of the emulated RDMA card costs a Raft with one busy client."""

import queue
import random
import statistics
import time
from typing import NamedTuple

from checks import operator_view
from driver.card import Card
from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.member import Member
from waiting import Broken, expect, until

ENTRY_BYTES = 128
ENTRIES_MAX = 1_000_000
LOAD_MS = 500
# When the cut begins during the load. The range covers a whole period of the keepalives.
LEAD_S = (0.05, 0.15)
# The cuts follow each other more closely than the default delays and the quarantine allow.
OPTIONS = {"rdma_retry_ms_max": "200", "rdma_quarantine_ms": "200"}
ATTEMPTS_MAX = 5


class Fallback(NamedTuple):
    """The result of one cut."""
    pause_ms: float
    lost: int  # The messages of all members.
    failed: bool  # A write has failed, or there was an election.


def longest_pause_ms(times_us: list[int]) -> float:
    """Returns the longest time between two commits, given the start and the end of each write."""
    ends = sorted(times_us[1::2])
    return max(later - earlier for earlier, later in zip(ends, ends[1:])) / 1000


def table(raft: str, fallbacks: list[Fallback]) -> str:
    pauses = [each.pause_ms for each in fallbacks]
    cells = (raft, len(fallbacks), f"{statistics.median(pauses):.1f}", f"{max(pauses):.1f}",
             sum(each.lost for each in fallbacks), sum(each.failed for each in fallbacks))
    return ("| Raft | cuts | median pause, ms | longest pause, ms | lost messages "
            "| cuts with an election or a failed write |\n|---|--:|--:|--:|--:|--:|\n"
            f"| {' | '.join(map(str, cells))} |")


class Cuts:
    """Cuts the card of one cluster. Without `has_admin`, the members report their own links."""

    def __init__(self, cluster: Cluster, card: Card, has_admin: bool) -> None:
        self._cluster = cluster
        self._card = card
        self._has_admin = has_admin

    def measure(self) -> Fallback:
        """Returns the result of the next cut that hits the load. A busy machine can miss it."""
        for _ in range(ATTEMPTS_MAX):
            if fallback := self._cut():
                return fallback
        raise Broken(f"{ATTEMPTS_MAX} cuts in a row began after their load had ended")

    def _cut(self) -> Fallback | None:
        self._await_link("LINK_RDMA")
        leader = self._cluster.leader()
        term, lost = until("the leader's status", leader.status).term, self._lost()
        responses: queue.SimpleQueue[list[int]] = queue.SimpleQueue()
        begin = time.monotonic()
        leader.send("load", LOAD_MS, ENTRIES_MAX, ENTRY_BYTES, 1, on_success=responses.put,
                    on_failure=lambda: responses.put([]))
        time.sleep(random.uniform(*LEAD_S))
        with self._card.cut():
            cut_at = time.monotonic()
            try:
                times_us = responses.get(timeout=LONG_TIMEOUT_S)
            except queue.Empty:
                raise Broken(f"a write has not ended within {LONG_TIMEOUT_S} s") from None
            if times_us:
                pause_ms = longest_pause_ms(times_us)
            else:
                until("a write after the cut", lambda: self._write(self._cluster.current_leader()))
                pause_ms = 1000 * (time.monotonic() - cut_at)
            self._await_link("LINK_GRPC")
        if cut_at > begin + LOAD_MS / 2000:
            return None
        has_election = until("the leader's status", self._cluster.leader().status).term != term
        return Fallback(pause_ms, self._lost() - lost, has_election or not times_us)

    @staticmethod
    def _write(leader: Member) -> None:
        leader.request("load", LOAD_MS, 1, ENTRY_BYTES, 1, timeout_s=LONG_TIMEOUT_S)

    def _await_link(self, link: str) -> None:
        def look() -> None:
            for member in self._cluster.members:
                over_rdma, over_grpc = member.request("links")
                peers = over_rdma if link == "LINK_RDMA" else over_grpc
                expect(peers == len(self._cluster.members) - 1, f"{member} has {peers} such links")

        if self._has_admin:
            operator_view.await_link(self._cluster, link)
        else:
            until(f"messages on {link}", look)

    def _lost(self) -> int:
        def of_member(member: Member) -> int:
            if self._has_admin:
                return operator_view.lost_messages(member).total()
            return until(f"the losses of {member}", lambda: member.request("lost"))[0]

        return sum(map(of_member, self._cluster.members))
