#include <string>
#include <utility>
#include <vector>

#include "hawser/adapters/raft_network/raft_network.h"
#include "tests/costs/counting.h"
#include "tests/costs/member.h"
#include "tests/costs/port_message.h"

namespace lockstep {
namespace {

class NetworkMember : public Member {
 public:
  explicit NetworkMember(const hawser::Options& options)
      : id_(options.node_id),
        network_({[this](const PortMessage& message) { Step(message); }, [](uint64_t) {},
                  [](uint64_t, bool) {}, [] {}}) {
    const absl::Status status = network_.Start(options, {});
    Check(status.ok(), status.ToString());
  }

  std::string address() override { return network_.transport()->listen_address(); }

  void Connect(uint64_t peer, const std::string& address) override {
    const std::vector<std::string> addresses(address.empty() ? 0 : 1, address);
    Check(network_.transport()->AddPeer(peer, addresses).ok(), "AddPeer");
  }

  void Turn(bool counted) override {
    if (log.committed == 0 && log.sent == 0 && last_ == 0) {
      links = CountGrpcLinks(network_.transport());
    }
    const Counting counting(counted);
    network_.transport()->Poll(absl::InfinitePast());
    network_.Deliver();
    log.Fill([this](uint64_t to) { AddAppend(to); });
    network_.Send(std::move(ready_));
    ready_.clear();
    network_.transport()->Poll(absl::InfinitePast());
  }

 private:
  PortMessage& Add(hawser::MessageType type, uint64_t to, uint64_t index) {
    return ready_.emplace_back(MakePortMessage(type, id_, to, index));
  }

  void AddAppend(uint64_t to) {
    PortMessage& append = Add(hawser::MessageType::kApp, to, log.sent);
    append.log_term = 1;
    append.commit = log.committed;
    append.entries.reserve(log.batch);
    for (uint64_t i = 1; i <= log.batch; ++i) {
      append.entries.push_back({0, 1, log.sent + i, std::vector<uint8_t>(sizeof(kEntryData))});
    }
  }

  void Step(const PortMessage& message) {
    if (message.type != hawser::MessageType::kApp) return log.Commit(message.index);
    last_ = message.index + message.entries.size();
    Add(hawser::MessageType::kAppResp, message.from, last_);
  }

  const uint64_t id_;
  uint64_t last_ = 0;  // The index of a follower's last entry.
  std::vector<PortMessage> ready_;
  hawser::RaftNetwork<PortMessage> network_;
};

}  // namespace

std::unique_ptr<Member> MakeNetworkMember(const hawser::Options& options) {
  return std::make_unique<NetworkMember>(options);
}

}  // namespace lockstep
