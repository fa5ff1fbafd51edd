"""The choices that follow from a seed: the options of a cluster, and the sizes of its commands."""

import math
import random
from dataclasses import dataclass, field

from driver.emulated_path import Shape
from soak.rafts import Raft

STORMS = 2
# So many consecutive seeds include RDMA, TLS, small limits and a long path.
ROTATION = 3
# One of so many seeds has its small limits on a short path.
SHORT_PATH_STEP = 4 * ROTATION

KIB, MIB = 1 << 10, 1 << 20
COMMAND_BYTES_MAX = 5 * MIB
PATH_COMMAND_BYTES_MAX = 256 * KIB
# What a Raft and its adapter add to a command, which must fit into one message.
HEADERS_BYTES_MAX = 2 * KIB
# An append of NuRaft has up to 100 commands, and must arrive within the lease
# (docs/reference/raft_faults.md).
LONG_PATH_LEASE_COMMAND_BYTES_MAX = 512
# How far a size can be from its power of two. Headers move the thresholds of the code that far.
DISTANCE_MAX = 300
LOAD_S = 1  # Between two pauses, with Raft.needs_pauses.

# A cluster with small limits has each of these options with a probability of one half.
SMALL_LIMITS = {
    "append_queue_messages_max": (4, 32),
    "codec_groups_max": (1,),
    "content_bytes_per_s_max": (4 * MIB,),  # For each follower.
    "grpc_frame_bytes_max": (8 * KIB, 32 * KIB),
    "leased_bytes_max": (64 * KIB, MIB),
    "memory_bytes_max": (16 * MIB,),
    "message_bytes_max": (256 * KIB, MIB, 4 * MIB),
    "peer_silent_ms": (1500,),
    "rdma_receive_slots": (64,),
    "rdma_slot_bytes": (16 * KIB, 64 * KIB),
    "receive_window_bytes": (512 * KIB,),
}
# With small values of these options, nobody expects a long path to carry its load.
LIMITS_PER_ROUND_TRIP = ("append_queue_bytes_max", "append_queue_messages_max", "leased_bytes_max",
                         "message_bytes_max", "receive_window_bytes")


def log_uniform(rng: random.Random, low: float, high: float) -> float:
    """Returns a number for which each order of magnitude is equally likely."""
    return math.exp(rng.uniform(math.log(low), math.log(high)))


@dataclass
class Plan:
    """The properties of one cluster."""
    raft: Raft
    seed: int
    members: int = 3
    compression: str = "off"
    fast_election: str = "off"
    election_ms: int | None = None
    tls: bool = False
    card: bool = False
    earlier_member: bool = False
    names: bool = False  # The members have host names, and exchange their addresses.
    proxies: bool = False
    path: Shape | None = None
    path_is_long: bool = False
    competing_flow: bool = False  # On the uplink of the first leader.
    lease: bool = False  # The clients use the request `leased_length`.
    handed: bool = False  # Hawser uses the connections of the program.
    moves: bool = False  # Members restart with the Raft's own transport, and with Hawser again.
    self_check: bool = False
    disks_fail: bool = False
    has_snapshots: bool = True
    changes_members: bool = True
    one_group: bool = False  # The member uses RaftNetwork instead of RaftGroups.
    append_bytes: int | None = None  # The size at which the adapter for C-Raft cuts appends.
    options: dict[str, object] = field(default_factory=dict)  # Further options of Hawser.
    # The message_bytes_max of one member, if that is lower than at the others.
    lower_limit: int | None = None

    @property
    def has_lease_of_adapter(self) -> bool:
        return self.lease and self.raft.lease == "adapter"

    def __str__(self) -> str:
        flags = {"TLS": self.tls, "card": self.card, "earlier release": self.earlier_member,
                 "handed connections": self.handed, "moves in and out": self.moves,
                 "self-check": self.self_check, "host names": self.names, "proxies": self.proxies,
                 "lease reads": self.lease, f"path ({self.path})": self.path,
                 "competing flow": self.competing_flow, "failing disks": self.disks_fail,
                 "one group": self.one_group}
        values: dict[str, object] = {
            "compression": self.compression, "fast_election": self.fast_election,
            "election_ms": self.election_ms, "append_bytes_max": self.append_bytes, **self.options,
            "message_bytes_max of one member": self.lower_limit}
        return ", ".join([
            f"{self.members} members", *(name for name, is_set in flags.items() if is_set),
            *(f"{name}={value}" for name, value in values.items() if value not in (None, "off"))])

    def generator(self, purpose: str) -> random.Random:
        """Returns a generator whose numbers do not depend on what other threads draw."""
        return random.Random(f"{self.raft.name} {self.seed} {purpose}")

    def command_bytes_max(self) -> int:
        if self.path_is_long and self.has_lease_of_adapter:
            return LONG_PATH_LEASE_COMMAND_BYTES_MAX
        largest = PATH_COMMAND_BYTES_MAX if self.path else COMMAND_BYTES_MAX
        limit = self.lower_limit or int(str(self.options.get("message_bytes_max", 0)))
        return min(largest, limit - HEADERS_BYTES_MAX) if limit else largest

    def read_requests(self, transport: str) -> list[str]:
        has_lease = self.lease and (transport == "hawser" or self.raft.lease == "raft")
        return ["length"] * self.raft.has_reads + ["leased_length"] * has_lease

    def pause_left_s(self, now: float) -> float:
        """Returns the rest of a pause of all clients, which lasts for two slow round trips."""
        if not (self.path and self.raft.needs_pauses):
            return 0
        pause_s = (self.path.round_trip_ms + self.path.queue_ms + 2 * self.path.jitter_ms) / 500
        return max(0, pause_s - now % (LOAD_S + pause_s))

    def choose_size(self, rng: random.Random) -> int:
        """Returns the size of a command. Three of four sizes are close to a power of two."""
        largest = self.command_bytes_max()
        if rng.random() < 0.25:
            size = int(log_uniform(rng, 1, largest)) - 1
        else:
            distance = int(log_uniform(rng, 1, DISTANCE_MAX)) - 1
            size = (1 << rng.randrange(largest.bit_length())) + rng.choice((-1, 1)) * distance
        size = min(abs(size), largest)
        return max(self.raft.bytes_min, size - size % self.raft.bytes_step)


