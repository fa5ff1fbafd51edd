#ifndef HAWSER_TESTS_SIM_SEARCH_PROMISES_H_
#define HAWSER_TESTS_SIM_SEARCH_PROMISES_H_

// SearchPromises checks what becomes of the messages and calls of one schedule.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/string_view.h"
#include "tests/sim/search_schedule.h"
#include "tests/sim/sim_trace.h"
#include "tests/support/fake_link.h"
#include "transport/call.h"
#include "transport/ownership.h"
#include "transport/raft_handler.h"

namespace hawser {

// Requires that everything arrives once, unchanged, in order and in time. Only what was on its way
// when the schedule has excused losses may be lost, and must be reported then.
//
// An account stands for one process from AddPeer to RemovePeer. Each SearchWorld has one instance.
class SearchPromises {
 public:
  enum class Type : uint8_t { kAppend, kUrgent, kCall, kTransfer };

  // All arguments must outlive the object.
  SearchPromises(const SearchSetup* setup, const FakeNetwork* network, const SimTrace* trace);
  SearchPromises(const SearchPromises&) = delete;
  SearchPromises& operator=(const SearchPromises&) = delete;

  // Records `text` unless there was a failure before.
  void Fail(const std::string& text);
  const std::string& failure() const { return failure_; }

  // --- What the events excuse ---

  // Allows the loss of all that has been sent, and of all that is sent until ForbidLosses.
  void ExcuseLosses();
  // Allows only the loss of what is sent from now on.
  void ExcuseLaterLosses() { losses_excused_ = true; }
  void ForbidLosses() { losses_excused_ = false; }
  bool losses_excused() const { return losses_excused_; }
  // Allows all messages to be later by `ns`.
  void ExcuseDelay(int64_t ns) { delay_ns_max_ += ns; }
  // Allows all messages but heartbeats and their like to be later by `ns`.
  void ExcuseBackPressure(int64_t ns) { back_pressure_ns_ += ns; }
  // Allows calls to be refused, and transfers to end.
  void ExcuseDrain() { has_drained_ = true; }

  // --- Sending ---

  int OpenAccount() { return ++accounts_; }
  void CloseAccount(int account) { closed_accounts_.insert(account); }
  // Records a message or call before it is sent, and returns its id.
  uint64_t Add(int account, Type type, GroupId group, size_t bytes, int64_t now_ns);
  absl::string_view PayloadOf(uint64_t id) const;
  // Returns a copy of the payload, which is overwritten when `*hold` is released.
  absl::string_view Lend(uint64_t id, Hold* hold);
  void OnRefused(uint64_t id);
  CallDone DoneOf(uint64_t id);
  void OnLossReport(int account, const LossReport& report);

  // --- Receiving ---

  void OnDelivered(uint64_t id, absl::string_view payload);
  void OnContent(uint64_t id, absl::string_view content);

  // --- The end ---

  // Returns the number of calls and transfers that have not ended at their sender.
  int open_calls() const { return open_calls_; }
  // Checks that nothing is missing. REQUIRES: nothing is on its way.
  void CheckArrivals();
  // Checks that nothing is left. REQUIRES: both nodes have stopped.
  void CheckReleases();

 private:
  struct Item {
    Type type;
    int account;
    GroupId group;
    size_t bytes;
    int64_t sent_ns;
    bool must_arrive;
    bool accepted = true;
    bool delivered = false;
    bool done = false;
    int holds = 0;
    std::string lent = {};
  };

  void OnCallDone(uint64_t id, const CallResult& result);
  // Returns when the oldest urgent message was sent that `id` has overtaken, or else `id` itself.
  // A newer heartbeat replaces one that is queued, which must not hide how long that has waited.
  int64_t OldestReplacedNs(uint64_t id) const;
  // Returns true if more appends of the group before `end` are missing than were reported.
  bool HasUnreportedLoss(int account, GroupId group, uint64_t end);

  const FakeNetwork* const network_;
  const SimTrace* const trace_;
  std::string failure_;
  std::deque<Item> items_;  // By id.
  int accounts_ = 0;
  int open_calls_ = 0;
  std::set<int> closed_accounts_;
  std::map<std::pair<int, GroupId>, uint64_t> reported_;
  std::map<std::tuple<int, GroupId, Type>, uint64_t> last_delivered_;
  bool losses_excused_ = true;  // No link exists at the start.
  bool has_drained_ = false;
  int64_t delay_ns_max_;
  int64_t back_pressure_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEARCH_PROMISES_H_
