#include <string>
#include <utility>
#include <vector>

#include "hawser/adapters/raft_network/raft_groups.h"
#include "tests/costs/counting.h"
#include "tests/costs/member.h"
#include "tests/costs/port_message.h"

namespace lockstep {
namespace {

constexpr uint64_t kGroups = 1000;
// The member's one thread plays all of these in turn.
constexpr int kThreads = 2;

// The entries of `log` go to the groups in turn, each in an append of its own.
class GroupsMember : public Member {
 public:
  explicit GroupsMember(const hawser::Options& options)
      : id_(options.node_id), network_({kThreads}) {
    const absl::Status status = network_.Start(options, {});
    Check(status.ok(), status.ToString());
    for (uint64_t group = 0; group < kGroups; ++group) {
      Network::Raft raft = {[this, group](const PortMessage& message) { Step(group, message); },
                            [](uint64_t) {}, [](uint64_t, bool) {}, [] {}};
      Check(network_.AddGroup(group, group % kThreads, std::move(raft)).ok(), "AddGroup");
      network_.SetMembers(group, PortMessage::ConfState{{kLeader, kFollowers[0], kFollowers[1]}},
                          /*index=*/0);
    }
  }

  std::string address() override { return network_.transport()->listen_address(); }

  void Connect(uint64_t peer, const std::string& address) override {
    const std::vector<std::string> addresses(address.empty() ? 0 : 1, address);
    Check(network_.transport()->AddPeer(peer, addresses).ok(), "AddPeer");
  }

  void Turn(bool counted) override {
    if (!has_sent_) links = CountGrpcLinks(network_.transport());
    const Counting counting(counted);
    network_.transport()->Poll(absl::InfinitePast());
    for (int thread = 0; thread < kThreads; ++thread) network_.Deliver(thread);
    log.Fill([this](uint64_t to) { AddAppend(to); });
    for (Readies& readies : readies_) {
      network_.SendBatch(std::move(readies));
      readies.clear();
    }
    network_.transport()->Poll(absl::InfinitePast());
  }

  uint64_t CountBundles() override {
    uint64_t bundles = 0;
    for (const hawser::PeerStatus& peer : network_.transport()->Describe().peers) {
      const hawser::CodecTally& sent = peer.codec_sent[static_cast<int>(hawser::kBundleType)];
      bundles += sent.predicted + sent.missed;
    }
    return bundles;
  }

 private:
  using Network = hawser::RaftGroups<PortMessage>;
  using Readies = std::vector<std::pair<uint64_t, std::vector<PortMessage>>>;

  PortMessage& Add(uint64_t group, hawser::MessageType type, uint64_t to, uint64_t index) {
    has_sent_ = true;
    Readies& readies = readies_[group % kThreads];
    if (readies.empty() || readies.back().first != group) {
      readies.emplace_back(group, 0).second.reserve(std::size(kFollowers));
    }
    return readies.back().second.emplace_back(MakePortMessage(type, id_, to, index));
  }

  void AddAppend(uint64_t to) {
    const uint64_t index = log.sent / kGroups;
    PortMessage& append = Add(log.sent % kGroups, hawser::MessageType::kApp, to, index);
    append.log_term = 1;
    append.commit = index;
    append.entries.push_back({0, 1, index + 1, std::vector<uint8_t>(sizeof(kEntryData))});
  }

  void Step(uint64_t group, const PortMessage& message) {
    if (message.type == hawser::MessageType::kApp) {
      Add(group, hawser::MessageType::kAppResp, message.from, message.index + 1);
    } else {
      log.Commit((message.index - 1) * kGroups + group + 1);
    }
  }

  const uint64_t id_;
  bool has_sent_ = false;
  Readies readies_[kThreads];
  Network network_;
};

}  // namespace

std::unique_ptr<Member> MakeGroupsMember(const hawser::Options& options) {
  return std::make_unique<GroupsMember>(options);
}

}  // namespace lockstep
