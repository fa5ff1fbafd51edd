"""The scenario that follows from a seed: a network, a disk, a workload and an event.

A draw has these parameters, which --fix can set:
- `full_load`: With 1, clients write as fast as they can on a fast, undisturbed path. The clusters
  then take turns, so use an idle machine.
- `late_ms`: The first leader's process stops for that time after each 5 ms, like a loop that has
  other work.
- `round_trip_ms`, `mbit`, `queue_ms`, `jitter_ms`, `loss`: the path; a loss of 0.01 is 1 %
- `flows`, `tcp`: the number of other TCP flows on the first leader's uplink; `cubic` or `bbr` for
  all flows
- `log`, `sync_ms`: `memory`, or `disk` in `--directory`; the added time for each sync, except with
  etcd
- `entry_bytes`, `clients`, `per_s`, `seconds`: the load; `per_s` limits the entries that the
  clients offer, so that CPU time is rarely the limit
- `tls`: 0 or 1. The stock transports of C-Raft and openraft have no TLS, so these Rafts get it only
  for `certificates`.
- `event`: `none`; `leader_outage` or `follower_outage` of `outage_ms`; a fourth `member`; one that
  needs a `snapshot` of `snapshot_mib`; new `certificates`, except with etcd
"""

import math
import random
from dataclasses import asdict, dataclass, fields, replace
from typing import Any, Callable

from driver.emulated_path import Shape
from measuring.contests import MIB, Raft
from soak.plan import KIB, log_uniform

EVENTS = ("none", "leader_outage", "follower_outage", "member", "snapshot", "certificates")
JOINS = ("member", "snapshot")
FULL_LOAD_SHARE, LATE_SHARE = 0.2, 0.2
# Without full_load, the clusters run at the same time, and a higher load would measure the CPUs.
ENTRIES_PER_S_MAX, ENTRIES_PER_CLIENT_AND_S_MAX, BYTES_PER_S_MAX = 400, 100, 5 * MIB
SNAPSHOT_MIB_MAX = 16
# On a short path, timers and queues rather than the round trip decide what a lost packet costs.
RECOVERY_MS = 10
# The path needs at most these times for one entry, for those of all clients, and for a snapshot.
ENTRY_S, CLIENTS_S, SNAPSHOT_S = 0.2, 0.5, 1.5
# A run lasts for so many round trips, within the limits. An election after an event takes longer.
ROUND_TRIPS, SECONDS_MIN, EVENT_SECONDS_MIN, SECONDS_MAX = 50, 2, 4, 8

Fixed = dict[str, Any]


@dataclass(frozen=True)
class Draw:
    """One scenario. The comment of this module explains its fields."""
    seed: int
    full_load: int = 0
    round_trip_ms: float = 0
    mbit: float = 0
    queue_ms: float = 0
    jitter_ms: float = 0
    loss: float = 0
    flows: int = 0
    tcp: str = ""
    log: str = ""
    sync_ms: int = 0
    late_ms: int = 0
    entry_bytes: int = 0
    clients: int = 0
    per_s: float = 0
    tls: int = 0
    event: str = ""
    outage_ms: int = 0
    snapshot_mib: int = 0
    seconds: float = 0

    def __str__(self) -> str:
        return " ".join(f"{name}={value if isinstance(value, str) else format(value, 'g')}"
                        for name, value in asdict(self).items() if value and name != "seed")

    def shape(self) -> Shape:
        return Shape(self.round_trip_ms, self.mbit, self.queue_ms, self.jitter_ms, self.loss)

    def capacity(self) -> float:
        """Estimates the bytes per second that TCP carries from the leader to each follower."""
        shape = self.shape()._replace(round_trip_ms=self.round_trip_ms + RECOVERY_MS,
                                      loss=0 if self.tcp == "bbr" else self.loss)
        return shape.tcp_bytes_per_s(2 + self.flows)

    def turn_s(self) -> float:
        """Estimates the time from a request to its response, on the busy path."""
        queue_ms = self.queue_ms if self.flows else 0
        return (self.round_trip_ms + self.jitter_ms + queue_ms + self.sync_ms + self.late_ms) / 1000


