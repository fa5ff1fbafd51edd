// Tests two transports over real verbs: packets, registered memory, and descriptors.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/integration/rdma_fixture.h"
#include "tests/support/packet_capture.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// Returns a Hold that frees `buffer`, for one message.
Hold FreeWhenSent(PayloadPool* pool, char* buffer) {
  using Held = std::pair<PayloadPool*, char*>;
  return {[](void* argument) {
            const std::unique_ptr<Held> held(static_cast<Held*>(argument));
            held->first->Free(held->second);
          },
          new Held(pool, buffer)};
}

class RdmaPairTest : public RdmaFixture {
 protected:
  void Open(const Options& first, const Options& second) {
    RdmaFixture::Open(first, &raft_a_, second, &raft_b_);
  }
  void Open() { Open(OptionsOf(1), OptionsOf(2)); }
  // Sends `count` appends, with the payload sizes in `sizes` in turn.
  void SendAppends(int count, const std::vector<size_t>& sizes) {
    for (int i = 0; i < count; ++i) {
      const TestAppend append(sent_, std::string(sizes[sent_ % sizes.size()], 'x'));
      SendResult result;
      ASSERT_TRUE(WaitUntil([&] {
        result = a_->Send(2, 0, append.view());
        return result != SendResult::kQueueMessages && result != SendResult::kQueueBytes;
      }));
      ASSERT_EQ(result, SendResult::kAccepted) << i;
      ++sent_;
    }
  }
  void ExpectAllInOrder() {
    ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() >= sent_; },
                                kRdmaPatience))
        << raft_b_.MessageCount();
    const Recorded seen = raft_b_.Seen();
    ASSERT_EQ(seen.messages.size(), sent_);
    for (uint64_t i = 0; i < sent_; ++i) ASSERT_EQ(seen.messages[i].index, i);
    EXPECT_EQ(raft_a_.Seen().lost, 0u);
  }

  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  uint64_t sent_ = 0;
};

// Reads the packets on the wire. With MACs, the payload can be found in them.
TEST_F(RdmaPairTest, RdmaIsEncryptedByDefaultIfTlsIsUsed) {
  const TestCa ca;
  for (const RdmaSecurity security : {RdmaSecurity::kMac, RdmaSecurity::kUnset}) {
    Options options[] = {OptionsOf(1), OptionsOf(2)};
    for (Options& node : options) {
      node.allow_insecure_network = false;
      node.rdma_security = security;
      WriteCertificates(ca.IssueNode(node.node_id), "node" + std::to_string(node.node_id), &node);
    }
    PacketCapture capture("rdma0");
    Open(options[0], options[1]);
    SendAppends(100, {64, 5000, 20000});
    ExpectAllInOrder();
    EXPECT_EQ(OnlyPeer(a_.get()).link, LinkKind::kRdma);
    const std::vector<std::string> packets = capture.Take();
    const auto readable =
        std::count_if(packets.begin(), packets.end(), [](const std::string& packet) {
          return packet.find(std::string(16, 'x')) != std::string::npos;
        });
    EXPECT_GT(packets.size(), 200u);
    EXPECT_EQ(readable > 0, security == RdmaSecurity::kMac) << readable;
    a_.reset();
    b_.reset();
    sent_ = 0;
    raft_a_.Forget();
    raft_b_.Forget();
  }
}

// Reads the headers of RoCE packets.
TEST_F(RdmaPairTest, PacketsOfBothNodesHaveTrafficClass) {
  if (absl::NullSafeStringView(std::getenv("HAWSER_RDMA_DRIVER")) == "siw") {
    GTEST_SKIP() << "soft-iWARP ignores the traffic class";
  }
  constexpr uint32_t kClass = 106;
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  for (Options& node : options) node.rdma_traffic_class = kClass;
  PacketCapture capture("rdma0");
  Open(options[0], options[1]);
  SendAppends(100, {64});
  ExpectAllInOrder();
  int sent[2] = {};
  for (const std::string& packet : capture.Take()) {
    // The IP header begins after 14 bytes. Its second byte is the traffic class, and the address of
    // the sender ends with its 16th byte. RoCE has the UDP port 4791, which is 0x12B7.
    const bool marked = packet.size() > 42 && packet[15] == static_cast<char>(kClass);
    if (marked && packet.compare(36, 2, "\x12\xB7") == 0) ++sent[packet[29] - 1];
  }
  EXPECT_GE(sent[0], 5);
  EXPECT_GE(sent[1], 5);
}

