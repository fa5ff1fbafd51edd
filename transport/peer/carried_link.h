#ifndef HAWSER_TRANSPORT_PEER_CARRIED_LINK_H_
#define HAWSER_TRANSPORT_PEER_CARRIED_LINK_H_

// CarriedLink continues an RDMA link inside a gRPC link. See "Carrying a link over" in
// docs/reference/wire_format.md.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "transport/link/card.h"
#include "transport/link/link.h"
#include "transport/ownership.h"
#include "transport/peer/frame_channel.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Takes the place of an RDMA link, whose user notices no difference: each frame arrives once, in
// order and with its protection. Owns copies of all frames that it sends.
//
// The two directions move separately. Until the peer has moved its own, its card can still deliver
// frames and confirm them, so the old link stays open and keeps passing them to the user.
//
// A Session has at most one instance, until its stream has switched to gRPC. Loop thread only.
class CarriedLink final : public Link {
 public:
  // How far the peer is, by its notices.
  enum class Remote : uint8_t { kOnCard, kCarried, kDone };

  // Takes over from `old`. `begin` is the notice for the peer, without its position. `carrier` is
  // the gRPC link, which must exist until Close. Frames that arrive are passed to `events`.
  CarriedLink(Link* old, CarryOverNotice begin, FrameChannel* carrier, LinkEvents* events);
  ~CarriedLink() override = default;
  CarriedLink(const CarriedLink&) = delete;
  CarriedLink& operator=(const CarriedLink&) = delete;

  // Implements Link. The link is writable unless the last Flush has lacked credit on the carrier.
  LinkKind kind() const override { return LinkKind::kRdma; }
  const std::string& remote_address() const override { return remote_address_; }
  bool has_trailer() const override { return remains_.protect != nullptr; }
  bool writable() const override { return !blocked_; }
  FrameBuffer Allocate(size_t bytes) override;
  void Send(FrameBuffer frame, size_t bytes) override;
  void Discard(FrameBuffer frame) override { TakeOpenFrame(frame); }
  void Flush() override;
  void Close() override;

  // Must be called when the old link has called OnLinkDown.
  void OnOldLinkDown() { old_ = nullptr; }
  // Delivers the frames that the old link has received, and ends it. The user can close this link
  // meanwhile.
  void GiveUpOldLink();
  // Accepts carried frames from now on, and drops the first `repeated` ones. REQUIRES: the old link
  // has ended.
  void OnRemoteBegin(uint64_t repeated) {
    remote_ = Remote::kCarried;
    repeated_ = repeated;
  }
  void OnRemoteDone() { remote_ = Remote::kDone; }
  // Handles a part of a frame, which may have at most `frame_bytes_max` bytes. REQUIRES: remote()
  // is not kOnCard.
  void OnPart(const CarriedPart& part, size_t frame_bytes_max);
  // Notifies the peer, once, that this node needs the link for no further message.
  void SendDone();

  Remote remote() const { return remote_; }
  // Returns true if more frames wait for the carrier's credit than a correct peer can cause.
  bool IsFlooded() const { return blocked_frames_ > kBlockedFramesMax; }
  const FrameChannel* carrier() const { return carrier_; }
  // Returns why the RDMA link was given up.
  const std::string& cause() const { return begin_.cause; }

 private:
  // Only control frames are sent while the link is not writable, and no link has this much credit.
  static constexpr size_t kBlockedFramesMax = 8192;

  std::string TakeOpenFrame(FrameBuffer frame);
  // Queues the CARRIED frames for one frame of this link.
  void Enqueue(absl::string_view frame);

  Link* old_;  // nullptr when it has ended.
  FrameChannel* const carrier_;
  LinkEvents* const events_;
  const std::string remote_address_;
  CardRemains remains_;
  CarryOverNotice begin_;

  // Sending.
  std::list<std::string> open_frames_;
  std::deque<std::pair<FrameType, std::string>> unsent_;  // Control frames for the carrier.
  bool blocked_ = false;
  size_t blocked_frames_ = 0;  // Those that were sent since the link was writable.
  bool sent_done_ = false;

  // Receiving.
  Remote remote_ = Remote::kOnCard;
  uint64_t repeated_ = 0;  // How many of the next frames the old link has delivered.
  Lease joined_;           // A ReceiveBlock with the frame whose parts arrive, or empty.
  size_t joined_bytes_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_CARRIED_LINK_H_
