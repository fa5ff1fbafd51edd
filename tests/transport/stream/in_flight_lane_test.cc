// Tests the frames and messages that wait to be acknowledged.

#include "transport/stream/in_flight_lane.h"

#include <gtest/gtest.h>

#include <vector>

namespace hawser {
namespace {

class InFlightLaneTest : public ::testing::Test {
 protected:
  // Adds an append with one entry of 10 bytes.
  void Message(GroupId group) {
    lane_.AddMessage(group, MessageType::kApp, CallRole::kNone, 10, 1);
  }
  // Adds a frame that contains the end of `messages` messages.
  void Frame(uint32_t sequence, int messages) {
    for (int i = 0; i < messages; ++i) Message(1);
    lane_.AddFrame(sequence, 100);
  }
  // Returns the number of acknowledged messages.
  uint64_t Acknowledge(uint32_t ack) {
    uint64_t taken = 0;
    lane_.Acknowledge(ack, [&](const InFlightMessages& run) { taken += run.tally.messages; });
    return taken;
  }

  InFlightLane lane_;
};

TEST_F(InFlightLaneTest, AcknowledgementRemovesFramesAndTheirMessages) {
  Frame(1, 2);
  Frame(4, 1);
  Frame(6, 3);
  EXPECT_EQ(lane_.frame_bytes(), 300u);
  EXPECT_EQ(lane_.tally(), (Tally{6, 60}));
  EXPECT_EQ(Acknowledge(0), 0u);
  EXPECT_EQ(Acknowledge(3), 2u);
  EXPECT_EQ(lane_.frame_bytes(), 200u);
  EXPECT_EQ(Acknowledge(6), 4u);
  EXPECT_EQ(lane_.frame_bytes(), 0u);
  EXPECT_EQ(lane_.tally(), (Tally{0, 0}));
}

TEST_F(InFlightLaneTest, FragmentedMessageIsRemovedWithItsLastFrame) {
  Frame(1, 0);
  Frame(2, 0);
  Frame(3, 1);
  EXPECT_EQ(Acknowledge(2), 0u);
  EXPECT_EQ(lane_.frame_bytes(), 100u);
  EXPECT_EQ(Acknowledge(3), 1u);
}

TEST_F(InFlightLaneTest, TallyHasTheOpenFrameUntilItIsDropped) {
  Frame(1, 2);
  for (GroupId group = 1; group <= 3; ++group) Message(group);
  EXPECT_EQ(lane_.tally(), (Tally{5, 50}));
  lane_.DropOpen();
  EXPECT_EQ(lane_.tally(), (Tally{2, 20}));
}

TEST_F(InFlightLaneTest, SequenceNumbersMayOverflow) {
  Frame(0xffffffff, 1);
  Frame(0, 1);
  Frame(1, 1);
  EXPECT_EQ(Acknowledge(0xfffffffe), 0u);
  EXPECT_EQ(Acknowledge(0), 2u);
  EXPECT_EQ(Acknowledge(1), 1u);
}

TEST_F(InFlightLaneTest, DrainRemovesAllMessagesInOrder) {
  Frame(1, 1);
  Frame(2, 2);
  std::vector<uint32_t> sequences;
  lane_.Drain([&](const InFlightMessages& message) { sequences.push_back(message.last_sequence); });
  EXPECT_EQ(sequences, (std::vector<uint32_t>{1, 2}));
  EXPECT_EQ(lane_.frame_bytes(), 0u);
  EXPECT_EQ(lane_.tally(), (Tally{0, 0}));
}

TEST_F(InFlightLaneTest, MessagesOfOneGroupAreAddedTogether) {
  for (const GroupId group : {1, 1, 2, 1}) Message(group);
  lane_.AddFrame(1, 100);
  std::vector<GroupId> groups;
  uint64_t entries = 0;
  lane_.Acknowledge(1, [&](const InFlightMessages& run) {
    groups.push_back(run.group);
    entries += run.entries;
  });
  EXPECT_EQ(groups, (std::vector<GroupId>{1, 2, 1}));
  EXPECT_EQ(entries, 4u);
}

TEST_F(InFlightLaneTest, MessageOfIncompleteFrameIsInFlightButNotAcknowledged) {
  Frame(1, 1);
  Message(1);
  EXPECT_EQ(lane_.tally(), (Tally{2, 20}));
  EXPECT_EQ(Acknowledge(5), 1u);
  EXPECT_EQ(lane_.tally(), (Tally{1, 10}));
  uint64_t lost = 0;
  lane_.Drain([&](const InFlightMessages& run) { lost += run.tally.messages; });
  EXPECT_EQ(lost, 1u);
  EXPECT_TRUE(lane_.empty());
}

}  // namespace
}  // namespace hawser
