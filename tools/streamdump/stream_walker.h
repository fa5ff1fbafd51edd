#ifndef HAWSER_TOOLS_STREAMDUMP_STREAM_WALKER_H_
#define HAWSER_TOOLS_STREAMDUMP_STREAM_WALKER_H_

// Checks and decodes the frames of one direction of a recorded link.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "codec/compressed_body.h"
#include "codec/history_body.h"
#include "codec/message_codec.h"
#include "transport/lane.h"
#include "transport/wire/fragment_joiner.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Reads the frames as their receiver does. Checks the rules of docs/reference/wire_format.md that
// concern one direction only: HELLO first, sequence numbers, epochs, fragments, messages and
// checksums. Does not check acknowledgements and credit, and also decodes epochs that the receiver
// discarded.
//
// Create one StreamWalker for each recording, and do not use it after an error.
class StreamWalker {
 public:
  struct Message {
    const DecodedMessage* decoded;
    absl::string_view bytes;
    // The position of the message in its frame, or 0 if the message has fragments or is compressed.
    size_t offset;
    // The number of fragments, or 0 if the message is part of a DATA frame.
    int pieces;
    // True for a record of a bundle, whose fragments are those of the bundle.
    bool bundled = false;
  };
  using Sink = absl::FunctionRef<void(const Message&)>;

  StreamWalker();

  // Reads the next frame and calls `sink` for each message that ends in it, and for each
  // record of a bundle. Returns an error message if the frame is invalid, and an empty string
  // otherwise.
  std::string Take(absl::string_view frame, Sink sink);

  // Returns the header of the last frame.
  const FrameHeader& header() const { return header_; }
  uint32_t epoch() const { return epoch_; }
  const Hello& hello() const { return hello_; }

 private:
  enum class State : uint8_t { kHello, kOpen, kStarted, kSealed, kClosed };

  std::string Open(absl::string_view frame, absl::string_view* body);
  std::string TakeControl(absl::string_view body);
  std::string TakeDictionary(absl::string_view body);
  std::string TakeStart(absl::string_view body);
  std::string TakeSequenced(absl::string_view body, size_t body_at, Sink sink);
  // Replaces the body of a compressed frame by the expanded body.
  std::string Expand(absl::string_view* body);
  std::string TakeData(absl::string_view body, size_t body_at, Sink sink);
  std::string TakeFragment(absl::string_view body, Sink sink);
  // Calls `sink` for `message`, or for its records if it is a bundle.
  std::string TakeMessage(const Message& message, Sink sink) const;

  State state_ = State::kHello;
  FrameHeader header_;
  Hello hello_;
  bool trailer_decided_ = false;
  bool trailer_ = false;
  uint32_t checksum_seed_ = 0;
  uint32_t sequence_ = 0;
  uint32_t epoch_ = 0;
  std::array<MessageDecoder, kLaneCount> decoders_;  // Indexed by lane.
  std::array<FragmentJoiner, kLaneCount> joiners_;   // Indexed by lane.
  BodyExpander expander_;
  std::optional<HistoryExpander> history_;  // Exists from the first START on.
  std::string expanded_;                    // The last expanded body.
};

}  // namespace hawser

#endif  // HAWSER_TOOLS_STREAMDUMP_STREAM_WALKER_H_
