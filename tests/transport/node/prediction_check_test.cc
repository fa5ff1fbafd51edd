// Tests that the self-check names a field that prevents the prediction of appends.

#include <gmock/gmock.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "tests/support/recording_raft.h"
#include "transport/memory/checked_hold.h"
#include "transport/transport.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class PredictionCheckTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!IsSelfCheckOn()) GTEST_SKIP() << "needs HAWSER_SELF_CHECK=1";
    Options options;
    options.node_id = 1;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.loop_mode = LoopMode::kPoll;
    options.log_sink = [this](const LogLine& line) {
      if (absl::StrContains(line.text, "neither predicted")) warnings_.emplace_back(line.text);
    };
    transport_ = *Transport::Create(options, &raft_);
    ASSERT_TRUE(transport_->AddPeer(2, {}).ok());
    ASSERT_TRUE(transport_->Start().ok());
  }

  static MessageView With(absl::string_view context, MessageType type = MessageType::kApp) {
    MessageView message;
    message.type = type;
    message.context = context;
    return message;
  }
  void Send(const MessageView& message, int count) {
    for (int i = 0; i < count; ++i) transport_->Send(2, 0, message);
  }

  std::vector<std::string> warnings_;
  RecordingRaft raft_;
  std::unique_ptr<Transport> transport_;
};

TEST_F(PredictionCheckTest, EmptyContextOfAppendsIsNamedOnce) {
  Send(With({}), 200);
  Send(With("", MessageType::kHeartbeat), 200);
  EXPECT_THAT(warnings_, IsEmpty());
  Send(With(""), 200);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("an empty string counts as a context")));
}

TEST_F(PredictionCheckTest, BatchIsChecked) {
  BatchMessage message = {2, 0, With(""), {}};
  transport_->SendBatch(absl::MakeSpan(&message, 1));
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("context")));
}

TEST_F(PredictionCheckTest, CallIsChecked) {
  transport_->CallAppend(2, 0, With(""), {}, absl::InfiniteFuture(), [](CallResult) {});
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("context")));
}

TEST_F(PredictionCheckTest, ContextWithBytesIsNamedOnlyIfAllAppendsHaveOne) {
  Send(With("7"), 99);
  Send(With({}), 1);
  Send(With("7"), 99);
  EXPECT_THAT(warnings_, IsEmpty());
  Send(With("7"), 1);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("each of them has a context")));
}

// The adapter for hashicorp/raft gives large appends a context.
TEST_F(PredictionCheckTest, ContextOfLargeAppendsIsNotNamed) {
  const std::string data(32 << 10, 'x');
  EntryView entry;
  entry.data = data;
  MessageView append = With("7");
  append.entries = {&entry, 1};
  Send(append, 200);
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(PredictionCheckTest, SnapshotOfAnAppendIsNamed) {
  const SnapshotView snapshot;
  MessageView append = With({});
  append.snapshot = &snapshot;
  Send(append, 1);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("snapshot")));
}

}  // namespace
}  // namespace hawser
