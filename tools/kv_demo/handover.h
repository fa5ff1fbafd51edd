#ifndef HAWSER_TOOLS_KV_DEMO_HANDOVER_H_
#define HAWSER_TOOLS_KV_DEMO_HANDOVER_H_

// Passes the leadership to another server before a planned stop.

#include <cstdint>
#include <functional>

#include "adapters/libraft/raft_io.h"

namespace hawser::kv {

// Commits a barrier, and transfers the leadership to a voter that has stored it. The barrier
// completes the outstanding puts, and shows which voters work. By itself, libraft can choose a
// voter that has failed or lacks entries, and then waits for an election timeout.
//
// A KvServer creates one when it stops, and keeps it until its loop has ended. Must be used on the
// thread that runs the loop.
class Handover {
 public:
  // Calls `done` from the loop when another server leads, when no majority is connected, or after
  // an election timeout. The application must not propose entries any more.
  Handover(uv_loop_t* loop, raft* server, std::function<void()> done);
  Handover(const Handover&) = delete;
  Handover& operator=(const Handover&) = delete;

 private:
  // Runs Continue soon, outside of the callbacks of libraft, and then periodically.
  void Schedule();
  void Continue();
  // Starts the next request to libraft if it is due. Returns false if the handover has ended.
  bool Advance();
  // Logs the successor, or why there is none.
  void LogResult() const;
  uint64_t ElapsedMs() const { return uv_now(timer_.loop) - begin_ms_; }
  bool ReachesMajority() const;
  // Returns a voter that has stored the whole log, or 0.
  raft_id Successor() const;

  raft* const server_;
  const std::function<void()> done_;
  const uint64_t begin_ms_;
  const bool has_led_;
  uv_timer_t timer_{};
  // The `data` of a request is null until the request is made.
  struct raft_barrier barrier_ = {};
  struct raft_transfer transfer_ = {};
  bool barrier_ended_ = false;
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_HANDOVER_H_
