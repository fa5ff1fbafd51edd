#ifndef HAWSER_BASE_LOG_H_
#define HAWSER_BASE_LOG_H_

// Writes log lines to stderr, or to a function that the application sets.

#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser {

enum class LogLevel : uint8_t {
  kInfo,     // Something has changed as requested.
  kWarning,  // Something has failed that is tried again, or that an operator should know.
  kError,    // A part of the node does not work any more.
};

// Returns "info", "warning" or "error".
const char* LogLevelName(LogLevel level);

struct LogLine {
  LogLevel level = LogLevel::kInfo;
  uint64_t node = 0;       // The id of the node that writes the line; 0 if unknown.
  absl::string_view text;  // Without a newline. Valid during the call.
};

// Receives log lines. Called from any thread, also at the same time. Must not block.
using LogSink = std::function<void(const LogLine&)>;

// Sets the function that receives the log lines of all nodes without a sink of their own. Without
// such a function, log lines go to stderr with the time. Thread-safe.
void SetLogSink(LogSink sink);

// Writes a log line for the node of the current LogScope.
void Log(LogLevel level, absl::string_view text);

// Determines, while it exists, for which node this thread writes log lines and where they go.
//
// Scopes can be nested; the innermost one applies.
class LogScope {
 public:
  // `sink` must outlive the scope. If it is empty, log lines go where SetLogSink says.
  // `name`, if given, must outlive it too, and stands for `node` on stderr while it is not empty.
  LogScope(uint64_t node, const LogSink* sink, const std::string* name = nullptr);
  ~LogScope();
  LogScope(const LogScope&) = delete;
  LogScope& operator=(const LogScope&) = delete;

 private:
  const uint64_t node_before_;
  const LogSink* const sink_before_;
  const std::string* const name_before_;
};

// Returns true for occurrence 1, 101, 201 and so on. Use this function to limit how often a
// repeated event is logged.
constexpr bool LogThis(uint64_t occurrence) { return occurrence % 100 == 1; }

}  // namespace hawser

#endif  // HAWSER_BASE_LOG_H_