// Sends from the payload pool and from registered memory of the application. RDMA links read both
// without a copy, so the test does not change the bytes until their Holds are released.
TEST_F(RdmaPairTest, PayloadIsSentWithoutCopy) {
  Open();
  PayloadPool* const pool = a_->payload_pool();
  std::string memory(1800000, '?');
  auto registration = a_->RegisterMemory(absl::MakeSpan(memory));
  ASSERT_TRUE(registration.ok()) << registration.status();
  EXPECT_TRUE((*registration)->registered());
  constexpr size_t kSizes[] = {100, 4096, 8100, 6000, 20000, 300000};
  HoldCounter holds;
  int held = 0;
  std::vector<std::string> expected;
  for (int i = 0; i < 180; ++i) {
    const size_t bytes = kSizes[i % 6];
    const bool from_pool = i % 5 != 0;
    // Each payload of a round has its own part of the registered memory. The parts are reused once
    // all Holds of the round are released.
    ASSERT_TRUE(i % 6 != 0 || WaitUntil([&] { return holds.released() == held; }));
    const absl::Span<char> buffer =
        from_pool ? pool->Allocate(bytes) : absl::MakeSpan(&memory[(i % 6) * 300000], bytes);
    const std::string data(bytes, static_cast<char>('a' + i % 26));
    data.copy(buffer.data(), bytes);
    expected.push_back(data);
    const TestAppend whole(sent_++);
    EntryView entry = whole.view().entries[0];
    entry.data = absl::string_view(buffer.data(), bytes);
    MessageView append = whole.view();
    append.entries = absl::MakeConstSpan(&entry, 1);
    held += from_pool ? 0 : 1;
    ASSERT_EQ(a_->Send(2, 0, append, from_pool ? FreeWhenSent(pool, buffer.data()) : holds.Next()),
              SendResult::kAccepted);
    // Switches links while payloads are in flight.
    ASSERT_TRUE(i != 90 || a_->PinLink(2, LinkKind::kGrpc).ok());
    ASSERT_TRUE(i != 120 || a_->PinLink(2, LinkKind::kRdma).ok());
  }
  ExpectAllInOrder();
  const Recorded seen = raft_b_.Seen();
  for (size_t i = 0; i < expected.size(); ++i) {
    ASSERT_EQ(seen.messages[i].data[0], expected[i]) << i;
  }
  EXPECT_TRUE(WaitUntil([&] { return holds.released() == held; }));
  EXPECT_EQ(OnlyPeer(a_.get()).disconnects, 0u);
  registration->reset();
  // Stops with bytes in flight. The pool checks that all its buffers are returned.
  const absl::Span<char> last = pool->Allocate(500000);
  MessageView append = TestMessage(MessageType::kApp);
  EntryView entry;
  entry.data = absl::string_view(last.data(), last.size());
  append.entries = absl::MakeConstSpan(&entry, 1);
  ASSERT_EQ(a_->Send(2, 0, append, FreeWhenSent(pool, last.data())), SendResult::kAccepted);
  a_->Stop(absl::ZeroDuration());
  a_.reset();
}

TEST_F(RdmaPairTest, TransportsCloseAllDescriptors) {
  // The libraries open descriptors at their first use and keep them.
  Open();
  a_.reset();
  b_.reset();
  const size_t before = OpenDescriptors();
  for (int i = 0; i < 5; ++i) {
    Open();
    a_.reset();
    b_.reset();
  }
  // gRPC closes its sockets some time after the end of the stream.
  EXPECT_TRUE(WaitUntil([&] { return OpenDescriptors() <= before; }))
      << before << " and now " << OpenDescriptors();
}

}  // namespace
}  // namespace hawser
