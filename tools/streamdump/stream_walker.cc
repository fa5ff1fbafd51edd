#include "tools/streamdump/stream_walker.h"

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "codec/bundle.h"
#include "transport/ownership.h"

namespace hawser {
namespace {

constexpr size_t kMessageBytesMax = size_t{2} << 30;

// Returns the largest limits that docs/reference/wire_format.md allows.
CodecLimits WalkerLimits() {
  CodecLimits limits;
  limits.message_bytes_max = kMessageBytesMax;
  limits.entries_max = size_t{1} << 20;
  limits.groups_max = kSlotsMax;
  return limits;
}

std::string TotalsText(const BundleTotals& totals) {
  return absl::StrCat(totals.messages, " records, ", totals.entries, " entries and ",
                      totals.payload_bytes, " bytes of payload");
}

// Calls `sink` for each record of `bundle`. Returns an error message, or an empty string.
std::string WalkRecords(const StreamWalker::Message& bundle, StreamWalker::Sink sink) {
  const absl::string_view records = RecordsOf(bundle.decoded->message);
  BundleReader reader;
  BundleTotals totals;
  for (size_t at = 0; at < records.size();) {
    BundledHead head;
    const bool has_head = ReadBundledHead(records.substr(at), &head) != nullptr;
    if (!has_head || !reader.Read(head.bytes())) {
      return absl::StrCat("bad_message: record ", totals.messages + 1,
                          " of a bundle has a malformed ", has_head ? "body" : "head", ", at byte ",
                          at, " of the records");
    }
    DecodedMessage decoded;
    decoded.group = reader.group();
    decoded.message = reader.message();
    const size_t offset =
        bundle.offset == 0 ? 0
                           : bundle.offset + static_cast<size_t>(head.record - bundle.bytes.data());
    sink({&decoded, head.bytes(), offset, bundle.pieces, /*bundled=*/true});
    at += head.record_bytes;
    ++totals.messages;
    totals.entries += head.entries;
    totals.payload_bytes += head.payload_bytes;
  }
  const std::string announced = TotalsText(TotalsOf(bundle.decoded->message));
  if (announced == TotalsText(totals)) return "";
  return absl::StrCat("bad_message: a bundle announces ", announced, ", but has ",
                      TotalsText(totals));
}

}  // namespace

StreamWalker::StreamWalker()
    : decoders_{MessageDecoder(WalkerLimits()), MessageDecoder(WalkerLimits()),
                MessageDecoder(WalkerLimits())} {}

std::string StreamWalker::Take(absl::string_view frame, Sink sink) {
  if (state_ == State::kClosed) {
    return "bad_frame: a frame follows GOAWAY, which must be the last frame";
  }
  absl::string_view body;
  std::string wrong = Open(frame, &body);
  if (!wrong.empty()) return wrong;
  return IsSequenced(header_.type)
             ? TakeSequenced(body, static_cast<size_t>(body.data() - frame.data()), sink)
             : TakeControl(body);
}

// Decodes the header and checks the trailer.
std::string StreamWalker::Open(absl::string_view frame, absl::string_view* body) {
  const bool is_first = state_ == State::kHello;
  if (!is_first && !trailer_decided_) {
    trailer_decided_ = true;
    trailer_ = HasTrailer(frame);
    if (trailer_ && (hello_.features & (kFeatureChecksum | kFeatureChecksumOfEither)) == 0) {
      return "bad_frame: the frame has a trailer, which the HELLO does not offer";
    }
  }
  const CloseReason reason = trailer_ ? DecodeSealedFrame(checksum_seed_, frame, &header_, body)
                                      : DecodeFrame(frame, &header_, body);
  if (reason != CloseReason::kNone) {
    return absl::StrCat(CloseReasonName(reason), ": ",
                        trailer_ ? "invalid header, body or checksum" : "invalid header or body");
  }
  if (is_first) checksum_seed_ = ChecksumSeed(frame);
  return "";
}

std::string StreamWalker::TakeControl(absl::string_view body) {
  if (header_.sequence != sequence_) {
    return absl::StrCat("bad_sequence: the frame has number ", header_.sequence,
                        ", the last number was ", sequence_);
  }
  if (header_.type == FrameType::kGoaway) {
    state_ = State::kClosed;
    return "";
  }
  if ((header_.type == FrameType::kHello) != (state_ == State::kHello)) {
    return "bad_hello: HELLO must be the first frame, and there must be only one";
  }
  switch (header_.type) {
    case FrameType::kHello:
      if (DecodeHello(body, &hello_) != CloseReason::kNone) return "bad_hello: invalid body";
      state_ = State::kOpen;
      return "";
    case FrameType::kStart:
      return TakeStart(body);
    case FrameType::kControl:
      return TakeDictionary(body);
    case FrameType::kSwitch:
      for (const FragmentJoiner& joiner : joiners_) {
        if (joiner.busy()) return "bad_frame: SWITCH between the fragments of a message";
      }
      if (state_ != State::kStarted) return "bad_epoch: SWITCH without an epoch";
      state_ = State::kSealed;
      return "";
    default:
      return "";
  }
}

std::string StreamWalker::TakeDictionary(absl::string_view body) {
  Control control;
  if (!DecodeControl(body, &control)) return "bad_frame: invalid body of CONTROL";
  const DictionaryPart& part = control.dictionary;
  if (control.kind != Control::Kind::kDictionary ||
      expander_.AddDictionary(part.id, part.bytes, part.offset, part.part)) {
    return "";
  }
  return "bad_message: a compression dictionary is malformed";
}

std::string StreamWalker::TakeStart(absl::string_view body) {
  const uint32_t epoch = LoadLittle<uint32_t>(body.data());
  if (epoch_ != 0 && !SequenceAfter(epoch, epoch_)) {
    return absl::StrCat("bad_epoch: epoch ", epoch, " follows epoch ", epoch_);
  }
  epoch_ = epoch;
  state_ = State::kStarted;
  for (MessageDecoder& decoder : decoders_) decoder.Reset();
  for (FragmentJoiner& joiner : joiners_) joiner.Reset();
  history_.emplace();
  return "";
}

std::string StreamWalker::TakeSequenced(absl::string_view body, size_t body_at, Sink sink) {
  if (state_ == State::kHello) return "bad_hello: HELLO must be the first frame";
  if (state_ != State::kStarted) return "bad_epoch: no START before the frame";
  if (header_.sequence != sequence_ + 1) {
    return absl::StrCat("bad_sequence: frame ", header_.sequence, " follows frame ", sequence_);
  }
  ++sequence_;
  if (header_.compressed && (hello_.features & kFeatureCompression) != 0) {
    std::string wrong = Expand(&body);
    if (!wrong.empty()) return wrong;
    body_at = 0;
  }
  switch (header_.type) {
    case FrameType::kData:
      return TakeData(body, body_at, sink);
    case FrameType::kFragment:
      return TakeFragment(body, sink);
    default:
      return "";
  }
}

std::string StreamWalker::Expand(absl::string_view* body) {
  const bool offered = (hello_.features & kFeatureHistory) != 0 && header_.lane == Lane::kAppend;
  if (const size_t bytes = offered ? HistoryExpander::ExpandedBytes(*body) : 0; bytes != 0) {
    expanded_.resize(bytes);
    if (history_->Expand(*body, &expanded_[0]) != HistoryExpander::Result::kExpanded) {
      return "bad_message: the body does not fit the history of the epoch";
    }
  } else {
    expanded_.resize(BodyExpander::ExpandedBytes(*body));
    if (expanded_.empty() || !expander_.Expand(*body, &expanded_[0])) {
      return "bad_message: the body cannot be expanded";
    }
  }
  *body = expanded_;
  return "";
}

std::string StreamWalker::TakeData(absl::string_view body, size_t body_at, Sink sink) {
  const int lane = static_cast<int>(header_.lane);
  if (joiners_[lane].busy()) return "bad_frame: a message between the fragments of another one";
  const bool is_expanded = body_at == 0;
  for (int at = 0; at < header_.count; ++at) {
    DecodedMessage decoded;
    const DecodeError error = decoders_[lane].Decode(body, &decoded);
    if (error != DecodeError::kNone) {
      return absl::StrCat("bad_message: ", DecodeErrorName(error), ", message ", at + 1, " of ",
                          header_.count, ", at byte ", body_at, " of the frame");
    }
    std::string wrong =
        TakeMessage({&decoded, body.substr(0, decoded.bytes), is_expanded ? 0 : body_at, 0}, sink);
    if (!wrong.empty()) return wrong;
    body.remove_prefix(decoded.bytes);
    body_at += decoded.bytes;
  }
  return body.empty() ? ""
                      : absl::StrCat("bad_message: ", body.size(), " bytes follow the last of ",
                                     header_.count, " messages");
}

std::string StreamWalker::TakeFragment(absl::string_view body, Sink sink) {
  const int lane = static_cast<int>(header_.lane);
  FragmentJoiner& joiner = joiners_[lane];
  const CloseReason reason = joiner.Add(header_, body, kMessageBytesMax);
  if (reason != CloseReason::kNone) {
    return absl::StrCat(CloseReasonName(reason), ": fragment ", header_.count);
  }
  if (!joiner.complete()) return "";
  absl::string_view message;
  const Lease block(joiner.Take(&message));
  DecodedMessage decoded;
  const DecodeError error = decoders_[lane].Decode(message, &decoded);
  if (error != DecodeError::kNone || decoded.bytes != message.size()) {
    return absl::StrCat(
        "bad_message: ",
        DecodeErrorName(error == DecodeError::kNone ? DecodeError::kTrailingBytes : error), ", in ",
        header_.count + 1, " fragments");
  }
  return TakeMessage({&decoded, message, 0, header_.count + 1}, sink);
}

std::string StreamWalker::TakeMessage(const Message& message, Sink sink) const {
  const MessageView& view = message.decoded->message;
  if (view.type != kBundleType) {
    sink(message);
    return "";
  }
  if (header_.lane == Lane::kBulk) return "bad_message: a bundle is in lane bulk";
  if (view.entries.size() != 1 || RecordsOf(view).empty() ||
      RecordsOf(view).size() > kBundleBytesMax) {
    return absl::StrCat("bad_message: a bundle must have one entry of 1 to ", kBundleBytesMax,
                        " bytes");
  }
  return WalkRecords(message, sink);
}

}  // namespace hawser
