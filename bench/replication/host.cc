#include "bench/replication/host.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <vector>

#include "absl/base/config.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace hawser::bench {
namespace {

std::string ReadFile(const char* path) {
  std::ifstream file(path);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

std::string FirstLine(const char* path) {
  return std::string(absl::StripAsciiWhitespace(ReadFile(path)));
}

// Returns what follows `key` and a separator in the first line that begins with `key`, or
// "unknown".
std::string ValueIn(const char* path, absl::string_view key) {
  const std::string text = ReadFile(path);
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    if (!absl::ConsumePrefix(&line, key)) continue;
    const size_t begin = line.find_first_not_of(" \t:=\"");
    if (begin == absl::string_view::npos) return "";
    return std::string(absl::StripSuffix(absl::StripAsciiWhitespace(line.substr(begin)), "\""));
  }
  return "unknown";
}

// Returns the first line that `command` prints, or an empty string if the command fails.
std::string OutputOf(const std::string& command) {
  FILE* const pipe = popen(command.c_str(), "re");
  if (pipe == nullptr) return "";
  char line[256] = "";
  const bool read = fgets(line, sizeof(line), pipe) != nullptr;
  const bool succeeded = pclose(pipe) == 0;
  return read && succeeded ? std::string(absl::StripAsciiWhitespace(line)) : "";
}

std::string BuildKind() {
  std::vector<std::string> slow;
#ifndef NDEBUG
  slow.push_back("assertions on");
#endif
#ifndef __OPTIMIZE__
  slow.push_back("not optimized");
#endif
#if defined(ABSL_HAVE_ADDRESS_SANITIZER) || defined(ABSL_HAVE_THREAD_SANITIZER)
  slow.push_back("sanitizer");
#endif
  return slow.empty() ? "opt" : absl::StrCat("debug (", absl::StrJoin(slow, ", "), ")");
}

double SoftirqThreadSeconds() {
  static const auto& clocks = *new std::vector<clockid_t>(CpuClocksOfProcesses("ksoftirqd/"));
  absl::Duration sum;
  for (const clockid_t clock : clocks) {
    timespec used;
    if (clock_gettime(clock, &used) == 0) sum += absl::DurationFromTimespec(used);
  }
  return absl::ToDoubleSeconds(sum);
}

}  // namespace

std::string WorkTreeCommit() {
  const std::string commit = OutputOf(
      "cd \"${BUILD_WORKSPACE_DIRECTORY:-.}\" && [ -e bench/replication/replicate_main.cc ] && "
      "git describe --always --abbrev=12 --dirty 2>/dev/null");
  return commit.empty() ? "unknown" : commit;
}

std::vector<clockid_t> CpuClocksOfProcesses(absl::string_view prefix) {
  std::vector<clockid_t> clocks;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    pid_t pid;
    clockid_t clock;
    if (absl::SimpleAtoi(entry->path().filename().string(), &pid) &&
        absl::StartsWith(ReadFile((entry->path() / "comm").c_str()), prefix) &&
        clock_getcpuclockid(pid, &clock) == 0) {
      clocks.push_back(clock);
    }
  }
  return clocks;
}

double HostBusySeconds() {
  const double softirq_seconds = SoftirqThreadSeconds();
  const std::string value = ValueIn("/proc/stat", "cpu ");
  const std::vector<absl::string_view> fields = absl::StrSplit(value, ' ', absl::SkipEmpty());
  // user nice system idle iowait irq softirq steal
  int64_t ticks = 0;
  for (size_t i = 0; i < fields.size() && i < 8; ++i) {
    int64_t field;
    if (i == 3 || i == 4 || !absl::SimpleAtoi(fields[i], &field)) continue;
    ticks += field;
  }
  const double seconds = static_cast<double>(ticks) / static_cast<double>(sysconf(_SC_CLK_TCK));
  return std::max(0.0, seconds - softirq_seconds);
}

std::string DateNow() {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone());
}

Host DescribeHost() {
  Host host;
  host.set_cpu_model(ValueIn("/proc/cpuinfo", "model name"));
  host.set_cores(static_cast<int>(sysconf(_SC_NPROCESSORS_ONLN)));
  host.set_memory(ValueIn("/proc/meminfo", "MemTotal"));
  host.set_kernel(FirstLine("/proc/sys/kernel/osrelease"));
  host.set_os(ValueIn("/etc/os-release", "PRETTY_NAME"));
  host.set_boot_id(FirstLine("/proc/sys/kernel/random/boot_id"));
#ifdef __clang__
  host.set_compiler(__VERSION__);
#else
  host.set_compiler(absl::StrCat("gcc ", __VERSION__));
#endif
  host.set_build(BuildKind());
  return host;
}

bool IsOptimizedBuild() { return BuildKind() == "opt"; }

}  // namespace hawser::bench
