#ifndef HAWSER_TRANSPORT_NODE_SPINNER_H_
#define HAWSER_TRANSPORT_NODE_SPINNER_H_

// Spinner is the only place in which an event loop polls instead of sleeping.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <thread>

#include "absl/base/attributes.h"
#include "base/clock.h"
#include "transport/link/link.h"
#include "transport/node/core.h"
#include "transport/node/yield_policy.h"
#include "transport/options.h"
#include "transport/stream/loop_thread.h"

namespace hawser {

// Watches the links and the inbox for Options::spin_us, and for as long as the links expect an
// event. The loop does not announce a sleep meanwhile, so other threads need no system call for
// their messages. It yields its core to them as YieldPolicy decides.
//
// Each Loop has one instance. Loop thread only.
class Spinner {
 public:
  // All pointers must outlive the Spinner.
  Spinner(const Options& options, Core* core, LinkWaiter* links, const LoopThread* inbox,
          const Clock* clock)
      : spin_ns_(int64_t{options.spin_us} * 1000),
        core_(core),
        links_(links),
        inbox_(inbox),
        clock_(clock) {}

  // Lets Options::spin_us, and the time until the next yield, begin at the time of the turn.
  void Restart() {
    yields_.OnWork(core_->turn()->now_ns());
    if (spin_ns_ > 0) until_ns_ = core_->turn()->now_ns() + spin_ns_;
  }

  // Returns true if the loop should poll at the time of the turn.
  bool IsActive() const { return core_->turn()->now_ns() < UntilNs(); }
  // Like IsActive, but ignores Options::spin_us.
  bool LinksExpectEvent() const { return core_->turn()->now_ns() < LinksUntilNs(); }

  // Polls until there is work, Wake is called, or `deadline_ns` has passed, and returns the number
  // of events. Returns nothing if the time for polling ends first.
  std::optional<int> Spin(int64_t deadline_ns) {
    const int64_t until_ns = UntilNs();
    return core_->turn()->now_ns() < until_ns ? SpinUntil(until_ns, deadline_ns) : std::nullopt;
  }

 private:
  static constexpr int64_t kNoWait = 0;

  ABSL_ATTRIBUTE_NOINLINE std::optional<int> SpinUntil(int64_t until_ns, int64_t deadline_ns) {
    const bool polls_sockets = core_->HasPeerOnGrpc();
    for (int64_t now_ns = core_->turn()->now_ns(); now_ns < until_ns; now_ns = clock_->NowNs()) {
      const int events = polls_sockets ? links_->Poll(kNoWait) : links_->PollMemory(now_ns);
      if (events > 0 || inbox_->InboxWaits()) return events;
      // Wake must end only one turn, so its event is taken.
      if (now_ns < deadline_ns && links_->woken()) return links_->Poll(kNoWait);
      if (yields_.ShouldYield(now_ns)) Yield();
      if (now_ns >= deadline_ns) return 0;
    }
    return std::nullopt;
  }

  int64_t LinksUntilNs() const {
    return links_->SpinUntilNs(yields_.HasSpareCore(core_->turn()->now_ns()));
  }
  int64_t UntilNs() const { return std::max(until_ns_, LinksUntilNs()); }
  void Yield() {
    const int64_t begin_ns = clock_->NowNs();
    std::this_thread::yield();
    yields_.OnYield(begin_ns, clock_->NowNs());
  }

  const int64_t spin_ns_;
  Core* const core_;
  LinkWaiter* const links_;
  const LoopThread* const inbox_;
  const Clock* const clock_;
  int64_t until_ns_ = 0;  // When Options::spin_us ends.
  YieldPolicy yields_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_SPINNER_H_
