"""The contests that compare.py runs for each Raft. See docs/internals/situations.md.

The workloads are measured as follows:
- clients: Each client is in the leader's process, and waits for its entry before it writes the
  next. CPU time, syncs and bytes are those of all members. Hawser's admin server is on.
- asynchronous clients: NuRaft runs with `async_handler`, and the handler of each write begins the
  next one. Its other clients have a thread each.
- disk: The log is synced in `--directory`, which all members share. Otherwise it is in memory.
- a round trip: The emulated path delays each packet, so TCP's window has its effect.
- snapshot: A fourth member receives 256 MiB (128 with TLS), syncs them to a file, and installs
  them.
- 2 members: They tolerate no failure, but each has a core, as in a cluster of several machines.
- sync of 0.1 or 1 ms: The files are in memory, and each sync waits for a timer. The entries that
  wait share a sync. With 0.1 ms, NuRaft runs with `parallel_log_appending_`.
- TLS: It is the application's own.
- slow link: 64 clients write to three members, each of which receives at 4 Mbit/s. "orders" share
  only their structure. "objects" are 500 documents that are rewritten with small changes. "Stock
  with zstd" has one zstd stream on each connection, with Hawser's history of 2 MiB. The bytes are
  those of all three members, with all headers and responses. On a full link, each of etcd's small
  appends can travel in a packet of its own, whose headers then outweigh the entries.
- recovery: A new member receives a snapshot of 16 MiB, while one client writes 1 KiB every 30 ms.
  All followers share the leader's uplink: 50 Mbit/s, a round trip of 2 ms, and a queue of 50 ms in
  the network. TCP uses CUBIC, unless the name says BBR. BBR keeps the queue short by itself, and so
  does Linux if the queue is in the leader's own kernel.
- compression: The CPU time in which the leader compresses entries of 8 KiB for 2 and for 4
  followers.
- heartbeats: Entries of 1 MiB, or a snapshot, saturate the link to the only follower. "Verify" is a
  round of the Raft's own heartbeats: `VerifyLeader`, `ReadIndex`, or a linearizable read. The times
  of Hawser's PINGs are rounded up by at most a quarter.
"""

from dataclasses import dataclass, fields, replace
from pathlib import Path

from measuring.cores import PLACEMENTS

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
    mbit: int = 0  # The rate at which each member receives (for "recovery": sends), or 0.
    tls: int = 0  # 1 turns mutual TLS on.
    entries: str = ""  # For "slow_link": a key of entry_files.GENERATORS, or a file.
    tcp: str = "cubic"  # For "recovery": the congestion control,
    queue: str = "network"  # and where the queue of each uplink is; or "kernel".
    members: int = 3
    placement: str = "split"  # For contests that take turns: the leader has a core of its own.
    sync_ms: float = 0  # With log=disk: the files are in memory, and each sync takes this time.
    asynchronous: int = 0  # 1 gives NuRaft's clients handlers instead of threads.
    parallel: int = 0  # With log=disk: 1 turns NuRaft's parallel_log_appending_ on.

    def takes_turns(self) -> bool:
        """True unless pauses would change the result, as they do on a long or slow path."""
        return self.kind in ("writes", "verify") and not self.round_trip_ms and not self.mbit


@dataclass(frozen=True)
class Raft:
    own: str  # The name of its own transport.
    contests: tuple[Contest, ...]
    can_be_tuned: bool = False  # The member knows the transport "tuned".
    can_verify: bool = False
    log_is_always_in_files: bool = False
    own_has_tls: bool = True
    can_delay_syncs: bool = True  # The member knows MEMBER_SYNC_MS.
    has_short_syncs: bool = False  # MEMBER_SYNC_MS can have a fraction.
    renews_connections: bool = True  # New certificates cause new connections.
    takes_entries: bool = False  # The member knows MEMBER_ENTRIES.
    has_zstd: bool = False  # The member has its own transport with a zstd stream.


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
    if contest.sync_ms < 0 or contest.sync_ms and contest.log != "disk":
        raise ValueError("sync_ms is at least 0, and needs log=disk")
    if contest.parallel and contest.log != "disk":
        raise ValueError("parallel needs log=disk")
    if contest.placement not in PLACEMENTS or not 2 <= contest.members <= 5:
        raise ValueError(f"placement is one of {', '.join(PLACEMENTS)}, and members is 2 to 5")
    if contest.queue not in ("network", "kernel"):
        raise ValueError("queue is network or kernel")
    if bool(contest.entries) != (contest.kind == "slow_link"):
        raise ValueError("kind=slow_link and entries=FILE need each other")
    if not 8 <= contest.entry_bytes <= MIB or contest.entry_bytes % 8 or contest.clients < 1:
        raise ValueError(f"entry_bytes is a multiple of 8 up to {MIB}, and clients is at least 1")
    return contest


