// Dumps arbitrary bytes as the records of a recording. Each message must give one line.
//
// Fuzzing builds ignore the codec's own checksums (codec/message_check.h).

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "tools/streamdump/hawser_dump.h"
#include "transport/link/recording/link_recorder.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string file = absl::StrCat(
      hawser::kRecordingMagic, absl::string_view(reinterpret_cast<const char*>(data), size));
  for (const bool frames : {false, true}) {
    uint64_t lines = 0;
    const hawser::DumpResult dumped =
        hawser::DumpHawser(file, frames, [&lines](absl::string_view) { ++lines; });
    HAWSER_CHECK(frames ? lines >= dumped.messages : lines == dumped.messages);
  }
  return 0;
}
