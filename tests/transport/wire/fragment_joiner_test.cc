// Tests that FragmentJoiner joins valid fragments and rejects invalid ones.

#include "transport/wire/fragment_joiner.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <utility>

#include "base/little_endian.h"

namespace hawser {
namespace {

constexpr size_t kBytesMax = 1000;

class FragmentJoinerTest : public ::testing::Test {
 protected:
  CloseReason Add(uint16_t count, bool last, absl::string_view bytes, uint32_t total = 0) {
    FrameHeader header;
    header.type = FrameType::kFragment;
    header.count = count;
    header.first = count == 0;
    header.last = last;
    std::string body;
    if (header.first) {
      body.resize(4);
      StoreLittle<uint32_t>(total, &body[0]);
    }
    body.append(bytes.data(), bytes.size());
    return joiner_.Add(header, body, kBytesMax);
  }
  std::string Take() {
    absl::string_view message;
    Lease lease(joiner_.Take(&message));
    return std::string(message);
  }

  FragmentJoiner joiner_;
};

TEST_F(FragmentJoinerTest, FragmentsAreJoinedInOrder) {
  EXPECT_FALSE(joiner_.busy());
  EXPECT_EQ(Add(0, false, "ab", 5), CloseReason::kNone);
  EXPECT_TRUE(joiner_.busy());
  EXPECT_FALSE(joiner_.complete());
  EXPECT_EQ(Add(1, false, "c"), CloseReason::kNone);
  EXPECT_EQ(Add(2, true, "de"), CloseReason::kNone);
  ASSERT_TRUE(joiner_.complete());
  EXPECT_EQ(Take(), "abcde");
  EXPECT_FALSE(joiner_.busy());
  EXPECT_EQ(Add(0, true, "next", 4), CloseReason::kNone);
  EXPECT_EQ(Take(), "next");
}

TEST_F(FragmentJoinerTest, MessageOverSizeLimitIsRejected) {
  EXPECT_EQ(Add(0, false, "a", kBytesMax + 1), CloseReason::kMessageTooLarge);
  EXPECT_FALSE(joiner_.busy());
}

TEST_F(FragmentJoinerTest, MessageOfLargestAllowedSizeIsAccepted) {
  EXPECT_EQ(Add(0, true, std::string(kBytesMax, 'x'), kBytesMax), CloseReason::kNone);
  EXPECT_EQ(Take().size(), kBytesMax);
}

TEST_F(FragmentJoinerTest, EmptyMessageIsRejected) {
  EXPECT_EQ(Add(0, true, "a", 0), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, LaterFragmentWithoutFirstOneIsRejected) {
  EXPECT_EQ(Add(1, false, "a"), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, SecondFirstFragmentIsRejected) {
  EXPECT_EQ(Add(0, false, "a", 5), CloseReason::kNone);
  EXPECT_EQ(Add(0, false, "a", 5), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, MissingOrRepeatedFragmentIsRejected) {
  EXPECT_EQ(Add(0, false, "a", 5), CloseReason::kNone);
  EXPECT_EQ(Add(2, false, "b"), CloseReason::kBadFrame);
  joiner_.Reset();
  EXPECT_EQ(Add(0, false, "a", 5), CloseReason::kNone);
  EXPECT_EQ(Add(1, false, "b"), CloseReason::kNone);
  EXPECT_EQ(Add(1, false, "b"), CloseReason::kBadFrame);
}

// The number of a fragment has 16 bits and must not wrap around.
TEST_F(FragmentJoinerTest, MessageHasAtMost65536Fragments) {
  FrameHeader header;
  header.type = FrameType::kFragment;
  for (const bool last : {true, false}) {
    header.count = 0;
    header.first = true;
    header.last = false;
    std::string body(5, 'x');
    StoreLittle<uint32_t>(last ? 65536 : 65537, &body[0]);
    ASSERT_EQ(joiner_.Add(header, body, 100000), CloseReason::kNone);
    header.first = false;
    for (header.count = 1; header.count != 0; ++header.count) {
      header.last = last && header.count == 65535;
      ASSERT_EQ(joiner_.Add(header, "x", 100000), CloseReason::kNone) << header.count;
    }
    if (last) {
      EXPECT_EQ(Take().size(), 65536u);
    }
  }
  // A frame with the number 0 is the first fragment of another message.
  EXPECT_EQ(Add(0, true, "x", 1), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, MoreBytesThanAnnouncedAreRejected) {
  EXPECT_EQ(Add(0, false, "abc", 5), CloseReason::kNone);
  EXPECT_EQ(Add(1, true, "defg"), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, OnlyLastFragmentMayContainLastByte) {
  EXPECT_EQ(Add(0, true, "abc", 5), CloseReason::kBadFrame);
  joiner_.Reset();
  EXPECT_EQ(Add(0, false, "abcde", 5), CloseReason::kBadFrame);
}

TEST_F(FragmentJoinerTest, ResetDiscardsIncompleteMessage) {
  EXPECT_EQ(Add(0, false, "a", 5), CloseReason::kNone);
  joiner_.Reset();
  EXPECT_FALSE(joiner_.busy());
  EXPECT_EQ(Add(0, true, "ok", 2), CloseReason::kNone);
  EXPECT_EQ(Take(), "ok");
}

TEST_F(FragmentJoinerTest, BlockCanBeReleasedOnAnotherThread) {
  ASSERT_EQ(Add(0, true, "abc", 3), CloseReason::kNone);
  absl::string_view message;
  Lease lease(joiner_.Take(&message));
  EXPECT_GE(lease.held_bytes(), 3u);
  std::thread([moved = std::move(lease)]() mutable { moved.Release(); }).join();
}

TEST(ReceiveBlockTest, LeaseCountsTheRoundingOfAMediumBlock) {
  const Lease lease(ReceiveBlock::Make(64 << 10));
  EXPECT_EQ(lease.held_bytes(), 72u << 10);
}

TEST_F(FragmentJoinerTest, DestructorFreesIncompleteMessage) {
  // Sanitizers report a leak if the memory is not freed.
  EXPECT_EQ(Add(0, false, "a", kBytesMax), CloseReason::kNone);
}

}  // namespace
}  // namespace hawser
