#include "tools/streamdump/hawser_dump.h"

#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "tools/streamdump/message_line.h"
#include "tools/streamdump/stream_walker.h"
#include "transport/link/recording/link_recorder.h"

namespace hawser {
namespace {

std::string HelloMembers(const Hello& hello) {
  std::string cluster;
  for (const char c : hello.cluster_id) {
    // A valid cluster id needs no escapes in JSON, but the sender may not have checked it.
    cluster.push_back(c >= ' ' && c <= '~' && c != '"' && c != '\\' ? c : '?');
  }
  return absl::StrCat(",\"cluster\":\"", cluster, "\",\"node\":", hello.node_id,
                      ",\"to_node\":", hello.to_node_id, ",\"incarnation\":", hello.incarnation,
                      ",\"features\":", hello.features);
}

// Prints the lines of one recording.
class Dump {
 public:
  Dump(absl::string_view recording, bool frames, const DumpSink& line)
      : recording_(recording), frames_(frames), line_(line) {}

  DumpResult Run() {
    RecordingReader reader(recording_);
    absl::string_view frame;
    while (reader.Next(&frame)) {
      const std::string wrong = Take(frame);
      if (!wrong.empty()) return Stopped(OffsetOf(frame), wrong);
      ++frame_;
    }
    if (!reader.error().empty()) return Stopped(reader.record_at(), reader.error());
    return result_;
  }

 private:
  size_t OffsetOf(absl::string_view frame) const {
    return static_cast<size_t>(frame.data() - recording_.data());
  }

  DumpResult Stopped(size_t at, const std::string& why) {
    result_.error = absl::StrCat("stopped at byte ", at, " of ", recording_.size(), ", frame ",
                                 frame_, ", after ", result_.messages, " messages: ", why);
    return result_;
  }

  std::string Take(absl::string_view frame) {
    // The line of a frame precedes the lines of its messages.
    bool frame_line_due = frames_;
    std::string wrong = walker_.Take(frame, [&](const StreamWalker::Message& message) {
      if (frame_line_due) FrameLine(frame);
      frame_line_due = false;
      TakeMessage(frame, message);
    });
    if (wrong.empty() && frame_line_due) FrameLine(frame);
    return wrong;
  }

  void TakeMessage(absl::string_view frame, const StreamWalker::Message& message) {
    const DecodedMessage& decoded = *message.decoded;
    std::string extra =
        absl::StrCat("\"epoch\":", walker_.epoch(), ",\"lane\":\"", LaneName(walker_.header().lane),
                     "\",\"frame\":", frame_, ",\"group\":", decoded.group);
    if (message.pieces > 0) absl::StrAppend(&extra, ",\"pieces\":", message.pieces);
    if (message.bundled) extra += ",\"bundled\":true";
    line_(MessageLine(
        {true, result_.messages, OffsetOf(frame) + message.offset, message.bytes.size()}, extra,
        decoded.message));
    ++result_.messages;
  }

  void FrameLine(absl::string_view frame) {
    const FrameHeader& header = walker_.header();
    std::string out = absl::StrCat("{\"frame\":", frame_, ",\"offset\":", OffsetOf(frame),
                                   ",\"length\":", frame.size(), ",\"frame_type\":\"",
                                   FrameTypeName(header.type), "\"");
    if (IsSequenced(header.type)) {
      absl::StrAppend(&out, ",\"epoch\":", walker_.epoch(), ",\"lane\":\"", LaneName(header.lane),
                      "\",\"count\":", header.count);
    }
    absl::StrAppend(&out, ",\"sequence\":", header.sequence, ",\"ack\":", header.ack,
                    ",\"credit\":", header.credit);
    if (header.type == FrameType::kHello) out += HelloMembers(walker_.hello());
    if (header.type == FrameType::kStart) absl::StrAppend(&out, ",\"epoch\":", walker_.epoch());
    if (header.type != FrameType::kData) {
      absl::StrAppend(&out, ",\"frame_base64\":\"", absl::Base64Escape(frame), "\"");
    }
    out.push_back('}');
    line_(out);
  }

  const absl::string_view recording_;
  const bool frames_;
  const DumpSink& line_;
  StreamWalker walker_;
  // The number of the current frame, from 0.
  uint64_t frame_ = 0;
  DumpResult result_;
};

}  // namespace

DumpResult DumpHawser(absl::string_view recording, bool frames, const DumpSink& line) {
  return Dump(recording, frames, line).Run();
}

}  // namespace hawser
