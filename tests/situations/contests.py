"""The contests that compare.py runs for each Raft. See docs/situations.md."""

from dataclasses import dataclass, fields, replace

MIB = 1 << 20


@dataclass(frozen=True)
class Contest:
    """What one row of a table measures."""
    name: str
    kind: str = "writes"  # A key of measurements.BY_KIND.
    clients: int = 1
    entry_bytes: int = 128
    snapshot_mib: int = 0
    log: str = "memory"  # Or "disk", which is synced.
    round_trip_ms: float = 0.0
    mbit: int = 0  # The rate at which each member receives, or 0 without a limit.
    tls: int = 0  # 1 turns mutual TLS on.


@dataclass(frozen=True)
class Raft:
    own: str  # The name of its own transport.
    tuned: str  # The name of that transport with the trick of Hawser's adapter, if there is one.
    contests: tuple[Contest, ...]
    can_verify: bool = False
    log_is_always_in_files: bool = False
    own_has_tls: bool = True
    can_delay_syncs: bool = True  # The member knows MEMBER_SYNC_MS.
    renews_connections: bool = True  # New certificates cause new connections.


def parse(text: str) -> Contest:
    """Returns the contest for a text such as "clients=8,log=disk". Raises ValueError."""
    types = {field.name: field.type for field in fields(Contest)}
    contest = Contest(text)
    for name, _, value in (setting.partition("=") for setting in text.split(",")):
        convert = types.get(name)
        if not callable(convert):
            raise ValueError(f"{name} is none of {', '.join(types)}")
        contest = replace(contest, **{name: convert(value)})
    if contest.log not in ("memory", "disk"):
        raise ValueError("log is memory or disk")
    if not 8 <= contest.entry_bytes <= MIB or contest.entry_bytes % 8 or contest.clients < 1:
        raise ValueError(f"entry_bytes is a multiple of 8 up to {MIB}, and clients is at least 1")
    return contest


def _writes(prefix: str, counts: tuple[int, ...], entry_bytes: int = 128, log: str = "memory",
            round_trip_ms: float = 0) -> tuple[Contest, ...]:
    return tuple(
        Contest(f"{prefix}{clients} client{'s' if clients > 1 else ''}", "writes", clients,
                entry_bytes, log=log, round_trip_ms=round_trip_ms) for clients in counts)


_SNAPSHOT = Contest("snapshot", "snapshot", snapshot_mib=256)
_COMMON = (
    Contest("compression", "compression", clients=4, entry_bytes=8192),
    Contest("heartbeats, 100 Mbit/s, 1 MiB", "heartbeats", 4, MIB, mbit=100),
    Contest("heartbeats, 100 Mbit/s, snapshot", "heartbeats", snapshot_mib=32, mbit=100),
    Contest("heartbeats, 1 Gbit/s, 1 MiB", "heartbeats", 4, MIB, mbit=1000),
    Contest("heartbeats, 1 Gbit/s, snapshot", "heartbeats", snapshot_mib=256, mbit=1000))

RAFTS = {
    "hashicorp": Raft("TCP", "deep TCP", can_verify=True, contests=(
        *_writes("", (1, 16, 64)),
        *_writes("1 MiB, ", (1, 64), MIB),
        _SNAPSHOT,
        Contest("VerifyLeader, 1 client", "verify"),
        *_writes("1 ms, raft-boltdb, ", (16,), log="disk", round_trip_ms=1),
        *_writes("10 ms, raft-boltdb, ", (16, 64, 512), log="disk", round_trip_ms=10),
        *_writes("10 ms, 1 MiB, ", (16,), MIB, round_trip_ms=10),
        *_COMMON)),
    "openraft": Raft("tonic", "paced tonic", can_verify=True, own_has_tls=False, contests=(
        *_writes("", (1, 16, 64)),
        *_writes("1 MiB, ", (1, 64), MIB),
        _SNAPSHOT,
        *_writes("1 ms, disk, ", (16,), log="disk", round_trip_ms=1),
        *_COMMON)),
    "nuraft": Raft("asio", "", contests=(
        *_writes("", (1, 16), 256),
        *_writes("disk, ", (1, 16), 256, "disk"),
        *_writes("1 ms, disk, ", (16,), 256, "disk", round_trip_ms=1),
        *_COMMON)),
    "etcd": Raft("rafthttp", "", can_verify=True, log_is_always_in_files=True, contests=(
        *_writes("", (1, 16, 100), 256),
        *_writes("1 ms, disk, ", (16,), 256, "disk", round_trip_ms=1),
        *_COMMON), can_delay_syncs=False, renews_connections=False),
    "libraft": Raft("libuv", "", own_has_tls=False, contests=(
        *_writes("", (1, 64)),
        *_writes("1 ms, disk, ", (16,), log="disk", round_trip_ms=1),
        *_COMMON)),
}
