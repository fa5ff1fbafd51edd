#include "adapters/raft_network/internal/conversion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "adapters/raft_network/internal/conf_state.h"
#include "codec/raftpb_wire.h"
#include "google/protobuf/wire_format_lite.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/adapters/raft_network/ports.pb.h"

namespace hawser::raft_network_internal {
namespace {

// Returns what a receiver makes of `message`. Sets `further` to whether further fields travel.
template <typename Message, typename Fields = DefaultFields<Message>>
Message Carried(const Message& message, bool* further = nullptr) {
  ViewStorage storage;
  MessageView view = Fields::ViewOf(message, &storage.entries);
  EXPECT_TRUE((Conversion<Message, Fields>::AddFurther(message, &storage, &view).ok()));
  EXPECT_TRUE(IsEncodable(view));
  if (further != nullptr) *further = HasUnknownFields(view) || !view.responses.empty();
  ArrivedFields arrived;
  Message copy = Conversion<Message, Fields>::Begin(view, &arrived).value_or(Message());
  if (view.type == MessageType::kSnap) {
    EXPECT_TRUE(Fields::SetSnapshot(Fields::SnapshotMetadata(message),
                                    std::string(Fields::SnapshotData(message)), &copy));
  }
  EXPECT_TRUE((Conversion<Message, Fields>::Complete(arrived, &copy)));
  return copy;
}

template <typename Fields, typename Message>
MessageView SentView(const Message& message, ViewStorage* storage) {
  MessageView view = Fields::ViewOf(message, &storage->entries);
  EXPECT_TRUE((Conversion<Message, Fields>::AddFurther(message, storage, &view).ok()));
  EXPECT_TRUE(IsEncodable(view));
  return view;
}

template <typename Converter>
bool IsReadable(const MessageView& view) {
  bool is_whole = false;
  Converter::Read(view, &is_whole);
  return is_whole;
}

ports::Message Append(uint64_t number) {
  ports::Message message;
  message.set_msg_type(ports::MsgAppend);
  message.set_to(number);
  message.set_term(number);
  message.set_log_term(number);
  message.set_reject_hint(number);
  for (const size_t size : {0, 1, 127, 128, 20000}) {
    ports::Entry* const entry = message.add_entries();
    entry->set_index(number);
    entry->set_data(std::string(size, 'd'));
  }
  return message;
}

void ExpectToArrive(const ports::Message& message, bool expected_further) {
  bool further = false;
  EXPECT_TRUE(Carried(message, &further).SerializeAsString() == message.SerializeAsString());
  EXPECT_EQ(further, expected_further);
}

TEST(ProtobufFieldsTest, SmallestFurtherFieldIsFoundBesideNumbersOfEachLength) {
  for (int bits = 0; bits < 64; ++bits) {
    for (const uint64_t number : {(uint64_t{1} << bits) - 1, uint64_t{1} << bits}) {
      ports::Message message = Append(number);
      ExpectToArrive(message, /*expected_further=*/false);
      // The size of the known fields is exact, so that an ordinary append is not copied.
      const ports::Entry& entry = message.entries(bits % 5);
      EXPECT_EQ(KnownOfEntry<ports::Entry>::SizeIn(entry), entry.ByteSizeLong());
      message.set_request_snapshot(1);
      ExpectToArrive(message, /*expected_further=*/true);
      message = Append(number);
      message.mutable_entries(bits % 5)->set_context(std::string(1 + bits * bits * 5, 'c'));
      ExpectToArrive(message, /*expected_further=*/true);
    }
  }
}

TEST(ProtobufFieldsTest, FullRuntimeFindsVoteResponsesAndUnknownFields) {
  raftpb::Message ordinary;
  ordinary.add_entries()->set_data("data");
  ordinary = Carried(ordinary);
  EXPECT_TRUE(IsOrdinary(ordinary));
  std::vector<raftpb::Message> messages(4, ordinary);
  messages[0].set_vote(1);
  messages[1].add_responses()->set_index(2);
  messages[2].mutable_unknown_fields()->AddVarint(20, 3);
  messages[3].mutable_entries(0)->mutable_unknown_fields()->AddVarint(20, 4);
  for (const raftpb::Message& each : messages) {
    EXPECT_EQ(Carried(each).SerializeAsString(), each.SerializeAsString());
  }
}

TEST(ProtobufFieldsTest, UnknownFieldsOfEachWireTypeArriveEvenWithTheNumberOfAKnownField) {
  raftpb::Message message;
  message.add_entries()->set_data(std::string(5000, 'd'));
  message = Carried(message);
  for (google::protobuf::UnknownFieldSet* const fields :
       {message.mutable_unknown_fields(), message.mutable_entries(0)->mutable_unknown_fields()}) {
    fields->AddFixed32(4, 0x80808080);
    fields->AddFixed64(2, UINT64_MAX);
    fields->AddLengthDelimited(30, std::string(3000, 'u'));
    google::protobuf::UnknownFieldSet* const group = fields->AddGroup(31);
    group->AddVarint(2, 300);
    group->AddGroup(1)->AddLengthDelimited(4, "not the data");
  }
  message.mutable_entries(0)->mutable_unknown_fields()->AddVarint(1, 99);  // No such type exists.
  EXPECT_TRUE(Carried(message).SerializeAsString() == message.SerializeAsString());
}

TEST(ProtobufFieldsTest, FurtherFieldsCauseNoCopyOfAnEntryOrASnapshot) {
  const auto page_faults = [] {
    rusage usage = {};
    getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_minflt;
  };
  ports::Message message;
  message.set_request_snapshot(1);
  message.add_entries()->set_data(std::string(64 << 20, 'd'));
  message.mutable_entries(0)->set_context("context");
  message.mutable_snapshot()->set_data(std::string(64 << 20, 's'));
  message.mutable_snapshot()->set_file("name");
  FurtherFields further;
  const int64_t before = page_faults();
  FindFurther(message, /*is_snap=*/true, &further);
  EXPECT_LT(page_faults() - before, 1000);  // A copy has 16,384 pages.
  EXPECT_THAT(further.of_entries, ::testing::ElementsAre("\x32\007context"));
  EXPECT_EQ(further.of_message, "\x4a\x06\x1a\x04name\x68\x01");
}

TEST(ProtobufFieldsTest, FurtherFieldsAreFoundInAMessageThatProtobufCannotSerialize) {
  ports::Message message = Append(1);
  message.set_request_snapshot(1);
  message.mutable_entries(4)->set_context("context");
  message.mutable_snapshot()->set_data(std::string(50000, 's'));
  message.mutable_snapshot()->set_file("name");
  FurtherFields expected;
  ASSERT_TRUE(FindFurther(message, /*is_snap=*/true, &expected));
  FurtherFields found;
  ASSERT_TRUE(FindFurther(message, /*is_snap=*/true, &found, /*bytes_max=*/30000));
  EXPECT_EQ(found.of_message, expected.of_message);
  EXPECT_EQ(found.of_entries, expected.of_entries);
  for (const auto& [is_snap, bytes_max] : {std::pair{false, 30000}, {true, 10000}}) {
    FurtherFields refused;
    EXPECT_FALSE(FindFurther(message, is_snap, &refused, bytes_max));
  }
}

TEST(ProtobufFieldsTest, SizesOfFieldsAbove4GiBAreThoseOfProtobuf) {
  using google::protobuf::internal::WireFormatLite;
  for (const size_t mib : {1, 300, 2100, 4096, 4200, 5000}) {
    EXPECT_EQ(NestedSize(mib << 20), 1 + WireFormatLite::LengthDelimitedSize(mib << 20));
  }
}

TEST(ProtobufFieldsTest, SnapshotKeepsItsDataWhileItsFurtherFieldsAreFound) {
  using Fields = ProtobufFields<ports::Message>;
  ports::Message snap;
  snap.set_msg_type(ports::MsgSnapshot);
  snap.mutable_snapshot()->set_data(std::string(1000, 's'));
  snap.mutable_snapshot()->set_file("name");
  ViewStorage expected;
  const std::string bytes = snap.SerializeAsString();
  ViewStorage storage;
  MessageView view = Fields::ViewOf(snap, &storage.entries);
  ASSERT_TRUE(
      (Conversion<ports::Message, Fields>::AddFurtherOfSnapshot(&snap, &storage, &view).ok()));
  EXPECT_EQ(snap.SerializeAsString(), bytes);
  EXPECT_EQ(view.unknown_fields, SentView<Fields>(snap, &expected).unknown_fields);
}

struct FirstEntryFields : ProtobufFields<ports::Message> {
  static MessageView ViewOf(const ports::Message& message, std::vector<EntryView>* entries) {
    MessageView view = ProtobufFields::ViewOf(message, entries);
    view.entries = view.entries.first(1);
    return view;
  }
};

TEST(ProtobufFieldsTest, FurtherFieldsOfEntriesThatTheViewLacksAreAnError) {
  ports::Message message = Append(1);
  message.mutable_entries(4)->set_context("context");
  ViewStorage storage;
  MessageView view = FirstEntryFields::ViewOf(message, &storage.entries);
  EXPECT_FALSE(
      (Conversion<ports::Message, FirstEntryFields>::AddFurther(message, &storage, &view).ok()));
}

TEST(ProtobufFieldsTest, FurtherFieldIsFoundBesideFixedNumbers) {
  ports::FixedMessage message;
  message.set_to(UINT64_MAX);
  message.set_priority(1);
  EXPECT_EQ(Carried(message).priority(), 1);
}

TEST(ProtobufFieldsTest, SnapshotsArriveWithFurtherFieldsAndInOtherMessages) {
  ports::Message message;
  message.set_msg_type(ports::MsgSnapshot);
  message.mutable_snapshot()->set_data("state");
  message.mutable_snapshot()->mutable_metadata()->set_index(5);
  ExpectToArrive(message, /*expected_further=*/false);
  message.mutable_snapshot()->set_file("name");
  ExpectToArrive(message, /*expected_further=*/true);
  message.set_msg_type(ports::MsgAppend);
  ExpectToArrive(message, /*expected_further=*/true);
}

TEST(ProtobufFieldsTest, EmptySnapshotOfAnAppendDoesNotTravel) {
  ports::Message message = Append(1);
  message.mutable_snapshot()->mutable_metadata();
  bool further = true;
  Carried(message, &further);
  EXPECT_FALSE(further);
}

// Carries the first element of `route` as the vote.
struct RouteFields : ProtobufFields<ports::Message> {
  static MessageView ViewOf(const ports::Message& message, std::vector<EntryView>* entries) {
    MessageView view = ProtobufFields::ViewOf(message, entries);
    view.vote = message.route(0);
    return view;
  }
  static ports::Message CopyOf(const MessageView& view) {
    ports::Message message = ProtobufFields::CopyOf(view);
    message.add_route(view.vote);
    return message;
  }
};

TEST(ProtobufFieldsTest, ListThatADerivedStructCarriesIsNotRepeated) {
  ports::Message message = Append(1);
  message.add_route(9);
  message.set_request_snapshot(300);
  const ports::Message copy = Carried<ports::Message, RouteFields>(message);
  EXPECT_EQ(copy.route_size(), 1);
  EXPECT_EQ(copy.request_snapshot(), 300);
}

TEST(ProtobufFieldsTest, FieldsOfEachWireTypeCanBeLeftOut) {
  const std::vector<std::string> fields = {"\x08\x81\x01",
                                           "\x11"
                                           "12345678",
                                           "\x1a\x02no",
                                           "\xa5\x01"
                                           "1234"};
  const std::string truncated = "\x2a\x05no";
  for (const std::string& left_out : fields) {
    std::string all, expected;
    for (const std::string& field : fields) {
      all += field;
      if (field != left_out) expected += field;
    }
    EXPECT_EQ(WithoutFieldsOf(left_out, all + truncated), expected + truncated);
  }
}

// Converts a port whose MsgSnap has the number 0.
template <typename Base, typename Message>
struct RenumberingFields : Base {
  static MessageView ViewOf(const Message& message, std::vector<EntryView>* entries) {
    MessageView view = Base::ViewOf(message, entries);
    view.type = MessageType::kSnap;
    return view;
  }
};

TEST(ProtobufFieldsTest, SnapshotWithAnotherNumberIsNoFurtherField) {
  ports::Message message;
  message.mutable_snapshot()->set_data("state");
  using Fields = RenumberingFields<ProtobufFields<ports::Message>, ports::Message>;
  bool further = true;
  EXPECT_EQ((Carried<ports::Message, Fields>(message, &further).snapshot().data()), "state");
  EXPECT_FALSE(further);
}

struct OtherNamesFields : ProtobufFields<ports::OtherNames> {
  static MessageView ViewOf(const ports::OtherNames& message, std::vector<EntryView>*) {
    MessageView view;
    view.log_term = message.previous_term();
    return view;
  }
  static ports::OtherNames CopyOf(const MessageView& view) {
    ports::OtherNames message;
    message.set_previous_term(view.log_term);
    return message;
  }
  static absl::Status GetFurther(const ports::OtherNames&, MessageType, FurtherFields*) {
    return absl::OkStatus();
  }
  static bool SetFurther(const FurtherFields&, ports::OtherNames*) { return false; }
};

TEST(ProtobufFieldsTest, StructForOtherNamesCanDerive) {
  ports::OtherNames message;
  message.set_previous_term(4);
  EXPECT_EQ((Carried<ports::OtherNames, OtherNamesFields>(message).previous_term()), 4);
}

struct HidingFields : private ProtobufFields<ports::Message> {
  using ProtobufFields::CopyOf;
  using ProtobufFields::ViewOf;
};

TEST(ProtobufFieldsTest, FurtherFieldsArriveWithAStructThatHidesItsBase) {
  ports::Message message = Append(1);
  message.set_request_snapshot(2);
  message.mutable_entries(1)->set_context("context");
  ViewStorage storage;
  const MessageView view = SentView<HidingFields>(message, &storage);
  bool is_whole = false;
  const auto copy = Conversion<ports::Message, HidingFields>::Read(view, &is_whole);
  EXPECT_TRUE(is_whole);
  EXPECT_TRUE(copy.SerializeAsString() == message.SerializeAsString());
}

TEST(ProtobufFieldsTest, EntryTypesAbove2ArriveWithFurtherFields) {
  ports::Message message = Append(1);
  message.set_request_snapshot(2);
  message.mutable_entries(0)->set_entry_type(2);
  message.mutable_entries(1)->set_entry_type(3);
  message.mutable_entries(4)->set_entry_type(254);
  message.mutable_entries(4)->set_context("context");
  ExpectToArrive(message, /*expected_further=*/true);
}

TEST(ProtobufFieldsTest, MessageWithAFieldThatTheReceiverWouldDropIsNotRead) {
  using Default = Conversion<ports::Message, ProtobufFields<ports::Message>>;
  const absl::string_view response = "\x08\x01";
  const SnapshotView snapshot = {"state", {}, {}};
  EntryView entry;
  entry.unknown_fields = "\x30\x01";
  std::vector<MessageView> views(6);
  EXPECT_TRUE(IsReadable<Default>(views[0]));
  views[0].vote = 1;
  views[1].unknown_fields = "\xa0\x01\x01";
  views[2].entries = {&entry, 1};
  views[3].responses = {&response, 1};
  views[4].snapshot = &snapshot;
  views[5].type = MessageType::kSnap;
  for (const MessageView& view : views) {
    EXPECT_FALSE(IsReadable<Default>(view)) << &view - views.data();
  }
}

TEST(FieldNamesTest, BitFieldsAreReadAndWritten) {
  struct {
    unsigned type : 7;
    bool reject : 1;
  } message = {};
  SetNumber<field::type>(&message, 100);
  SetNumber<field::reject>(&message, 1);
  EXPECT_EQ(field::type::Get(message), 100u);
  EXPECT_TRUE(field::reject::Get(message));
}

TEST(ConfStateTest, ListWithAnotherNameIsNoticedIfItHasIds) {
  ports::ConfState state;
  state.add_voters(1);
  state.add_learners(2);
  state.set_auto_leave(true);
  EXPECT_FALSE(HasOtherFields(state));
  state.add_votersoutgoing(3);
  EXPECT_TRUE(HasOtherFields(state));
}

TEST(ProtobufFieldsTest, MessageTypeThatExceedsAByteIsInvalid) {
  ports::Message message;
  message.set_msg_type(ports::MsgLarge);
  std::vector<EntryView> entries;
  EXPECT_FALSE(IsEncodable(ProtobufFields<ports::Message>::ViewOf(message, &entries)));
}

struct JointState {
  std::set<uint64_t> voters, learners, voters_outgoing, learners_next;
  bool auto_leave = false;
};
struct SimpleState {
  std::vector<uint64_t> nodes, learners;
};

template <typename ConfState>
struct Plain {
  struct Entry {
    int type = 0;
    uint64_t term = 0, index = 0;
    std::string data;
    std::vector<char> context;
  };

