#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SNAPSHOT_CONTENT_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SNAPSHOT_CONTENT_H_

// The content of a snapshot is the data of its message, followed by its file or directory if it has
// one. docs/reference/wire_format.md has the head that describes it.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/ported_raft.h"
#include "codec/message_view.h"
#include "transport/content.h"

namespace hawser::raft_network_internal {

// Returns a Hold that keeps `owner`.
Hold HoldOf(std::shared_ptr<const void> owner);

struct SnapshotHead {
  enum class Files : char { kNone = 'n', kFile = 'f', kDirectory = 'd' };

  Files files = Files::kNone;
  uint64_t data_bytes = 0;
  std::string metadata;
};

// The memory to which a view with a head refers.
struct HeadStorage {
  std::string bytes;
  SnapshotView snapshot;
};

// Adds `head` to `view`. The head of a snapshot with files is a last entry, and the view has no
// snapshot.
void PutHead(const SnapshotHead& head, HeadStorage* storage, std::vector<EntryView>* entries,
             MessageView* view);

// Moves what PutHead has added out of `view`. Returns nothing if the head is malformed.
std::optional<SnapshotHead> TakeHead(MessageView* view);

// Reads the `data_bytes` of `data`, and then `files`.
class SnapshotReader final : public ContentReader {
 public:
  SnapshotReader(std::unique_ptr<ContentReader> data, uint64_t data_bytes,
                 std::unique_ptr<ContentReader> files, std::shared_ptr<const void> owner)
      : owner_(std::move(owner)),
        data_(std::move(data)),
        files_(std::move(files)),
        data_bytes_(data_bytes),
        data_left_(data_bytes) {}

  void Read(Done done) override {
    const bool is_data = data_left_ > 0;
    (is_data ? data_ : files_)
        ->Read([this, is_data,
                done = std::move(done)](absl::StatusOr<ContentSegment> segment) mutable {
          if (segment.ok() && is_data) data_left_ -= segment->bytes.size();
          if (segment.ok()) segment->total_bytes = is_data ? 0 : segment->total_bytes + data_bytes_;
          std::move(done)(std::move(segment));
        });
  }
  void OnTransferEnded() override { files_->OnTransferEnded(); }
  ContentSize ExpectedSize() const override {
    ContentSize size = files_->ExpectedSize();
    if (size.bytes.has_value()) *size.bytes += data_bytes_;
    size.memory_bytes = data_bytes_;
    return size;
  }

 private:
  const std::shared_ptr<const void> owner_;
  const std::unique_ptr<ContentReader> data_;
  const std::unique_ptr<ContentReader> files_;
  const uint64_t data_bytes_;
  uint64_t data_left_;
};

// Fails a transfer, so that its sender learns the reason.
class RefusingWriter final : public ContentWriter {
 public:
  explicit RefusingWriter(absl::Status reason) : reason_(std::move(reason)) {}

  void Write(absl::string_view, Lease, Done done) override { std::move(done)(reason_); }
  void Finish(Done done) override { std::move(done)(reason_); }

 private:
  const absl::Status reason_;
};

// Collects the data of a snapshot, and passes the rest to `files`, which can be null.
class SnapshotWriter final : public ContentWriter {
 public:
  struct Parts {
    std::shared_ptr<SnapshotBuffer> data;
    uint64_t data_bytes = 0;
    std::unique_ptr<ContentWriter> files;
    absl::AnyInvocable<void(std::string, Done) &&> finished;  // Only without `files`.
    std::weak_ptr<void> replica;
  };

  explicit SnapshotWriter(Parts parts) : parts_(std::move(parts)) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override;
  void Finish(Done done) override;
  uint64_t StepsDone() const override {
    return parts_.files == nullptr ? 0 : parts_.files->StepsDone();
  }

 private:
  Parts parts_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SNAPSHOT_CONTENT_H_
