#ifndef HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_
#define HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_

// Prints one direction of a recorded Hawser link as JSON lines. Format: docs/troubleshooting.md.

#include "absl/strings/string_view.h"
#include "tools/streamdump/dump_result.h"

namespace hawser {

// Calls `line` for each message of the recording. If `frames` is true, also calls `line` for each
// frame, before the messages that end in that frame.
DumpResult DumpHawser(absl::string_view recording, bool frames, const DumpSink& line);

}  // namespace hawser

#endif  // HAWSER_TOOLS_STREAMDUMP_HAWSER_DUMP_H_
