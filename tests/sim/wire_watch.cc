#include "tests/sim/wire_watch.h"

#include <algorithm>

#include "absl/hash/hash.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "codec/history_body.h"
#include "transport/close_reason.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

constexpr absl::string_view kRdmaSuffix = "/rdma";

// Decodes a header without the checks of DecodeFrame, because the receiving node makes them.
FrameHeader HeaderOf(absl::string_view frame) {
  FrameHeader header;
  if (frame.size() < kFrameHeaderBytes) return header;
  header.type = static_cast<FrameType>(frame[0] & 0x0f);
  header.lane = static_cast<Lane>(frame[1] & 0x03);
  header.first = (frame[1] & 0x04) != 0;
  header.last = (frame[1] & 0x08) != 0;
  header.count = LoadLittle<uint16_t>(frame.data() + 2);
  header.sequence = LoadLittle<uint32_t>(frame.data() + 4);
  header.ack = LoadLittle<uint32_t>(frame.data() + 8);
  header.credit = LoadLittle<uint32_t>(frame.data() + 12);
  return header;
}

absl::string_view BodyOf(absl::string_view frame) {
  frame.remove_suffix(HasTrailer(frame) ? kChecksumBytes : 0);
  return frame.substr(kFrameHeaderBytes);
}

// Returns the numbers in the body of START, FENCE and SWITCH frames.
std::string BodyText(const FrameHeader& header, absl::string_view frame) {
  if (header.type != FrameType::kStart && header.type != FrameType::kFence &&
      header.type != FrameType::kSwitch) {
    return "";
  }
  std::string text = " (";
  for (size_t at = kFrameHeaderBytes; at + 4 <= frame.size(); at += 4) {
    absl::StrAppend(&text, text.size() > 2 ? ", " : "", LoadLittle<uint32_t>(frame.data() + at));
  }
  return text + ")";
}

// Returns the reason in a GOAWAY frame. It is the first field of the body.
CloseReason ReasonOf(absl::string_view frame) {
  if (frame.size() < kFrameHeaderBytes + 2 || frame[kFrameHeaderBytes] != 0x08) {
    return CloseReason::kNone;
  }
  return static_cast<CloseReason>(frame[kFrameHeaderBytes + 1]);
}

// Returns true if a correct node never has this reason to close a link to another correct node.
bool IsUnexpected(CloseReason reason) {
  switch (reason) {
    case CloseReason::kWrongCluster:
    case CloseReason::kWrongNode:
    case CloseReason::kOwnId:
    case CloseReason::kVersionMismatch:
    case CloseReason::kBadHello:
    case CloseReason::kBadFrame:
    case CloseReason::kBadSequence:
    case CloseReason::kBadAck:
    case CloseReason::kBadEpoch:
    case CloseReason::kCreditOverrun:
    case CloseReason::kFrameTooLarge:
    case CloseReason::kMessageTooLarge:
    case CloseReason::kBadMessage:
    case CloseReason::kLocalOnlyType:
    case CloseReason::kNotBuilt:
    case CloseReason::kInternal:
      return true;
    default:
      return false;
  }
}

// Returns the node id in an address, such as 7 for "node:7/rdma".
uint64_t NodeAt(absl::string_view address) {
  uint64_t id = 0;
  for (const char c : address.substr(address.find(':') + 1)) {
    if (c < '0' || c > '9') break;
    id = id * 10 + static_cast<uint64_t>(c - '0');
  }
  return id;
}

}  // namespace

bool IsFence(absl::string_view frame) { return HeaderOf(frame).type == FrameType::kFence; }

void WireWatch::OnGoaway(const FrameWay& way, const FrameHeader& header, absl::string_view frame,
                         const Half& half) {
  const CloseReason reason = ReasonOf(frame);
  trace_->Line("goaway ", way.from, " -> ", way.to, ": ", CloseReasonName(reason));
  if (IsUnexpected(reason)) Fail(way, header, CloseReasonName(reason));
  // If both nodes have connected, the connection of the node with the lower id is kept. Only this
  // node may replace it, unless its first frame after the HELLO is overdue.
  const auto other = halves_.find(Direction(way.connection, way.to));
  const bool is_overdue = other != halves_.end() && other->second.arrived == 1 &&
                          half.resumed_link_id == 0 &&
                          trace_->now_ms() > half.hello_ms + options_.tuning.hello_timeout_ms / 2.0;
  if (reason == CloseReason::kTieLost && !half.dialer && NodeAt(way.from) > NodeAt(way.to) &&
      !is_overdue) {
    Fail(way, header,
         "closes the link that must be kept, which the node with the lower id has made");
  }
}

void WireWatch::Fail(const FrameWay& way, const FrameHeader& header, const std::string& text) {
  oracle_->Fail(absl::StrCat("on the wire, ", way.from, " to ", way.to, ", connection ",
                             way.connection, ", ", FrameTypeName(header.type), " ", header.sequence,
                             ": ", text));
}

WireWatch::Half& WireWatch::HalfOf(uint64_t connection, const std::string& from) {
  const auto [found, added] = halves_.try_emplace({connection, from});
  Half& half = found->second;
  if (added) half.sent = half.received = half.units_spent = half.units_granted = counters_start_;
  return half;
}

