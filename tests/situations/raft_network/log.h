#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LOG_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LOG_H_

// What a replica must remember across a restart.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>

#include "tests/situations/member.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// The entries of a replica in memory, with its term, its vote and its latest snapshot.
class Log {
 public:
  // Returns the index of the last entry that was dropped. Only the term of that entry is known.
  uint64_t base() const { return entries_.front().index; }
  uint64_t last() const { return entries_.back().index; }
  uint64_t last_term() const { return entries_.back().term; }
  const Entry& At(uint64_t index) const { return entries_.at(index - base()); }

  bool Has(uint64_t index, uint64_t entry_term) const {
    return index >= base() && index <= last() && At(index).term == entry_term;
  }

  // Returns the last index up to `index` whose entry can have at most `term_max`.
  uint64_t LastUpTo(uint64_t index, uint64_t term_max) const {
    index = std::min(index, last());
    while (index > 0 && index >= base() && At(index).term > term_max) --index;
    return index;
  }

  // Adds `entry`, and drops the entries from its index on.
  void Put(Entry entry) {
    if (entry.index <= commit) Die("an append replaces a committed entry");
    if (entry.index > last() + 1) Die("an append leaves a gap");
    entries_.resize(entry.index - base());
    saved = std::min(saved, last());
    entries_.push_back(std::move(entry));
  }

  void CommitUpTo(uint64_t index) {
    if (index > last()) Die("the leader commits an entry that this replica lacks");
    commit = std::max(commit, index);
  }

  void DropUpTo(uint64_t index) {
    while (base() < index) entries_.pop_front();
  }

  // Drops all entries, and continues behind the given one.
  void Reset(uint64_t index, uint64_t entry_term) {
    entries_ = {{Entry::kNormal, entry_term, index}};
    commit = saved = index;
  }

  uint64_t term = 0;
  uint64_t vote = 0;
  uint64_t commit = 0;
  uint64_t saved = 0;  // The last entry in the journal.
  Snapshot snapshot;

 private:
  std::deque<Entry> entries_ = {Entry()};
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LOG_H_
