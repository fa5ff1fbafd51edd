#include "bench/baselines/tcp_buffers.h"

#include <algorithm>
#include <string>

#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

FrameLimits LimitsOf(size_t entry_bytes) {
  Workload workload = DefaultWorkload();
  workload.set_max_entry_bytes(static_cast<uint32_t>(entry_bytes));
  return FrameLimits(workload);
}

std::string Joined(const OutputQueue& queue) {
  std::string bytes;
  for (const iovec& segment : queue.segments()) {
    bytes.append(static_cast<const char*>(segment.iov_base), segment.iov_len);
  }
  return bytes;
}

TEST(OutputQueueTest, ShortBytesAreCopiedIntoOneSegment) {
  OutputQueue queue(LimitsOf(64));
  for (int i = 0; i < 3; ++i) {
    std::copy_n("head", 4, queue.Extend(4));
    queue.Add(std::string("body"));
  }
  EXPECT_EQ(queue.segments().size(), 1u);
  EXPECT_EQ(Joined(queue), "headbodyheadbodyheadbody");
}

TEST(OutputQueueTest, LongBytesAreNotCopied) {
  const std::string body(65536, 'b');
  OutputQueue queue(LimitsOf(body.size()));
  std::copy_n("head", 4, queue.Extend(4));
  queue.Add(body);
  ASSERT_EQ(queue.segments().size(), 2u);
  EXPECT_EQ(queue.segments()[1].iov_base, body.data());
}

TEST(OutputQueueTest, PartialSendsKeepTheByteOrder) {
  const std::string body(2000, 'b');
  for (const size_t portion : {1, 7, 2003, 2004, 2005, 5000}) {
    OutputQueue queue(LimitsOf(body.size()));
    std::string expected;
    std::string sent;
    for (int frame = 0; frame < 20; ++frame) {
      ASSERT_TRUE(queue.has_room());
      const std::string head = "he" + std::to_string(frame % 10) + "d";
      std::copy_n(head.data(), head.size(), queue.Extend(head.size()));
      queue.Add(body);
      expected += head + body;
      const std::string unsent = Joined(queue);
      const size_t taken = std::min(portion, unsent.size());
      sent += unsent.substr(0, taken);
      queue.RemoveFront(taken);
    }
    EXPECT_EQ(sent + Joined(queue), expected) << portion;
  }
}

TEST(OutputQueueTest, FullQueueHasRoomAfterAllBytesAreSent) {
  OutputQueue queue(LimitsOf(64));
  size_t bytes = 0;
  for (; queue.has_room(); bytes += 100) queue.Extend(100);
  queue.RemoveFront(bytes - 1);
  EXPECT_FALSE(queue.has_room());
  queue.RemoveFront(1);
  EXPECT_TRUE(queue.has_room());
  EXPECT_TRUE(queue.empty());
}

TEST(InputBufferTest, LargestFrameFitsAfterConsumedBytes) {
  const FrameLimits limits = LimitsOf(size_t{1} << 20);
  InputBuffer input(limits);
  for (int i = 0; i < 50; ++i) {
    size_t missing = limits.bytes;
    while (missing > 0) {
      const absl::Span<char> room = input.Room();
      ASSERT_FALSE(room.empty());
      const size_t bytes = std::min({missing, room.size(), size_t{77777}});
      std::fill_n(room.data(), bytes, static_cast<char>('a' + i % 26));
      input.Fill(bytes);
      missing -= bytes;
    }
    EXPECT_EQ(input.unread(), std::string(limits.bytes, static_cast<char>('a' + i % 26)));
    input.Consume(limits.bytes - static_cast<size_t>(i % 3));
    input.Consume(static_cast<size_t>(i % 3));
  }
}

}  // namespace
}  // namespace hawser::bench
