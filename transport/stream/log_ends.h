#ifndef HAWSER_TRANSPORT_STREAM_LOG_ENDS_H_
#define HAWSER_TRANSPORT_STREAM_LOG_ENDS_H_

// LogEnds remembers where the logs end to which this node has appended.

#include <cstddef>
#include <cstdint>

#include "absl/container/btree_map.h"
#include "base/clock.h"
#include "transport/types.h"

namespace hawser {

// A value for each group, which is forgotten if nobody has set its member `seen_ns` for a minute.
// Unlike a hash table, a tree never moves all its values at once. Loop thread only.
template <typename Value>
class GroupTree {
 public:
  // Returns the value of `group`, or nullptr. Valid until the tree changes.
  Value* Find(GroupId group) {
    const auto found = values_.find(group);
    return found == values_.end() ? nullptr : &found->second;
  }
  const Value* Find(GroupId group) const {
    const auto found = values_.find(group);
    return found == values_.end() ? nullptr : &found->second;
  }
  Value* FindOrAdd(GroupId group) { return &values_[group]; }
  void Erase(GroupId group) { values_.erase(group); }
  bool empty() const { return values_.empty(); }

  // Continues a walk through the tree, which erases old values and calls `keep(group, value)` for
  // the others. Each value costs 1 of `*budget`. Returns true if the walk is complete.
  template <typename Keep>
  bool Prune(int64_t now_ns, size_t* budget, Keep keep) {
    for (auto at = values_.lower_bound(next_); at != values_.end(); --*budget) {
      next_ = at->first;
      if (*budget == 0) return false;
      if (now_ns - at->second.seen_ns >= kForgetNs) {
        at = values_.erase(at);
      } else {
        keep(at->first, at->second);
        ++at;
      }
    }
    next_ = 0;
    return true;
  }

 private:
  static constexpr int64_t kForgetNs = 60000 * kMs;

  absl::btree_map<GroupId, Value> values_;
  GroupId next_ = 0;  // Where the walk continues.
};

// The end of the log of one group, according to the messages to and from all peers.
struct LogEnd {
  // Records that a message in either direction has had `seen_term`.
  void SeeTerm(uint64_t seen_term) {
    if (seen_term <= term) return;
    term = seen_term;
    leads = false;
    index = 0;
  }
  // Records that this node has sent the entries up to `sent_index` in `sent_term`.
  void SeeAppend(uint64_t sent_term, uint64_t sent_index) {
    SeeTerm(sent_term);
    if (sent_term < term) return;
    leads = true;
    if (sent_index > index) index = sent_index;
  }

  uint64_t term = 0;   // The highest term in any message.
  uint64_t index = 0;  // The last entry that this node has sent in this term.
  int64_t seen_ns = 0;
  bool leads = false;  // True if this node has sent an append in this term.
};

using LogEnds = GroupTree<LogEnd>;

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_LOG_ENDS_H_
