#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_MANAGER_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_MANAGER_H_

// Takes the place of NuRaft's threads for appends and for commits.

#include <atomic>
#include <cstdlib>
#include <exception>
#include <libnuraft/error_code.hxx>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>

#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/empty_appends.h"
#include "adapters/nuraft/internal/loop.h"
#include "adapters/nuraft/internals.h"
#include "base/log.h"

namespace hawser {

// Runs appends and commits in the strands of a NuRaftLoop. Each NuRaftTransport has one
// instance, which it shares with its raft_servers, because their destructors call it.
//
// Threads: every method can be called on any thread.
class NuRaftManager final : public ::nuraft::global_mgr,
                            public std::enable_shared_from_this<NuRaftManager> {
 public:
  // `loop` must exist until all servers are closed.
  explicit NuRaftManager(NuRaftLoop* loop) : loop_(*loop) {}

  void init_raft_server(::nuraft::raft_server* server) override {
    LiveAsLongAs(server);
    const std::lock_guard<std::mutex> lock(mu_);
    servers_[server] = std::make_shared<Server>(server);
  }

  // Waits for running work, as raft_server::shutdown does for NuRaft's threads.
  void close_raft_server(::nuraft::raft_server* server) override {
    const std::shared_ptr<Server> found = Find(server);
    if (found == nullptr) return LiveAsLongAs(server);  // The server may never have started.
    found->open = false;
    // While the server accepts entries, the commits of a state machine that lags would never end.
    NuRaftInternals(server).MarkEnded();
    for (const NuRaftLoop::Kind kind : {NuRaftLoop::kRaft, NuRaftLoop::kCommits}) {
      const std::lock_guard<std::recursive_mutex> ended(found->running[kind]);
      const std::lock_guard<std::mutex> enqueued(found->enqueuing[kind]);
    }
    const std::lock_guard<std::mutex> lock(mu_);
    servers_.erase(server);
  }

  void request_append(::nuraft::ptr<::nuraft::raft_server> server) override {
    Request(Find(server.get()), NuRaftLoop::kRaft);
  }
  void request_commit(::nuraft::ptr<::nuraft::raft_server> server) override {
    Request(Find(server.get()), NuRaftLoop::kCommits);
  }

 private:
  struct Server {
    explicit Server(::nuraft::raft_server* server) : raft(server) {}

    ::nuraft::raft_server* const raft;  // Valid while `open` is true.
    std::atomic<bool> open{true};
    std::atomic<bool> requested[NuRaftLoop::kKinds] = {};
    std::mutex
        enqueuing[NuRaftLoop::kKinds];  // Keeps the server open while a thread uses the loop.
    std::recursive_mutex running[NuRaftLoop::kKinds];  // The work itself can close the server.
  };

  // A deleter that only keeps two objects alive.
  struct Keeper {
    void operator()(::nuraft::state_mgr* /*unused*/) const {}

    ::nuraft::ptr<::nuraft::state_mgr> state;
    std::shared_ptr<NuRaftManager> manager;
  };

  // A context has only a raw pointer to its manager, so its pointer to the state owns this object.
  void LiveAsLongAs(::nuraft::raft_server* server) {
    ::nuraft::ptr<::nuraft::state_mgr>& state = NuRaftInternals::ContextOf(server).state_mgr_;
    if (std::get_deleter<Keeper>(state) != nullptr) return;
    state.reset(state.get(), Keeper{state, shared_from_this()});
  }

  std::shared_ptr<Server> Find(const ::nuraft::raft_server* server) {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = servers_.find(server);
    return found == servers_.end() ? nullptr : found->second;
  }

  void Request(const std::shared_ptr<Server>& server, NuRaftLoop::Kind kind) {
    if (server == nullptr || server->requested[kind].exchange(true)) return;
    const std::lock_guard<std::mutex> enqueuing(server->enqueuing[kind]);
    if (!server->open) return;
    loop_.EnqueueUnlessStopped(kind, [this, server, kind] {
      const std::lock_guard<std::recursive_mutex> lock(server->running[kind]);
      if (!server->open || NuRaftInternals::HasEnded(*server->raft)) return;
      server->requested[kind] = false;
      if (kind == NuRaftLoop::kRaft) return SendAppends(server->raft);
      if (!Commit(server->raft)) Request(server, kind);
    });
  }

  static void SendAppends(::nuraft::raft_server* server) {
    const NuRaftEmptyAppends::Occasion occasion(server, NuRaftEmptyAppends::Occasion::kManager);
    NuRaftInternals::SendAppends(server);
  }

  // Calls NuRaftInternals::Commit. Like NuRaft's thread, ends the process after an exception.
  static bool Commit(::nuraft::raft_server* server) {
    try {
      return NuRaftInternals::Commit(server);
    } catch (const std::exception& error) {
      Log(LogLevel::kError, absl::StrCat("a commit has thrown an exception: ", error.what()));
      NuRaftInternals::ContextOf(server).state_mgr_->system_exit(
          ::nuraft::N20_background_commit_err);
      std::exit(-1);  // NOLINT(concurrency-mt-unsafe)
    }
  }

  NuRaftLoop& loop_;
  std::mutex mu_;  // Guards servers_.
  std::map<const ::nuraft::raft_server*, std::shared_ptr<Server>> servers_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_MANAGER_H_
