// Measures what the protection of frames costs on RDMA links, without the NIC. Prints the times,
// and limits the instructions that do not depend on the processor. Needs an optimized build: bazel
// test --config=opt --test_output=all //tests/transport/link/rdma:rdma_security_cost_test

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <vector>

#include "base/monotonic.h"
#include "tests/support/instruction_counter.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

constexpr int kTogether = 4;  // The number of frames that are sent with one flush.
constexpr int kRounds = 101;
constexpr size_t kFrameSizes[] = {64, 1024, 8176};

int64_t nic_ns = 0;  // The time that was spent in the simulated NICs.

void CountNicTime(bool inside) { nic_ns += inside ? -MonotonicNs() : MonotonicNs(); }

// A link on which frames of one size are sent.
class MeasuredLink {
 public:
  MeasuredLink(RdmaSecurity security, size_t bytes) : bytes_(bytes) {
    pair_.a.options.rdma_security = security;
    pair_.Open();
    EXPECT_TRUE(pair_.Connect());
    pair_.b.user.keep_bytes = false;
    pair_.a.Send(TestFrame(FrameType::kHello, "hello"));
    for (int i = 0; i < 100; ++i) Exchange();
  }

  void Send() {
    FrameHeader header;
    header.type = FrameType::kData;
    for (int i = 0; i < kTogether; ++i) {
      const FrameBuffer frame = pair_.a.user.link->Allocate(bytes_);
      EncodeFrameHeader(header, frame.data);
      pair_.a.user.link->Send(frame, bytes_);
    }
    pair_.a.user.link->Flush();
  }
  void Receive() { pair_.b.provider->PollOnce(pair_.fabric.now_ns()); }
  // Lets the frames arrive at the receiver, or their acknowledgements at the sender.
  void Travel() { pair_.fabric.RunFor(5000); }
  void Exchange() {
    Send();
    Travel();
    Receive();
    Travel();
    pair_.a.provider->PollOnce(pair_.fabric.now_ns());
  }
  void MeasureTimes() {
    send_ns_.push_back(TimeOf([this] { Send(); }));
    Travel();
    receive_ns_.push_back(TimeOf([this] { Receive(); }));
    Travel();
    pair_.a.provider->PollOnce(pair_.fabric.now_ns());
  }
  // Returns the number of instructions for sending and for receiving a frame, or negative numbers
  // if they cannot be counted.
  std::array<double, 2> CountBoth() {
    pair_.a.nic->inside = pair_.b.nic->inside = PauseCountingIf;
    const int64_t send = CountInstructions([this] { Send(); });
    Send();
    Travel();
    const int64_t receive = CountInstructions([this] { Receive(); });
    return {static_cast<double>(send) / kTogether, static_cast<double>(receive) / kTogether};
  }
  double send_ns() { return Median(&send_ns_); }
  double receive_ns() { return Median(&receive_ns_); }
  uint64_t received() const { return pair_.b.user.frames_seen; }

 private:
  int64_t TimeOf(const std::function<void()>& work) {
    pair_.a.nic->inside = pair_.b.nic->inside = CountNicTime;
    nic_ns = 0;
    const int64_t began_ns = MonotonicNs();
    work();
    const int64_t took_ns = MonotonicNs() - began_ns - nic_ns;
    pair_.a.nic->inside = pair_.b.nic->inside = nullptr;
    return took_ns;
  }
  static double Median(std::vector<int64_t>* times) {
    const auto middle = times->begin() + static_cast<ptrdiff_t>(times->size() / 2);
    std::nth_element(times->begin(), middle, times->end());
    return static_cast<double>(*middle) / kTogether;
  }

  const size_t bytes_;
  RdmaPair pair_;
  std::vector<int64_t> send_ns_;
  std::vector<int64_t> receive_ns_;
};

TEST(RdmaSecurityCostTest, UnprotectedFrameStaysWithinInstructionLimit) {
  if (!InstructionsMatter()) GTEST_SKIP() << "only with --config=opt";
  if (CountInstructions([] {}) < 0) GTEST_SKIP() << "cannot count instructions on this machine";
  for (const size_t bytes : kFrameSizes) {
    const auto [send, receive] = MeasuredLink(RdmaSecurity::kTrustFabric, bytes).CountBoth();
    EXPECT_GT(std::min(send, receive), 0) << bytes;
    EXPECT_LE(send, 300) << bytes;
    EXPECT_LE(receive, 250) << bytes;
  }
}

TEST(RdmaSecurityCostTest, TimedFramesArriveWithEachProtection) {
  const std::pair<const char*, RdmaSecurity> kinds[] = {
      {"trust_fabric", RdmaSecurity::kTrustFabric},
      {"mac", RdmaSecurity::kMac},
      {"aead", RdmaSecurity::kAead}};
  std::printf("| frame | rdma_security | send ns | receive ns |\n|--:|---|--:|--:|\n");
  for (const size_t bytes : kFrameSizes) {
    std::vector<std::unique_ptr<MeasuredLink>> links;
    for (const auto& kind : kinds) {
      links.push_back(std::make_unique<MeasuredLink>(kind.second, bytes));
    }
    for (int i = 0; i < kRounds; ++i) {
      for (const auto& link : links) link->MeasureTimes();
    }
    for (size_t i = 0; i < links.size(); ++i) {
      std::printf("| %zu | %s | %.0f | %.0f |\n", bytes, kinds[i].first, links[i]->send_ns(),
                  links[i]->receive_ns());
      EXPECT_EQ(links[i]->received(), 1u + (100 + kRounds) * kTogether);
    }
  }
}

}  // namespace
}  // namespace hawser