def _writes(prefix: str, counts: tuple[int, ...], entry_bytes: int = 128, log: str = "memory",
            round_trip_ms: float = 0) -> tuple[Contest, ...]:
    return tuple(
        Contest(f"{prefix}{clients} client{'s' if clients > 1 else ''}", "writes", clients,
                entry_bytes, log=log, round_trip_ms=round_trip_ms) for clients in counts)


def slow_link(entries: str) -> Contest:
    return Contest(f"slow link, {Path(entries).name}", "slow_link", 64, mbit=4, entries=entries)


_PAIR = (Contest("2 members, 1 client", members=2),
         Contest("2 members, 64 clients", members=2, clients=64))
_SMALL_WRITES = (*_PAIR, *_writes("", (1, 16, 64)))
_SYNC = Contest("2 members, sync of 1 ms, 1 client", members=2, log="disk", sync_ms=1)
_SHORT_SYNCS = tuple(replace(each, sync_ms=0.1, parallel=1)
                     for each in _writes("sync of 0.1 ms, ", (1, 64), log="disk"))
_SNAPSHOT = Contest("snapshot", "snapshot", snapshot_mib=256)
_SLOW_LINKS = (slow_link("orders"), slow_link("objects"))
_RECOVERY = Contest("recovery", "recovery", entry_bytes=1024, snapshot_mib=16, round_trip_ms=2,
                    mbit=50)
_COMMON = (
    _RECOVERY,
    replace(_RECOVERY, name="recovery, BBR", tcp="bbr"),
    replace(_RECOVERY, name="recovery, queue in the leader's kernel", queue="kernel"),
    Contest("compression", "compression", clients=4, entry_bytes=8192),
    Contest("heartbeats, 100 Mbit/s, 1 MiB", "heartbeats", 4, MIB, mbit=100),
    Contest("heartbeats, 100 Mbit/s, snapshot", "heartbeats", snapshot_mib=32, mbit=100),
    Contest("heartbeats, 1 Gbit/s, 1 MiB", "heartbeats", 4, MIB, mbit=1000),
    Contest("heartbeats, 1 Gbit/s, snapshot", "heartbeats", snapshot_mib=256, mbit=1000))

RAFTS = {
    "hashicorp": Raft("TCP", can_be_tuned=True, can_verify=True, takes_entries=True, contests=(
        *_SMALL_WRITES,
        _SYNC,
        *_writes("1 MiB, ", (1, 64), MIB),
        _SNAPSHOT,
        Contest("TLS, 1 client", tls=1),
        Contest("TLS, 1 MiB, 1 client", entry_bytes=MIB, tls=1),
        replace(_SNAPSHOT, name="TLS, snapshot", snapshot_mib=128, tls=1),
        Contest("VerifyLeader, 1 client", "verify"),
        *_writes("1 ms, raft-boltdb, ", (16,), log="disk", round_trip_ms=1),
        *_writes("10 ms, raft-boltdb, ", (16, 64, 512), log="disk", round_trip_ms=10),
        *_writes("10 ms, 1 MiB, ", (16,), MIB, round_trip_ms=10),
        *_SLOW_LINKS,
        *_COMMON), has_zstd=True),
    "openraft": Raft("tonic", can_be_tuned=True, can_verify=True, own_has_tls=False, contests=(
        *_SMALL_WRITES,
        _SYNC,
        *_writes("1 MiB, ", (1, 64), MIB),
        _SNAPSHOT,
        *_writes("1 ms, disk, ", (16,), log="disk", round_trip_ms=1),
        *_COMMON)),
    "nuraft": Raft("asio", can_be_tuned=True, has_short_syncs=True, contests=(
        *_SMALL_WRITES,
        Contest("2 members, 1 asynchronous client", members=2, asynchronous=1),
        Contest("2 members, 64 asynchronous clients", members=2, clients=64, asynchronous=1),
        _SYNC,
        *_SHORT_SYNCS,
        *_writes("disk, ", (1, 16), 256, "disk"),
        *_writes("1 ms, disk, ", (16,), 256, "disk", round_trip_ms=1),
        *_COMMON)),
    "etcd": Raft("rafthttp", can_verify=True, log_is_always_in_files=True, contests=(
        *_SMALL_WRITES,
        Contest("2 members, disk, 1 client", members=2, log="disk"),
        *_writes("1 ms, disk, ", (16,), 256, "disk", round_trip_ms=1),
        *_SLOW_LINKS,
        *_COMMON), can_delay_syncs=False, renews_connections=False, takes_entries=True),
    "libraft": Raft("libuv", can_be_tuned=True, has_short_syncs=True, own_has_tls=False, contests=(
        *_SMALL_WRITES,
        _SYNC,
        *_SHORT_SYNCS,
        *_writes("4 KiB, ", (1, 64), 4096),
        *_writes("1 ms, disk, ", (16,), log="disk", round_trip_ms=1),
        *_COMMON)),
}
