// Tests that no field of an earlier message survives in the object that `step` gets.

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "raftpb/hawser_raftpb.pb.h"
#include "tests/adapters/raft_network/lone_groups.h"
#include "tests/support/program_seed.h"

namespace hawser::raft_network_internal {
namespace {

using raftpb::Message;
using Fields = DefaultFields<Message>;

class ReusedMessagesTest : public ::testing::Test {
 protected:
  uint64_t Number() { return random_() % 3 == 0 ? 0 : random_() >> random_() % 64; }
  absl::string_view Bytes() {
    const size_t size = random_() % 50 == 0 ? random_() % 40000 : random_() % 40;
    return absl::string_view(text_).substr(random_() % 100, size);
  }

  MessageView NextView() {
    MessageView view;
    view.type = random_() % 2 == 0 ? MessageType::kApp : MessageType::kAppResp;
    for (uint64_t* const field :
         {&view.to, &view.term, &view.log_term, &view.index, &view.commit, &view.reject_hint}) {
      *field = Number();
    }
    view.reject = random_() % 2 == 0;
    if (random_() % 3 == 0) view.context = Bytes();
    entries_.resize(random_() % 20 == 0 ? random_() % 100 : random_() % 4);
    for (EntryView& entry : entries_) {
      entry = {Number(), Number(), static_cast<EntryType>(random_() % 3), 0, Bytes(), {}};
    }
    view.entries = entries_;
    return view;
  }

  // Does what a Raft may do with its argument.
  void Change(Message* message) {
    const uint64_t choice = random_() % 4;
    if (choice == 0) kept_ = std::move(*message);
    if (choice != 1) return;
    message->mutable_snapshot()->set_data("left behind");
    message->set_vote(9);
    message->add_entries()->set_data("left behind");
  }

  std::mt19937_64 random_{ProgramSeed()};
  std::string text_;
  std::vector<EntryView> entries_;
  Message kept_;
};

TEST_F(ReusedMessagesTest, EachMessageEqualsANewCopyOfItsView) {
  while (text_.size() < 50000) text_.push_back(static_cast<char>(random_()));
  std::string got;
  const Message* last = nullptr;
  int reuses = 0;
  RaftCallbacks<Message> raft;
  raft.step = [&](Message&& message) {
    got = message.SerializeAsString();
    reuses += std::exchange(last, &message) == &message ? 1 : 0;
    Change(&message);
  };
  LoneGroups<Message> lone(/*node=*/2, /*group=*/0, raft);
  for (int i = 0; i < 5000; ++i) {
    const MessageView view = NextView();
    lone.groups.OnMessage(1, 0, view, Lease());
    lone.groups.Deliver(0, 0);
    ASSERT_TRUE(got == Fields::CopyOf(view).SerializeAsString())
        << "message " << i << " of the seed " << ProgramSeed();
  }
  EXPECT_GT(reuses, 3000);
}

}  // namespace
}  // namespace hawser::raft_network_internal
