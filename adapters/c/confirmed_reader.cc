#include "adapters/c/confirmed_reader.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "transport/content_io.h"

namespace hawser {

ConfirmedReader::ConfirmedReader(int fd, absl::Duration patience)
    : descriptor_(ReadUntilConfirmed(fd, [this](uint64_t /*bytes*/) { return Check(0); })),
      patience_(patience) {}

void ConfirmedReader::Confirm(uint64_t bytes) {
  MutexLock lock(&mu_);
  if (!confirmed_.has_value()) confirmed_ = bytes;
  changed_.NotifyAll();
}

void ConfirmedReader::Read(Done done) {
  // `done` keeps this object.
  descriptor_->Read([this, done = std::move(done)](absl::StatusOr<ContentSegment> segment) mutable {
    absl::Status status = segment.status();
    if (status.ok() && !segment->bytes.empty()) status = Check(segment->bytes.size());
    if (status.ok()) return std::move(done)(std::move(segment));
    if (segment.ok() && !segment->hold.empty()) segment->hold.release(segment->hold.argument);
    std::move(done)(std::move(status));
  });
}

void ConfirmedReader::OnTransferEnded() {
  descriptor_->OnTransferEnded();
  MutexLock lock(&mu_);
  transfer_ended_ = true;
  changed_.NotifyAll();
}

absl::Status ConfirmedReader::Check(uint64_t bytes) {
  const bool at_end = bytes == 0;
  const auto deadline = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(patience_);
  MutexLock lock(&mu_);
  read_ += bytes;
  while (at_end && !confirmed_.has_value()) {
    const auto left = deadline - std::chrono::steady_clock::now();
    if (transfer_ended_ || left.count() <= 0) {
      return absl::DataLossError(absl::StrCat("the descriptor has ended after ", read_,
                                              " bytes without hawser_finish_content"));
    }
    changed_.WaitFor(&mu_, left);
  }
  if (!confirmed_.has_value() || (at_end ? read_ == *confirmed_ : read_ <= *confirmed_)) {
    return absl::OkStatus();
  }
  return absl::DataLossError(absl::StrCat("the descriptor has ", at_end ? "" : "at least ", read_,
                                          " instead of ", *confirmed_, " bytes"));
}

}  // namespace hawser
