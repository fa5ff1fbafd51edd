#include "adapters/raft_network/core/snapshot_content.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstddef>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "transport/content_io.h"

namespace hawser::raft_network_internal {
namespace {

constexpr absl::string_view kDataBytesTag = "\xe2\x7f";

absl::Status NoMemoryForSnapshot(uint64_t bytes) {
  return absl::ResourceExhaustedError(absl::StrCat("there is no memory for a snapshot of ", bytes,
                                                   " bytes; keep snapshots on the disk"));
}

constexpr size_t kHugePageBytes = 2 << 20;

// Makes room for `bytes`. Fails if the process would be left without memory.
absl::Status ReserveData(uint64_t bytes, SnapshotBuffer* data) {
  constexpr size_t kHeadroomBytes = 16 << 20;
  if (bytes <= data->capacity()) return absl::OkStatus();
  if (bytes > data->max_size() || !HasMemoryToGrow(0, bytes)) return NoMemoryForSnapshot(bytes);
  // The address space can have a limit of its own.
  void* const trial =
      mmap(nullptr, bytes + kHeadroomBytes, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (trial == MAP_FAILED) return NoMemoryForSnapshot(bytes);
  munmap(trial, bytes + kHeadroomBytes);
  data->Reserve(bytes);
  // Faults of small pages would take longer than the transfer. This is only a hint.
  void* pages = data->data();
  if (size_t size = bytes; std::align(kHugePageBytes, kHugePageBytes, pages, size) != nullptr) {
    madvise(pages, size - size % kHugePageBytes, MADV_HUGEPAGE);
  }
  return absl::OkStatus();
}

// Returns how much memory `count` more bytes can take in the reserved room of `data`. The first
// byte in a huge page takes the whole page.
size_t GrowthBytes(SnapshotBuffer* data, size_t count) {
  const auto begin = reinterpret_cast<uintptr_t>(data->data());
  const auto occupied = [&](size_t size) -> size_t {
    const uintptr_t page = (begin + size - 1) / kHugePageBytes * kHugePageBytes;
    const bool is_huge = page >= begin && page + kHugePageBytes <= begin + data->capacity();
    return size != 0 && is_huge ? page + kHugePageBytes - begin : size;
  };
  return std::max(count, occupied(data->size() + count) - occupied(data->size()));
}

absl::Status WrongSnapshotSize() {
  return absl::DataLossError("the snapshot does not have the announced size");
}

}  // namespace

Hold HoldOf(std::shared_ptr<const void> owner) {
  using Owner = std::shared_ptr<const void>;
  return {[](void* held) { delete static_cast<Owner*>(held); }, new Owner(std::move(owner))};
}

void PutHead(const SnapshotHead& head, HeadStorage* storage, std::vector<EntryView>* entries,
             MessageView* view) {
  storage->bytes = absl::StrCat(head.data_bytes);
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

std::optional<SnapshotHead> TakeHead(MessageView* view) {
  uint64_t bytes = 0;
  if (const SnapshotView* const snapshot = view->snapshot) {
    if (!absl::SimpleAtoi(Unwrap(kDataBytesTag, snapshot->unknown_fields), &bytes)) return {};
    return SnapshotHead{SnapshotHead::Files::kNone, bytes, std::string(snapshot->metadata)};
  }
  if (view->entries.empty()) return {};
  const std::vector<absl::string_view> parts =
      absl::StrSplit(view->entries.back().data, absl::MaxSplits(' ', 2));
  view->entries.remove_suffix(1);
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &bytes)) return {};
  if (parts[1] != "f" && parts[1] != "d") return {};
  return SnapshotHead{static_cast<SnapshotHead::Files>(parts[1][0]), bytes, std::string(parts[2])};
}

void SnapshotWriter::Write(absl::string_view bytes, Lease lease, Done done) {
  if (parts_.replica.expired()) {
    return std::move(done)(absl::NotFoundError("the group was removed from the node"));
  }
  SnapshotBuffer* const data = parts_.data.get();
  const uint64_t goal = parts_.data_bytes;
  if (absl::Status status = ReserveData(goal, data); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  const size_t count = std::min<uint64_t>(bytes.size(), goal - data->size());
  // Other snapshots and messages can have taken the memory since ReserveData.
  // From the size 0, the first segment would not count toward the growth of all writers.
  const size_t size = std::max<size_t>(data->size(), 1);
  if (!HasMemoryToGrow(size, size + GrowthBytes(data, count))) {
    return std::move(done)(NoMemoryForSnapshot(goal));
  }
  data->Append(bytes.substr(0, count));
  bytes.remove_prefix(count);
  if (bytes.empty()) return std::move(done)(absl::OkStatus());
  if (parts_.files == nullptr) return std::move(done)(WrongSnapshotSize());
  parts_.files->Write(bytes, std::move(lease), std::move(done));
}

void SnapshotWriter::Finish(Done done) {
  if (parts_.data->size() < parts_.data_bytes) return std::move(done)(WrongSnapshotSize());
  if (parts_.files != nullptr) return parts_.files->Finish(std::move(done));
  std::exchange(parts_.finished, nullptr)("", std::move(done));
}

}  // namespace hawser::raft_network_internal
