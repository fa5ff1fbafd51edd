#include "tools/streamdump/msgapp_v2_dump.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "codec/msgapp_v2.h"
#include "tools/streamdump/message_line.h"

namespace hawser {
namespace {

// Returns the line of a frame. Zero fields and the empty snapshot that etcd 3.4 writes into every
// full message are left out.
std::string FrameLine(const MsgAppV2Decoder::Frame& frame, const LinePlace& place) {
  MessageView shown = frame.message;
  std::vector<EntryView> entries(shown.entries.begin(), shown.entries.end());
  for (EntryView& entry : entries) {
    entry.zero_fields = 0;
  }
  shown.entries = entries;
  shown.zero_fields = 0;
  const SnapshotView* const empty_snapshot = MsgAppV2Encoder().InFull(MessageView()).snapshot;
  if (shown.snapshot != nullptr && *shown.snapshot == *empty_snapshot) {
    shown.snapshot = nullptr;
  }
  return MessageLine(place, absl::StrCat("\"frame\":", static_cast<int>(frame.kind)), shown);
}

}  // namespace

DumpResult DumpMsgAppV2(absl::string_view stream, uint64_t local, uint64_t remote,
                        const DumpSink& line) {
  DumpResult result;
  RaftpbLimits limits;
  limits.entries_max = 1 << 24;
  MsgAppV2Decoder decoder(local, remote, limits);
  for (size_t at = 0; at < stream.size();) {
    MsgAppV2Decoder::Frame frame;
    const DecodeError error = decoder.Decode(stream.substr(at), &frame);
    if (error != DecodeError::kNone) {
      result.error = absl::StrCat("stopped at byte ", at, " of ", stream.size(), ", after ",
                                  result.messages, " messages: ", DecodeErrorName(error));
      return result;
    }
    if (frame.kind != MsgAppV2Frame::kLinkHeartbeat) {
      line(FrameLine(frame, {true, result.messages, at, frame.bytes}));
      ++result.messages;
    }
    at += frame.bytes;
  }
  return result;
}

}  // namespace hawser
