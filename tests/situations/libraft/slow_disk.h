#ifndef HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_
#define HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_

// SlowDisk delays the completions of the appends of a raft_uv.

#include <cstddef>
#include <cstdint>
#include <deque>

#include "hawser/adapters/libraft/libraft.h"

namespace hawser::situations {

// There is one per process, which is used on the thread of the loop.
class SlowDisk {
 public:
  // The appends that wait share a delay of `sync_ms`.
  void Install(raft_io* disk, uv_loop_t* loop, uint64_t sync_ms) {
    instance_ = this;
    sync_ms_ = sync_ms;
    uv_timer_init(loop, &timer_);
    real_append_ = disk->append;
    disk->append = &Append;
  }

  void SetDelay(uint64_t ms_per_entry) {
    ms_per_entry_ = ms_per_entry;
    uv_timer_stop(&timer_);
    Continue();
  }

  // Completes the appends that wait.
  void Close() {
    sync_ms_ = 0;
    SetDelay(0);
    uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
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
    while (!written_.empty() && ms_per_entry_ == 0 && sync_ms_ == 0) CompleteFirst();
    if (written_.empty()) return;
    due_ = ms_per_entry_ == 0 ? written_.size() : 1;
    const auto on_time = [](uv_timer_t*) {
      for (; instance_->due_ > 0; --instance_->due_) instance_->CompleteFirst();
      instance_->Continue();
    };
    uv_timer_start(&timer_, on_time, sync_ms_ + ms_per_entry_ * written_.front()->entries, 0);
  }

  void CompleteFirst() {
    const Write* const write = written_.front();
    written_.pop_front();
    write->callback(write->original, write->status);
    delete write;
  }

  static inline SlowDisk* instance_ = nullptr;
  decltype(raft_io::append) real_append_ = nullptr;
  uv_timer_t timer_{};
  uint64_t ms_per_entry_ = 0;
  uint64_t sync_ms_ = 0;
  std::deque<Write*> written_;
  size_t due_ = 0;  // How many of them the timer completes.
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_LIBRAFT_SLOW_DISK_H_
