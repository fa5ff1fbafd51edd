// Limits how many instructions a message over RDMA takes, without the NIC's driver. Needs an
// optimized build: bazel test --config=opt //tests/transport/link/rdma:rdma_instructions_test

#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <vector>

#include "tests/support/instruction_counter.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

// Provides appends with one entry of 64 bytes.
class Appends {
 public:
  explicit Appends(uint64_t count) : entries_(count), messages_(count) {
    for (uint64_t i = 0; i < count; ++i) {
      entries_[i].term = 7;
      entries_[i].index = i + 1;
      entries_[i].data = data_;
      messages_[i] = TestMessage(MessageType::kApp);
      messages_[i].log_term = 7;
      messages_[i].index = messages_[i].commit = i;
      messages_[i].entries = absl::MakeConstSpan(&entries_[i], 1);
    }
  }
  const MessageView& Next() { return messages_[next_++]; }

 private:
  const std::string data_ = std::string(64, 'x');
  std::vector<EntryView> entries_;
  std::vector<MessageView> messages_;
  size_t next_ = 0;
};

// The number of instructions per message.
struct Counts {
  double accept = 0;   // Send, which encodes the message into a frame.
  double send = 0;     // Completing the frame and posting it.
  double receive = 0;  // Polling, decoding, and the handler.
};

class RdmaInstructionsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!InstructionsMatter()) GTEST_SKIP() << "only with --config=opt";
    if (CountInstructions([] {}) < 0) GTEST_SKIP() << "cannot count instructions here";
    for (int i = 0; i < 4000; ++i) {
      for (int j = 0; j < 1 + i % 16; ++j) nodes_.a.Send(appends_.Next());
      nodes_.Turns();
      nodes_.b.Send(response_);
      nodes_.Turns();
    }
    // Lets the queues grow to the size that the measurement needs.
    for (int i = 0; i < 32; ++i) {
      Accept(16);
      nodes_.a.Turn();
    }
    for (int i = 0; i < 8; ++i) nodes_.Turns();
  }
  void SkipNics(bool skip) {
    nodes_.a.nic->inside = nodes_.b.nic->inside = skip ? PauseCountingIf : nullptr;
  }
  void Accept(int together) {
    for (int i = 0; i < together; ++i) nodes_.a.Send(appends_.Next());
  }

  // Counts the instructions of `turns` turns of the event loop that send `together` messages each.
  // Subtracts the instructions of idle turns.
  Counts Counted(int together, int turns) {
    const int messages = together * turns;
    const auto each = [messages](int64_t instructions) {
      return static_cast<double>(instructions) / messages;
    };
    SkipNics(true);
    const auto idle = [&](RdmaNode* node) {
      return CountInstructions([node, turns] {
        for (int i = 0; i < turns; ++i) node->Turn();
      });
    };
    Counts counts;
    counts.accept = each(CountInstructions([&] { Accept(together); }) * turns);
    const int64_t sent = CountInstructions([&] {
      for (int i = 0; i < turns; ++i) {
        PauseCounting();
        Accept(together);
        ResumeCounting();
        nodes_.a.Turn();
      }
    });
    counts.send = each(sent - idle(&nodes_.a));
    const int64_t received = CountInstructions([&] {
      for (int i = 0; i < turns; ++i) {
        PauseCounting();
        SkipNics(false);
        Accept(together);
        nodes_.a.Turn();
        nodes_.fabric.RunFor(5000);
        SkipNics(true);
        ResumeCounting();
        nodes_.b.Turn();
      }
    });
    counts.receive = each(received - idle(&nodes_.b));
    return counts;
  }

  RdmaNodes nodes_;
  Appends appends_{40000};
  const MessageView response_ = TestMessage(MessageType::kAppResp);
};

// The limits are slightly above the last measured values.
TEST_F(RdmaInstructionsTest, AppendOf64BytesStaysWithinInstructionLimit) {
  for (const int together : {1, 16}) {
    const Counts counts = Counted(together, /*turns=*/together == 1 ? 16 : 4);
    std::printf("%d messages a turn; instructions each: accept %.0f, send %.0f, receive %.0f\n",
                together, counts.accept, counts.send, counts.receive);
    if (together == 1) continue;
    EXPECT_LE(counts.accept, 430);
    EXPECT_LE(counts.send, 57);
    EXPECT_LE(counts.receive, 233);
  }
}

}  // namespace
}  // namespace hawser
