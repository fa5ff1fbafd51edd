// Prints a recorded stream as JSON lines, one for each message.
//
//   streamdump --format=msgapp_v2 --local=2 --remote=1 stream.bin > messages.jsonl
//   streamdump link1-grpc.sent        (docs/troubleshooting.md)
//
// If the input is damaged, prints the messages before the damage, reports the position and the
// reason on stderr, and exits with status 1.

#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "base/read_file.h"
#include "tools/flags/help.h"
#include "tools/streamdump/hawser_dump.h"
#include "tools/streamdump/msgapp_v2_dump.h"
#include "transport/link/recording/link_recorder.h"

ABSL_FLAG(std::string, format, "msgapp_v2",
          "format of the stream: msgapp_v2 (etcd's appends) or hawser (a recorded link); recorded "
          "links are recognized without this flag");
ABSL_FLAG(bool, frames, false, "hawser: also print a line for each frame");
ABSL_FLAG(uint64_t, local, 0,
          "msgapp_v2: id of the member that received the stream; most frames do not contain it");
ABSL_FLAG(uint64_t, remote, 0, "msgapp_v2: id of the member that sent the stream");

namespace {

// Prints the stream `input` to stdout.
hawser::DumpResult Dump(const std::string& input) {
  const auto line = [](absl::string_view text) {
    std::fwrite(text.data(), 1, text.size(), stdout);
    std::fputc('\n', stdout);
  };
  if (absl::GetFlag(FLAGS_format) == "hawser" || absl::StartsWith(input, hawser::kRecordingMagic)) {
    return hawser::DumpHawser(input, absl::GetFlag(FLAGS_frames), line);
  }
  return hawser::DumpMsgAppV2(input, absl::GetFlag(FLAGS_local), absl::GetFlag(FLAGS_remote), line);
}

}  // namespace

int main(int argc, char** argv) {
  hawser::SetHelpAndVersion("hawser-streamdump", __FILE__);
  absl::SetProgramUsageMessage(
      "Prints a recorded stream as JSON lines, one for each message.\n\n"
      "    hawser-streamdump [--format=msgapp_v2|hawser] FILE (or - for stdin)");
  const std::vector<char*> files = absl::ParseCommandLine(argc, argv);
  if (files.size() != 2) {
    std::fprintf(stderr, "streamdump: expected one file (or - for stdin)\n");
    return 2;
  }
  if (absl::GetFlag(FLAGS_format) != "msgapp_v2" && absl::GetFlag(FLAGS_format) != "hawser") {
    std::fprintf(stderr, "streamdump: unknown format: %s\n", absl::GetFlag(FLAGS_format).c_str());
    return 2;
  }
  const std::string path = files[1];
  const absl::StatusOr<std::string> input =
      path == "-" ? hawser::ReadToEnd(STDIN_FILENO, "stdin") : hawser::ReadWholeFile(path);
  if (!input.ok()) {
    std::fprintf(stderr, "streamdump: %s\n", std::string(input.status().message()).c_str());
    return 2;
  }
  const hawser::DumpResult result = Dump(*input);
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
    std::fprintf(stderr, "streamdump: cannot write to stdout\n");
    return 2;
  }
  if (!result.error.empty()) {
    std::fprintf(stderr, "streamdump: %s: %s\n", path.c_str(), result.error.c_str());
    return 1;
  }
  return 0;
}
