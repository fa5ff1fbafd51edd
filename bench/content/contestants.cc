#include "bench/content/contestants.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstring>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "bench/support/clock.h"
#include "bench/support/process.h"

namespace hawser::bench {
namespace {

constexpr size_t kPipeWriteBytes = 256 * 1024;

double OwnCpuSeconds() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return CpuSeconds(usage);
}

}  // namespace

ContentMeter::ContentMeter() {
  // Resets the peak (VmHWM) to the current size.
  std::ofstream("/proc/self/clear_refs") << "5";
  before_mib_ = StatusMib("VmRSS:");
  before_cpu_seconds_ = OwnCpuSeconds();
  begin_ns_ = NowNs();
}

void ContentMeter::Report(const ContentCase& c, bool sender) const {
  ContentReport report;
  report.sender = sender;
  report.seconds = static_cast<double>(NowNs() - begin_ns_) / 1e9;
  report.cpu_seconds = OwnCpuSeconds() - before_cpu_seconds_;
  report.peak_mib = StatusMib("VmHWM:") - before_mib_;
  HAWSER_CHECK(write(c.report_fd, &report, sizeof(report)) == sizeof(report));
}

absl::string_view ContentPattern() {
  static const std::string* const pattern = [] {
    auto* const bytes = new std::string(size_t{64} << 20, '\0');
    uint64_t state = 1;
    for (size_t i = 0; i < bytes->size(); i += sizeof(state)) {
      state = state * 6364136223846793005u + 1442695040888963407u;
      std::memcpy(&(*bytes)[i], &state, sizeof(state));
    }
    return bytes;
  }();
  return *pattern;
}

void WriteContent(const ContentCase& c, int fd) {
  const absl::string_view pattern = ContentPattern();
  for (uint64_t at = 0; at < c.bytes;) {
    const absl::string_view bytes =
        pattern.substr(at % pattern.size(), std::min<uint64_t>(kPipeWriteBytes, c.bytes - at));
    const ssize_t written = write(fd, bytes.data(), bytes.size());
    HAWSER_CHECK(written > 0);
    at += static_cast<uint64_t>(written);
  }
  close(fd);
}

std::string MakeContentFile(const ContentCase& c) {
  if (c.origin != ContentOrigin::kFile) return "";
  std::string path = absl::StrCat(c.directory, "/hawser_content");
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  HAWSER_CHECK(fd >= 0);
  const int same = dup(fd);
  WriteContent(c, fd);
  HAWSER_CHECK(fsync(same) == 0 && close(same) == 0);
  return path;
}

}  // namespace hawser::bench
