// Tests what was written against the example's headers of version 0.3.4: programs that include
// today's files, and nodes that have a copy of the old ones.

#include <gtest/gtest.h>

#include <string>
#include <type_traits>
#include <vector>

#include "examples/raft_network.h"
#include "examples/struct_fields.h"
#include "tests/integration/own_raft.pb.h"
#include "tests/integration/raft_recorder.h"
#include "tests/integration/version_0_3_4/raft_network.h"
#include "tests/integration/version_0_3_4/struct_fields.h"

namespace {

// The global names must not be ambiguous in a program that does this.
using namespace hawser;                 // NOLINT(google-build-using-namespace)
using namespace hawser::raft_recorder;  // NOLINT(google-build-using-namespace)

using own_raft::Message;

static_assert(std::is_same_v<RaftNetwork<Message>, RaftNetwork<Message, ProtobufFields<Message>>>);

struct Extended {
  int type = 0;
  uint64_t to = 0, from = 0, term = 0, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  bool reject = false;
  std::string context;
  std::vector<PlainMessage::Entry> entries;
  struct {
    std::string data;
    struct {
      struct {
        std::vector<uint64_t> nodes, learners, voters_outgoing;
      } conf_state;
      uint64_t index = 0, term = 0;
    } metadata;
  } snapshot;
  void* only_local = nullptr;
};

Extended SnapshotFor(NodeId node, const std::vector<uint64_t>& outgoing) {
  Extended message;
  message.type = 7;
  message.to = node;
  message.snapshot = {"state", {{{1, 2}, {3}, outgoing}, 8 + outgoing.size(), 9}};
  return message;
}

// Adds one outgoing voter to the metadata of Base.
template <typename Base>
struct WithOutgoing : Base {
  static std::string SnapshotMetadata(const Extended& message) {
    const auto id = static_cast<char>(message.snapshot.metadata.conf_state.voters_outgoing.at(0));
    return Base::SnapshotMetadata(message) + id;
  }
  static bool SetSnapshot(const std::string& text, const std::string& data, Extended* message) {
    if (!Base::SetSnapshot(text.substr(0, text.size() - 1), data, message)) return false;
    message->snapshot.metadata.conf_state.voters_outgoing.push_back(text.back());
    return true;
  }
};

template <typename Message, typename Fields>
using Today = RecorderOf<RaftNetwork<Message, Fields>, Message>;
template <typename Message, typename Fields>
using Copy = RecorderOf<version_0_3_4::RaftNetwork<Message, Fields>, Message>;

// A class that converts other metadata itself can inherit SnapshotData.
struct WithOtherMetadata {
  struct {
    std::string data, metadata;
  } snapshot;
};
[[maybe_unused]] absl::string_view DataOf(const WithOtherMetadata& message) {
  return StructFields<WithOtherMetadata>::SnapshotData(message);
}

// Returns what `to` gets for `message`.
template <typename From, typename To, typename Message>
Message Pass(From* from, To* to, const Message& message) {
  to->messages.clear();
  from->network.Send(message);
  return to->AwaitMessages(1) ? to->messages[0] : Message();
}

TEST(RaftNetworkCompatTest, ProtobufMessagesPassBetweenACopyAndTheClass) {
  Today<Message, ProtobufFields<Message>> today(OptionsOf(1));
  Copy<Message, version_0_3_4::ProtobufFields<Message>> copy(OptionsOf(2));
  Connect(&today.network, 1, &copy.network, 2);
  Message append;
  append.set_type(Message::APPEND);
  append.set_from(4);
  append.set_term(5);
  append.set_logterm(6);
  append.set_index(7);
  append.set_commit(8);
  append.set_reject(true);
  append.set_rejecthint(9);
  Message snapshot = append;
  own_raft::Entry* const entry = append.add_entries();
  entry->set_type(own_raft::Entry::CHANGE);
  entry->set_term(5);
  entry->set_index(8);
  entry->set_data("data");
  snapshot.set_type(Message::SNAPSHOT);
  snapshot.mutable_snapshot()->set_data(Numbered(2 * kMessageBytesMax));
  snapshot.mutable_snapshot()->mutable_metadata()->mutable_conf_state()->add_voters_outgoing(4);
  for (Message message : {append, snapshot}) {
    message.set_to(1);
    EXPECT_TRUE(Pass(&copy, &today, message).SerializeAsString() == message.SerializeAsString());
    message.set_to(2);
    const std::string expected = message.SerializeAsString();
    message.mutable_unknown_fields()->AddVarint(13, 1);  // The copy drops further fields.
    EXPECT_TRUE(Pass(&today, &copy, message).SerializeAsString() == expected);
  }
}

TEST(RaftNetworkCompatTest, CopyGetsSnapshotsOfStructsUnlessItWouldDropTheOutgoingVoters) {
  Today<Extended, StructFields<Extended>> today(OptionsOf(1));
  Copy<Extended, version_0_3_4::StructFields<Extended>> copy(OptionsOf(2));
  Today<Extended, StructFields<Extended>> other(OptionsOf(3));
  Connect(&today.network, 1, &copy.network, 2);
  Connect(&today.network, 1, &other.network, 3);
  for (const Extended& each :
       {Pass(&today, &copy, SnapshotFor(2, {})), Pass(&copy, &today, SnapshotFor(1, {}))}) {
    EXPECT_EQ(each.snapshot.data, "state");
    EXPECT_EQ(StructFields<Extended>::SnapshotMetadata(each), "8;9;1,2;3");
  }
  EXPECT_EQ(Pass(&today, &other, SnapshotFor(3, {4})).snapshot.metadata.conf_state.voters_outgoing,
            std::vector<uint64_t>{4});
  today.network.Send(SnapshotFor(2, {4}));
  EXPECT_TRUE(today.DeliverUntil([&] {
    copy.network.Deliver();
    return today.LinesWith("a snapshot for member 2 has failed") == 1;
  }));
}

TEST(RaftNetworkCompatTest, DerivedFieldsKeepTheirBytes) {
  Today<Extended, WithOutgoing<StructFields<Extended>>> today(OptionsOf(1));
  Copy<Extended, WithOutgoing<version_0_3_4::StructFields<Extended>>> copy(OptionsOf(2));
  Connect(&today.network, 1, &copy.network, 2);
  for (const Extended& each :
       {Pass(&today, &copy, SnapshotFor(2, {4})), Pass(&copy, &today, SnapshotFor(1, {4}))}) {
    EXPECT_EQ(each.snapshot.metadata.conf_state.voters_outgoing, std::vector<uint64_t>{4});
  }
}

TEST(RaftNetworkCompatTest, OnlyDerivedFieldsAreToldThatFieldsCanBeMissing) {
  struct Derived : StructFields<Extended> {};
  Today<Extended, Derived> derived(OptionsOf(1));
  Today<Extended, StructFields<Extended>> whole(OptionsOf(2));
  EXPECT_EQ(derived.LinesWith("only the fields of your ViewOf and SnapshotMetadata arrive"), 1);
  EXPECT_EQ(whole.LinesWith("only the fields"), 0);
}

// The Fields of the copy stand for those that an application has written itself.
TEST(RaftNetworkCompatTest, OnlyRemoveMemberRemovesIfTheMembersAreLists) {
  Today<Message, version_0_3_4::ProtobufFields<Message>> one(OptionsOf(1));
  Copy<Message, version_0_3_4::ProtobufFields<Message>> two(OptionsOf(2));
  Connect(&one.network, 1, &two.network, 2);
  one.network.SetMembers({1, 2});
  one.network.SetMembers({1}, {2});
  one.network.SetMembers(std::set<uint64_t>{1, 3}, {});
  one.network.SetMembers(std::vector<uint64_t>{1});
  EXPECT_TRUE(one.network.removed().empty());
  one.network.RemoveMember(2);
  EXPECT_TRUE(two.DeliverUntil([&] { return two.removals > 0; }));
  Today<Message, version_0_3_4::ProtobufFields<Message>> again(OptionsOf(2));
  Connect(&one.network, 1, &again.network, 2);
  EXPECT_TRUE(one.network.removed().empty());
}

}  // namespace
