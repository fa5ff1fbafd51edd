#ifndef HAWSER_TESTS_SITUATIONS_LIBRAFT_MEMORY_LOG_H_
#define HAWSER_TESTS_SITUATIONS_LIBRAFT_MEMORY_LOG_H_

// MemoryLog lets a raft_uv complete each append in the next turn of the loop, without writing it.

#include <utility>
#include <vector>

#include "hawser/adapters/libraft/libraft.h"

namespace hawser::situations {

// There is one per process, which is used on the thread of the loop.
class MemoryLog {
 public:
  void Install(raft_io* disk, uv_loop_t* loop) {
    instance_ = this;
    uv_idle_init(loop, &idle_);
    disk->append = &Append;
    disk->truncate = [](raft_io*, raft_index) { return 0; };
  }

  void Close() {
    if (instance_ == nullptr) return;
    Complete();
    uv_close(reinterpret_cast<uv_handle_t*>(&idle_), nullptr);
  }

 private:
  static int Append(raft_io*, raft_io_append* request, const raft_entry*, unsigned,
                    raft_io_append_cb callback) {
    request->cb = callback;
    instance_->due_.push_back(request);
    return uv_idle_start(&instance_->idle_, [](uv_idle_t*) { instance_->Complete(); });
  }

  void Complete() {
    uv_idle_stop(&idle_);
    for (raft_io_append* request : std::exchange(due_, {})) request->cb(request, 0);
  }

  static inline MemoryLog* instance_ = nullptr;
  uv_idle_t idle_{};
  std::vector<raft_io_append*> due_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_LIBRAFT_MEMORY_LOG_H_
