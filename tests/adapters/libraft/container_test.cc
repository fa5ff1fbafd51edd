// Tests that snapshots and copies of entries stay within the free memory of a container.

#include <gtest/gtest.h>

#include <string>

#include "adapters/libraft/growing_buffer.h"
#include "tests/adapters/libraft/scripted_server.h"
#include "tests/support/imitated_container.h"

namespace hawser::libraft {
namespace {

TEST(GrowingBufferTest, SnapshotFailsBeforeTheLimitOfTheContainer) {
  const std::string segment(1 << 20, 'x');
  const ImitatedContainer container(100 << 20);
  raft_buffer data = {raft_malloc(1), 0};
  GrowingBuffer buffer(&data, 200 << 20);
  while (buffer.Add(segment).ok()) continue;
  EXPECT_FALSE(container.IsExceeded());
  EXPECT_GT(data.len, 64u << 20);
  raft_free(data.base);
}

#ifndef HAWSER_LIBRAFT_0_22
TEST_F(ScriptedServerTest, EntryOfBatchIsNotCopiedBeyondTheLimitOfTheContainer) {
  Start();
  Lead(kPipelineState);
  std::string batch(64 << 20, 'e');
  raft_entry entry = {1, RAFT_COMMAND, {batch.data(), batch.size()}, batch.data()};
  raft_message append = Message(RAFT_IO_APPEND_ENTRIES);
  append.append_entries.entries = &entry;
  append.append_entries.n_entries = 1;
  const ImitatedContainer container(48 << 20);
  EXPECT_EQ(Await(Send(append)), RAFT_NOCONNECTION);
  EXPECT_TRUE(Logged("out of memory while copying entries"));
}
#endif

}  // namespace
}  // namespace hawser::libraft
