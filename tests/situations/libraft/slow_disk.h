#ifndef HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_
#define HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_

// SlowDisk delays the completions of the appends of a raft_uv.

#include <sys/timerfd.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "hawser/adapters/libraft/libraft.h"
#include "tests/situations/member.h"

namespace hawser::situations {

// There is one per process, which is used on the thread of the loop.
class SlowDisk {
 public:
  // The appends that wait share a delay of `sync`.
  void Install(raft_io* disk, uv_loop_t* loop, std::chrono::microseconds sync) {
    instance_ = this;
    sync_ = sync;
    timer_ = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (timer_ < 0 || uv_poll_init(loop, &end_, timer_) != 0) Die("cannot create a timer");
    uv_poll_start(&end_, UV_READABLE, [](uv_poll_t*, int, int) { instance_->EndDelay(); });
    uv_prepare_init(loop, &begin_);
    real_append_ = disk->append;
    disk->append = &Append;
  }

  void SetDelay(uint64_t ms_per_entry) {
    ms_per_entry_ = ms_per_entry;
    uv_prepare_stop(&begin_);
    SetTimer({});
    Continue();
  }

  // Completes the appends that wait.
  void Close() {
    sync_ = {};
    SetDelay(0);
    uv_close(reinterpret_cast<uv_handle_t*>(&begin_), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&end_), [](uv_handle_t*) { close(instance_->timer_); });
  }

 private:
  struct Write {
    raft_io_append request;
    raft_io_append* original;
    raft_io_append_cb callback;
    unsigned entries;
    int status;
  };

  static int Append(raft_io* disk, raft_io_append* request, const raft_entry* entries,
                    unsigned count, raft_io_append_cb callback) {
    auto* const write = new Write{{}, request, callback, count, 0};
    write->request.data = write;
    const int status = instance_->real_append_(disk, &write->request, entries, count, &OnWritten);
    if (status != 0) delete write;
    return status;
  }

  static void OnWritten(raft_io_append* request, int status) {
    auto* const write = static_cast<Write*>(request->data);
    write->status = status;
    instance_->written_.push_back(write);
    if (instance_->written_.size() == 1) instance_->Continue();
  }

  void Continue() {
    while (!written_.empty() && ms_per_entry_ == 0 && sync_.count() == 0) CompleteFirst();
    if (written_.empty()) return;
    // raft_uv reports the appends of one write one by one, and they all share the delay.
    uv_prepare_start(&begin_, [](uv_prepare_t*) { instance_->BeginDelay(); });
  }

  void BeginDelay() {
    uv_prepare_stop(&begin_);
    due_ = ms_per_entry_ == 0 ? written_.size() : 1;
    SetTimer(sync_ + std::chrono::milliseconds(ms_per_entry_ * written_.front()->entries));
  }

  void EndDelay() {
    if (uint64_t count = 0; read(timer_, &count, sizeof count) < 0) return;  // It was stopped.
    for (; due_ > 0; --due_) CompleteFirst();
    Continue();
  }

  // A delay of 0 stops the timer.
  void SetTimer(std::chrono::microseconds delay) const {
    const itimerspec time = {{}, {delay.count() / 1000000, delay.count() % 1000000 * 1000}};
    timerfd_settime(timer_, 0, &time, nullptr);
  }

  void CompleteFirst() {
    const Write* const write = written_.front();
    written_.pop_front();
    write->callback(write->original, write->status);
    delete write;
  }

  static inline SlowDisk* instance_ = nullptr;
  decltype(raft_io::append) real_append_ = nullptr;
  int timer_ = -1;  // libuv's timers count whole milliseconds.
  uv_prepare_t begin_{};
  uv_poll_t end_{};
  uint64_t ms_per_entry_ = 0;
  std::chrono::microseconds sync_{0};
  std::deque<Write*> written_;
  size_t due_ = 0;  // How many of them the timer completes.
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_
