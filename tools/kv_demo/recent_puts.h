#ifndef HAWSER_TOOLS_KV_DEMO_RECENT_PUTS_H_
#define HAWSER_TOOLS_KV_DEMO_RECENT_PUTS_H_

// Remembers which puts were applied, so that a put can be repeated without being applied twice.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

namespace hawser::kv {

// The ids of the last puts that a server has applied. They are no part of the replicated state, so
// servers of releases without ids store the same data. Each KvServer owns one. Not thread-safe.
class RecentPuts {
 public:
  static constexpr size_t kPutsMax = 16384;

  // Records that the entry `index` is the put `id`. Entries must be added in their order.
  void Add(const std::string& id, uint64_t index) {
    const auto [added, is_new] = indexes_.emplace(id, index);
    if (is_new) order_.push_back(added);
    if (order_.size() <= kPutsMax) return;
    ForgetUpTo(order_.front()->second);
    indexes_.erase(order_.front());
    order_.pop_front();
  }

  // Records that the ids of the entries up to `index` may be missing, as after a snapshot.
  void ForgetUpTo(uint64_t index) {
    if (index > unknown_until_) unknown_until_ = index;
  }

  // Returns the entry of the put `id`, which cannot be at or before `after_index`. Returns 0 if the
  // put was not applied, and nothing if that is not known.
  std::optional<uint64_t> Find(const std::string& id, uint64_t after_index) const {
    if (const auto found = indexes_.find(id); found != indexes_.end()) return found->second;
    if (after_index < unknown_until_) return std::nullopt;
    return 0;
  }

 private:
  using Indexes = std::map<std::string, uint64_t>;

  Indexes indexes_;
  std::deque<Indexes::iterator> order_;  // The oldest put is the first.
  uint64_t unknown_until_ = 0;
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_RECENT_PUTS_H_
