#ifndef HAWSER_TRANSPORT_TRANSFERS_CONTENT_STREAM_H_
#define HAWSER_TRANSPORT_TRANSFERS_CONTENT_STREAM_H_

// ContentSource and ContentSink connect the readers and writers of the application with the calls
// of a transfer. ContentLimits limits the memory of content, and the rate at which it is sent.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "transport/content.h"
#include "transport/memory/content_share.h"
#include "transport/stream/loop_thread.h"
#include "transport/stream/turn.h"
#include "transport/transfers/content_checksum.h"
#include "transport/transfers/content_mac.h"
#include "transport/transfers/unfinished_io.h"
#include "transport/types.h"

namespace hawser {

// Passes work from any thread to the loop thread.
//
// Each TransferTable has one instance, which the callbacks of readers and writers share. Run can be
// called on any thread, Detach only on the loop thread.
class LoopRelay : public std::enable_shared_from_this<LoopRelay> {
 public:
  LoopRelay(LoopThread* loop, Turn* turn) : turn_(turn), loop_(loop) {}

  // Must be called when a reader or writer is called or released. Loop thread only.
  void NoteCallback() const { turn_->NoteCallback(); }

  // Drops all work from now on.
  void Detach() {
    MutexLock lock(&mu_);
    loop_ = nullptr;
  }

  // Runs `work` now on the loop thread, or later if this is another thread. Destroys `work` without
  // running it if the node has gone.
  void Run(LoopThread::Command work) {
    {
      MutexLock lock(&mu_);
      if (loop_ == nullptr) return;
      if (!loop_->OnLoopThread()) {
        loop_->Post([self = shared_from_this(), work = std::move(work)]() mutable {
          self->Run(std::move(work));
        });
        return;
      }
    }
    NoteCallback();
    std::move(work)();
  }

 private:
  Turn* const turn_;
  Mutex mu_;
  LoopThread* loop_ ABSL_GUARDED_BY(mu_);  // Null after Detach.
};

// The number of bytes that may be sent and not accepted, except on long paths. Also limits how far
// a reader is ahead.
inline constexpr uint64_t kContentWindowBytes = 4 * 1024 * 1024;
// The limit for the content of all transfers of a node that was read and is not accepted.
inline constexpr uint64_t kContentBytesMax = 64 * 1024 * 1024;

// Limits the average number of bytes per second: computes when the next bytes may be sent. The more
// bytes are sent at once, the longer the next ones have to wait.
//
// Performs no I/O and reads no clock. Not thread-safe.
class RateLimit {
 public:
  // 0 means that there is no limit.
  explicit RateLimit(uint64_t bytes_per_s) : bytes_per_s_(bytes_per_s) {}

  // Returns when the next bytes may be sent, which is not after `now_ns` if they may be sent now.
  int64_t next_ns() const { return next_ns_; }
  void OnSent(uint64_t bytes, int64_t now_ns) {
    if (bytes_per_s_ == 0) return;
    next_ns_ =
        std::max(next_ns_, now_ns - kBurstNs) +
        static_cast<int64_t>(static_cast<double>(bytes) * 1e9 / static_cast<double>(bytes_per_s_));
  }

 private:
  // Time that passed without sending can be used later, up to this limit.
  static constexpr int64_t kBurstNs = 10 * kMs;

  const uint64_t bytes_per_s_;
  int64_t next_ns_ = 0;
};

// Divides the memory for content among all transfers, and decides when content may be sent.
//
// Each TransferTable has one instance, which all its transfers use. Loop thread only.
class ContentLimits {
 public:
  explicit ContentLimits(Turn* turn)
      : turn_(turn), node_limit_(turn->options().content_bytes_per_s_max) {}
  ContentLimits(const ContentLimits&) = delete;
  ContentLimits& operator=(const ContentLimits&) = delete;

  bool checks_holds() const { return turn_->checks_holds(); }
  // Must be called when a transfer begins or ends to send content.
  void AddSource() { ++sources_; }
  void RemoveSource() { --sources_; }
  // Must be called when a transfer begins or ends to receive content.
  void AddSink() { ++sinks_; }
  void RemoveSink() { --sinks_; }
  UnfinishedIo& unfinished() { return unfinished_; }
  // Returns the memory that each reader and each writer may use now.
  ContentShare share() const {
    return ContentShare::Of(turn_->options().memory_bytes_max,
                            sources_ + sinks_ + unfinished_.size());
  }
  // Returns how many bytes each transfer can keep. A transfer can exceed this by one segment of its
  // reader.
  uint64_t window() const {
    return std::min<uint64_t>(share().window_bytes(),
                              kContentBytesMax / std::max<uint64_t>(sources_, 1));
  }
  // Returns how many bytes may wait for each writer. They are leased, so a writer that stalls with
  // too many of them would stop the appends of its peer.
  uint64_t sink_window() const {
    constexpr uint64_t kBytesMin = 32 * 1024;
    const uint64_t leased = turn_->options().leased_bytes_max / 4 / std::max<uint64_t>(sinks_, 1);
    return std::min<uint64_t>(share().window_bytes(), std::max(kBytesMin, leased));
  }

