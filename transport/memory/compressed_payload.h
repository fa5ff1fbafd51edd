#ifndef HAWSER_TRANSPORT_MEMORY_COMPRESSED_PAYLOAD_H_
#define HAWSER_TRANSPORT_MEMORY_COMPRESSED_PAYLOAD_H_

// CompressedPayload contains the payload of a queued message as compressed blocks.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "codec/payload_compressor.h"

namespace hawser {

// Divides the data of a snapshot and of entries into parts, and compresses those that are next.
//
// Each QueuedMessage whose payload is compressed has one instance. Loop thread only.
class CompressedPayload {
 public:
  struct Part {
    absl::string_view plain;
    // Null if the part is sent as it is.
    std::shared_ptr<const CompressedBlock> block;

    // Returns true if the part is compressed.
    bool ready() const {
      return block != nullptr && block->state() == CompressedBlock::State::kReady;
    }
  };

  // `compressor` and the data of `message` must outlive the object. See
  // PayloadCompressor::Compress for `source` and `bulk`.
  CompressedPayload(PayloadCompressor* compressor, uint64_t source, const MessageView& message,
                    bool bulk)
      : compressor_(compressor), source_(source), bulk_(bulk) {
    if (message.snapshot != nullptr) Add(message.snapshot->data);
    for (const EntryView& entry : message.entries) Add(entry.data);
    Request();
  }

  // Returns true if a part is being compressed.
  bool has_blocks() const {
    return std::any_of(begin(), end(), [](const Part& part) { return part.block != nullptr; });
  }
  // Returns the parts that were not sent yet, in order. The first ones are being compressed.
  const Part* begin() const { return parts_.data() + next_; }
  const Part* end() const { return parts_.data() + parts_.size(); }

  // Returns true if the next part, or one of `all` parts, is not compressed yet. The compressor
  // reports when it is.
  bool Await(bool all) {
    for (size_t i = next_; i < EndOf(all); ++i) {
      Part& part = parts_[i];
      if (part.block != nullptr && compressor_->Await(*part.block)) return true;
      if (!part.ready()) part.block = nullptr;
    }
    return false;
  }
  // Sends the parts for which Await has waited as they are.
  void GiveUp(bool all) {
    for (size_t i = next_; i < EndOf(all); ++i) {
      if (!parts_[i].ready()) parts_[i].block = nullptr;
    }
  }

  // Records that the first part was sent.
  void Pop() {
    parts_[next_].block = nullptr;
    ahead_bytes_ -= parts_[next_++].plain.size();
    Request();
  }
  // Begins with the first part again, because the link has failed. Parts that were sent before are
  // not compressed again.
  void Restart() {
    while (next_ > 0) ahead_bytes_ += parts_[--next_].plain.size();
  }

 private:
  // How many bytes are compressed ahead.
  static constexpr size_t kAheadBytes = 256 * 1024;

  size_t EndOf(bool all) const { return all ? requested_ : std::min(next_ + 1, requested_); }
  void Add(absl::string_view data) {
    for (; !data.empty(); data.remove_prefix(std::min(kBlockBytesMax, data.size()))) {
      parts_.push_back({data.substr(0, kBlockBytesMax), nullptr});
    }
  }
  void Request() {
    for (; requested_ < parts_.size() && ahead_bytes_ < kAheadBytes; ++requested_) {
      Part& part = parts_[requested_];
      part.block = compressor_->Compress(source_, part.plain, bulk_);
      ahead_bytes_ += part.plain.size();
    }
  }

  PayloadCompressor* const compressor_;
  const uint64_t source_;
  const bool bulk_;
  std::vector<Part> parts_;
  size_t next_ = 0;         // The first part that was not sent.
  size_t requested_ = 0;    // The first part that was not passed to the compressor.
  size_t ahead_bytes_ = 0;  // The size of the parts between the two.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_COMPRESSED_PAYLOAD_H_