TYPES: dict[str, Any] = {each.name: each.type for each in fields(Draw) if each.name != "seed"}
CHOICES = {"tcp": ("cubic", "bbr"), "log": ("memory", "disk"), "tls": (0, 1), "event": EVENTS,
           "full_load": (0, 1)}
POSITIVE = ("mbit", "queue_ms", "entry_bytes", "clients", "per_s", "seconds")
SHARE = "a share, such as 0.01 for 1%"


def parse(raft: Raft, texts: list[str]) -> Fixed:
    """Returns the figures in texts such as "mbit=100,tcp=bbr". Raises ValueError."""
    fixed: Fixed = {}
    for name, _, word in (each.partition("=") for text in texts for each in text.split(",")):
        if name not in TYPES:
            raise ValueError(f"{name} is none of {', '.join(TYPES)}")
        try:
            value = fixed[name] = TYPES[name](word)
        except ValueError:
            kind = SHARE if name == "loss" else "a number without a unit"
            raise ValueError(f"{name} is {kind}, not {word!r}") from None
        if name in CHOICES:
            if value not in CHOICES[name]:
                raise ValueError(f"{name} is one of {', '.join(map(str, CHOICES[name]))}")
        elif not 0 <= value < math.inf or (value == 0 and name in POSITIVE):
            raise ValueError(f"{name} cannot be {word}")
    if fixed.get("loss", 0) >= 1:
        raise ValueError(f"loss is {SHARE}")
    if (size := fixed.get("entry_bytes", 8)) % 8 or size > MIB:
        raise ValueError(f"entry_bytes is a multiple of 8 up to {MIB}")
    if fixed.get("sync_ms") and (fixed.get("log") == "memory" or not raft.can_delay_syncs):
        raise ValueError("sync_ms needs a log on disk, and is not available for etcd")
    if fixed.get("event") == "certificates" and fixed.get("tls") == 0:
        raise ValueError("the event certificates needs TLS")
    if fixed.get("full_load") and "per_s" in fixed:
        raise ValueError("full_load has no limit per_s")
    return fixed


class _Dice:
    """Fills in a draw. Each figure has its own generator, so fixing one keeps unrelated ones."""

    def __init__(self, raft: Raft, seed: int, fixed: Fixed) -> None:
        self.draw = Draw(seed, **fixed)
        self._name = f"{raft.own} {seed}"
        self.fixed = fixed

    def roll(self, name: str, choose: Callable[[random.Random], Any]) -> None:
        if name not in self.fixed:
            value = choose(random.Random(f"{self._name} {name}"))
            rounded = float(f"{value:.2g}") if TYPES[name] is float else TYPES[name](value)
            self.draw = replace(self.draw, **{name: rounded})


def _roll_data_center(dice: _Dice) -> None:
    dice.roll("round_trip_ms", lambda rng: log_uniform(rng, 0.1, 1))
    dice.roll("mbit", lambda rng: rng.choice((1000, 10000)))
    dice.roll("queue_ms", lambda rng: log_uniform(rng, 1, 10))
    # The members keep each entry in memory.
    dice.roll("entry_bytes", lambda rng: rng.choice((128, KIB, 4 * KIB)))
    dice.roll("clients", lambda rng: rng.choice((1, 16, 64, 256)))


