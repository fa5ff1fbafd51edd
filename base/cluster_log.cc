#include "base/cluster_log.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"

namespace hawser {
namespace {

// The log of one node in one cluster. All instances of a process know each other. Thread-safe.
class ClusterLog {
 public:
  ClusterLog(uint64_t node, std::string cluster, LogSink sink)
      : node_(node), cluster_(std::move(cluster)), sink_(std::move(sink)) {
    Instances& all = All();
    MutexLock lock(&all.mu);
    all.logs.push_back(this);
  }
  ~ClusterLog() {
    Instances& all = All();
    MutexLock lock(&all.mu);
    all.logs.erase(std::find(all.logs.begin(), all.logs.end(), this));
  }
  ClusterLog(const ClusterLog&) = delete;
  ClusterLog& operator=(const ClusterLog&) = delete;

  void Write(const LogLine& line) const {
    const LogScope scope(line.node, &sink_);
    if (!IsAmbiguous()) return Log(line.level, line.text);
    Log(line.level, absl::StrCat(line.text, " (cluster ", cluster_, ")"));
  }

 private:
  struct Instances {
    Mutex mu;
    std::vector<const ClusterLog*> logs ABSL_GUARDED_BY(mu);
  };

  // The result is never destroyed, because other threads can write at the end of main.
  static Instances& All() {
    static auto* const instances = new Instances;
    return *instances;
  }

  // Returns true if a node of another cluster has the same id.
  bool IsAmbiguous() const {
    Instances& all = All();
    MutexLock lock(&all.mu);
    return std::any_of(all.logs.begin(), all.logs.end(), [this](const ClusterLog* other) {
      return other->node_ == node_ && other->cluster_ != cluster_;
    });
  }

  const uint64_t node_;
  const std::string cluster_;
  const LogSink sink_;
};

}  // namespace

LogSink ClusterLogSink(uint64_t node, std::string cluster, LogSink sink) {
  auto log = std::make_shared<const ClusterLog>(node, std::move(cluster), std::move(sink));
  return [log = std::move(log)](const LogLine& line) { log->Write(line); };
}

}  // namespace hawser