def _small_limits(rng: random.Random, followers: int) -> dict[str, int]:
    limits = {name: rng.choice(values) for name, values in SMALL_LIMITS.items()
              if rng.random() < 0.5}
    if "content_bytes_per_s_max" in limits:
        limits["content_bytes_per_s_max"] *= followers
    if "message_bytes_max" in limits:
        limits["append_queue_bytes_max"] = limits["message_bytes_max"]
    return limits


def _choose_path(plan: Plan) -> None:
    """Gives a path one main trouble: a competing flow, jitter or loss."""
    rng, is_long = plan.generator("path"), plan.path_is_long
    trouble = rng.choice(("flow", "flow", "jitter", "jitter", "loss"))
    round_trip_ms = rng.choice((30, 70, 100) if is_long else (2, 5, 10))
    jitter_ms, loss = (rng.choice((20, 30)), 0.01) if is_long else (3, rng.choice((0.001, 0.01)))
    mbit = rng.choice((50, 100) if is_long else (20, 50))
    plan.competing_flow = trouble == "flow"
    plan.path = Shape(round_trip_ms, mbit, queue_ms=max(round_trip_ms, 10),
                      jitter_ms=jitter_ms if trouble == "jitter" else 0,
                      loss=loss if trouble == "loss" else 0)
    if is_long and plan.has_lease_of_adapter:
        plan.lease = rng.random() < 0.5  # Otherwise, the cluster gets large commands.
        if plan.lease:
            plan.election_ms = plan.raft.election_ms[-1]


def _choose_network(plan: Plan) -> None:
    rng, turn = plan.generator("network"), plan.seed % ROTATION
    plan.card = turn == 0
    if plan.card and plan.generator("polling").random() < 0.5:
        plan.options["rdma_spin_us_max"] = 500
    if plan.card:
        plan.options["rdma_quarantine_ms"] = 2000  # Otherwise, five faults would end all RDMA.
    plan.path_is_long = turn == 1
    if plan.path_is_long or plan.seed % SHORT_PATH_STEP == 2:
        _choose_path(plan)
    if not plan.raft.is_example:
        plan.names = plan.seed % 2 == 1
        plan.proxies = rng.random() < 0.6 and not (plan.names or plan.card)
    if plan.proxies and plan.fast_election == "direct":
        plan.fast_election = "on"
    if plan.raft.shares_port:
        plan.handed = rng.random() < 2 / 3 or not plan.raft.has_own_port
        plan.moves = plan.handed and not plan.names


def _choose_limits(plan: Plan) -> None:
    rng, is_due = plan.generator("limits"), plan.seed % ROTATION == 2
    if not (is_due or rng.random() < 0.25):
        return
    plan.options.update(_small_limits(rng, plan.members - 1))
    if plan.path:
        # One retransmission overflows so short a queue, which no stock transport has.
        plan.options.pop("append_queue_messages_max", None)
    if plan.path_is_long:
        for name in LIMITS_PER_ROUND_TRIP:
            plan.options.pop(name, None)
    if plan.has_lease_of_adapter:
        # The leadership expires while a paced append is under way (docs/reference/raft_faults.md).
        plan.options.pop("content_bytes_per_s_max", None)
    if is_due:
        plan.options["memory_bytes_max"] = SMALL_LIMITS["memory_bytes_max"][0]
    if "message_bytes_max" not in plan.options and rng.random() < 0.5:
        plan.lower_limit = MIB
    if plan.raft.name == "nuraft":  # Its snapshots have objects of 1 MiB, which must fit.
        plan.lower_limit = plan.lower_limit and 2 * MIB
        if "message_bytes_max" in plan.options:
            plan.options["message_bytes_max"] = 4 * MIB


def plan_of(raft: Raft, seed: int) -> Plan:
    """Returns the cluster of a seed."""
    plan = Plan(raft, seed)
    rng = plan.generator("options")
    plan.members = rng.choice((3, 3, 3, 3, 5))
    plan.compression = rng.choice(("off", "off", "on", "stream"))
    plan.fast_election = rng.choice(raft.fast_election)
    plan.election_ms = rng.choice(raft.election_ms)
    plan.tls = seed % 4 < 2
    plan.earlier_member = seed % 5 == 0 or (seed % 5 == 2 and raft.has_shards)
    plan.one_group = seed % 5 == 0 and raft.has_shards
    plan.self_check = rng.random() < 0.5
    plan.lease = raft.lease is not None
    plan.disks_fail = raft.has_storage and seed % 2 == 0
    _choose_network(plan)
    _choose_limits(plan)
    if rng.random() < 0.3:
        plan.options["checksums"] = "true"
    if raft.merge_runs:
        plan.options["merge_runs"] = rng.choice(raft.merge_runs)
    if raft.name == "libraft":
        plan.append_bytes = rng.choice((None, int(log_uniform(rng, 256, MIB))))
        if plan.path_is_long:
            plan.append_bytes = None  # A follower that catches up gets one append per round trip.
        # libraft 0.15 crashes if it takes back a change of members after a snapshot has replaced
        # the entry with the earlier ones (membershipRollback).
        plan.has_snapshots = rng.random() < 0.5
        plan.changes_members = not plan.has_snapshots
    return plan
