// Sends arbitrary CARRIED frames and notices of a carry-over to a node whose RDMA link works, has
// failed, or is being carried over. The node must keep its invariants, and recover afterwards.
//
// Each step consists of a byte that selects an action, a byte that is its argument, a byte with a
// length, and that many bytes.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/log.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

constexpr int kStepsMax = 32;

std::string RdmaOf(NodeId id) { return FakeAddress(id) + "/rdma"; }

// Records the id by which the nodes name their newest RDMA link.
struct LinkName : FakeFaults {
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override {
    Hello hello;
    if (way.from == RdmaOf(1) && FrameTypeOf(frame->data()) == FrameType::kHello &&
        DecodeHello(frame->substr(kFrameHeaderBytes), &hello) == CloseReason::kNone) {
      id = hello.link_id;
    }
    return {};
  }

  uint64_t id = 0;
};

class Run {
 public:
  Run() {
    cluster_.network.set_faults(&name_);
    a_ = cluster_.Add(FakeOptions(1), Parts());
    b_ = cluster_.Add(FakeOptions(2), Parts());
    HAWSER_CHECK(cluster_.Connect(a_, b_));
    HAWSER_CHECK(cluster_.RunUntil([this] { return a_->Describe(2).link == LinkKind::kRdma; }));
  }

  void Step(uint8_t action, uint8_t argument, absl::string_view bytes) {
    switch (action % 7) {
      case 0:
        return Forge(FrameType::kCarried, bytes);
      case 1:
        return Forge(FrameType::kCarried,
                     EncodeCarried({name_.id, static_cast<uint32_t>(bytes.size()), bytes}));
      case 2:
        return Forge(FrameType::kCarried, EncodeCarried({name_.id, 1u << argument % 32, bytes}));
      case 3: {
        const auto step = static_cast<CarryOverNotice::Step>(bytes.size() % 4);
        return Forge(FrameType::kControl,
                     EncodeCarryOver({name_.id, step, argument, false, std::string(bytes)}));
      }
      case 4:
        a_->Send(2, 0, TestAppend(argument, std::string(bytes)).view());
        b_->Send(1, 0, TestAppend(argument, std::string(bytes)).view());
        return;
      case 5:
        return cluster_.network.Cut(RdmaOf(1), RdmaOf(2), argument * kMs, 0, /*late=*/true);
      default:
        return cluster_.RunFor(argument % 32);
    }
  }

  void ExpectRecovery() {
    cluster_.RunFor(10);
    b_->raft.messages.clear();
    HAWSER_CHECK(cluster_.RunUntil(
        [this] {
          if (cluster_.now_ms() >= next_ms_) {
            next_ms_ = cluster_.now_ms() + 50;
            a_->Send(2, 0, TestMessage(MessageType::kHeartbeat));
          }
          return !b_->raft.messages.empty();
        },
        30000));
  }

 private:
  static FakeNodeParts Parts() {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    return parts;
  }

  // Sends a control frame from node 1 on gRPC, of which its other parts know nothing.
  void Forge(FrameType type, absl::string_view body) {
    Session* const grpc = a_->core().FindPeer(2)->grpc_link();
    if (grpc == nullptr || !grpc->attached()) return;
    grpc->frames().SendControl(type, body);
    grpc->frames().Flush();
  }

  LinkName name_;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  int64_t next_ms_ = 0;
};

void Fuzz(absl::string_view input) {
  SetLogSink([](const LogLine&) {});
  Run run;
  for (int step = 0; step < kStepsMax && input.size() >= 3; ++step) {
    const absl::string_view bytes = input.substr(3, static_cast<uint8_t>(input[2]));
    run.Step(static_cast<uint8_t>(input[0]), static_cast<uint8_t>(input[1]), bytes);
    input.remove_prefix(3 + bytes.size());
  }
  run.ExpectRecovery();
}

}  // namespace
}  // namespace hawser

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  hawser::Fuzz(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
