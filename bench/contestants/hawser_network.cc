// The network of contestants hawser_network and hawser_rdma_network.

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_network.h"
#include "bench/contestants/hawser.h"
#include "bench/contestants/hawser_node.h"
#include "bench/support/clock.h"

namespace hawser::bench {
namespace {

class HawserNetwork : public ReadyNetwork {
 public:
  HawserNetwork(const Setup& setup, LinkKind link, Step step, FailFn fail)
      : network_({std::move(step),
                  [leads = setup.node() == kLeaderNode, fail = std::move(fail)](uint64_t node) {
                    // The leader stops first, so a follower expects the loss of its connection.
                    if (leads) fail(absl::StrCat("follower ", node, " is unreachable"));
                  },
                  [](uint64_t, bool) {}, [] {}}),
        node_(setup, LoopMode::kShared, link) {}

  absl::Status Connect(const std::vector<std::string>& followers) override {
    absl::Status status = Start().status();
    NodeId follower = FollowerNode(0);
    for (const std::string& address : followers) {
      if (status.ok()) status = node_.AddPeer(follower++, {address});
    }
    return status.ok() ? node_.WaitForLinks() : status;
  }

  absl::StatusOr<int> Listen(const std::string& /*host*/) override {
    absl::StatusOr<int> port = Start();
    if (!port.ok()) return port;
    // The leader has no address here, because it dials.
    if (absl::Status added = node_.AddPeer(kLeaderNode, {}); !added.ok()) return added;
    return port;
  }

  std::string TakeDeparture() override { return node_.TakeDeparture(); }

  void Send(std::vector<raftpb::Message>* messages) override {
    network_.Send(std::move(*messages));
  }

  void Deliver(int64_t deadline_ns) override {
    network_.Deliver(deadline_ns == kNoDeadline ? std::chrono::seconds(1)
                                                : std::chrono::nanoseconds(deadline_ns - NowNs()));
  }

  void Wake() override { network_.Wake(); }

 private:
  absl::StatusOr<int> Start() {
    node_.StopLogging();
    absl::StatusOr<Options> options = node_.MakeOptions();
    if (!options.ok()) return options.status();
    if (absl::Status status = network_.Start(*std::move(options), {}); !status.ok()) return status;
    return node_.Attach(network_.transport());
  }

  RaftNetwork<raftpb::Message> network_;
  HawserNode node_;  // Stops the transport before the network is destroyed.
};

}  // namespace

std::unique_ptr<ReadyNetwork> MakeHawserNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                FailFn fail) {
  return std::make_unique<HawserNetwork>(setup, LinkKind::kGrpc, std::move(step), std::move(fail));
}

std::unique_ptr<ReadyNetwork> MakeHawserRdmaNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                    FailFn fail) {
  return std::make_unique<HawserNetwork>(setup, LinkKind::kRdma, std::move(step), std::move(fail));
}

}  // namespace hawser::bench
