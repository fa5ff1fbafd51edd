#ifndef HAWSER_TESTS_ADAPTERS_LIBRAFT_RAFT_NODE_H_
#define HAWSER_TESTS_ADAPTERS_LIBRAFT_RAFT_NODE_H_

// Runs servers of the real libraft over Hawser, all on one libuv loop.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "adapters/libraft/raft_io.h"

namespace hawser::libraft {

// Creates an empty temporary directory and returns its path.
std::string NewDirectory();

// A libuv loop that can run until a condition is true.
class TestLoop {
 public:
  TestLoop();
  ~TestLoop();  // All handles of the loop must have been closed.
  TestLoop(const TestLoop&) = delete;
  TestLoop& operator=(const TestLoop&) = delete;

  uv_loop_t* get() { return &loop_; }
  // Runs the loop until `done` returns true. Returns false if that takes longer than `patience`.
  bool RunUntil(const std::function<bool()>& done, absl::Duration patience = absl::Seconds(20));

 private:
  uv_loop_t loop_{};
  uv_timer_t timer_{};  // Wakes the loop every millisecond to check the condition.
};

// Runs one server: a raft, its raft_io, and a state machine that stores all commands in order.
//
// The server keeps its address and its directory when it is stopped and started again.
class RaftNode {
 public:
  struct Settings {
    RaftIoOptions io;
    unsigned snapshot_threshold = 1024;
    unsigned snapshot_trailing = 128;
    unsigned install_snapshot_timeout_ms = 30000;
    size_t segment_bytes = 0;                    // 0: the default of raft_uv.
    std::function<void(RaftNode*)> before_init;  // Runs before each raft_init.
  };

  RaftNode(TestLoop* loop, raft_id id, const Settings& settings);
  ~RaftNode();  // Stops the server.
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  // Starts the server. Pass `servers` as the initial configuration of a new cluster. Without
  // `servers`, starts from the data on disk.
  void Start(const std::vector<RaftNode*>& servers = {});
  void Stop();
  void Wipe();  // Deletes all data on disk. The server must be stopped.

  bool running() const { return raft_ != nullptr; }
  bool leads() const { return running() && raft_state(raft_.get()) == RAFT_LEADER; }
  raft_id id() const { return id_; }
  const std::string& address() const { return address_; }
  const std::string& directory() const { return directory_; }
  raft* server() { return raft_.get(); }
  raft_io* io() { return &io_; }
  const std::vector<std::string>& applied() const { return applied_; }
  int snapshots_restored() const { return snapshots_restored_; }
  // Makes the state machine refuse the next `count` snapshots.
  void FailRestores(int count) { restores_to_fail_ = count; }
  int restores_to_fail() const { return restores_to_fail_; }
  // Returns the id of the leader that this server knows, or 0.
  raft_id leader();

  // Proposes `command` and calls `done` with libraft's status when it is committed or has failed.
  // Returns false if libraft refuses it at once; `done` is not called then.
  bool Apply(const std::string& command, std::function<void(int status)> done = {});

  static raft_configuration ConfigurationOf(const std::vector<RaftNode*>& servers);

 private:
  static int ApplyEntry(raft_fsm* fsm, const raft_buffer* buffer, void** result);
  static int TakeSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count);
  static int RestoreSnapshot(raft_fsm* fsm, raft_buffer* buffer);

  TestLoop* const loop_;
  const raft_id id_;
  const Settings settings_;
  const std::string address_;
  const std::string directory_;
  raft_fsm fsm_{};
  raft_io io_{};
  std::unique_ptr<raft> raft_;
  bool closed_ = false;
  std::vector<std::string> applied_;
  int snapshots_restored_ = 0;
  int restores_to_fail_ = 0;
};

}  // namespace hawser::libraft

#endif  // HAWSER_TESTS_ADAPTERS_LIBRAFT_RAFT_NODE_H_
