"""What the soak must know about each Raft and its member program.

The Rafts have faults without Hawser too (docs/reference/raft_faults.md). The soak treats them as
follows:

- NuRaft, after an interrupted snapshot: the soak takes a newer snapshot. It excuses a leader's exit
  with -16 only if the stock transport has it with the same seed, which depends on timing.
- NuRaft on a long, lossy path: the members raise the timeout for an object of a snapshot to 30 s.
- C-Raft 0.15: each cluster gets either snapshots or changes of members. On an emulated path, the
  clients pause after each second, because continuous writes can prevent commits.
- C-Raft: the soak makes no allowance for a server that cannot start again, or needs minutes to
  catch up.
- C-Raft and hashicorp/raft on a long path: the soak reports an outage if the leader's search
  through the conflicting entries of its followers takes too long.
- etcd: the soak accepts the panic of a member with a failing disk that cannot write its own
  snapshot. It treats a new leader's slow start like any other stall.
- etcd: the soak reports an outage if a removed leader dies before the others know of its removal,
  and the new member, which their majority then needs, is far behind.
- etcd 3.4 on a slow or lossy path: the soak reports a lag if the search through the conflicting
  entries of a former leader takes too long.
- etcd: clusters that migrate run etcd 3.7, which the soak downloads as a Go module, because a
  former leader of 3.4 can stay behind over the stock transport. The others run Debian's etcd.
- hashicorp/raft 1.7.3: members without Hawser set MaxRPCsInFlight to 128, so that the stock
  pipeline does not block.
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Raft:
    """The properties in which a Raft differs from the others."""
    name: str
    # The sizes of commands that the Raft accepts.
    bytes_min: int = 0
    bytes_step: int = 1
    # The values from which a seed chooses. The other adapters decide on merge_runs themselves.
    merge_runs: tuple[str, ...] = ()
    fast_election: tuple[str, ...] = ("off", "on", "direct")
    election_ms: tuple[int | None, ...] = (None,)
    # True if the state machine stores whole commands, so that a member grows with each of them.
    stores_commands: bool = False
    # A text in the log of a member that the Raft ends because of its own fault, and that fault.
    # Only such a crash is repeated over the stock transport.
    own_crash: tuple[str, str] | None = None
    # True if a follower whose snapshot was interrupted refuses entries until it gets a newer one.
    awaits_snapshots: bool = False
    # True if members with Hawser can share their port with the Raft's own transport.
    shares_port: bool = False
    # True if a member gives Hawser a port of its own, unless the variable MEMBER_HANDED is set.
    has_own_port: bool = True
    # True if the member has the request `length`. hashicorp/raft serves it from its leader lease.
    has_reads: bool = True
    # Who implements the leader lease behind the request `leased_length`: "raft" or "adapter".
    lease: str | None = None
    # True if the member is the example for many groups. It takes only IP addresses, listens at its
    # own, and gives its state machine only the data of an entry.
    is_example: bool = False
    stock_resolves_names: bool = True
    # True if the Raft brings its own storage. The other members have a journal for the tests.
    has_storage: bool = False
    # True if a failed write can lose entries with the stock transport.
    needs_disk_guard: bool = False
    # True if a leader commits only when a majority has its last entry, as in libraft 0.15.
    needs_pauses: bool = False
    # True for the Raft of these tests, which has neither a stock transport nor a member in the last
    # release. It gets the checks of shards.py.
    has_shards: bool = False


RAFTS = {raft.name: raft for raft in (
    Raft("hashicorp", shares_port=True),
    Raft("openraft", lease="raft"),
    Raft("nuraft", election_ms=(600, 1000), awaits_snapshots=True, has_reads=False, lease="adapter",
         own_crash=("snapshot doesn't contais lastLogIndex: 1",
                    "a new leader gives up if a follower that was receiving a snapshot has a "
                    "longer log than the leader's own snapshot (create_sync_snapshot_req)")),
    Raft("etcd", stores_commands=True, shares_port=True, has_own_port=False, has_storage=True),
    Raft("libraft", bytes_min=8, bytes_step=8, merge_runs=("true", "false"),
         election_ms=(400, 1000), stock_resolves_names=False, has_storage=True,
         needs_disk_guard=True, needs_pauses=True),
    # An entry without data begins the term of a leader. Groups that sleep need evidence.
    Raft("raft-rs", bytes_min=1, merge_runs=("true", "false"), fast_election=("on", "direct"),
         has_reads=False, is_example=True),
    Raft("raft-network", bytes_min=1, merge_runs=("true", "false"), fast_election=("on", "direct"),
         election_ms=(1000, 2000), has_shards=True),
)}