  // Returns true if the rate limits allow to send to `node` now. Otherwise, makes timers run later.
  bool MaySend(NodeId node) {
    const auto limit = peer_limits_.find(node);
    const int64_t next_ns =
        std::max(node_limit_.next_ns(), limit == peer_limits_.end() ? 0 : limit->second.next_ns());
    if (next_ns <= turn_->now_ns()) return true;
    turn_->WakeAt(next_ns);
    return false;
  }
  void OnSent(NodeId node, uint64_t bytes) {
    if (bytes == 0) return;
    node_limit_.OnSent(bytes, turn_->now_ns());
    const uint64_t peer_rate = turn_->options().peer_content_bytes_per_s_max;
    if (peer_rate == 0) return;
    peer_limits_.emplace(node, RateLimit(peer_rate)).first->second.OnSent(bytes, turn_->now_ns());
  }

 private:
  Turn* const turn_;
  uint64_t sources_ = 0;
  uint64_t sinks_ = 0;
  UnfinishedIo unfinished_;
  RateLimit node_limit_;
  absl::btree_map<NodeId, RateLimit> peer_limits_;
};

// Cuts the content of a ContentReader into segments of the size of a message. Reads ahead, and
// keeps what the receiver has not accepted, so that it can be sent again after a link was lost.
//
// Each transfer that sends content has one instance. Loop thread only.
// Invariant: accepted() <= sent() <= the number of bytes that were read.
class ContentSource : public std::enable_shared_from_this<ContentSource> {
 public:
  // Calls `on_change` when there are new bytes, or an error, outside of the methods of this class.
  // `limits` must outlive the source.
  ContentSource(std::unique_ptr<ContentReader> reader, std::shared_ptr<LoopRelay> relay,
                ContentLimits* limits, TransferSubject subject, std::function<void()> on_change);
  ~ContentSource();
  ContentSource(const ContentSource&) = delete;
  ContentSource& operator=(const ContentSource&) = delete;

  // Takes the next bytes to send, at most `bytes_max`. They are valid until `*hold` is released.
  // Returns an empty string if there are none yet, or all were sent.
  absl::string_view Next(size_t bytes_max, Hold* hold);
  // Reads a segment beyond the share if all bytes that were read are sent. For a receiver that has
  // requested more, and reports what it has accepted only with its next request.
  void ReadOnDemand() {
    if (sent_ == read_ && read_ - accepted_ < kContentWindowBytes) ReadUpTo(read_ + 1);
  }
  // Sets how far the reader may be ahead of the receiver if there is enough memory.
  void set_window_bytes(uint64_t bytes) { window_bytes_ = bytes; }
  // Records that the receiver has accepted the first `offset` bytes. Returns false if it cannot
  // have done so.
  bool Accept(uint64_t offset);
  // Continues at `offset`, which the receiver expects next. Returns false if that is impossible.
  bool Rewind(uint64_t offset) {
    if (offset < accepted_ || !Accept(offset)) return false;
    sent_ = offset;
    return true;
  }
  // Makes Next read the first `offset` bytes without returning them, because the receiver already
  // has bytes whose ContentMac with `key` is `mac`. REQUIRES: not all of them were sent.
  void SkipTo(uint64_t offset, absl::string_view key, absl::string_view mac);
  // Records that the receiver has finished content of `bytes` bytes. Longer content differs.
  void LimitTo(uint64_t bytes) { bytes_max_ = bytes; }

  // Returns the reader. The source must not be used afterwards. REQUIRES: nothing was read.
  std::unique_ptr<ContentReader> TakeReader() { return std::move(*reader_); }

  const absl::Status& status() const { return status_; }
  bool waits_for_reader() const { return reading_ && sent_ == read_; }
  bool skipping() const { return sent_ < skip_end_; }
  // Returns true if Next must be called again soon, because it has skipped much at once.
  bool has_more_to_skip() const { return skipping() && sent_ < read_; }
  // Returns true if this content cannot continue the content that the receiver has.
  bool differs() const { return differs_ || read_ > bytes_max_; }
  uint64_t sent() const { return sent_; }
  uint64_t accepted() const { return accepted_; }
  // Returns the size of the complete content, or 0 if it is not known yet.
  uint64_t total() const { return total_; }
  // Returns true if everything was sent, and no more will follow.
  bool all_sent() const { return ended_ && sent_ == read_; }
  uint64_t checksum() const { return checksum_.value(); }

 private:
  struct Segment;

