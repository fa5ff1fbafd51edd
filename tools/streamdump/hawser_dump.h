#ifndef HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_
#define HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_

// Prints one direction of a recorded Hawser link (docs/troubleshooting.md) as JSON lines.
//
// Each line is one message, in the order in which the messages are complete. It has the members of
// message_line.h, with exact 64-bit integers, and also these:
//
//   seq                 the number of the message, from 0
//   offset              its position in the file; if it is fragmented or compressed, that of its
//                       last frame
//   length              its encoded size, before compression
//   epoch, group, lane  where it belongs
//   frame               the number of the frame in which it ends, from 0
//   pieces              the number of its fragments, if there are several
//   bundled             true if it is a record of a bundle; pieces then counts those of the bundle
//
// A bundle has no line of its own.
//
// Compressed entries are printed expanded. The calls between admin servers ("hawser/status") appear
// among the application's messages. The flag --frames adds a line for each frame, with its header,
// and with frame_base64 unless it is DATA.
//
// One file shows only one direction. No acknowledgements or credit are therefore checked, and
// messages that the receiver has dropped after a failure are printed too.

#include "absl/strings/string_view.h"
#include "tools/streamdump/dump_result.h"

namespace hawser {

// Calls `line` for each message of the recording. If `frames` is true, also calls `line` for each
// frame, before the messages that end in that frame.
DumpResult DumpHawser(absl::string_view recording, bool frames, const DumpSink& line);

}  // namespace hawser

#endif  // HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_
