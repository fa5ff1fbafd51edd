// Tests lanes with many groups, and with groups that come and go.

#include <cstdint>
#include <string>
#include <vector>

#include "codec/message_codec.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"

namespace hawser {
namespace {

// The size of a heartbeat that names a slot of the first page.
constexpr size_t kHeartbeatBytes = 5;

MessageView MessageOfGroup(uint64_t group, MessageType type = MessageType::kHeartbeat) {
  MessageView message;
  message.type = type;
  message.from = 1;
  message.to = 2;
  message.term = 7;
  (type == MessageType::kHeartbeat ? message.commit : message.index) = 1'000'000 + group;
  return message;
}

CodecLimits LimitsWithSlots(uint32_t slots) {
  CodecLimits limits;
  limits.groups_max = slots;
  return limits;
}

// Both ends of a lane.
struct GroupsLane : CodecPair {
  explicit GroupsLane(uint32_t slots) : CodecPair(LimitsWithSlots(slots)) {}

  // Returns the encoded size.
  size_t Send(uint64_t group, const MessageView& message) {
    const size_t size = encoder.Encode(group, message, bytes, sizeof(bytes));
    if (decoder.Decode({bytes, size}, &decoded) != DecodeError::kNone || decoded.group != group ||
        decoded.bytes != size || decoded.message != message) {
      ++failures;
    }
    return size;
  }
  // Sends `burst` heartbeats of each of `count` groups, `rounds` times. Returns the size of the
  // last round.
  size_t Rounds(uint64_t first, uint64_t count, int rounds, int burst = 1) {
    size_t total = 0;
    for (int round = 0; round < rounds; ++round) {
      total = 0;
      for (uint64_t group = first; group < first + count; ++group) {
        for (int i = 0; i < burst; ++i) total += Send(group, MessageOfGroup(group));
      }
    }
    EXPECT_EQ(failures, 0);
    return total;
  }
  // Returns how many of the groups below `end` have a slot. Both ends must agree.
  uint64_t GroupsWithSlot(uint64_t end) const {
    uint64_t count = 0;
    for (uint64_t group = 0; group < end; ++group) {
      const bool has_slot = encoder.StateOf(group) != nullptr;
      if (has_slot != (decoder.StateOf(group) != nullptr)) ADD_FAILURE() << "group " << group;
      count += has_slot ? 1 : 0;
    }
    return count;
  }

