#include "adapters/libraft/write_queue.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "adapters/libraft/segment_files.h"

namespace hawser::libraft {
namespace {

// Half of a default segment. raft_uv cannot load an append of more than 262,144 entries, so each
// entry also counts with the size of a raft_entry.
constexpr size_t kJoinedBytesMax = size_t{4} << 20;
// raft_uv does not report the end of a truncation.
constexpr raft_time kTruncationMs = 2000;
// raft_uv 0.22 does not end a snapshot as long as there is no room for it.
#ifdef HAWSER_LIBRAFT_0_22
constexpr bool kSnapshotAwaitsRoom = true;
#else
constexpr bool kSnapshotAwaitsRoom = false;
#endif
constexpr raft_time kSnapshotRenameMs = 6000;

size_t BytesOfEntries(const raft_entry* entries, unsigned n) {
  size_t bytes = n * sizeof(raft_entry);
  for (unsigned i = 0; i < n; ++i) bytes += entries[i].buf.len;
  return bytes;
}

bool NamesFailedWrite(absl::string_view message) {
  return absl::StartsWith(message, "write failed") || absl::StartsWith(message, "short write") ||
         absl::StartsWith(message, "io_submit");
}

// True if the process can open `count` further descriptors now.
[[maybe_unused]] bool HasFreeDescriptors(int count) {
  const int probe = eventfd(0, EFD_CLOEXEC);
  if (probe < 0) return false;
  const bool has_others = count == 1 || HasFreeDescriptors(count - 1);
  close(probe);
  return has_others;
}

}  // namespace

std::string DiskErrorOf(const raft_io& disk, int status) {
  absl::string_view message = disk.errmsg;
  if (message.empty()) return raft_strerror(status);
  int error = 0;
  if (absl::ConsumePrefix(&message, "write failed: ") && absl::SimpleAtoi(message, &error)) {
    char text[RAFT_ERRMSG_BUF_SIZE];
    return uv_strerror_r(error, text, sizeof text);
  }
  return disk.errmsg;
}

WriteQueue::WriteQueue(raft_io* disk, std::string directory, OnFailure on_failure)
    : disk_(disk),
      functions_(*disk),
      directory_(std::move(directory)),
      on_failure_(std::move(on_failure)) {
  append_.data = this;
  put_.data = this;
}

void WriteQueue::Append(raft_io_append* request, const raft_entry* entries, unsigned n,
                        raft_io_append_cb callback) {
  request->cb = callback;
  waiting_.push_back({request, entries, n});
  if (next_index_ != 0) next_index_ += n;
  Continue();
}

void WriteQueue::Truncate(raft_index index) {
  if (index == next_index_) return;  // libraft 0.22 truncates before each append.
  next_index_ = index;
  waiting_.emplace_back().index = index;
  Continue();
}

void WriteQueue::PutSnapshot(unsigned trailing, raft_io_snapshot_put* request,
                             const raft_snapshot* snapshot, raft_io_snapshot_put_cb callback) {
  request->cb = callback;
  Write& write = waiting_.emplace_back();
  write.put = request;
  write.snapshot = snapshot;
  write.trailing = trailing;
  if (trailing == 0) next_index_ = snapshot->index + 1;
  Continue();
}

void WriteQueue::Continue() {
  while (!stopped_ && !waiting_.empty() && joined_.empty() && !installs_snapshot()) {
    const bool has_waited = std::exchange(lacks_descriptors_, LacksDescriptors());
    if (lacks_descriptors_ && !has_waited) started_ms_ = disk_->time(disk_);
    if (lacks_descriptors_) return;
    if (waiting_.front().append != nullptr) return StartAppends();
    const bool is_snapshot = waiting_.front().put != nullptr;
    if (snapshot_.put != nullptr && (is_snapshot || !MayTruncateDuringSnapshot())) return;
    is_snapshot ? StartSnapshot() : StartTruncation();
  }
}

// True if the next write may end a segment, and raft_uv lacks the descriptors for that. It would
// silently leave the segment open, and load its entries at wrong indexes after a restart.
bool WriteQueue::LacksDescriptors() const {
#ifdef HAWSER_LIBRAFT_0_22
  constexpr int kDescriptorsMin = 4;  // The old file, a writer, a new file, and the directory.
  // The capacity counts up to three segments in 16 bits.
  const bool knows_room = segment_kib_ != 0 && 3 * segment_kib_ <= UINT16_MAX;
  const size_t room = knows_room ? disk_->capacity % segment_kib_ * 1024 : 0;
  // The capacity may not reflect the last append yet.
  size_t bytes = last_append_bytes_;
  for (const Write& write : waiting_) {
    bytes += BytesOfEntries(write.entries, write.n);
    if (write.append == nullptr || bytes >= room) return !HasFreeDescriptors(kDescriptorsMin);
  }
#endif
  return false;
}

// raft_uv can lose a truncation while it stores a snapshot. Version 0.22 does so only if it has got
// an append during the last step, in which it renames the files.
bool WriteQueue::MayTruncateDuringSnapshot() const {
  const bool has_appended = !entries_.empty();
  return kSnapshotAwaitsRoom && (!has_appended || waited_ms() >= kSnapshotRenameMs);
}

void WriteQueue::StartAppends() {
  entries_.clear();
  size_t bytes = 0;
  for (; !waiting_.empty() && waiting_.front().append != nullptr; waiting_.pop_front()) {
    const Write& write = waiting_.front();
    bytes += BytesOfEntries(write.entries, write.n);
    if (bytes > kJoinedBytesMax && !joined_.empty()) break;
    entries_.insert(entries_.end(), write.entries, write.entries + write.n);
    joined_.push_back(write.append);
    last_append_bytes_ = bytes;
  }
  started_ms_ = disk_->time(disk_);
  const auto done = [](raft_io_append* append, int status) {
    static_cast<WriteQueue*>(append->data)->OnAppended(status);
  };
  const auto n = static_cast<unsigned>(entries_.size());
  const int status = functions_.append(disk_, &append_, entries_.data(), n, done);
  if (status != 0) Fail(status);
}

void WriteQueue::OnAppended(int status) {
  if (status != 0) return Fail(status);
  if (unconfirmed_truncation_ != 0) {
    const absl::Status truncated =
        ConfirmTruncation(directory_, std::exchange(unconfirmed_truncation_, 0));
    if (!truncated.ok()) return on_failure_(truncated.message());
  }
  ended_.swap(joined_);
  Continue();  // The disk works while libraft applies the entries.
  for (raft_io_append* request : ended_) request->cb(request, 0);
  ended_.clear();
}

void WriteQueue::StartTruncation() {
  unconfirmed_truncation_ = waiting_.front().index;
  waiting_.pop_front();
  if (const int status = functions_.truncate(disk_, unconfirmed_truncation_); status != 0) {
    Fail(status);
  }
}

void WriteQueue::StartSnapshot() {
  const auto done = [](raft_io_snapshot_put* put, int status) {
    auto* const self = static_cast<WriteQueue*>(put->data);
    self->snapshot_ended_ = true;
    self->snapshot_.put->cb(self->snapshot_.put, status);
  };
  const Write& write = waiting_.front();
  const int status = functions_.snapshot_put(disk_, write.trailing, &put_, write.snapshot, done);
  if (status != 0) return Fail(status);
  started_ms_ = disk_->time(disk_);
  snapshot_ = write;
  waiting_.pop_front();
}

void WriteQueue::Fail(int status) {
  on_failure_(absl::StrCat("cannot write the log: ", DiskErrorOf(*disk_, status)));
}

void WriteQueue::BeforeSleep() {
  if (stopped_) return;
  // raft_uv 0.22 leaves only a message after a failed write, and crashes when it tries again.
  if (!joined_.empty() && NamesFailedWrite(disk_->errmsg)) return Fail(RAFT_IOERR);
  if (std::exchange(snapshot_ended_, false)) snapshot_ = {};
  Continue();
  CheckLeftoverSegment();
  // The clients that hold the descriptors may be waiting for these very writes.
  constexpr raft_time kDescriptorsMs = 60000;
  if (lacks_descriptors_ && waited_ms() >= kDescriptorsMs) {
    on_failure_("cannot write the log: too many open files for a minute");
  }
}

// If raft_uv 0.22 cannot create a segment or a snapshot, it silently tries again every 5 s.
bool WriteQueue::IsStalled() const {
#ifdef HAWSER_LIBRAFT_0_22
  constexpr raft_time kOneRetryMs = 6000;
  const bool awaits_segment = !joined_.empty() && disk_->capacity == 0;
  const bool waits = awaits_segment || lacks_descriptors_ || installs_snapshot();
  return waits && waited_ms() >= kOneRetryMs;
#else
  return false;
#endif
}

// If raft_uv 0.22 creates a segment but cannot sync the directory, as with one free descriptor, the
// file stays, and makes all retries fail. Only a restart helps. On a full disk, a stalled log has
// an open segment only for the moment of a retry.
void WriteQueue::CheckLeftoverSegment() {
  constexpr raft_time kIntervalMs = 1000;
  constexpr int kSightingsMax = 60;
  if (joined_.empty() || !IsStalled()) {
    leftover_sightings_ = 0;
    return;
  }
  const raft_time now = disk_->time(disk_);
  if (now - listed_ms_ < kIntervalMs) return;
  listed_ms_ = now;
  leftover_sightings_ = HasOpenSegment(directory_) ? leftover_sightings_ + 1 : 0;
  if (leftover_sightings_ == kSightingsMax) {
    on_failure_("cannot write the log: a segment has been unusable for a minute");
  }
}

bool WriteQueue::MayClose() const {
  return unconfirmed_truncation_ == 0 || joined_.empty() || waited_ms() >= kTruncationMs;
}

void WriteQueue::Cancel() {
  for (raft_io_append* request : std::exchange(joined_, {})) request->cb(request, RAFT_CANCELED);
  for (; !waiting_.empty(); waiting_.pop_front()) {
    const Write& write = waiting_.front();
    if (write.append != nullptr) write.append->cb(write.append, RAFT_CANCELED);
    if (write.put != nullptr) write.put->cb(write.put, RAFT_CANCELED);
  }
}

}  // namespace hawser::libraft
