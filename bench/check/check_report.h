#ifndef HAWSER_BENCH_CHECK_CHECK_REPORT_H_
#define HAWSER_BENCH_CHECK_CHECK_REPORT_H_

// The progress, the verdict and the file of a check.

#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "bench/check/check.pb.h"

namespace hawser::bench::check {

// The exit codes. Invalid flags have 1.
inline constexpr int kExitPassed = 0;
inline constexpr int kExitNotReady = 2;
inline constexpr int kExitFault = 3;

// Return the two kinds of errors: one of a machine or the fabric, and one of Hawser.
inline absl::Status NotReady(absl::string_view why) { return absl::FailedPreconditionError(why); }
inline absl::Status Fault(absl::string_view why) { return absl::InternalError(why); }
// Returns an error that can be of either kind. FindCause() in fabric_probe.h decides which it is.
inline absl::Status Symptom(absl::string_view what) { return absl::UnknownError(what); }

inline bool IsNotReady(const absl::Status& status) { return absl::IsFailedPrecondition(status); }
inline bool IsSymptom(const absl::Status& status) { return absl::IsUnknown(status); }

// Returns `text` with the word ADDRESS in the place of each IP address, MAC address and GUID.
std::string WithoutAddresses(absl::string_view text);

// A CheckReport collects the results of a check, and shows them as they come.
//
// There is one per command. Threads: the main thread.
class CheckReport {
 public:
  using Printer = std::function<void(const std::string& text)>;

  // `title` names the program and its settings.
  CheckReport(std::string title, Printer print)
      : title_(std::move(title)), print_(std::move(print)) {}

  void BeginStep(absl::string_view heading);
  // Adds a line with a result to the step.
  void Add(absl::string_view line);
  // Shows a line that is not part of the file.
  void Show(absl::string_view line) { print_("    " + std::string(line) + "\n"); }
  void AddMachine(int number, const MachineFacts& facts);

  // Returns the file, which begins with the verdict. `status` is ok, NotReady() or Fault().
  Outcome Finish(const absl::Status& status) const;

 private:
  void Append(const std::string& text);

  const std::string title_;
  const Printer print_;
  std::string body_;
  int steps_ = 0;
  bool is_rehearsal_ = false;
};

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_CHECK_REPORT_H_
