#ifndef HAWSER_CODEC_PAYLOAD_COMPRESSOR_H_
#define HAWSER_CODEC_PAYLOAD_COMPRESSOR_H_

// PayloadCompressor compresses payloads with zstd on another thread, once for all peers.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"

struct ZSTD_CDict_s;

namespace hawser {

// The size of the largest block. A compressed block fits into every frame.
inline constexpr size_t kBlockBytesMax = 7 * 1024;

// Returns the id on the wire of the dictionary `number`, or 0 for no dictionary. Ids repeat, so a
// sender must compare numbers.
constexpr uint8_t DictionaryId(uint64_t number) {
  return static_cast<uint8_t>(number == 0 ? 0 : (number - 1) % 255 + 1);
}

// Bytes that many payloads have in common, so that payloads of 100 bytes can be compressed.
//
// Immutable. Threads: any.
class CompressionDictionary {
 public:
  // `number` counts the dictionaries of the node, from 1.
  CompressionDictionary(uint64_t number, std::string bytes);
  ~CompressionDictionary();
  CompressionDictionary(const CompressionDictionary&) = delete;
  CompressionDictionary& operator=(const CompressionDictionary&) = delete;

  uint64_t number() const { return number_; }
  uint8_t id() const { return DictionaryId(number_); }
  absl::string_view bytes() const { return bytes_; }
  // Returns nullptr if zstd had no memory. Such a dictionary is discarded.
  const ZSTD_CDict_s* prepared() const { return prepared_; }

 private:
  const uint64_t number_;
  const std::string bytes_;
  ZSTD_CDict_s* const prepared_;
};

// A payload, or a part of it, that another thread compresses. All peers that get it share it.
class CompressedBlock {
 public:
  enum class State : uint8_t {
    kPending,
    kReady,
    kUseless,  // The bytes cannot be compressed.
  };

  State state() const { return state_.load(); }
  // Return the compressed bytes, and the number of the dictionary that they need, or 0. REQUIRES:
  // the state is kReady.
  absl::string_view bytes() const { return bytes_; }
  uint64_t dictionary() const { return dictionary_; }

 private:
  friend class CompressionWorker;
  friend class PayloadCompressor;

  uint64_t number_ = 0;  // Increases with each block.
  std::string bytes_;
  uint64_t dictionary_ = 0;
  std::atomic<State> state_{State::kPending};
};

// What a PayloadCompressor has done.
struct CompressorCounts {
  uint64_t plain_bytes = 0;  // The payloads that were compressed.
  int64_t cpu_ns = 0;        // The processor time of the threads that compress and train.
};

class CompressionWorker;

// Compresses the payloads of a node.
//
// The blocks of the last 16 MiB of payloads are kept, so that a payload is compressed only once for
// all peers, and a peer that is behind gets the same blocks. A hash finds the candidate for a
// payload, and the bytes decide, because clients can choose payloads with equal hashes.
// A dictionary is trained with the first 256 KiB of payloads, and again from time to time.
// Each node has one instance. Threads: loop thread only, except for `wake`.
class PayloadCompressor {
 public:
  // Runs functions on another thread, one after the other.
  using Executor = std::function<void(absl::AnyInvocable<void() &&>)>;

  using Hash = uint64_t (*)(absl::string_view bytes);

  // `compress` and `train` should use different threads, because training takes 0.1 s. `wake` is
  // called on the first of them, see Await. The executors must have run all functions, or dropped
  // them, before what `wake` uses is destroyed. Tests replace `hash` to cause collisions.
  PayloadCompressor(Executor compress, Executor train, std::function<void()> wake,
                    Hash hash = &DefaultHash);
  ~PayloadCompressor();
  PayloadCompressor(const PayloadCompressor&) = delete;
  PayloadCompressor& operator=(const PayloadCompressor&) = delete;

  // Returns the block for `bytes`, which are copied. There must be at most kBlockBytesMax bytes.
  // Returns nullptr if they should be sent as they are: because there are few, because too many
  // others are waiting, or because bytes of the same `source` could not be compressed. `bulk`
  // bytes, such as those of a snapshot, do not train dictionaries, which are meant for entries.
  std::shared_ptr<const CompressedBlock> Compress(uint64_t source, absl::string_view bytes,
                                                  bool bulk = false);

  // Returns true if `block` is pending. Then `wake` is called when it is complete, and TakeReady
  // returns true once. If several blocks are awaited, this happens for the first one.
  bool Await(const CompressedBlock& block);
  bool TakeReady();

  // Returns the newest dictionary, or nullptr.
  std::shared_ptr<const CompressionDictionary> dictionary() const;
  CompressorCounts counts() const;

  static uint64_t DefaultHash(absl::string_view bytes);

 private:
  // A recent payload. The thread that compresses it shares both pointers.
  struct Kept {
    uint64_t hash = 0;
    std::shared_ptr<const std::string> plain;
    std::shared_ptr<CompressedBlock> block;
  };

  void ForgetOldest();

  const std::shared_ptr<CompressionWorker> worker_;  // Functions that have not run yet share it.
  const Executor compress_;
  const Hash hash_;
  uint64_t last_number_ = 0;
  std::deque<Kept> kept_;                              // The oldest first.
  absl::flat_hash_map<uint64_t, const Kept*> newest_;  // The newest element with each hash.
  size_t kept_bytes_ = 0;                              // The plain size of all blocks.
};

}  // namespace hawser

#endif  // HAWSER_CODEC_PAYLOAD_COMPRESSOR_H_
