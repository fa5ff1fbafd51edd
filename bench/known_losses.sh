# shellcheck shell=bash
# The cases of "Where does Hawser lose?" in RESULTS.md, with their causes where they are known. Most
# cases have a function that runs both transports. It needs optimized members in the directory
# $MEMBERS (docs/internals/benchmarks.md). In the root of the source tree:
#
#     source bench/known_losses.sh
#     MEMBERS=out/members loss_one_client

compare() { tests/situations/compare.py "$1" "$MEMBERS/prefix" "$MEMBERS/$1" "${@:2}"; }
draw() { compare "$1" --draws=1 --seed="$2" "${@:3}"; }
PLAIN=full_load=0,late_ms=0
CALM=$PLAIN,jitter_ms=0,loss=0,flows=0,tcp=cubic,log=memory,tls=0,event=none

# Case: CPU time over gRPC
# Flow control, accounting and HTTP/2 cost time for each message.
loss_cpu_time() {
  tools/benchmark
}

# Case: `RaftNetwork` over gRPC, beside TCP with protobuf
# Flow control, accounting and HTTP/2 cost time for each message.
loss_raft_network() {
  tools/benchmark
}

# Case: `RaftNetwork` with further fields, beside TCP with protobuf
# To find such a field, RaftNetwork must serialize the entry. No benchmark in this tree measures the
# case.

# Case: `RaftGroups` with busy groups, beside TCP with protobuf
# The event loop is a further thread, and notes the position of each follower for the status. The
# flow rules lock the replica for each message.
loss_many_groups() {
  hawser-card run card hawser-bench --tls --groups=1000 --threads=4 --depth=1000 --entry_bytes=64 \
      --contestants=hawser_rdma_network,hawser_network,tcp_network --placement=split --seconds=0.5
}

# Case: one client over gRPC
# Each commit waits for the CPU time of the case above.
loss_one_client() {
  compare libraft '1 client'
  MEMBER_HANDED=1 compare hashicorp 'TLS, 1 client'
  compare nuraft '1 client'
  compare openraft '1 client'
  compare hashicorp '2 members, sync of 1 ms, 1 client'
}

# Case: openraft with many clients
# Hawser's epoll descriptor is nested in tokio's.
loss_openraft_clients() {
  compare openraft '64 clients'
}

# Case: raft-rs with busy groups
# A commit can need more CPU time. "bench/rerun.py --build groups_raft_rs" builds the program, and
# prints the directories for $MEMBERS and $PROGRAMS.
loss_raft_rs_groups() {
  LD_LIBRARY_PATH=$MEMBERS/prefix/lib "$PROGRAMS/many-groups" bench --memory --load-only \
    --tick-ms 20000 --groups 1000 --seconds 1 --rounds 5
}

# Case: snapshots of hashicorp/raft on a fast network
# Each byte is checksummed, and copied several more times.
loss_hashicorp_snapshots() {
  MEMBER_HANDED=1 compare hashicorp 'TLS, snapshot'
}

# Case: idle clusters
# Hawser has timers of its own, and so has the admin server. "Idle wake-ups" in
# docs/internals/situations.md has the steps that count the wake-ups.

# Case: certificate renewals on a long or busy path
# Hawser replaces its connections, so TCP must learn the path's capacity again. Most stock
# transports keep theirs.
loss_renewals() {
  draw nuraft 505632 --fix "$PLAIN"
}

# Case: snapshots and catch-up beside other traffic
# Hawser keeps trying a smaller window, which shortens the queue for the other commits.
loss_shared_snapshots() {
  draw hashicorp 188171
}

# Case: heartbeats on a saturated link
# Heartbeats share the connection (docs/architecture.md) with entries. The command uses New.
loss_heartbeats() {
  compare hashicorp 'heartbeats, 1 Gbit/s, 1 MiB'
}

# Case: snapshots of openraft on a slow link
# This happens even if no other flow shares the link.
loss_openraft_snapshots() {
  draw openraft 227277
}

# Case: a joining member on a long path
loss_joining_member() {
  draw openraft 336434
  draw openraft 778265
  draw hashicorp 942194
}

# Case: brief outages on a long path
# Keepalives postpone TCP's retransmission (docs/failover.md), and a new connection comes too late
# for hashicorp/raft's lease of 500 ms, also with NewOver.
loss_brief_outages() {
  MEMBER_HANDED=1 tests/situations/failover.py gaps hashicorp "$MEMBERS/prefix" \
    "$MEMBERS/hashicorp" leader --variants=off,own --round-trips-ms=50 --lengths-ms=300,325,350 \
    --faults=30
}

# Case: an overloaded uplink with etcd
# Stock etcd lets one follower fall further behind, and so commits faster with the other one.
loss_etcd_uplink() {
  draw etcd 938085 --own="$MEMBERS/etcd_own" --fix "$PLAIN"
}

# Case: etcd with large entries on a long path with jitter
# The cause is not known.
loss_etcd_large_entries() {
  draw etcd 928960 --own="$MEMBERS/etcd_own" --fix event=snapshot,full_load=0
}

# Case: large entries with BBR
# BBR can stay in its startup phase and overflow the queue.
loss_bbr() {
  local path=tcp=bbr,round_trip_ms=70,mbit=80,queue_ms=22
  compare hashicorp --draws=1 --fix "$CALM,$path,entry_bytes=262144,clients=1,per_s=3,seconds=12"
  draw hashicorp 870226 --fix "$PLAIN"
  draw openraft 99953 --fix "$PLAIN"
  draw nuraft 879366 --fix "$PLAIN"
}

# Case: a very long queue that another flow fills
# Hawser keeps trying a smaller window to protect heartbeats, because the queue could be its own.
loss_long_queue() {
  local path=flows=1,round_trip_ms=20,mbit=16,queue_ms=800
  compare libraft --draws=1 --fix "$CALM,$path,entry_bytes=16384,clients=200,per_s=70,seconds=30"
}

# Case: NuRaft with large entries on a shared path
# On a long path, both transports can lose the leader.
loss_nuraft_large_entries() {
  draw nuraft 473474
}

# Case: NuRaft with a leader that pauses regularly
loss_nuraft_pauses() {
  draw nuraft 473476
}
