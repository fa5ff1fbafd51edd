#include "bench/baselines/tcp_merging.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

class MessageRunTest : public testing::Test {
 protected:
  raftpb::Message& Add(raftpb::MessageType type, uint64_t index) {
    raftpb::Message& message = messages_.emplace_back();
    message.set_type(type);
    message.set_index(index);
    return message;
  }

  raftpb::Message& AddAppend(uint64_t index, uint64_t entries, size_t entry_bytes = 1) {
    raftpb::Message& append = Add(raftpb::MsgApp, index);
    append.set_commit(index);
    for (uint64_t i = 1; i <= entries; ++i) {
      raftpb::Entry* const entry = append.add_entries();
      entry->set_index(index + i);
      entry->set_data(std::string(entry_bytes, 'x'));
    }
    return append;
  }

  // Returns "INDEX/COMMIT" and the indexes of the entries for each message that would be sent.
  std::vector<std::string> Merged() {
    std::vector<std::string> sent;
    const auto send = [&sent](const raftpb::Message* message) {
      if (message == nullptr) return;
      std::string& text = sent.emplace_back(absl::StrCat(message->index(), "/", message->commit()));
      for (const raftpb::Entry& each : message->entries()) {
        absl::StrAppend(&text, " ", each.index());
      }
    };
    MessageRun run;
    for (raftpb::Message& message : messages_) send(run.Add(&message));
    send(run.Take());
    EXPECT_EQ(run.Take(), nullptr);
    return sent;
  }

  std::vector<raftpb::Message> messages_;
};

TEST_F(MessageRunTest, ConsecutiveAppendsBecomeOneWithTheLastCommit) {
  AddAppend(4, 1);
  AddAppend(5, 3);
  AddAppend(8, 0);
  EXPECT_THAT(Merged(), testing::ElementsAre("4/8 5 6 7 8"));
}

TEST_F(MessageRunTest, GapOrNewTermOrOtherTypeEndsARun) {
  AddAppend(0, 1);
  AddAppend(2, 1);
  AddAppend(3, 1).set_term(2);
  Add(raftpb::MsgHeartbeat, 4).set_term(2);
  EXPECT_THAT(Merged(), testing::ElementsAre("0/0 1", "2/2 3", "3/3 4", "4/0"));
}

TEST_F(MessageRunTest, SizeOfEachRunIsLimited) {
  for (uint64_t index = 0; index < 4; ++index) AddAppend(index, 1, MessageRun::kBytesMax / 3);
  AddAppend(4, 1, MessageRun::kBytesMax);
  EXPECT_THAT(Merged(), testing::ElementsAre("0/1 1 2", "2/3 3 4", "4/4 5"));
}

TEST_F(MessageRunTest, OnlyTheLastResponseRemainsButEachRejection) {
  for (uint64_t index = 1; index <= 5; ++index) Add(raftpb::MsgAppResp, index);
  messages_[2].set_reject(true);
  EXPECT_THAT(Merged(), testing::ElementsAre("2/0", "3/0", "5/0"));
}

}  // namespace
}  // namespace hawser::bench
