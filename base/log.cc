#include "base/log.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/clean_text.h"
#include "base/mutex.h"
#include "base/stderr_writer.h"

namespace hawser {
namespace {

// The innermost LogScope. In a shared library, each thread-local variable costs a call.
struct CurrentScope {
  uint64_t node = 0;
  const LogSink* sink = nullptr;
  const std::string* name = nullptr;
};
thread_local CurrentScope current_scope;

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
  const bool named = current_scope.name != nullptr && !current_scope.name->empty();
  const std::string name = named ? *current_scope.name : absl::StrCat(line.node);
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

ABSL_ATTRIBUTE_NOINLINE void Log(LogLevel level, absl::string_view text) {
  const std::string clean = CleanText(text, text.size());
  const LogLine line{level, current_scope.node, clean};
  if (current_scope.sink != nullptr && *current_scope.sink) return (*current_scope.sink)(line);
  std::shared_ptr<const LogSink> sink;
  {
    MutexLock lock(&Common().mu);
    sink = Common().sink;
  }
  if (sink != nullptr) return (*sink)(line);
  WriteToStderr(line);
}

LogScope::LogScope(uint64_t node, const LogSink* sink, const std::string* name)
    : node_before_(current_scope.node),
      sink_before_(current_scope.sink),
      name_before_(current_scope.name) {
  // A sink that passes a line on opens another scope for the same node.
  current_scope = {node, sink, name == nullptr && node == node_before_ ? name_before_ : name};
}

LogScope::~LogScope() { current_scope = {node_before_, sink_before_, name_before_}; }

}  // namespace hawser