  int type = 7;
  uint64_t to = 0, from = 0, term = 0, logTerm = 0, index = 0, commit = 0, rejectHint = 0, vote = 0;
  int64_t priority = 0;
  bool reject = false;
  std::string context;
  std::vector<Entry> entries;
  std::vector<Plain> responses;
  struct {
    std::string data;
    struct {
      ConfState conf_state;
      uint64_t index = 8, term = 9;
    } metadata;
  } snapshot;
};

TEST(PlainFieldsTest, OptionalFieldsArrive) {
  Plain<SimpleState> message;
  RequireKnownFields<Plain<SimpleState>, PlainFields<Plain<SimpleState>>>(message);
  message.type = 3;
  message.entries.resize(2);
  bool further = true;
  Carried(message, &further);
  EXPECT_FALSE(further);
  message.vote = 4;
  message.priority = -5;
  message.entries[1].context = {'c'};
  const Plain<SimpleState> copy = Carried(message);
  EXPECT_EQ(copy.vote, 4);
  EXPECT_EQ(copy.priority, -5);
  EXPECT_TRUE(copy.entries[0].context.empty());
  EXPECT_EQ(copy.entries[1].context, message.entries[1].context);
}

using Simple = Plain<SimpleState>;

// Sends bytes of its own with the message and with each entry, and records those that arrive.
struct TracingFields : PlainFields<Simple> {
  static absl::Status GetFurther(const Simple& message, MessageType, FurtherFields* further) {
    *further = {"trace", std::vector<std::string>(message.entries.size(), "span")};
    return absl::OkStatus();
  }
  static bool SetFurther(const FurtherFields& further, Simple* message) {
    message->context = further.of_message + " " + further.of_entries.at(1);
    return true;
  }
};

Simple AppendWithOptionalFields() {
  Simple message;
  message.type = 3;
  message.priority = 5;
  message.entries.resize(2);
  message.entries[1].context = {'c'};
  return message;
}

// Returns the bytes that a member of 0.4.0 passes to SetFurther, if they are below 128.
std::string BytesOfLastRelease(absl::string_view unknown_fields) {
  EXPECT_EQ(unknown_fields.substr(0, 2), "\xfa\x7f");
  return std::string(unknown_fields.substr(3));
}

TEST(PlainFieldsTest, OptionalFieldsArriveBesideTheBytesOfTheApplication) {
  const Simple message = AppendWithOptionalFields();
  const Simple copy = Carried<Simple, TracingFields>(message);
  EXPECT_EQ(copy.context, "trace span");
  EXPECT_EQ(copy.priority, 5);
  EXPECT_EQ(copy.entries.at(1).context, message.entries[1].context);
}

TEST(PlainFieldsTest, LastReleaseGetsTheBytesThatItsFieldsExpect) {
  const Simple message = AppendWithOptionalFields();
  ViewStorage storages[2];
  const MessageView own = SentView<TracingFields>(message, &storages[0]);
  EXPECT_EQ(BytesOfLastRelease(own.unknown_fields), "trace");
  EXPECT_EQ(BytesOfLastRelease(own.entries[1].unknown_fields), "span");
  struct Derived : PlainFields<Simple> {};
  const MessageView inherited = SentView<Derived>(message, &storages[1]);
  EXPECT_EQ(BytesOfLastRelease(inherited.unknown_fields), "0;0;0;5");
  EXPECT_EQ(BytesOfLastRelease(inherited.entries[1].unknown_fields), "c");
}

TEST(PlainFieldsTest, EntryTypeAboveTwoArrivesAlsoBesideTheBytesOfTheApplication) {
  Simple message = AppendWithOptionalFields();
  message.entries[0].type = 3;
  EXPECT_EQ(Carried(message).entries.at(0).type, 3);
  const Simple copy = Carried<Simple, TracingFields>(message);
  EXPECT_EQ(copy.entries.at(0).type, 3);
  EXPECT_EQ(copy.context, "trace span");
  EXPECT_EQ(copy.priority, 5);
}

TEST(PlainFieldsTest, MarkOfTheLastReleaseForEntryTypesIsIgnored) {
  Simple message = AppendWithOptionalFields();
  message.entries[0].type = 3;
  ViewStorage storage;
  MessageView view = SentView<PlainFields<Simple>>(message, &storage);
  EXPECT_EQ(view.unknown_fields, "");
  view.unknown_fields = "\xfa\x7f\x01\x07\xf0\x7f\x01";
  bool is_whole = false;
  const Simple copy = Conversion<Simple, PlainFields<Simple>>::Read(view, &is_whole);
  ASSERT_TRUE(is_whole);
  EXPECT_EQ(copy.entries.at(0).type, 3);
}

TEST(PlainFieldsTest, FieldsWithoutSetFurtherReadNoMessageWithFurtherFields) {
  ViewStorage storage;
  const Simple message = AppendWithOptionalFields();
  const MessageView view = SentView<PlainFields<Simple>>(message, &storage);
  EXPECT_FALSE((IsReadable<Conversion<Simple, CommonFields<Simple>>>(view)));
}

TEST(PlainFieldsTest, SnapshotWithAnotherNumberArrives) {
  using Message = Plain<SimpleState>;
  Message message;
  message.type = 0;
  message.snapshot.data = "state";
  using Fields = RenumberingFields<PlainFields<Message>, Message>;
  EXPECT_EQ((Carried<Message, Fields>(message).snapshot.data), "state");
}

TEST(PlainFieldsTest, ResponsesAreRefused) {
  Plain<SimpleState> message;
  message.responses.resize(1);
  FurtherFields further;
  EXPECT_EQ(
      PlainFields<Plain<SimpleState>>::GetFurther(message, MessageType::kSnap, &further).message(),
      "it has responses");
}

TEST(PlainFieldsTest, OnlyAJointSnapshotHasTheLongerMetadataAndNeedsAllLists) {
  using Fields = PlainFields<Plain<JointState>>;
  Plain<JointState> message;
  RequireKnownFields<Plain<JointState>, Fields>(message);
  message.snapshot.metadata.conf_state = {{1, 2}, {3}, {}, {}, false};
  EXPECT_EQ(Fields::SnapshotMetadata(message), "8;9;1,2;3");
  message.snapshot.metadata.conf_state = {{1, 2}, {3}, {1, 4}, {4}, true};
  const std::string text = "8;9;1,2;3;1,4;4;1";
  EXPECT_EQ(Fields::SnapshotMetadata(message), text);
  EXPECT_EQ(Fields::SnapshotMetadata(Carried(message)), text);
  Plain<SimpleState> simple;
  EXPECT_FALSE(PlainFields<Plain<SimpleState>>::SetSnapshot(text, "", &simple));
  for (const char* malformed : {"", "8;9;1", "8;9;x;", "8;9;;;;", "8;9;;;;;2"}) {
    EXPECT_FALSE(Fields::SetSnapshot(malformed, "", &message)) << malformed;
  }
}

}  // namespace
}  // namespace hawser::raft_network_internal