  ContentReader::Done MakeDone();
  void ReadAhead() { ReadUpTo(accepted_ + std::min(window_bytes_, limits_->window())); }
  void ReadUpTo(uint64_t offset);
  void Skip();
  // Returns the next bytes that were read, at most `bytes_max`.
  absl::string_view Take(size_t bytes_max, Hold* hold);
  // Handles the result of a Read: an error, or a segment.
  void OnRead(const absl::Status& status, Segment* segment);

  const std::shared_ptr<std::unique_ptr<ContentReader>> reader_;
  const std::shared_ptr<LoopRelay> relay_;
  ContentLimits* const limits_;
  const UnfinishedIo::User user_;
  const std::function<void()> on_change_;
  std::deque<Segment*> segments_;  // Those that were not completely accepted.
  ContentChecksum checksum_;
  absl::Status status_;
  uint64_t window_bytes_ = kContentWindowBytes;
  uint64_t total_ = 0;
  uint64_t read_ = 0;
  uint64_t hashed_ = 0;
  uint64_t sent_ = 0;
  uint64_t accepted_ = 0;
  uint64_t skip_end_ = 0;                // The bytes before this offset are not sent.
  std::unique_ptr<ContentMac> skipped_;  // Of the bytes that were skipped; null before SkipTo.
  std::string skip_mac_;                 // The value that `skipped_` must have at `skip_end_`.
  uint64_t bytes_max_ = UINT64_MAX;      // See LimitTo.
  bool differs_ = false;
  bool ended_ = false;    // The reader has provided everything.
  bool reading_ = false;  // A Read is outstanding.
  bool inside_ = false;   // ReadUpTo is running.
};

// Queues received bytes until the writer takes them, one Write at a time.
//
// Each transfer that receives content has one instance. Loop thread only. After an error of the
// writer, all callbacks get this error.
class ContentSink : public std::enable_shared_from_this<ContentSink> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&) &&>;

  // `limits` must outlive the sink. `mac` is needed only if another transfer may continue the
  // content.
  ContentSink(std::unique_ptr<ContentWriter> writer, std::shared_ptr<LoopRelay> relay,
              ContentLimits* limits, TransferSubject subject,
              std::unique_ptr<ContentMac> mac = nullptr)
      : writer_(std::move(writer)),
        relay_(std::move(relay)),
        limits_(limits),
        user_(&limits->unfinished(), std::move(subject)),
        mac_(std::move(mac)) {
    limits_->AddSink();
  }
  ~ContentSink() {
    relay_->NoteCallback();
    limits_->RemoveSink();
  }
  ContentSink(const ContentSink&) = delete;
  ContentSink& operator=(const ContentSink&) = delete;

  // Returns how many bytes may wait for the writer now.
  uint32_t window_bytes() const { return static_cast<uint32_t>(limits_->sink_window()); }

  // Adds the next bytes. Calls `done` when the writer has taken them, or with an error if Finish
  // was called before.
  void Write(absl::string_view bytes, Lease lease, Done done);
  // Ends the content, which must have `bytes` bytes and this checksum. Calls `done` when the writer
  // has finished. Further calls only compare the size and the checksum.
  void Finish(uint64_t bytes, uint64_t checksum, Done done);
  // Calls `done` when the writer has taken everything that was added before.
  void Flush(Done done);
  // Passes `reason` to all callbacks that wait. The sink must not be used afterwards.
  void Abort(absl::Status reason);

  uint64_t steps_done() const { return writer_->StepsDone(); }
  uint64_t received() const { return received_; }
  // Returns the MAC of the received bytes, or nullptr.
  const ContentMac* mac() const { return mac_.get(); }
  // Returns how many received bytes the writer has not taken.
  uint64_t unwritten() const { return received_ - written_; }
  const absl::Status& status() const { return status_; }
  bool finishing() const { return finishing_; }
  bool finished() const { return finished_; }

 private:
  enum class Kind : uint8_t { kWrite, kFinish, kFlush };
  struct Step {
    Kind kind;
    absl::string_view bytes;
    Lease lease;
    Done done;
  };

  void Add(Step step) {
    steps_.push_back(std::move(step));
    Continue();
  }
  // Runs the steps that do not have to wait for the writer.
  void Continue();
  void OnDone(absl::Status status);
  void Fail(absl::Status error);
  ContentWriter::Done MakeDone();

  const std::shared_ptr<ContentWriter> writer_;
  const std::shared_ptr<LoopRelay> relay_;
  ContentLimits* const limits_;
  const UnfinishedIo::User user_;
  const std::unique_ptr<ContentMac> mac_;
  std::deque<Step> steps_;  // The writer works on the first one if `busy_` is true.
  ContentChecksum checksum_;
  absl::Status status_;  // The first error.
  uint64_t received_ = 0;
  uint64_t written_ = 0;
  bool busy_ = false;    // A Write or Finish is outstanding.
  bool inside_ = false;  // Continue is running.
  bool finishing_ = false;
  bool finished_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_CONTENT_STREAM_H_
