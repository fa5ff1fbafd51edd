// The reader of directories.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "base/detached_thread.h"
#include "base/directory_archive.h"
#include "base/directory_stamp.h"
#include "base/released_by_call.h"
#include "transport/content_io.h"
#include "transport/memory/content_share.h"
#include "transport/memory/segment_buffers.h"

namespace hawser {
namespace {

class DirectoryReader final : public ContentReader {
 public:
  DirectoryReader(std::shared_ptr<DirectoryStamp> stamp, CallExecutor executor)
      : bytes_(stamp->file_bytes()),
        archive_(std::make_unique<ArchiveReader>(std::move(stamp))),
        executor_(executor ? std::move(executor) : CallExecutor(DetachedThread())) {}
  // Closes the file on the executor, because that can take as long as reading.
  ~DirectoryReader() override {
    if (begun_) executor_(ReleasedByCall([archive = std::move(archive_)] {}));
  }

  void Read(Done done) override {
    begun_ = true;
    // `done` keeps this object.
    executor_(
        ReleasedByCall([this, share = ContentShare::Current(), token = ContentShare::CurrentToken(),
                        done = std::move(done)]() mutable {
          absl::StatusOr<ContentSegment> segment = ReadSegment(share);
          token = nullptr;
          std::move(done)(std::move(segment));
        }));
  }

  ContentSize ExpectedSize() const override { return {bytes_, 0, /*may_have_descriptor=*/false}; }

 private:
  absl::StatusOr<ContentSegment> ReadSegment(ContentShare share) {
    SegmentBuffer* const buffer = buffers_.Take(share);
    if (buffer == nullptr) return absl::ResourceExhaustedError("there is no memory for a segment");
    const absl::StatusOr<size_t> count = archive_->Read(buffer->bytes(), buffer->size());
    if (!count.ok()) return count.status();
    if (*count == 0) return ContentSegment();
    return ContentSegment{{buffer->bytes(), *count}, buffer->Use(), archive_->total_bytes()};
  }

  const std::optional<uint64_t> bytes_;
  std::unique_ptr<ArchiveReader> archive_;
  const CallExecutor executor_;
  SegmentBuffers buffers_;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<ContentReader> ReadDirectory(std::string path, CallExecutor executor) {
  auto stamp = std::make_shared<DirectoryStamp>(std::move(path));
  // This thread ends with its work, so that a transfer that waits has none.
  if (stamp->is_large()) (executor ? executor : DetachedThread())([stamp] { stamp->Complete(); });
  return std::make_unique<DirectoryReader>(std::move(stamp), std::move(executor));
}

}  // namespace hawser
