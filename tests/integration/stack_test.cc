// Tests how much of its caller's stack Send needs. Coroutines have small stacks.

#include <gtest/gtest.h>
#include <ucontext.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "tests/integration/tested_link.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

// Runs `function` on a stack of its own, and returns how much of that it has used.
size_t StackBytesOf(const std::function<void()>& function) {
  constexpr char kUnused = 0x5a;
  static const std::function<void()>* running;
  running = &function;
  std::vector<char> stack(256 * 1024, kUnused);
  ucontext_t outer;
  ucontext_t inner;
  getcontext(&inner);
  inner.uc_stack = {stack.data(), 0, stack.size()};
  inner.uc_link = &outer;
  makecontext(
      &inner, [] { (*running)(); }, 0);
  swapcontext(&outer, &inner);
  return stack.end() -
         std::find_if(stack.begin(), stack.end(), [](char c) { return c != kUnused; });
}

// The parameters are whether the nodes use TLS, their compression, and their event loop.
class StackTest : public ::testing::TestWithParam<std::tuple<bool, Compression, LoopMode>> {
 protected:
  std::unique_ptr<Transport> Create(NodeId id, RaftHandler* raft, LoopMode mode) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.compression = std::get<1>(GetParam());
    options.loop_mode = mode;
    if (std::get<0>(GetParam())) WriteCertificates(ca_.IssueNode(id), std::to_string(id), &options);
    return Transport::Create(OnlyTestedLink(options), raft).value();
  }

  bool RunUntil(const std::function<bool()>& done) {
    return WaitUntil([&] {
      const bool polls = std::get<2>(GetParam()) == LoopMode::kPoll;
      for (int i = 0; polls && i < 20; ++i) a_->Poll(absl::InfinitePast());
      return done();
    });
  }

  // Returns the most stack that Send has used for `message`.
  size_t Measure(const MessageView& message, Hold hold) {
    size_t most = 0;
    for (int i = 0; i < 8; ++i) {
      const size_t before = raft_b_.MessageCount();
      SendResult result = SendResult::kAccepted;
      const size_t bytes = StackBytesOf([&] { result = a_->Send(2, 0, message, hold); });
      EXPECT_EQ(result, SendResult::kAccepted);
      EXPECT_TRUE(RunUntil([&] { return raft_b_.MessageCount() > before; }));
      // The dynamic linker needs stack for the first call of each function.
      if (i > 2) most = std::max(most, bytes);
    }
    return most;
  }

  const TestCa ca_;
  const std::string data_ = std::string(300000, 'x');
  TestedLinkRaft raft_a_;
  TestedLinkRaft raft_b_;
  const std::unique_ptr<Transport> a_ = Create(1, &raft_a_, std::get<2>(GetParam()));
  const std::unique_ptr<Transport> b_ = Create(2, &raft_b_, LoopMode::kThread);
};

TEST_P(StackTest, SendNeedsLittleStack) {
  // With TLS, most of the stack is that of OpenSSL.
  const size_t bytes_max = std::get<0>(GetParam()) ? 8000 : 6000;
  ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok() && b_->AddPeer(1, {}).ok());
  ASSERT_TRUE(b_->Start().ok() && a_->Start().ok());
  ASSERT_TRUE(RunUntil([&] { return SendsOnTestedLink(a_.get()); }));
  EXPECT_LE(Measure(TestMessage(MessageType::kHeartbeat), Hold()), bytes_max);
  for (const size_t bytes : {64, 3000, 20000, 300000}) {
    EntryView entry;
    entry.data = absl::string_view(data_).substr(0, bytes);
    MessageView append = TestMessage(MessageType::kApp);
    append.entries = absl::MakeConstSpan(&entry, 1);
    EXPECT_LE(Measure(append, Hold()), bytes_max) << bytes;
    EXPECT_LE(Measure(append, {[](void*) {}, nullptr}), bytes_max) << bytes << " with a Hold";
  }
}

INSTANTIATE_TEST_SUITE_P(Options, StackTest,
                         ::testing::Combine(::testing::Bool(),
                                            ::testing::Values(Compression::kOff, Compression::kOn,
                                                              Compression::kStream),
                                            ::testing::Values(LoopMode::kThread, LoopMode::kPoll)));

}  // namespace
}  // namespace hawser
