#ifndef HAWSER_BENCH_REPORT_JSON_FILE_H_
#define HAWSER_BENCH_REPORT_JSON_FILE_H_

// Writes results as JSON, and summarizes them over several rounds.

#include <fstream>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "google/protobuf/message.h"

namespace hawser::bench {

// Returns `path` relative to the directory in which the user called `bazel run`, which starts
// programs in another directory.
std::string ResolveUserPath(const std::string& path);

// A JsonFile is the output file of a --json flag.
//
// There is one per run. It is opened before the first measurement, so that an invalid path is
// reported at once. An earlier result stays in the file until Write().
class JsonFile {
 public:
  // Opens the file. Does nothing if `path` is empty.
  absl::Status Open(const std::string& path);

  bool HasEarlierResult() const;

  // Writes the results and prints the path. Does nothing if no file is open.
  absl::Status Write(const google::protobuf::Message& results);

 private:
  std::string path_;
  std::ofstream file_;
};

// Stores the median, the minimum and the maximum of each field that all messages have. All messages
// have the same type, and all its fields are of type double.
void SummarizeFields(const std::vector<const google::protobuf::Message*>& all,
                     google::protobuf::Message* median, google::protobuf::Message* min,
                     google::protobuf::Message* max);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPORT_JSON_FILE_H_
