"""The choices that follow from a seed: the options of a cluster, and the sizes of its commands."""

import math
import random
from dataclasses import dataclass, field

from soak.rafts import Raft

KIB, MIB = 1 << 10, 1 << 20
COMMAND_BYTES_MAX = 5 * MIB
# The earlier releases change some larger commands (SECURITY.md).
EARLIER_COMMAND_BYTES_MAX = 16 * KIB
# How far a size can be from its power of two. Headers move the thresholds of the code that far.
DISTANCE_MAX = 300

# A cluster with small limits has each of these options with a probability of one half.
SMALL_LIMITS = {
    "append_queue_messages_max": (4, 32),
    "codec_groups_max": (1,),
    "content_bytes_per_s_max": (4 * MIB,),
    "grpc_frame_bytes_max": (8 * KIB, 32 * KIB),
    "leased_bytes_max": (64 * KIB, MIB),
    "memory_bytes_max": (16 * MIB,),
    "message_bytes_max": (256 * KIB, MIB, 4 * MIB),
    "peer_silent_ms": (1500,),
    "rdma_receive_slots": (64,),
    "rdma_slot_bytes": (16 * KIB, 64 * KIB),
    "receive_window_bytes": (512 * KIB,),
}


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
    handed: bool = False  # Hawser uses the connections of the program.
    moves: bool = False  # Members restart with the Raft's own transport, and with Hawser again.
    self_check: bool = False
    has_snapshots: bool = True
    changes_members: bool = True
    append_bytes: int | None = None  # The size at which the adapter for C-Raft cuts appends.
    options: dict[str, object] = field(default_factory=dict)  # Further options of Hawser.
    # The message_bytes_max of one member, if that is lower than at the others.
    lower_limit: int | None = None

    def __str__(self) -> str:
        flags = {"TLS": self.tls, "card": self.card, "earlier release": self.earlier_member,
                 "handed connections": self.handed, "moves in and out": self.moves,
                 "self-check": self.self_check}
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
        return EARLIER_COMMAND_BYTES_MAX if self.earlier_member else COMMAND_BYTES_MAX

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


def _small_limits(rng: random.Random) -> dict[str, object]:
    limits: dict[str, object] = {name: rng.choice(values) for name, values in SMALL_LIMITS.items()
                                 if rng.random() < 0.5}
    if "message_bytes_max" in limits:
        limits["append_queue_bytes_max"] = limits["message_bytes_max"]
    return limits


def plan_of(raft: Raft, seed: int) -> Plan:
    """Returns the cluster of a seed."""
    plan = Plan(raft, seed)
    rng = plan.generator("options")
    plan.members = rng.choice((3, 3, 3, 3, 5))
    plan.compression = rng.choice(("off", "on"))
    plan.fast_election = rng.choice(raft.fast_election)
    plan.election_ms = rng.choice(raft.election_ms)
    plan.tls = rng.random() < 0.4
    plan.card = rng.random() < 0.2
    plan.earlier_member = rng.random() < 0.15
    plan.self_check = rng.random() < 0.5
    # The earlier releases can stall with small limits.
    if rng.random() < 0.5 and not plan.earlier_member:
        plan.options.update(_small_limits(rng))
        if "message_bytes_max" not in plan.options and plan.generator("limit").random() < 0.5:
            plan.lower_limit = MIB
    if rng.random() < 0.3:
        plan.options["checksums"] = "true"
    if raft.shares_port and not plan.earlier_member:
        sharing = plan.generator("port")
        plan.handed = sharing.random() < 2 / 3 or not raft.has_own_port
        plan.moves = plan.handed and sharing.random() < 2 / 3
    if raft.merge_runs:
        plan.options["merge_runs"] = rng.choice(raft.merge_runs)
    if raft.name == "libraft":
        plan.append_bytes = rng.choice((None, int(log_uniform(rng, 256, MIB))))
        # libraft 0.15 crashes if it takes back a change of members after a snapshot has replaced
        # the entry with the earlier ones (membershipRollback).
        plan.has_snapshots = rng.random() < 0.5
        plan.changes_members = not plan.has_snapshots
    return plan
