#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_MIGRATING_SERVER_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_MIGRATING_SERVER_H_

// A server of a NuRaft cluster that changes its transport.

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "hawser/adapters/nuraft/migration.h"
#include "tests/adapters/nuraft/memory_state.h"

namespace hawser {

using nuraft::ptr;

inline constexpr int kServers = 3;
inline constexpr int kPort = 7180;  // Server 1 has the port after this one.
inline constexpr int kElectionMsMax = 1000;

// Returns false if `done` is still false after 20 s.
inline bool Until(const std::function<bool()>& done) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (std::chrono::steady_clock::now() < end) {
    if (done()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return done();
}

// The transport of a server. The context of the last two names the timers of asio_service.
enum class Kind {
  kAsio,
  kMigration,
  kFinished,
  kMigrationWithStockTimers,
  kFinishedWithStockTimers
};

// A server, which can be stopped and started with either transport.
class Server {
 public:
  explicit Server(int id) : state_(std::make_shared<MemoryState>(id, kServers, kPort)) {
    params.with_hb_interval(100).with_election_timeout_lower(400).with_election_timeout_upper(
        kElectionMsMax);
    options.cluster_id = "migration";
    options.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(log_mu_);
      absl::StrAppend(&log_, line.text, "\n");
    };
  }
  ~Server() {
    if (raft() != nullptr) Stop();
  }

  // Returns the error of NuRaftMigration::Create.
  absl::Status Start(Kind kind) {
    asio_ = std::make_shared<nuraft::asio_service>(asio_options, nullptr);
    params.auto_forwarding_ = forwards;
    ptr<nuraft::rpc_client_factory> clients = asio_;
    ptr<nuraft::delayed_task_scheduler> timers = asio_;
    if (kind == Kind::kFinished || kind == Kind::kFinishedWithStockTimers) {
      auto made = NuRaftMigration::Finish(options, state_, asio_options);
      if (!made.ok()) return made.status();
      hawser_ = made->get();
      listener_ = *made;
      clients = *made;
      if (kind == Kind::kFinished) return Listen(*made);
    } else if (kind != Kind::kAsio) {
      auto made = NuRaftMigration::Create(options, state_, asio_, asio_options, nullptr);
      if (!made.ok()) return made.status();
      hawser_ = (*made)->hawser();
      listener_ = *made;
      clients = *made;
      if (kind == Kind::kMigration) return Listen(*made);
    } else {
      ptr<nuraft::logger> no_logger;
      listener_ = asio_->create_rpc_listener(kPort + state_->server_id(), no_logger);
      if (listener_ == nullptr) return absl::UnavailableError("the port is used");
    }
    ptr<nuraft::state_mgr> state = state_;
    ptr<nuraft::state_machine> machine = machine_;
    ptr<nuraft::logger> no_logger;
    return Listen(
        new nuraft::context(state, machine, listener_, no_logger, clients, timers, params));
  }

  void Stop() {
    ptr<nuraft::raft_server> raft;
    {
      const std::lock_guard<std::mutex> lock(mu_);
      raft.swap(raft_);
    }
    raft->shutdown();
    listener_->stop();
    listener_->shutdown();
    hawser_ = nullptr;
    asio_->stop();
    while (asio_->get_active_workers() > 0) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  ptr<nuraft::raft_server> raft() {
    const std::lock_guard<std::mutex> lock(mu_);
    return raft_;
  }
  MemoryLog* disk() { return state_->log(); }
  MemoryMachine* machine() { return machine_.get(); }
  // Returns how many servers are connected through Hawser.
  int HawserPeers() {
    int up = 0;
    if (hawser_ == nullptr) return 0;
    for (const PeerStatus& peer : hawser_->transport()->Describe().peers) {
      up += peer.state == PeerState::kUp;
    }
    return up;
  }
  Transport* transport() { return hawser_->transport(); }
  RaftView View() { return hawser_->transport()->Describe().raft_view; }
  void ClearView() { hawser_->transport()->SetRaftView({}); }
  std::mutex& context_lock() { return context_->ctx_lock_; }
  bool HasLease() { return hawser_->HasLease(); }
  // Returns Hawser's log lines.
  std::string log() {
    const std::lock_guard<std::mutex> lock(log_mu_);
    return log_;
  }

  // Start uses these options.
  bool forwards = false;
  nuraft::raft_params params;
  Options options;
  nuraft::asio_service::options asio_options;

 private:
  template <typename Connector>
  absl::Status Listen(const std::shared_ptr<Connector>& connector) {
    return Listen(NewNuRaftContext(state_, machine_, connector, nullptr, params));
  }
  absl::Status Listen(nuraft::context* context) {
    context_ = context;
    const std::lock_guard<std::mutex> lock(mu_);
    raft_ = std::make_shared<nuraft::raft_server>(context_);
    listener_->listen(raft_);
    return absl::OkStatus();
  }

  std::mutex log_mu_;
  std::string log_;  // Guarded by log_mu_.
  const ptr<MemoryState> state_;
  const ptr<MemoryMachine> machine_ = std::make_shared<MemoryMachine>();
  ptr<nuraft::asio_service> asio_;
  NuRaftTransport* hawser_ = nullptr;  // Null if the server uses only NuRaft's transport.
  ptr<nuraft::rpc_listener> listener_;
  nuraft::context* context_ = nullptr;  // Owned by raft_.
  std::mutex mu_;
  ptr<nuraft::raft_server> raft_;  // Guarded by mu_. Null while the server is stopped.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_MIGRATING_SERVER_H_
