#include "bench/replication/contestants.h"

#include "absl/strings/str_cat.h"
#include "bench/baselines/library_contestants.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/contestants/hawser.h"

namespace hawser::bench {
namespace {

std::vector<Contestant> ListContestants() {
  std::vector<Contestant> contestants = {
      {"hawser", "Hawser over gRPC; the transport's thread runs the callbacks", true, true, true,
       false, MakeHawserLeader, MakeHawserFollower},
      {"hawser_poll", "Hawser over gRPC; the member's thread runs the callbacks in Poll", true,
       true, true, false, MakeHawserPollLeader, MakeHawserPollFollower},
      {"hawser_rdma", "Hawser over RDMA; otherwise as hawser", true, true, true, true,
       MakeHawserRdmaLeader, MakeHawserRdmaFollower},
      {"hawser_thread", "hawser, whose callbacks pass the messages to a thread of the Raft", false,
       true, true, false, MakeHawserLeader, MakeHawserFollower},
      {"hawser_rdma_thread", "Hawser over RDMA; otherwise as hawser_thread", false, true, true,
       true, MakeHawserRdmaLeader, MakeHawserRdmaFollower},
      {"hawser_shared", "hawser_thread, whose Raft waits in Poll (LoopMode::kShared)", false, true,
       true, false, MakeHawserLeader, MakeHawserFollower},
      {"hawser_rdma_shared", "Hawser over RDMA; otherwise as hawser_shared", false, true, true,
       true, MakeHawserRdmaLeader, MakeHawserRdmaFollower},
      {"hawser_network", "a Ready loop over RaftNetwork or RaftGroups, and gRPC", false, true, true,
       false, MakeReadyLeader<MakeHawserNetwork>, MakeReadyFollower<MakeHawserNetwork>},
      {"hawser_rdma_network", "Hawser over RDMA; otherwise as hawser_network", false, true, true,
       true, MakeReadyLeader<MakeHawserRdmaNetwork>, MakeReadyFollower<MakeHawserRdmaNetwork>},
      {"hawser_merged", "hawser with the option merge_runs", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower},
      {"hawser_zstd", "hawser with the option compression on", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower, /*needs_records=*/true},
      {"hawser_auto", "hawser with the option compression auto", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower, /*needs_records=*/true},
      {"hawser_stream", "hawser with the option compression stream", true, true, true, false,
       MakeHawserLeader, MakeHawserFollower, /*needs_records=*/true},
      {"tcp", "plain TCP and epoll, on a separate thread", true, true, true, false, MakeTcpLeader,
       MakeTcpFollower},
      {"tcp_poll", "plain TCP and epoll, on the member's thread", true, true, true, false,
       MakeTcpPollLeader, MakeTcpPollFollower},
      {"tcp_merged", "tcp, whose followers handle all appends that have arrived as one", true, true,
       true, false, MakeTcpLeader, MakeTcpFollower},
      {"tcp_network", "the Ready loop of hawser_network over plain TCP", false, true, true, false,
       MakeReadyLeader<MakeTcpNetwork>, MakeReadyFollower<MakeTcpNetwork>},
      {"tcp_merged_network", "tcp_network, which merges consecutive appends and responses", false,
       true, true, false, MakeReadyLeader<MakeTcpNetwork>, MakeReadyFollower<MakeTcpNetwork>},
      {"tcp_short", "tcp_poll with varints in its headers", true, false, true, false,
       MakeTcpShortLeader, MakeTcpShortFollower},
      {"etcd", "tcp_poll with etcd's stream formats", true, false, true, false, MakeEtcdLeader,
       MakeEtcdFollower},
  };
  for (const Contestant& contestant : LibraryContestants()) contestants.push_back(contestant);
  return contestants;
}

}  // namespace

const std::vector<Contestant>& AllContestants() {
  static const auto* const contestants = new std::vector<Contestant>(ListContestants());
  return *contestants;
}

std::string ContestantsHelp() {
  std::string text = "contestants to run; default: all that can run here. This build has:";
  for (const Contestant& each : AllContestants()) {
    absl::StrAppend(&text, "\n", each.name, ": ", each.description, ".");
  }
  return text;
}

const Contestant* FindContestant(absl::string_view name) {
  for (const Contestant& contestant : AllContestants()) {
    if (contestant.name == name) return &contestant;
  }
  return nullptr;
}

}  // namespace hawser::bench
