// Runs a leader and two followers in turns, and has callgrind write the costs of each case:
//
//     lockstep VARIANT
//
// The variants tls and card_tls need a directory for each member, named by its id, with cert.pem,
// key.pem and ca.pem. The variants that begin with card need the card in shared memory.

#include <unistd.h>
#include <valgrind/callgrind.h>

#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/costs/counting.h"
#include "tests/costs/member.h"

namespace lockstep {
namespace {

constexpr int kWarmRounds = 64;

std::unique_ptr<Member> MakeMember(const std::string& variant, uint64_t id) {
  if (variant == "c") return MakeCMember(id, Receiver::kBorrow);
  if (variant == "c_turn") return MakeCMember(id, Receiver::kTurn);
  hawser::Options options;
  options.node_id = id;
  options.cluster_id = "situations";  // The certificates have this name.
  options.loop_mode = hawser::LoopMode::kPoll;
  options.link_policy = hawser::LinkPolicy::kGrpc;
  if (variant == "network") return MakeNetworkMember(options);
  if (variant == "groups") return MakeGroupsMember(options);
  const bool other_thread = variant == "other_thread" || variant == "card_thread";
  if (variant == "thread" || other_thread) {
    options.loop_mode = hawser::LoopMode::kThread;
    options.tuning.rdma_spin_us_max = 0;  // Polling would not end while the clock stands still.
  }
  const bool shared = variant == "shared" || variant == "card_shared";
  if (shared) options.loop_mode = hawser::LoopMode::kShared;
  if (variant == "tls" || variant == "card_tls") {
    options.tls_certificate_file = absl::StrCat(id, "/cert.pem");
    options.tls_key_file = absl::StrCat(id, "/key.pem");
    options.tls_ca_file = absl::StrCat(id, "/ca.pem");
  }
  if (absl::StartsWith(variant, "card")) {
    options.link_policy = hawser::LinkPolicy::kRdma;
    options.rdma_listen_address = "192.0.2.1:0";  // Exists only on the card (tools/card/card.h).
    options.allow_insecure_network = variant != "card_tls";
  } else {
    Check(variant == "c++" || variant == "tls" || options.loop_mode != hawser::LoopMode::kPoll,
          "unknown variant " + variant);
  }
  return MakeCppMember(options, other_thread || shared ? Sender::kOther : Sender::kLoop);
}

// Three connected members. They are never stopped, because a stop waits for the clock.
class Cluster {
 public:
  explicit Cluster(const std::string& variant) : leader_(MakeMember(variant, kLeader).release()) {
    for (const uint64_t id : kFollowers) {
      Member* const follower = MakeMember(variant, id).release();
      follower->Connect(kLeader, "");
      leader_->Connect(id, follower->address());
      members_.push_back(follower);
    }
    members_.push_back(leader_);
    AwaitLinks();
  }

  // Counts the costs of `depth` entries in flight, in appends of `batch` entries.
  void Count(const std::string& variant, uint64_t depth, uint64_t batch) {
    leader_->log.depth = depth;
    leader_->log.batch = batch;
    Run(kWarmRounds, nullptr);
    const int rounds = depth == 1 ? 256 : 32;
    CALLGRIND_START_INSTRUMENTATION;
    for (Member* const counted : {leader_, members_.front()}) {
      const uint64_t before = leader_->log.committed;
      const uint64_t bundles_before = counted->CountBundles();
      Run(rounds, counted);
      const uint64_t bundles = counted->CountBundles() - bundles_before;
      Check(variant != "groups" || bundles >= static_cast<uint64_t>(rounds),
            "groups: there were fewer bundles than turns");
      const uint64_t entries = leader_->log.committed - before;
      Check(entries == rounds * depth, variant + ": the members were not in step");
      const std::string name = absl::StrCat(variant, "/", depth / batch, "x", batch, "/",
                                            counted == leader_ ? "leader " : "follower ", entries,
                                            " ", TakeClockReads());
      CALLGRIND_DUMP_STATS_AT(name.c_str());
    }
    CALLGRIND_STOP_INSTRUMENTATION;
  }

 private:
  void Run(int rounds, const Member* counted) {
    for (int round = 0; round < rounds; ++round) {
      for (Member* const member : members_) member->Turn(member == counted);
    }
  }

  void AwaitLinks() {
    for (int calm_rounds = 0; calm_rounds < 10;) {
      Run(1, nullptr);
      int links = 0;
      for (const Member* const member : members_) links += member->links;
      if (links == 4) {
        ++calm_rounds;
      } else {
        AdvanceClock(100'000);
      }
      usleep(1000);
    }
  }

  Member* const leader_;
  std::vector<Member*> members_;  // The followers, and then the leader.
};

}  // namespace
}  // namespace lockstep

int main(int argc, char** argv) {
  alarm(500);
  std::thread(pause).detach();  // With one thread, libc would leave out its atomic instructions.
  lockstep::Check(argc == 2, "the argument is the name of a variant");
  lockstep::Cluster cluster(argv[1]);
  const auto count = [&] {
    if (std::string(argv[1]) == "groups") return cluster.Count(argv[1], 256, 1);
    for (const auto& [depth, batch] : {std::pair{1, 1}, {256, 1}, {256, 16}}) {
      cluster.Count(argv[1], depth, batch);
    }
  };
  // A poller reads its priority in every 256th call. Those of a new thread are always the same.
  absl::EndsWith(argv[1], "shared") ? std::thread(count).join() : count();
  _exit(0);
}
