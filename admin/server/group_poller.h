#ifndef HAWSER_ADMIN_SERVER_GROUP_POLLER_H_
#define HAWSER_ADMIN_SERVER_GROUP_POLLER_H_

// GroupPoller reads the groups of the transport in small parts, and judges them.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "admin/admin.pb.h"
#include "admin/diagnosis/group_watch.h"
#include "base/mutex.h"
#include "transport/internal/group_states.h"

namespace hawser::admin {

// Each AdminServer has one instance. Thread-safe, but only one thread may call Update.
class GroupPoller {
 public:
  // The event loop describes this many groups at a time, which takes it about a millisecond.
  static constexpr size_t kPartGroups = 500;

  // Implements AdapterApi::DescribeGroups.
  using Source = std::function<bool(GroupId first, size_t count, GroupStates* states)>;

  explicit GroupPoller(Source source) : source_(std::move(source)) {}

  // Judges as many groups as the time since the last call allows, and sets Node.group_summary.
  // `cluster` is that of the previous list. `now_ms` is a monotonic time.
  void Update(const Cluster& cluster, int64_t now_ms, StreamList* list);
  // Returns nothing if the event loop does not respond.
  std::optional<GroupView> ViewOf(GroupId group, int64_t now_ms);

 private:
  // Returns false if the pass has ended, or if the event loop does not respond.
  bool ReadPart(int64_t now_ms);

  const Source source_;
  int64_t updated_ms_ = 0;
  Mutex mu_;
  GroupWatch watch_ ABSL_GUARDED_BY(mu_);
  bool is_blocked_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_GROUP_POLLER_H_
