// Tests that the data of snapshots stays within the free memory of a container.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "adapters/raft_network/internal/snapshot_content.h"
#include "tests/support/imitated_container.h"

namespace hawser::raft_network_internal {
namespace {

constexpr size_t kMiB = size_t{1} << 20;

class SnapshotMemoryTest : public ::testing::Test {
 protected:
  std::unique_ptr<ContentWriter> WriterOf(uint64_t bytes) {
    SnapshotWriter<std::string>::Parts parts;
    parts.data = std::make_shared<std::string>();
    parts.data_bytes = bytes;
    parts.replica = replica_;
    return std::make_unique<SnapshotWriter<std::string>>(std::move(parts));
  }
  absl::Status WriteSegment(ContentWriter* writer) {
    absl::Status result = absl::UnknownError("no result");
    writer->Write(segment_, Lease(), [&](absl::Status status) { result = std::move(status); });
    return result;
  }

  const std::shared_ptr<int> replica_ = std::make_shared<int>();
  const std::string segment_ = std::string(kMiB, 'x');
  const ImitatedContainer container_{100 * kMiB};
};

TEST_F(SnapshotMemoryTest, SnapshotAboveTheFreeMemoryFailsAtItsFirstSegment) {
  for (const uint64_t bytes : {uint64_t{100 * kMiB}, UINT64_MAX}) {
    EXPECT_TRUE(absl::IsResourceExhausted(WriteSegment(WriterOf(bytes).get()))) << bytes;
  }
}

TEST_F(SnapshotMemoryTest, OneOfTwoSnapshotsFailsIfOnlyOneFits) {
  std::unique_ptr<ContentWriter> writers[] = {WriterOf(64 * kMiB), WriterOf(64 * kMiB)};
  for (int i = 0; i < 2 * 64; ++i) {
    std::unique_ptr<ContentWriter>& writer = writers[i % 2];
    if (writer != nullptr && !WriteSegment(writer.get()).ok()) writer.reset();
    ASSERT_FALSE(container_.IsExceeded());
  }
  EXPECT_NE(writers[0] == nullptr, writers[1] == nullptr);
}

}  // namespace
}  // namespace hawser::raft_network_internal
