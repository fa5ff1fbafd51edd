#ifndef HAWSER_TRANSPORT_CONTENT_H_
#define HAWSER_TRANSPORT_CONTENT_H_

// Content of any size, which snapshots and calls send segment by segment.
//
// content_io.h contains readers and writers for memory and files.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "transport/call.h"
#include "transport/ownership.h"

namespace hawser {

// A part of the content that a ContentReader provides.
struct ContentSegment {
  // Must not change until `hold` is released. Empty at the end of the content.
  absl::string_view bytes;
  // Released exactly once when the receiver has taken the bytes, or the transfer has ended. If the
  // transport has gone before, this happens on the thread that calls ContentReader::Done. Without a
  // Hold, Done copies the bytes.
  Hold hold;
  // The size of the complete content; 0 if unknown. Shown as the goal of the transfer.
  uint64_t total_bytes = 0;
};

// What a ContentReader knows about its content before the first Read.
struct ContentSize {
  std::optional<uint64_t> bytes;
  uint64_t memory_bytes = 0;  // The part that lies in memory, as it probably will at the receiver.
  // False if the reader has no file descriptor yet. Any number of such snapshots can wait.
  bool may_have_descriptor = true;
};

// Provides the content that this node sends. Implemented by the application.
//
// The transport calls Read on the thread of the event loop, and not again before `done` was called.
// It reads up to 4 MiB ahead of the receiver, and up to 15 MiB if a round trip takes over 25 ms. It
// destroys the reader when the transfer has ended and no `done` is outstanding, on any thread.
class ContentReader {
 public:
  // Can be called on any thread, also after the transport has gone. If it is destroyed without a
  // call, the transfer fails.
  using Done = absl::AnyInvocable<void(absl::StatusOr<ContentSegment>) &&>;

  virtual ~ContentReader() = default;

  // Passes the next segment to `done`, now or later. Must not block. An error ends the transfer.
  // Each segment is sent in messages of its own, so segments of 100 KiB and more are the fastest.
  virtual void Read(Done done) = 0;

  // Called on the thread of the event loop if the transfer ends while a Read has not called `done`.
  // A reader that waits for its source should stop waiting, and call or destroy `done`.
  virtual void OnTransferEnded() {}

  // Returns what the receiver of a snapshot should expect. Called before the first Read. A small
  // snapshot waits less for its place, and the receiver limits the memory of all its snapshots.
  virtual ContentSize ExpectedSize() const { return {}; }
};

// Takes the content that this node receives. Implemented by the application.
//
// The transport calls Write and Finish on the thread of the event loop, and not again before `done`
// was called. Transport::SetExecutor moves the Finish of calls to its executor. If the transfer
// fails, the transport destroys the writer without a successful Finish. It destroys the writer when
// no `done` is outstanding, on any thread.
class ContentWriter {
 public:
  // Can be called on any thread, also after the transport has gone. If it is destroyed without a
  // call, the transfer fails.
  using Done = absl::AnyInvocable<void(absl::Status) &&>;

  virtual ~ContentWriter() = default;

  // Takes the next bytes, which are valid while `lease` exists. Must not block. The sender waits
  // for `done` when it is as far ahead as its reader may be. An error ends the transfer.
  virtual void Write(absl::string_view bytes, Lease lease, Done done) = 0;

  // Called after the last Write if the content is complete and its checksum is right. The transfer
  // succeeds if `done` is called with OkStatus.
  virtual void Finish(Done done) = 0;

  // Returns a number that rises while a slow Write or Finish makes progress, for example with each
  // file that is synchronized. The sender's ContentTimeouts then begin again.
  virtual uint64_t StepsDone() const { return 0; }
};

// The content of a call or snapshot, as one of the two nodes sees it.
struct CallContent {
  std::unique_ptr<ContentReader> sent;      // Null if this node sends no content.
  std::unique_ptr<ContentWriter> received;  // Null if this node accepts no content.
};

// Limits the time for which a call or snapshot of this node makes no progress. When a limit has
// passed, the call ends with CallStatus::kDeadlineExceeded.
struct ContentTimeouts {
  // The longest time in which no content is taken by either node, for whatever reason. Progress
  // is counted in steps of up to 120 KiB. The receiver of a CallWithContent also stops waiting for
  // content if it hears nothing of the call for this time.
  absl::Duration stall = absl::InfiniteDuration();
  // Replaces `stall` from when the peer has taken all content of this node, until the call ends or
  // content of the peer arrives. This is the time in which a snapshot is installed.
  absl::Duration finish = absl::InfiniteDuration();
};

// Handles the calls with content to one endpoint, where EndpointOptions::executor says. Returns a
// writer for the content of the caller, and a reader for the content that the caller receives. An
// error ends the call: InvalidArgument with kRequestError, PermissionDenied with kPermissionDenied,
// all others with kServerError.
using ContentHandler =
    std::function<absl::StatusOr<CallContent>(const Caller& caller, absl::string_view request)>;

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CONTENT_H_
