// Tests that a lack of memory or threads fails one operation, and that the process goes on.

#include <fcntl.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/large_blocks.h"
#include "base/one_thread.h"
#include "tests/support/address_space_limit.h"
#include "tests/support/recording_raft.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/store_at.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// No test may start a thread, because glibc would keep its stack for the next one.
class ShortageTest : public ::testing::Test {
 protected:
  static constexpr size_t kLittle = 512 * 1024;

  void SetUp() override {
    if (kFreedIsKept) GTEST_SKIP() << "sanitizers abort if there is no memory";
  }
  static void RunHere(absl::AnyInvocable<void() &&> work) { std::move(work)(); }
  static absl::Status Write(ContentWriter* writer, absl::string_view bytes) {
    absl::Status result = absl::UnknownError("no result");
    writer->Write(bytes, Lease(), [&](absl::Status status) { result = std::move(status); });
    return result;
  }
};

TEST_F(ShortageTest, LargeBlocksLeaveRoomForSmallAllocations) {
  std::vector<void*> blocks;
  blocks.reserve(100);
  const AddressSpaceLimit limit(40 << 20);
  while (void* const block = AllocateBlock(kLargeBlockBytesMin)) blocks.push_back(block);
  EXPECT_GE(blocks.size(), 20u);
  EXPECT_EQ(std::vector<std::string>(100, std::string(100000, 'x')).size(), 100u);
  for (void* const block : blocks) FreeBlock(block, kLargeBlockBytesMin);
  ReleaseIdleBlocks(/*idle_ns=*/0);
}

TEST_F(ShortageTest, ReaderWithoutMemoryFails) {
  const auto reader = ReadDescriptor(open("/proc/self/exe", O_RDONLY | O_CLOEXEC), &RunHere);
  absl::Status result;
  const AddressSpaceLimit limit(kLittle);
  reader->Read([&](const absl::StatusOr<ContentSegment>& segment) { result = segment.status(); });
  EXPECT_TRUE(absl::IsResourceExhausted(result)) << result;
}

TEST_F(ShortageTest, WritersWithoutMemoryFail) {
  const std::string bytes(32 << 20, 'x');
  const AddressSpaceLimit limit(kLittle);
  const auto file = StoreAt(::testing::TempDir() + "/never_written", &RunHere, nullptr);
  EXPECT_TRUE(absl::IsResourceExhausted(Write(file.get(), "x")));
  const auto memory = WriteMemory(1 << 30, nullptr);
  EXPECT_TRUE(absl::IsResourceExhausted(Write(memory.get(), bytes)));
}

TEST_F(ShortageTest, StartWithoutAThreadFailsAndStopsTheTransport) {
  Options options;
  options.node_id = 1;
  options.cluster_id = "test";
  options.link_policy = LinkPolicy::kGrpc;
  options.log_sink = [](const LogLine&) {};
  RecordingRaft raft;
  const auto transport = Transport::Create(options, &raft);
  ASSERT_TRUE(transport.ok());
  const AddressSpaceLimit limit(kLittle);
  EXPECT_TRUE(absl::IsResourceExhausted((*transport)->Start()));
  EXPECT_EQ((*transport)->Send(2, 0, MessageView()), SendResult::kStopped);
}

TEST_F(ShortageTest, FastElectionWorksWithoutAThreadForSignsOfLife) {
  Options options;
  options.cluster_id = "test";
  options.link_policy = LinkPolicy::kGrpc;
  options.loop_mode = LoopMode::kPoll;
  options.fast_election = FastElection::kOn;
  std::string log;
  options.log_sink = [&](const LogLine& line) { log += std::string(line.text); };
  RecordingRaft raft;
  std::vector<std::unique_ptr<Transport>> nodes;
  for (options.node_id = 1; options.node_id <= 2; ++options.node_id) {
    const AddressSpaceLimit limit(2 * kLittle);
    nodes.push_back(Transport::Create(options, &raft).value());
  }
  EXPECT_NE(log.find("no thread or file descriptor left"), std::string::npos) << log;
  ASSERT_TRUE(nodes[0]->AddPeer(2, {nodes[1]->listen_address()}).ok());
  ASSERT_TRUE(nodes[1]->AddPeer(1, {}).ok());
  ASSERT_TRUE(nodes[0]->Start().ok() && nodes[1]->Start().ok());
  EXPECT_TRUE(WaitUntil([&] {
    for (const auto& node : nodes) node->PollOnce();
    return nodes[0]->Describe().peers.at(0).state == PeerState::kUp;
  }));
}

TEST_F(ShortageTest, FunctionsWithoutAThreadRunAtTheEnd) {
  std::atomic<bool> ran{false};
  const AddressSpaceLimit limit(kLittle);
  {
    OneThread thread;
    thread.executor()([&] { ran = true; });
    EXPECT_FALSE(ran);
  }
  EXPECT_TRUE(ran);
}

}  // namespace
}  // namespace hawser