WireWatch::Cursor WireWatch::Advance(Cursors* cursors, const FrameWay& way,
                                     absl::string_view frame) {
  Cursor& cursor =
      cursors->try_emplace({way.connection, way.from}, Cursor{way.connection, 0}).first->second;
  const Cursor position = {cursor.link, cursor.frame++};
  Control control;
  if (HeaderOf(frame).type == FrameType::kControl && DecodeControl(BodyOf(frame), &control) &&
      control.kind == Control::Kind::kResume) {
    const uint64_t incarnation = HalfOf(way.connection, way.from).incarnation;
    const uint64_t link_id = HalfOf(way.connection, way.to).resumed_link_id;
    cursor = {links_.at({incarnation, link_id}), control.resume.frames_before};
  }
  return position;
}

void WireWatch::OnHello(const FrameWay& way, absl::string_view frame, Half* half) {
  Hello hello;
  DecodeHello(BodyOf(frame), &hello);
  half->dialer = !half->hello_received;
  half->incarnation = hello.incarnation;
  half->resumed_link_id = hello.resumed_link_id;
  links_[{hello.incarnation, hello.link_id}] = way.connection;
}

uint32_t WireWatch::UnitsOf(const FrameWay& way, size_t bytes) const {
  if (absl::EndsWith(way.from, kRdmaSuffix)) return 1;
  return static_cast<uint32_t>((bytes + kGrpcCreditUnitBytes - 1) / kGrpcCreditUnitBytes);
}

void WireWatch::OnSent(const FrameWay& way, absl::string_view frame) {
  const FrameHeader header = HeaderOf(frame);
  if (trace_->on()) {
    trace_->Line("frame ", way.from, " -> ", way.to, " (", way.connection, ") ",
                 FrameTypeName(header.type), BodyText(header, frame), " ", header.sequence, ", ",
                 frame.size(), " bytes, ack ", header.ack, ", credit ", header.credit);
  }
  const Cursor position = Advance(&sent_, way, frame);
  Half& half = HalfOf(position.link, way.from);
  const size_t hash = absl::Hash<absl::string_view>()(frame);
  if (position.frame == half.hashes.size()) {
    half.hashes.push_back(hash);
    OnNewFrame(way, header, frame, &half);
  } else if (position.frame > half.hashes.size() || half.hashes[position.frame] != hash) {
    Fail(way, header, absl::StrCat("is not frame ", position.frame, " of the resumed link"));
  }
}

void WireWatch::OnNewFrame(const FrameWay& way, const FrameHeader& header, absl::string_view frame,
                           Half* half) {
  if (header.type == FrameType::kHello) return OnHello(way, frame, half);
  if (header.type == FrameType::kGoaway) OnGoaway(way, header, frame, *half);
  if (CarriedPart part; header.type == FrameType::kCarried && DecodeCarried(BodyOf(frame), &part) &&
                        part.bytes.size() == part.frame_bytes) {
    // Checks the reason of a carried GOAWAY.
    OnDropped(way, part.bytes);
  }
  if (half->hello_received) {
    const bool compressed = (frame[1] & kFlagCompressed) != 0;
    const size_t expanded = compressed ? HistoryExpander::ExpandedBytes(BodyOf(frame)) : 0;
    half->units_spent += UnitsOf(way, std::max(frame.size(), expanded));
    if (static_cast<int32_t>(half->units_granted - half->units_spent) < 0) {
      Fail(way, header,
           absl::StrCat("has used ", half->units_spent, " credit units of ", half->units_granted));
    }
  } else if (header.type != FrameType::kGoaway) {
    Fail(way, header, "sent before the HELLO of the other end has arrived");
  }
  if (IsSequenced(header.type)) {
    OnSequenced(way, header, half);
  } else if (header.sequence != half->sent && header.type != FrameType::kGoaway) {
    Fail(way, header, absl::StrCat("the sequence number must be ", half->sent));
  }
}

void WireWatch::OnDropped(const FrameWay& way, absl::string_view frame) {
  const FrameHeader header = HeaderOf(frame);
  if (header.type != FrameType::kGoaway) return;
  // A lost tie is not checked, because only a HELLO that has travelled shows which end has dialed.
  const CloseReason reason = ReasonOf(frame);
  if (IsUnexpected(reason)) Fail(way, header, CloseReasonName(reason));
}

void WireWatch::OnSequenced(const FrameWay& way, const FrameHeader& header, Half* half) {
  if (header.sequence != ++half->sent) {
    Fail(way, header, absl::StrCat("the sequence number must be ", half->sent));
  }
  if (options_.link_policy == LinkPolicy::kRdma && !absl::EndsWith(way.from, kRdmaSuffix)) {
    Fail(way, header, "messages must use RDMA");
  }
}

void WireWatch::OnArrived(const FrameWay& way, absl::string_view frame) {
  const FrameHeader header = HeaderOf(frame);
  const Cursor position = Advance(&arrived_, way, frame);
  Half& sender = HalfOf(position.link, way.from);
  if (position.frame < sender.arrived) return;
  sender.arrived = position.frame + 1;
  if (IsSequenced(header.type)) sender.received = header.sequence;
  // The credit and acknowledgement in the frame belong to the opposite direction.
  Half& half = HalfOf(position.link, way.to);
  half.units_granted = header.credit;
  if (header.type == FrameType::kHello) {
    half.hello_received = true;
    half.hello_ms = trace_->now_ms();
    return;
  }
  if (SequenceAfter(header.ack, half.received)) {
    Fail(way, header,
         absl::StrCat("acknowledges ", header.ack, ", but only ", half.received, " was received"));
  }
}

}  // namespace hawser
