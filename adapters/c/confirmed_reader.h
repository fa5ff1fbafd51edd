#ifndef HAWSER_ADAPTERS_C_CONFIRMED_READER_H_
#define HAWSER_ADAPTERS_C_CONFIRMED_READER_H_

// The source of hawser_start_content.

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "transport/content.h"

namespace hawser {

// Reads a descriptor, and reports the end of the content only if its writer confirms the size.
//
// There is one per transfer. It owns the descriptor and a thread. Confirm can be called on any
// thread.
class ConfirmedReader final : public ContentReader {
 public:
  // Fails if there is no confirmation `patience` after the end of `fd`.
  ConfirmedReader(int fd, absl::Duration patience);

  // Sets the size of the content. Only the first call has an effect.
  void Confirm(uint64_t bytes);

  void Read(Done done) override;
  void OnTransferEnded() override;
  ContentSize ExpectedSize() const override { return descriptor_->ExpectedSize(); }

 private:
  // Counts a segment of `bytes` bytes, and returns an error if it contradicts the confirmation.
  // Waits for the confirmation if `bytes` is 0.
  absl::Status Check(uint64_t bytes);

  const std::unique_ptr<ContentReader> descriptor_;
  const absl::Duration patience_;
  Mutex mu_;
  CondVar changed_;  // Used with mu_.
  uint64_t read_ ABSL_GUARDED_BY(mu_) = 0;
  std::optional<uint64_t> confirmed_ ABSL_GUARDED_BY(mu_);
  bool transfer_ended_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONFIRMED_READER_H_
