// Tests that the data of snapshots stays within the free memory of a container.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "adapters/raft_network/core/snapshot_content.h"
#include "tests/support/imitated_container.h"

namespace hawser::raft_network_internal {
namespace {

constexpr size_t kMiB = size_t{1} << 20;

class StringBuffer final : public SnapshotBuffer {
 public:
  char* data() override { return bytes_.data(); }
  size_t size() const override { return bytes_.size(); }
  size_t capacity() const override { return bytes_.capacity(); }
  size_t max_size() const override { return bytes_.max_size(); }
  void Reserve(size_t bytes) override { bytes_.reserve(bytes); }
  void Append(absl::string_view bytes) override { bytes_.append(bytes.data(), bytes.size()); }

 private:
  std::string bytes_;
};

class SnapshotMemoryTest : public ::testing::Test {
 protected:
  std::unique_ptr<ContentWriter> WriterOf(uint64_t bytes) {
    SnapshotWriter::Parts parts;
    parts.data = std::make_shared<StringBuffer>();
    parts.data_bytes = bytes;
    parts.replica = replica_;
    return std::make_unique<SnapshotWriter>(std::move(parts));
  }
  absl::Status WriteSegment(ContentWriter* writer) {
    absl::Status result = absl::UnknownError("no result");
    writer->Write(segment_, Lease(), [&](absl::Status status) { result = std::move(status); });
    return result;
  }
  // Gives `count` snapshots one segment each in turn, and drops those that fail. Returns how many
  // are complete, or -1 as soon as the container's limit is exceeded.
  int WriteInTurn(int count, size_t segments) {
    std::vector<std::unique_ptr<ContentWriter>> writers(count);
    for (auto& writer : writers) writer = WriterOf(segments * kMiB);
    for (size_t i = 0; i < segments * writers.size(); ++i) {
      std::unique_ptr<ContentWriter>& writer = writers[i % writers.size()];
      if (writer != nullptr && !WriteSegment(writer.get()).ok()) {
        writer.reset();
        --count;
      }
      if (container_.IsExceeded()) return -1;
    }
    return count;
  }

  const std::shared_ptr<int> replica_ = std::make_shared<int>();
  const std::string segment_ = std::string(kMiB, 'x');
  const ImitatedContainer container_{100 * kMiB};
};

TEST(SnapshotHeadTest, HeadWithoutASizeIsMalformed) {
  HeadStorage storage;
  MessageView view;
  PutHead({SnapshotHead::Files::kNone, 0, "metadata"}, &storage, /*entries=*/nullptr, &view);
  EXPECT_TRUE(TakeHead(&view).has_value());
  storage.snapshot.unknown_fields = {};
  EXPECT_FALSE(TakeHead(&view).has_value());
}

TEST_F(SnapshotMemoryTest, SnapshotAboveTheFreeMemoryFailsAtItsFirstSegment) {
  for (const uint64_t bytes : {uint64_t{100 * kMiB}, UINT64_MAX}) {
    EXPECT_TRUE(absl::IsResourceExhausted(WriteSegment(WriterOf(bytes).get()))) << bytes;
  }
}

TEST_F(SnapshotMemoryTest, OneOfTwoSnapshotsFailsIfOnlyOneFits) {
  EXPECT_EQ(WriteInTurn(2, 64), 1);
}

TEST_F(SnapshotMemoryTest, EightLargeSnapshotsStayWithinTheLimit) {
  EXPECT_EQ(WriteInTurn(8, 64), 1);
}

TEST_F(SnapshotMemoryTest, ManySmallSnapshotsStayWithinTheLimit) {
  EXPECT_GT(WriteInTurn(40, 4), 0);
}

TEST_F(SnapshotMemoryTest, FirstSegmentsOfManySnapshotsStayWithinTheLimit) {
  EXPECT_GT(WriteInTurn(200, 1), 0);
}

}  // namespace
}  // namespace hawser::raft_network_internal
