#ifndef HAWSER_TESTS_SUPPORT_FAKE_LINK_END_H_
#define HAWSER_TESTS_SUPPORT_FAKE_LINK_END_H_

// The links and frames of a FakeNetwork. Used only by the implementation of fake_link.h.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/support/fake_link.h"
#include "transport/link/card.h"
#include "transport/link/link.h"

namespace hawser {

// A frame. The sender fills the buffer, and the receiver reads it and may keep references to it.
class FakeBuffer : public ReceiveBuffer {
 public:
  explicit FakeBuffer(size_t bytes) : bytes_(bytes, '\0') {}
  ~FakeBuffer() override {
    if (held_ == nullptr) return;
    held_->buffers.fetch_sub(1);
    held_->bytes.fetch_sub(bytes_.size());
  }

  std::string* bytes() { return &bytes_; }
  absl::string_view view() const { return bytes_; }
  // Counts the buffer in `held` from now on, until it is destroyed.
  void Arrive(std::shared_ptr<FakeBuffersHeld> held) {
    held_ = std::move(held);
    held_->buffers.fetch_add(1);
    held_->bytes.fetch_add(bytes_.size());
  }

  size_t held_bytes() const override { return bytes_.size(); }

 private:
  void Free() override { delete this; }

  std::string bytes_;
  std::shared_ptr<FakeBuffersHeld> held_;
};

// One end of a connection. Owned by its provider until it is closed, and by scheduled events.
class FakeLink final : public Link, public Card, public std::enable_shared_from_this<FakeLink> {
 public:
  FakeLink(FakeProvider* provider, std::string remote_address, LinkEvents* events);
  ~FakeLink() override;

  // Implements Link.
  LinkKind kind() const override { return kind_; }
  const std::string& remote_address() const override { return remote_address_; }
  const LinkIdentity& identity() const override { return identity_; }
  int64_t earlier_attempts_ns() const override { return out_->earlier_attempts_ns; }
  uint32_t frame_bytes_max() const override;
  bool has_trailer() const override { return protected_slot_bytes_ != 0; }
  bool writable() const override { return up_ && !writing_ && !out_->stalled; }
  void set_unsent_bytes_max(size_t bytes) override { unsent_bytes_max_ = bytes; }
  FrameBuffer Allocate(size_t bytes) override;
  void Send(FrameBuffer frame, size_t bytes) override;
  void Discard(FrameBuffer frame) override { TakeBuilding(frame)->Unref(); }
  size_t gather_max() const override { return kind_ == LinkKind::kGrpc ? kGatherSegmentsMax : 0; }
  bool MayGather(GatherSegment* /*segment*/) const override { return true; }
  void SendGathered(FrameBuffer frame, size_t bytes, absl::Span<const GatherSegment> segments,
                    Hold done) override;
  void Flush() override;
  PathProperties path() const override;
  bool resumable() const override { return kind_ == LinkKind::kGrpc && network_->resumable_; }
  Hold Keep(FrameBuffer frame) override;
  void set_events(LinkEvents* events) override { events_ = events; }
  bool RepeatDial(int64_t patience_ns) override;
  void Close() override;
  Card* card() override { return has_card_ ? this : nullptr; }

  // Implements Card. As on a real link, only every 32nd frame has a completion, and each one for
  // which it was requested. It takes one delay after the arrival, unless the connection has failed
  // by then. The other end can lose the frame nevertheless, if it is behind when that happens.
  bool confirms_promptly() const override { return true; }
  uint64_t ConfirmNextFrame() override { return signalled_frames_ = sent_frames() + 1; }
  uint64_t confirmed_frames() const override { return ConfirmedUntil(provider_->clock_->NowNs()); }
  bool HasNews() override { return false; }
  CardRemains HandOver() override;
  void GiveUp() override;

  // --- For FakeProvider and FakeNetwork ---

  // Larger for links that have handled an event later.
  uint64_t last_turn = 0;
  // True if the last request to connect was lost.
  bool dial_lost = false;

  void Connected(const std::shared_ptr<FakeLink>& other, uint64_t connection) {
    other_ = other;
    connection_ = connection;
  }
  // The ticket with which the link was dialed; 0 if none.
  uint64_t ticket() const { return ticket_; }
  void set_ticket(uint64_t ticket) { ticket_ = ticket; }
  // Notifies the user that the link is connected.
  void Up();
  // Marks the link as connected, without notifying the user.
  void SetUp() { up_ = true; }
  // Handles the result of OnAccepted.
  void Accepted(LinkEvents* events);
  // Continues to write after a stall.
  void Resume();
  // Handles the completion of a write.
  void Written();
  void TellWritable();
  void TellExpiring() {
    if (events_ != nullptr) events_->OnLinkExpiring();
  }
  // Delivers a received frame, unless `cut` or the network's settings end the connection first.
  void Arrive(FakeBuffer* buffer, FrameFate::Cut cut);
  void ArrivePart();
  // Reads a part of a frame that waits, at most once at `now_ns`.
  void ReadPart(int64_t now_ns) {
    if (std::exchange(read_ns_, now_ns) != now_ns) ArrivePart();
  }
  // Delays what is sent from now on, so that it arrives at `until_ns` at the earliest.
  void HoldUp(int64_t until_ns);
  // Loses what is sent from now on, and makes both ends fail when their cards give up.
  void Silence();
  // Handles the start of a time in which packets are dropped. Those in flight arrive, but stay
  // unacknowledged.
  void LoseAcknowledgements();
  // Makes the link fail, and notifies its user after `notices_ns`. With `late`, frames in flight
  // are delivered until then.
  void Break(int64_t notices_ns, const char* text, bool late = false);
  // Closes the link without notifying anybody, because its node stops.
  void Abandon();
  // Closes the other end after everything that was written before has arrived.
  void HangUp(const char* text);
  void HungUp(const char* text) {
    if (!broken_) Down(text);
  }
  void Down(absl::string_view text, bool refused = false);

