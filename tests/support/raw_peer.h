#ifndef HAWSER_TESTS_SUPPORT_RAW_PEER_H_
#define HAWSER_TESTS_SUPPORT_RAW_PEER_H_

// A peer on a FakeNetwork that can violate the protocol.

#include <array>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "tests/support/fake_link.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_frames.h"
#include "transport/lane.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Uses one link at a time: the newest one that it has dialed or accepted.
//
// Does nothing by itself except to accept links and acknowledge frames. Open and the Send methods
// follow the protocol, so that tests can use them before and after a violation.
class RawPeer : public FakeParty, private LinkAcceptor, private LinkEvents {
 public:
  RawPeer(FakeNetwork* network, NodeId id);

  // --- Valid behavior ---

  // Connects to `node`. The caller opens the link.
  void Dial(NodeId node);
  // Connects to `node` and opens the link. Returns true when both directions have started.
  bool Open(FakeCluster* cluster, FakeNode* node);

  Hello MakeHello(NodeId to) const;
  void SendHello(const Hello& hello);
  void SendFence();
  void SendStart();
  // Sends a frame. Fills in the sequence number, acknowledgement and credit of the header.
  void SendFrame(FrameHeader header, absl::string_view body);
  void SendControl(FrameType type, absl::string_view body);
  // Sends one message in a DATA frame of its lane.
  void SendMessage(const MessageView& message, GroupId group = 0);
  // Encodes `message` as the next message of `lane`.
  std::string Encode(Lane lane, const MessageView& message, GroupId group = 0);
  // Encodes `message` as a part of the call `number`. REQUIRES: kCallBit is set in its zero_fields.
  std::string EncodeOfCall(Lane lane, const MessageView& message, uint64_t number);

  // --- Arbitrary behavior ---

  void SendBytes(absl::string_view frame);
  void Close();

  // --- Results ---

  std::vector<RawFrame> frames;
  bool up = false;
  // Why the link has ended: the reason of the GOAWAY frame, or kLinkError if there was none. kNone
  // while the link is up.
  CloseReason closed = CloseReason::kNone;
  std::string closed_text;
  const RawFrame* Find(FrameType type) const;
  // The sequence number of the last sequenced frame that was received.
  uint32_t received = 0;
  // The header fields of the next frame that is sent. Tests may change them.
  uint32_t sequence = 0;
  uint32_t ack = 0;
  uint32_t credit = 0;
  // The credit that the HELLO frame grants.
  uint32_t first_grant = 512;
  uint64_t features = kRawFeatures;  // What the HELLO frame offers.
  uint32_t epoch = 1;
  uint32_t fence = 1;
  uint64_t incarnation;
  // Whether the next frame acknowledges all received frames.
  bool acknowledge = true;

  // Implements FakeParty.
  void Turn() override { provider_.Poll(network_->now_ns()); }
  int64_t NextTurnNs() const override { return provider_.NextEventNs(); }
  uint64_t NextTurnOrder() const override { return provider_.NextEventOrder(); }

 private:
  LinkEvents* OnAccepted(Link* link) override;
  void BeforeEvents() override {}
  void OnLinkUp() override { up = true; }
  void OnFrame(ReceiveBuffer* buffer, absl::string_view frame) override;
  void OnProtocolError(absl::string_view what) override {}
  void OnLinkWritable() override {}
  void OnLinkDown(absl::string_view text) override;
  void Reset(Link* link);

  FakeNetwork* const network_;
  const NodeId id_;
  FakeProvider provider_;
  Link* link_ = nullptr;
  std::array<MessageEncoder, kLaneCount> encoders_;  // By lane.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RAW_PEER_H_
