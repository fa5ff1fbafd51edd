#include "bench/contestants.h"

#include "bench/baselines/batch_stream.h"
#include "bench/baselines/byte_stream.h"
#include "bench/baselines/callback_stream.h"
#include "bench/baselines/libraft_transport.h"
#include "bench/baselines/sync_stream.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/contestants/hawser.h"

namespace hawser::bench {

const std::vector<Contestant>& AllContestants() {
  static const auto* const contestants = new std::vector<Contestant>{
      {"hawser", "Hawser over gRPC; the transport's thread runs the callbacks", true, true, true,
       false, MakeHawserLeader, MakeHawserFollower},
      {"hawser_poll", "Hawser over gRPC; the member's thread runs the callbacks in Poll", true,
       true, true, false, MakeHawserPollLeader, MakeHawserPollFollower},
      {"hawser_rdma", "Hawser over RDMA; otherwise as hawser", true, false, true, true,
       MakeHawserRdmaLeader, MakeHawserRdmaFollower},
      {"hawser_zstd", "hawser with the option compression on", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower, /*needs_records=*/true},
      {"hawser_auto", "hawser with the option compression auto", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower, /*needs_records=*/true},
      {"tcp", "plain TCP and epoll, on a separate thread", true, true, true, false, MakeTcpLeader,
       MakeTcpFollower},
      {"tcp_poll", "plain TCP and epoll, on the member's thread", true, true, true, false,
       MakeTcpPollLeader, MakeTcpPollFollower},
      {"etcd", "tcp_poll with etcd's stream formats", true, false, true, false, MakeEtcdLeader,
       MakeEtcdFollower},
      {"libraft", "C-Raft's TCP transport and libuv, on the member's thread", true, false, false,
       false, MakeLibraftLeader, MakeLibraftFollower},
      {"grpc_batch", "gRPC stream with all ready raftpb messages in each write", false, false,
       false, false, MakeBatchLeader, MakeBatchFollower},
      {"grpc_sync", "gRPC stream of raftpb messages, synchronous API, one thread per stream", false,
       false, false, false, MakeSyncLeader, MakeSyncFollower},
      {"grpc_sync_hint", "grpc_sync with buffer_hint while more messages are ready", false, false,
       false, false, MakeSyncHintLeader, MakeSyncFollower},
      {"grpc_callback", "gRPC stream of raftpb messages, callback API", false, false, false, false,
       MakeCallbackLeader, MakeCallbackFollower},
      {"grpc_bytes", "gRPC stream of bytes, not encoded or copied, one completion queue", false,
       false, false, false, MakeByteLeader, MakeByteFollower},
  };
  return *contestants;
}

const Contestant* FindContestant(absl::string_view name) {
  for (const Contestant& contestant : AllContestants()) {
    if (contestant.name == name) return &contestant;
  }
  return nullptr;
}

}  // namespace hawser::bench
