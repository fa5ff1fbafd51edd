#include "base/log.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/stderr_writer.h"

namespace hawser {
namespace {

thread_local uint64_t current_node = 0;
thread_local const LogSink* current_sink = nullptr;
thread_local const std::string* current_name = nullptr;

// The sink of SetLogSink. Never destroyed, because other threads can write at the end of main.
struct CommonSink {
  Mutex mu;
  std::shared_ptr<const LogSink> sink ABSL_GUARDED_BY(mu);
};
CommonSink& Common() {
  static auto* const common = new CommonSink;
  return *common;
}

void WriteToStderr(const LogLine& line) {
  const bool named = current_name != nullptr && !current_name->empty();
  const std::string name = named ? *current_name : absl::StrCat(line.node);
  const std::string node = line.node == 0 ? "" : absl::StrCat("node ", name, " ");
  std::string text =
      absl::StrCat(absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::Now(), absl::UTCTimeZone()),
                   " hawser ", node, LogLevelName(line.level), ": ", line.text, "\n");
  StderrWriter::Get()->Write(text);
}

}  // namespace

const char* LogLevelName(LogLevel level) {
  switch (level) {
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarning:
      return "warning";
    case LogLevel::kError:
      return "error";
  }
  return "unknown";
}

void SetLogSink(LogSink sink) {
  std::shared_ptr<const LogSink> next;
  if (sink) next = std::make_shared<const LogSink>(std::move(sink));
  MutexLock lock(&Common().mu);
  Common().sink = std::move(next);
}

void Log(LogLevel level, absl::string_view text) {
  const LogLine line{level, current_node, text};
  if (current_sink != nullptr && *current_sink) return (*current_sink)(line);
  std::shared_ptr<const LogSink> sink;
  {
    MutexLock lock(&Common().mu);
    sink = Common().sink;
  }
  if (sink != nullptr) return (*sink)(line);
  WriteToStderr(line);
}

LogScope::LogScope(uint64_t node, const LogSink* sink, const std::string* name)
    : node_before_(std::exchange(current_node, node)),
      sink_before_(std::exchange(current_sink, sink)),
      name_before_(current_name) {
  // A sink that passes a line on opens another scope for the same node.
  if (name != nullptr || node != node_before_) current_name = name;
}

LogScope::~LogScope() {
  current_node = node_before_;
  current_sink = sink_before_;
  current_name = name_before_;
}

}  // namespace hawser
