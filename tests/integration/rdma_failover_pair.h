#ifndef HAWSER_TESTS_INTEGRATION_RDMA_FAILOVER_PAIR_H_
#define HAWSER_TESTS_INTEGRATION_RDMA_FAILOVER_PAIR_H_

// Runs two nodes under a steady load, with gRPC on one network and RDMA on another.

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>

#include "transport/transport.h"

namespace hawser {

// The times of events since the last ResetMarks, in nanoseconds of the steady clock. May be read at
// any time.
struct FailoverMarks {
  std::atomic<int64_t> detected_ns{0};   // When the first RDMA link closed, at either node.
  std::atomic<int64_t> resumed_ns{0};    // The first delivery after detected_ns.
  std::atomic<int64_t> delivered_ns{0};  // The last delivery.
  std::atomic<int64_t> blackout_ns{0};   // The longest time between two deliveries.
};

// Runs node 1, which sends appends at a steady rate, and node 2, which responds to each. gRPC uses
// the loopback device, RDMA the virtual wire of tools/rdma_vm. Snapshots are sent at 2 MiB/s.
//
// A process may have only one at a time, because it installs a log sink. Must be used on one
// thread; the load runs on its own thread. Invariant: appends arrive with increasing indices, each
// at most once (out_of_order() is 0).
class RdmaFailoverPair {
 public:
  // The ports of the virtual machine that the nodes use for RDMA.
  enum class Ports {
    kOne,          // Node 1 uses port 0, and node 2 port 1.
    kTwo,          // Node 1 uses the ports 0 and 2, and node 2 the ports 1 and 3.
    kTwoWithGrpc,  // Like kTwo, and gRPC uses the same ports instead of the loopback device.
  };
  explicit RdmaFailoverPair(uint32_t peer_silent_ms, Ports ports = Ports::kOne);
  ~RdmaFailoverPair();
  RdmaFailoverPair(const RdmaFailoverPair&) = delete;
  RdmaFailoverPair& operator=(const RdmaFailoverPair&) = delete;

  // Polls the sender's status until `done` returns true, and records the link states for seen().
  // Returns false on a timeout.
  bool Until(const std::function<bool(const PeerStatus&)>& done);
  bool UntilOn(LinkKind kind) {
    return Until([kind](const PeerStatus& status) { return status.link == kind; });
  }
  // Waits until `count` more appends have arrived. Returns false on a timeout.
  bool Delivers(uint64_t count);
  // Stops the load and waits until no message is queued or in flight. Returns false on a timeout.
  bool Quiesce();

  // Returns the sender's status of node 2, or an empty status if the sender was too busy to
  // respond.
  PeerStatus status() const {
    const TransportStatus status = sender_->Describe();
    return status.peers.empty() ? PeerStatus() : status.peers[0];
  }
  Transport* sender() { return sender_.get(); }
  Transport* receiver() { return receiver_.get(); }
  FailoverMarks* marks() { return &marks_; }
  void ResetMarks();

  // Returns the CRC-32C of the last snapshot that node 2 has received.
  uint32_t snapshot_checksum() const { return receiving_.snapshot_checksum.load(); }
  uint64_t accepted() const { return accepted_.load(); }
  uint64_t delivered() const { return receiving_.delivered.load(); }
  uint64_t missing() const { return receiving_.missing.load(); }  // Skipped indices.
  uint64_t out_of_order() const { return receiving_.out_of_order.load(); }
  uint64_t reported_lost() const { return sending_.reported_lost.load(); }
  // Returns all link states that Until has seen, for example "on_rdma: rdma is the better link
  // [rdma]".
  const std::set<std::string>& seen() const { return seen_; }

 private:
  class Sending : public RaftHandler {
   public:
    void OnMessage(NodeId, GroupId, const MessageView&, Lease) override {}
    void OnUnreachable(NodeId node, const LossReport& report) override;
    std::atomic<uint64_t> reported_lost{0};
  };
  class Receiving : public RaftHandler {
   public:
    explicit Receiving(FailoverMarks* marks) : marks_(marks) {}
    void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
    void OnUnreachable(NodeId, const LossReport&) override {}
    std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView&) override;
    Transport* transport = nullptr;
    std::atomic<uint32_t> snapshot_checksum{0};
    std::atomic<uint64_t> delivered{0};
    std::atomic<uint64_t> missing{0};
    std::atomic<uint64_t> out_of_order{0};

   private:
    FailoverMarks* const marks_;
    uint64_t next_ = 0;
  };

  void Load();

  FailoverMarks marks_;
  Sending sending_;
  Receiving receiving_{&marks_};
  std::unique_ptr<Transport> receiver_;
  std::unique_ptr<Transport> sender_;
  std::set<std::string> seen_;
  std::atomic<uint64_t> accepted_{0};
  std::atomic<bool> stop_{false};
  std::thread load_;
};

// Returns the time of the steady clock in nanoseconds.
int64_t SteadyNs();

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_RDMA_FAILOVER_PAIR_H_