  char bytes[400];
  DecodedMessage decoded;
  int failures = 0;
};

TEST(SlotReuseTest, LiveGroupsGetTheSlotsOfGroupsThatHaveGone) {
  GroupsLane lane(1600);
  EXPECT_EQ(lane.Rounds(0, 100, 2), 100 * kHeartbeatBytes);
  for (uint64_t first = 100; first < 2000; first += 100) lane.Rounds(first, 100, 2);
  EXPECT_EQ(lane.Rounds(2000, 100, 150), 100 * kHeartbeatBytes);
  EXPECT_EQ(lane.GroupsWithSlot(2100), 1600u);
}

TEST(SlotReuseTest, MoreGroupsThanSlotsInTurnTakeNoSlotsFromEachOther) {
  for (const uint64_t groups : {65, 128, 300, 1000}) {
    for (const int burst : {1, 3}) {
      GroupsLane lane(64);
      for (int round = 0; round < 6; ++round) {
        lane.Rounds(0, groups, 1, burst);
        EXPECT_EQ(lane.GroupsWithSlot(64), 64u)
            << groups << " groups, burst " << burst << ", round " << round;
      }
      // Only the first message of each group with a slot was a record.
      EXPECT_EQ(lane.encoder.counters().kinds[static_cast<int>(MessageType::kHeartbeat)].predicted,
                64u * (6 * burst - 1));
    }
  }
}

TEST(SlotReuseTest, BusyGroupKeepsItsSlot) {
  const std::string data = "data";
  GroupsLane lane(4);
  for (uint64_t round = 0; round < 3000; ++round) {
    // Appends of one entry take the fast path of the encoder.
    const uint64_t group = round % 2;
    const EntryView entry = {7, round / 2 + 1, EntryType::kNormal, 0, data, {}};
    MessageView append = MessageOfGroup(group, MessageType::kApp);
    append.log_term = 7;
    append.index = round / 2;
    append.entries = {&entry, 1};
    lane.Send(group, append);
    if (group == 1) lane.Rounds(2 + round / 100, 1, 1);
  }
  EXPECT_EQ(lane.encoder.counters().kinds[static_cast<int>(MessageType::kApp)].missed, 2u);
  EXPECT_NE(lane.encoder.StateOf(31), nullptr);
}

TEST(SlotReuseTest, SlotKeepsNothingOfItsEarlierGroup) {
  GroupsLane lane(2);
  MessageView rejection = MessageOfGroup(0, MessageType::kAppResp);
  rejection.reject = true;
  rejection.reject_hint = 5;
  lane.Send(0, rejection);
  EXPECT_EQ(lane.decoder.ConfirmedIndex(0), 5u);
  lane.Rounds(1, 2, 50);
  EXPECT_EQ(lane.GroupsWithSlot(1), 0u);
  EXPECT_EQ(lane.decoder.ConfirmedIndex(0), 0u);
  ASSERT_NE(lane.decoder.StateOf(2), nullptr);
  EXPECT_EQ(lane.decoder.StateOf(2)->index, 0u);
  EXPECT_FALSE(lane.decoder.StateOf(2)->rejected());
}

TEST(SlotReuseTest, NumbersOfCallsSurviveTheChangeOfGroups) {
  GroupsLane lane(2);
  for (uint64_t call = 1; call < 500; ++call) {
    const uint64_t group = call / 50;
    MessageView message = MessageOfGroup(group, MessageType::kAppResp);
    message.zero_fields = kCallBit;
    const size_t size =
        lane.encoder.EncodeOfCall(group, message, call, lane.bytes, sizeof(lane.bytes));
    ASSERT_EQ(lane.decoder.Decode({lane.bytes, size}, &lane.decoded), DecodeError::kNone);
    ASSERT_EQ(lane.decoder.TakeCall(&lane.decoded.message), call);
  }
  EXPECT_NE(lane.encoder.StateOf(9), nullptr);
}

TEST(SlotReuseTest, DecoderThatTakesOverDecodesChangesOfGroups) {
  GroupsLane lane(4);
  lane.Rounds(0, 4, 2);
  lane.encoder.Mark();
  std::vector<uint64_t> groups = {2, 1, 0, 3};
  for (uint64_t round = 0; round < 300; ++round) groups.push_back(10 + round / 100 + round % 2);
  std::string sent;
  for (const uint64_t group : groups) sent += Encoded(group, MessageOfGroup(group), &lane.encoder);
  ASSERT_NE(lane.encoder.StateOf(13), nullptr);
  MessageDecoder decoder(&lane.encoder);
  absl::string_view rest = sent;
  for (const uint64_t group : groups) {
    ASSERT_EQ(decoder.Decode(rest, &lane.decoded), DecodeError::kNone);
    ASSERT_EQ(lane.decoded.group, group);
    ASSERT_TRUE(lane.decoded.message == MessageOfGroup(group));
    rest.remove_prefix(lane.decoded.bytes);
  }
}

TEST(SlotPagesTest, HundredThousandGroupsHaveShortForms) {
  constexpr uint64_t kGroups = 100'000;
  GroupsLane lane(kSlotsMax);
  EXPECT_EQ(lane.Rounds(0, kGroups, 2), kGroups * kHeartbeatBytes + (kGroups - kPageSlots));
  // Records, and the fast path for appends, find the slots of all pages as well.
  const std::string data = "data";
  for (uint64_t index = 0; index < 3; ++index) {
    for (const uint64_t group : {5, 40'000, 70'000, 99'000}) {
      const EntryView entry = {7, index + 1, EntryType::kNormal, 0, data, {}};
      MessageView append = MessageOfGroup(group, MessageType::kApp);
      append.log_term = 7;
      append.index = append.commit = index;
      append.entries = {&entry, 1};
      const size_t size = lane.Send(group, append);
      EXPECT_TRUE(index == 0 || size == data.size() + (group < kPageSlots ? 5 : 6)) << size;
    }
  }
  EXPECT_EQ(lane.failures, 0);
}

TEST(SlotPagesTest, GroupsThatHaveGoneDoNotMakeTheTableGrow) {
  GroupsLane lane(kSlotsMax);
  lane.Rounds(0, kPageSlots, 1);
  lane.Rounds(0, 100, 1350);
  lane.Send(0, MessageOfGroup(0, kCallType));
  EXPECT_FALSE(lane.decoder.slots().misses_groups());
  lane.Rounds(kPageSlots, 1, 1);
  EXPECT_TRUE(lane.decoder.slots().misses_groups()) << "the group waits for a slot";
  EXPECT_EQ(lane.Rounds(kPageSlots, 1000, 110), 1000 * kHeartbeatBytes);
  EXPECT_EQ(lane.GroupsWithSlot(kPageSlots + 1000), kPageSlots);
}

// Each further slot of the group would make the search for it longer.
TEST(SlotReuseTest, SecondSlotForAGroupIsRejected) {
  GroupsLane lane(8);
  lane.Rounds(5, 1, 1);
  // The checksum does not cover the groups of earlier messages.
  GroupsLane other(8);
  other.Rounds(6, 1, 1);
  const size_t size = other.encoder.Encode(5, MessageOfGroup(5), other.bytes, sizeof(other.bytes));
  EXPECT_EQ(lane.decoder.Decode({other.bytes, size}, &lane.decoded), DecodeError::kBadSlot);
}

TEST(SlotPagesTest, PrefixNeedsAMessageThatNamesAnOpenSlot) {
  const auto decode = [](const std::string& behind_prefix) {
    GroupsLane lane(kSlotsMax);
    lane.Rounds(0, 2, 1);
    return lane.decoder.Decode(static_cast<char>(PagePrefix(kPageSlots)) + behind_prefix,
                               &lane.decoded);
  };
  const auto heartbeat = [](uint8_t flags) {
    const auto tag = SealTag(static_cast<uint8_t>(static_cast<uint8_t>(Form::kHeartbeat) | flags));
    return std::string{static_cast<char>(tag), 1, 0, 0, 0};
  };
  EXPECT_EQ(decode(""), DecodeError::kTruncated);
  EXPECT_EQ(decode(heartbeat(0)), DecodeError::kBadTag);
  EXPECT_EQ(decode(heartbeat(kGroup)), DecodeError::kBadSlot);
  EXPECT_EQ(decode(static_cast<char>(PagePrefix(kPageSlots)) + heartbeat(kGroup)),
            DecodeError::kBadTag);
}

}  // namespace
}  // namespace hawser
