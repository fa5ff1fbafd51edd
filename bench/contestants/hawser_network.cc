// The networks of contestants hawser_network and hawser_rdma_network.

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_groups.h"
#include "adapters/raft_network/raft_network.h"
#include "bench/contestants/hawser.h"
#include "bench/contestants/hawser_node.h"
#include "bench/support/clock.h"

namespace hawser::bench {
namespace {

// Returns the callbacks of a group, which belongs to `thread`.
RaftCallbacks<raftpb::Message> CallbacksOf(const Setup& setup, int thread, int group,
                                           const ReadyNetwork::Step* step, const FailFn* fail) {
  return {[step, group, thread](raftpb::Message&& message) { (*step)(thread, group, message); },
          [leads = setup.node() == kLeaderNode, fail](uint64_t node) {
            // The leader stops first, so a follower expects the loss of its connection.
            if (leads) (*fail)(absl::StrCat("follower ", node, " is unreachable"));
          },
          [](uint64_t, bool) {}, [] {}};
}

std::chrono::nanoseconds PatienceUntil(int64_t deadline_ns) {
  if (deadline_ns == ReadyNetwork::kNoDeadline) return std::chrono::seconds(1);
  return std::chrono::nanoseconds(deadline_ns - NowNs());
}

// Connects the transport that a derived class owns.
class HawserNetwork : public ReadyNetwork {
 public:
  HawserNetwork(const Setup& setup, LinkKind link, Step step, FailFn fail)
      : step_(std::move(step)),
        fail_(std::move(fail)),
        node_(setup, ThreadsOf(setup.workload()) == 1 ? LoopMode::kShared : LoopMode::kThread,
              link) {}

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

 protected:
  virtual absl::StatusOr<Transport*> StartTransport(Options options) = 0;

  const Step step_;
  const FailFn fail_;
  HawserNode node_;  // The destructor of a derived class must call Detach.

 private:
  absl::StatusOr<int> Start() {
    node_.StopLogging();
    absl::StatusOr<Options> options = node_.MakeOptions();
    if (!options.ok()) return options.status();
    const absl::StatusOr<Transport*> transport = StartTransport(*std::move(options));
    if (!transport.ok()) return transport.status();
    return node_.Attach(*transport);
  }
};

class OneGroupNetwork : public HawserNetwork {
 public:
  OneGroupNetwork(const Setup& setup, LinkKind link, Step step, FailFn fail)
      : HawserNetwork(setup, link, std::move(step), std::move(fail)),
        network_(CallbacksOf(setup, /*thread=*/0, /*group=*/0, &step_, &fail_)) {}
  ~OneGroupNetwork() override { node_.Detach(); }

  void Send(int /*thread*/, absl::Span<Ready> readies) override {
    network_.Send(std::move(readies.front().second));
  }
  void Deliver(int /*thread*/, int64_t deadline_ns) override {
    network_.Deliver(PatienceUntil(deadline_ns));
  }
  void Wake(int /*thread*/) override { network_.Wake(); }

 private:
  absl::StatusOr<Transport*> StartTransport(Options options) override {
    if (absl::Status status = network_.Start(std::move(options), {}); !status.ok()) return status;
    return network_.transport();
  }

  RaftNetwork<raftpb::Message> network_;
};

class ManyGroupsNetwork : public HawserNetwork {
 public:
  ManyGroupsNetwork(const Setup& setup, LinkKind link, Step step, FailFn fail)
      : HawserNetwork(setup, link, std::move(step), std::move(fail)),
        setup_(setup),
        network_({ThreadsOf(setup.workload())}) {}
  ~ManyGroupsNetwork() override { node_.Detach(); }

  void Send(int /*thread*/, absl::Span<Ready> readies) override {
    network_.SendBatch(absl::MakeSpan(readies));  // An rvalue lets SendBatch move the messages.
  }
  void Deliver(int thread, int64_t deadline_ns) override {
    network_.Deliver(thread, PatienceUntil(deadline_ns));
  }
  void Wake(int thread) override { network_.Wake(thread); }

 private:
  absl::StatusOr<Transport*> StartTransport(Options options) override {
    const Workload& workload = setup_.workload();
    raftpb::ConfState members;
    members.add_voters(kLeaderNode);
    for (int i = 0; i < workload.followers(); ++i) members.add_voters(FollowerNode(i));
    absl::Status status = network_.Start(std::move(options), {});
    for (int group = 0; group < workload.groups() && status.ok(); ++group) {
      const int thread = group % ThreadsOf(workload);
      status = network_.AddGroup(group, thread, CallbacksOf(setup_, thread, group, &step_, &fail_));
      network_.SetMembers(group, members, /*index=*/0);
    }
    if (!status.ok()) return status;
    return network_.transport();
  }

  const Setup setup_;
  RaftGroups<raftpb::Message> network_;
};

std::unique_ptr<ReadyNetwork> MakeNetworkOn(LinkKind link, const Setup& setup,
                                            ReadyNetwork::Step step, FailFn fail) {
  if (setup.workload().groups() == 1) {
    return std::make_unique<OneGroupNetwork>(setup, link, std::move(step), std::move(fail));
  }
  return std::make_unique<ManyGroupsNetwork>(setup, link, std::move(step), std::move(fail));
}

}  // namespace

std::unique_ptr<ReadyNetwork> MakeHawserNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                FailFn fail) {
  return MakeNetworkOn(LinkKind::kGrpc, setup, std::move(step), std::move(fail));
}

std::unique_ptr<ReadyNetwork> MakeHawserRdmaNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                    FailFn fail) {
  return MakeNetworkOn(LinkKind::kRdma, setup, std::move(step), std::move(fail));
}

}  // namespace hawser::bench
