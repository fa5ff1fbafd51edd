#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOT_CONTENT_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOT_CONTENT_H_

// The content of a snapshot is the data of its message, followed by its file or directory if it has
// one. docs/reference/wire_format.md has the head that describes it.

#include <sys/mman.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "codec/message_view.h"
#include "transport/content.h"
#include "transport/content_io.h"

namespace hawser::raft_network_internal {

struct SnapshotHead {
  enum class Files : char { kNone = 'n', kFile = 'f', kDirectory = 'd' };

  Files files = Files::kNone;
  std::optional<uint64_t> data_bytes;  // Version 0.3.5 does not announce it.
  std::string metadata;
};

// The memory to which a view with a head refers.
struct HeadStorage {
  std::string bytes;
  SnapshotView snapshot;
};

inline constexpr absl::string_view kDataBytesTag = "\xe2\x7f";

// Adds `head` to `view`. The head of a snapshot with files is a last entry, and the view has no
// snapshot, so that a receiver that knows nothing of files refuses it.
inline void PutHead(const SnapshotHead& head, HeadStorage* storage, std::vector<EntryView>* entries,
                    MessageView* view) {
  storage->bytes = absl::StrCat(head.data_bytes.value_or(0));
  if (head.files == SnapshotHead::Files::kNone) {
    storage->snapshot = {{}, head.metadata, Wrap(kDataBytesTag, &storage->bytes)};
    view->snapshot = &storage->snapshot;
    return;
  }
  absl::StrAppend(&storage->bytes, " ", std::string(1, static_cast<char>(head.files)), " ",
                  head.metadata);
  view->snapshot = nullptr;
  OwnEntries(entries, view);
  entries->emplace_back().data = storage->bytes;
  view->entries = *entries;
}

// Moves what PutHead has added out of `view`. Returns nothing if the head is malformed.
inline std::optional<SnapshotHead> TakeHead(MessageView* view) {
  uint64_t bytes = 0;
  if (const SnapshotView* const snapshot = view->snapshot) {
    SnapshotHead head = {SnapshotHead::Files::kNone, std::nullopt, std::string(snapshot->metadata)};
    if (snapshot->unknown_fields.empty()) return head;
    if (!absl::SimpleAtoi(Unwrap(kDataBytesTag, snapshot->unknown_fields), &bytes)) return {};
    head.data_bytes = bytes;
    return head;
  }
  if (view->entries.empty()) return {};
  const std::vector<absl::string_view> parts =
      absl::StrSplit(view->entries.back().data, absl::MaxSplits(' ', 2));
  view->entries.remove_suffix(1);
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &bytes)) return {};
  if (parts[1] != "f" && parts[1] != "d") return {};
  return SnapshotHead{static_cast<SnapshotHead::Files>(parts[1][0]), bytes, std::string(parts[2])};
}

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

inline absl::Status NoMemoryForSnapshot(uint64_t bytes) {
  return absl::ResourceExhaustedError(absl::StrCat("there is no memory for a snapshot of ", bytes,
                                                   " bytes; keep snapshots on the disk"));
}

inline constexpr size_t kHugePageBytes = 2 << 20;

// Makes room for `bytes` in a string or vector. Fails if the process would be left without memory.
template <typename Bytes>
absl::Status ReserveData(uint64_t bytes, Bytes* data) {
  constexpr size_t kHeadroomBytes = 16 << 20;
  if (bytes <= data->capacity()) return absl::OkStatus();
  if (bytes > data->max_size() || !HasMemoryToGrow(0, bytes)) return NoMemoryForSnapshot(bytes);
  bytes = std::max<uint64_t>(bytes, 2 * data->capacity());
  // The address space can have a limit of its own.
  void* const trial =
      mmap(nullptr, bytes + kHeadroomBytes, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (trial == MAP_FAILED) return NoMemoryForSnapshot(bytes);
  munmap(trial, bytes + kHeadroomBytes);
  data->reserve(bytes);
  // Faults of small pages would take longer than the transfer. This is only a hint.
  void* pages = data->data();
  if (size_t size = bytes; std::align(kHugePageBytes, kHugePageBytes, pages, size) != nullptr) {
    madvise(pages, size - size % kHugePageBytes, MADV_HUGEPAGE);
  }
  return absl::OkStatus();
}

// Returns how much memory `count` more bytes can take in the reserved room of `data`. The first
// byte in a huge page takes the whole page.
template <typename Bytes>
size_t GrowthBytes(const Bytes& data, size_t count) {
  const auto begin = reinterpret_cast<uintptr_t>(data.data());
  const auto occupied = [&](size_t size) -> size_t {
    const uintptr_t page = (begin + size - 1) / kHugePageBytes * kHugePageBytes;
    const bool is_huge = page >= begin && page + kHugePageBytes <= begin + data.capacity();
    return size != 0 && is_huge ? page + kHugePageBytes - begin : size;
  };
  return std::max(count, occupied(data.size() + count) - occupied(data.size()));
}

// Collects the data of a snapshot, and passes the rest to `files`, which can be null.
template <typename Bytes>
class SnapshotWriter final : public ContentWriter {
 public:
  struct Parts {
    std::shared_ptr<Bytes> data;
    std::optional<uint64_t> data_bytes;
    std::unique_ptr<ContentWriter> files;
    absl::AnyInvocable<void(std::string, Done) &&> finished;  // Only without `files`.
    std::weak_ptr<void> replica;
  };

  explicit SnapshotWriter(Parts parts) : parts_(std::move(parts)) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    if (parts_.replica.expired()) {
      return std::move(done)(absl::NotFoundError("the group was removed from the node"));
    }
    Bytes& data = *parts_.data;
    const uint64_t goal = parts_.data_bytes.value_or(data.size() + bytes.size());
    if (absl::Status status = ReserveData(goal, &data); !status.ok()) {
      return std::move(done)(std::move(status));
    }
    const size_t count = std::min<uint64_t>(bytes.size(), goal - data.size());
    // Other snapshots and messages can have taken the memory since ReserveData.
    // From the size 0, the first segment would not count toward the growth of all writers.
    const size_t size = std::max<size_t>(data.size(), 1);
    if (!HasMemoryToGrow(size, size + GrowthBytes(data, count))) {
      return std::move(done)(NoMemoryForSnapshot(goal));
    }
    const auto* const begin = reinterpret_cast<const typename Bytes::value_type*>(bytes.data());
    data.insert(data.end(), begin, begin + count);
    bytes.remove_prefix(count);
    if (bytes.empty()) return std::move(done)(absl::OkStatus());
    if (parts_.files == nullptr) return std::move(done)(WrongSize());
    parts_.files->Write(bytes, std::move(lease), std::move(done));
  }

  void Finish(Done done) override {
    if (parts_.data->size() < parts_.data_bytes.value_or(0)) return std::move(done)(WrongSize());
    if (parts_.files != nullptr) return parts_.files->Finish(std::move(done));
    std::exchange(parts_.finished, nullptr)("", std::move(done));
  }

 private:
  static absl::Status WrongSize() {
    return absl::DataLossError("the snapshot does not have the announced size");
  }

  Parts parts_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOT_CONTENT_H_