def _roll_network(dice: _Dice) -> None:
    dice.roll("round_trip_ms", lambda rng: log_uniform(rng, 0.1, 10) if rng.random() < 0.4
              else rng.uniform(10, 150))
    round_trip_ms = dice.draw.round_trip_ms
    dice.roll("mbit", lambda rng: log_uniform(rng, 20, 1000))
    dice.roll("queue_ms", lambda rng: log_uniform(rng, max(5, round_trip_ms / 4), 150))
    dice.roll("jitter_ms", lambda rng: rng.choice((0, rng.uniform(0.1, 1)))
              * min(round_trip_ms, 30))
    dice.roll("loss", lambda rng: rng.choice((0, 0, log_uniform(rng, 0.0005, 0.01))))
    dice.roll("flows", lambda rng: rng.choice((0, 0, 0, 1, 1, 3)))


def _roll_disk(dice: _Dice, raft: Raft) -> None:
    dice.roll("log", lambda rng: "disk" if dice.draw.sync_ms else rng.choice(CHOICES["log"]))
    if dice.draw.log == "disk" and raft.can_delay_syncs:
        dice.roll("sync_ms", lambda rng: rng.choice((0, log_uniform(rng, 2, 26))))


def _roll_workload(dice: _Dice) -> None:
    capacity = dice.draw.capacity()
    sizes = (128, KIB, 16 * KIB, 64 * KIB, 128 * KIB, 512 * KIB)
    dice.roll("entry_bytes", lambda rng: rng.choice(
        [size for size in sizes if size <= max(ENTRY_S * capacity, sizes[0])]))
    size = dice.draw.entry_bytes
    dice.roll("clients", lambda rng: max(1, min(rng.choice((1, 4, 16, 64, 64, 256)),
                                                CLIENTS_S * capacity / size)))
    dice.roll("per_s", lambda rng: min(
        rng.choice((0.4, 0.7, 2)) * capacity / size, BYTES_PER_S_MAX / size, ENTRIES_PER_S_MAX,
        ENTRIES_PER_CLIENT_AND_S_MAX * dice.draw.clients))


def _roll_event(dice: _Dice, raft: Raft) -> None:
    can_renew = raft.renews_connections and dice.fixed.get("tls") != 0
    events = [each for each in EVENTS if each != "certificates" or can_renew]
    if dice.draw.full_load:  # The faster transport would have a longer log to copy.
        events = [each for each in events if each not in JOINS]
    dice.roll("event", lambda rng: rng.choice(["none", *events]))
    event = dice.draw.event
    dice.roll("tls", lambda rng: event == "certificates"
              or (raft.own_has_tls and rng.random() < 0.25))
    if event.endswith("outage"):
        dice.roll("outage_ms", lambda rng: rng.uniform(50, 600))
    if event == "snapshot":
        dice.roll("snapshot_mib", lambda _: min(SNAPSHOT_S * dice.draw.capacity() / MIB,
                                                SNAPSHOT_MIB_MAX))


def draw_of(raft: Raft, seed: int, fixed: Fixed) -> Draw:
    """Returns the scenario of a seed, with a workload that suits the figures in `fixed`."""
    dice = _Dice(raft, seed, fixed)
    if not fixed.keys() & {"round_trip_ms", "mbit", "entry_bytes", "per_s"}:
        dice.roll("full_load", lambda rng: rng.random() < FULL_LOAD_SHARE
                  and dice.draw.event not in JOINS)
    dice.roll("tcp", lambda rng: rng.choice(CHOICES["tcp"]))
    if dice.draw.full_load:
        _roll_data_center(dice)
    else:
        _roll_network(dice)
        _roll_workload(dice)
        dice.roll("late_ms", lambda rng: rng.uniform(5, 51) if rng.random() < LATE_SHARE else 0)
    _roll_disk(dice, raft)
    _roll_event(dice, raft)
    draw = dice.draw
    shortest = SECONDS_MIN if draw.event == "none" else EVENT_SECONDS_MIN
    turn_s = max(draw.turn_s(), 1 / (draw.per_s or math.inf))
    dice.roll("seconds", lambda _: min(max(ROUND_TRIPS * turn_s, shortest), SECONDS_MAX))
    return dice.draw
