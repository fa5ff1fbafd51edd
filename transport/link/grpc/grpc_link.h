#ifndef HAWSER_TRANSPORT_LINK_GRPC_GRPC_LINK_H_
#define HAWSER_TRANSPORT_LINK_GRPC_GRPC_LINK_H_

// GrpcLink is a link over one bidirectional gRPC stream.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "transport/link/grpc/byte_stream.h"
#include "transport/link/grpc/grpc_status.h"
#include "transport/link/grpc/http2_session.h"
#include "transport/link/grpc/stream_buffers.h"
#include "transport/link/link.h"

namespace hawser {

class GrpcLink;

// The interface of a GrpcConnection for its links.
class GrpcStreamOwner {
 public:
  // Sends the unsent frames of `link` immediately.
  virtual void Flush(GrpcLink* link) = 0;
  // Called when the user has closed `link`.
  virtual void OnClosed(GrpcLink* link) = 0;
  // Implements Link::RepeatDial.
  virtual bool RepeatDial(int64_t patience_ns) { return false; }
  // Implements Link::ConfirmAddress.
  virtual void ConfirmAddress() {}
  // Implements Link::path, also during the TLS handshake.
  virtual PathProperties path() const { return {}; }
  // Returns true if the socket accepts no more bytes at the moment.
  virtual bool blocked() const = 0;

 protected:
  virtual ~GrpcStreamOwner() = default;
};

// Packs each frame into a gRPC message, and extracts the frames from received messages. Payloads
// with a Hold are sent without a copy. The link does not use io_uring, because a turn makes only a
// few small writes.
//
// Created and owned by a GrpcConnection. Loop thread only.
class GrpcLink final : public Link {
 public:
  GrpcLink(GrpcStreamOwner* owner, SendMemory* memory, std::string remote_address,
           LinkEvents* events, int64_t earlier_attempts_ns = 0)
      : owner_(owner),
        memory_(memory),
        remote_address_(std::move(remote_address)),
        earlier_attempts_ns_(earlier_attempts_ns),
        events_(events),
        source_(memory) {}
  ~GrpcLink() override {
    for (char* frame : open_) memory_->Free(frame);
  }

  // Link.
  LinkKind kind() const override { return LinkKind::kGrpc; }
  const std::string& remote_address() const override { return remote_address_; }
  const LinkIdentity& identity() const override { return identity_; }
  int64_t earlier_attempts_ns() const override { return earlier_attempts_ns_; }
  PathProperties path() const override { return owner_->path(); }
  ABSL_ATTRIBUTE_HOT bool writable() const override {
    return up_ && !owner_->blocked() && (!was_blocked_ || source_.unsent.empty());
  }
  void set_unsent_bytes_max(size_t bytes) override {
    if (socket_ != nullptr) socket_->set_unsent_bytes_max(bytes);
  }
  ABSL_ATTRIBUTE_HOT FrameBuffer Allocate(size_t bytes) override {
    const FrameBuffer frame = memory_->Allocate(bytes);
    open_.push_back(frame.data);
    return frame;
  }
  void Send(FrameBuffer frame, size_t bytes) override;
  void Discard(FrameBuffer frame) override {
    TakeOver(frame);
    memory_->Free(frame.data);
  }
  size_t gather_max() const override { return kGatherSegmentsMax; }
  bool MayGather(GatherSegment* /*segment*/) const override { return true; }
  void SendGathered(FrameBuffer frame, size_t bytes, absl::Span<const GatherSegment> segments,
                    Hold done) override;
  void Flush() override;
  bool resumable() const override { return true; }
  ABSL_ATTRIBUTE_HOT Hold Keep(FrameBuffer frame) override { return SendMemory::Keep(frame.data); }
  void set_events(LinkEvents* events) override { events_ = events; }
  bool RepeatDial(int64_t patience_ns) override { return owner_->RepeatDial(patience_ns); }
  void ConfirmAddress() override { owner_->ConfirmAddress(); }
  void set_close_reason(CloseReason reason, absl::string_view text) override {
    source_.grpc_status = GrpcStatusOf(reason);
    if (source_.grpc_status != 0) source_.grpc_message = EncodeGrpcMessage(text);
  }
  void Close() override;

  // --- For the connection ---

  int32_t stream = 0;  // The number of the HTTP/2 stream; 0 if there is no stream yet.
  Http2Source* source() { return &source_; }

  // Marks the link as connected over `socket`, so that frames can be sent.
  void Up(const LinkIdentity& identity, ByteStream* socket) {
    identity_ = identity;
    socket_ = socket;
    up_ = true;
  }
  LinkEvents* events() const { return events_; }

  // Delivers the frames in `bytes`, which is a view into `buffer`.
  void OnData(ReadBuffer* buffer, absl::string_view bytes);
  FramesReader& reader() { return reader_; }

  // If notice_due(), notifies the user that the link is writable again.
  void OnWritable();
  // Returns true if the link was not writable, is writable now, and the user was not notified yet.
  bool notice_due() const { return was_blocked_ && writable(); }
  // Notifies the user that the link is writable after the connection was blocked. writable() may
  // have returned false during that time even if the user did not call Flush.
  void OnUnblocked() {
    was_blocked_ = true;
    OnWritable();
  }

  // Drops all unsent frames.
  void DropUnsent() { source_.unsent.Clear(); }

  // Called when the stream has ended. Notifies the user, unless the user has closed the link.
  // `reason` is kUnauthenticated, kBadFrame if the peer violated the protocol, or kLinkError.
  // `refused` means that nothing listens at the dialed address.
  void Down(CloseReason reason, absl::string_view text, bool refused = false);

 private:
  // Records that a frame is no longer being built.
  ABSL_ATTRIBUTE_HOT void TakeOver(FrameBuffer frame) {
    // Usually, only one frame is open.
    if (!open_.empty() && open_.back() == frame.data) return open_.pop_back();
    const auto found = std::find(open_.begin(), open_.end(), frame.data);
    HAWSER_CHECK(found != open_.end());
    *found = open_.back();
    open_.pop_back();
  }

  GrpcStreamOwner* const owner_;
  SendMemory* const memory_;
  const std::string remote_address_;
  const int64_t earlier_attempts_ns_;
  LinkIdentity identity_;
  ByteStream* socket_ = nullptr;
  LinkEvents* events_;  // nullptr if the link has no user (any more).
  bool up_ = false;
  bool was_blocked_ = false;  // True if the user waits for OnLinkWritable.

  Http2Source source_;
  std::vector<char*> open_;  // The memory of the frames that are being built.
  // A HELLO has at most 4096 bytes (docs/reference/wire_format.md).
  FramesReader reader_{/*first_frame_bytes_max=*/4096};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_GRPC_LINK_H_