  FakeLink* other() const { return other_.lock().get(); }
  bool connected() const { return connection_ != 0; }
  bool broken() const { return broken_; }
  bool silent() const { return silent_; }
  bool over() const { return over_; }
  const std::string& local_address() const { return local_address_; }

 private:
  using EventKind = FakeProvider::EventKind;

  // The end of a pending frame. It is read as late as possible, so that a change is noticed.
  struct Gathered {
    FakeBuffer* buffer;
    size_t offset;
    std::vector<GatherSegment> segments;
    Hold done;
  };

  // A frame that the card may have to hand over.
  struct KeptFrame {
    std::string bytes;
    bool signalled = false;  // True if its completion confirms it, and all frames before it.
    int64_t confirmed_ns = kNever;
  };

  uint64_t sent_frames() const { return forgotten_frames_ + kept_frames_.size(); }
  uint64_t ConfirmedUntil(int64_t now_ns) const;
  void ForgetConfirmedFrames();
  // Overwrites the frames that are being built, whose memory a real link frees when it ends.
  void SpoilOpenFrames();
  // Completes the first frame of gathered_, and releases its Hold.
  void ReadSegments();
  // Ends the use of the link.
  void End();

  // Schedules an event, except on closed links, whose provider may not exist any more.
  void Schedule(int64_t at_ns, EventKind kind, const char* text = "");
  void Write();
  // Passes as many pending bytes to TCP as its limit of unsent bytes allows.
  void WriteToTcp(int64_t now_ns);
  // Returns the frame, which is no longer being built.
  FakeBuffer* TakeBuilding(FrameBuffer frame);
  // Returns when a packet that leaves at `leaves_ns` arrives, and delays later ones accordingly.
  int64_t Transmit(int64_t leaves_ns, int64_t extra_delay_ns);
  // Sends `buffer` to the other end. Transmission starts at `begins_ns` and ends at `leaves_ns`.
  void Travel(FakeBuffer* buffer, int64_t begins_ns, int64_t leaves_ns);

  FakeNetwork* const network_;
  FakeProvider* const provider_;
  const LinkKind kind_;
  const bool has_card_;
  const uint32_t protected_slot_bytes_;  // 0 if frames are not protected.
  const std::string local_address_;
  const std::string remote_address_;
  LinkIdentity identity_;
  FakeNetwork::Path* const out_;
  FakeNetwork::Path* const in_;
  LinkEvents* events_;
  std::weak_ptr<FakeLink> other_;
  uint64_t connection_ = 0;
  uint64_t ticket_ = 0;
  bool up_ = false;
  bool writing_ = false;
  int64_t written_ns_ = 0;  // When the last write is complete.
  bool broken_ = false;     // The connection has failed. The user may not have been notified yet.
  bool late_ = false;       // Frames in flight are delivered although the connection has failed.
  bool over_ = false;       // The link is closed; the user must not use it any more.
  bool silent_ = false;     // One of the two directions loses everything.
  int64_t last_arrival_ns_ = 0;
  int64_t held_until_ns_ = 0;  // No confirmation of this end's card arrives earlier.
  // From when until when the other machine acknowledges nothing, because a packet is delayed.
  int64_t stuck_since_ns_ = 0;
  int64_t stuck_until_ns_ = 0;
  uint64_t sent_bytes_ = 0;
  uint64_t arrived_bytes_ = 0;
  int64_t read_ns_ = 0;
  std::vector<FakeBuffer*> building_;
  std::vector<FakeBuffer*> pending_;
  std::deque<Gathered> gathered_;
  std::deque<KeptFrame> kept_frames_;
  uint64_t forgotten_frames_ = 0;  // Those before kept_frames_.
  uint64_t travelled_frames_ = 0;
  uint64_t signalled_frames_ = 0;  // Those up to the last one with a completion.
  // The link that continues this one counts on.
  const std::shared_ptr<uint64_t> received_frames_ = std::make_shared<uint64_t>(0);
  int64_t broken_ns_ = kNever;
  bool may_hand_over_ = false;    // True during OnLinkDown of a link with a card.
  std::unique_ptr<FakeTcp> tcp_;  // nullptr without FakeNetwork::SetTcp.
  size_t unsent_bytes_max_ = 128 * 1024;
  size_t taken_bytes_ = 0;  // The part of the first pending frame that TCP has.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_FAKE_LINK_END_H_
