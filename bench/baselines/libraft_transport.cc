#include "bench/baselines/libraft_transport.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "adapters/libraft/libraft.h"
#include "bench/replication/member_process.h"
#include "bench/replication/replica_follower.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

// The interval of a timer that C-Raft's raft_io needs and this contestant does not use.
constexpr unsigned kTickMs = 60000;
// The number of messages that the leader may send to each follower between two turns of its loop.
constexpr int kMessagesPerTurn = 16;

// A LibraftNode sends and receives C-Raft's messages.
//
// There is one per process. It owns an event loop and the raft_io that uses it.
//
// Threads: one thread calls all methods and runs the callbacks. Any thread may call Wake().
class LibraftNode {
 public:
  using ReceiveFn = std::function<void(const raft_message& message)>;

  // Listens at the IP address `host`. RunOnce() passes each message to `receive`.
  LibraftNode(uint64_t node, const std::string& host, bool spin, FailFn fail, ReceiveFn receive)
      : spin_(spin), fail_(std::move(fail)), receive_(std::move(receive)) {
    // libuv's writes to a closed connection raise this signal.
    std::signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&loop_);
    uv_async_init(&loop_, &wake_, [](uv_async_t*) {});
    const int reservation = ReservePort(host);
    Listen(node);
    close(reservation);
  }

  ~LibraftNode() {
    closing_ = true;
    io_.close(&io_, nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&wake_), nullptr);
    uv_run(&loop_, UV_RUN_DEFAULT);  // Returns when all handles are closed.
    raft_uv_close(&io_);
    raft_uv_tcp_close(&tcp_);
    uv_loop_close(&loop_);
  }
  LibraftNode(const LibraftNode&) = delete;
  LibraftNode& operator=(const LibraftNode&) = delete;

  int port() const { return port_; }

  // Sends a message to message.server_id. The data of its entries must outlive this object.
  void Send(const raft_message& message) {
    auto* const request = new raft_io_send{this, nullptr};
    const int status = io_.send(&io_, request, &message, [](raft_io_send* sent, int result) {
      auto* const self = static_cast<LibraftNode*>(sent->data);
      delete sent;
      if (!self->closing_) self->Check(result, "cannot send a message");
    });
    Check(status, "cannot send a message");
  }

  // Handles all events that have occurred. Waits for the first one if `may_wait` is true and the
  // node does not spin.
  void RunOnce(bool may_wait = true) {
    uv_run(&loop_, may_wait && !spin_ ? UV_RUN_ONCE : UV_RUN_NOWAIT);
  }

  // Ends RunOnce().
  void Wake() { uv_async_send(&wake_); }

 private:
  void Check(int status, const std::string& what) {
    if (status != 0) fail_(absl::StrCat("libraft: ", what, ": ", raft_strerror(status)));
  }

  // Chooses a free port for address_. C-Raft must know its port before it listens. Returns a socket
  // that keeps the port from being chosen by other processes.
  int ReservePort(const std::string& host) {
    sockaddr_in any;
    if (uv_ip4_addr(host.c_str(), 0, &any) != 0) {
      fail_(absl::StrCat("libraft supports only IPv4 addresses, not ", host));
    }
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (bind(fd, reinterpret_cast<const sockaddr*>(&any), sizeof(any)) != 0) {
      fail_(absl::StrCat("libraft: cannot bind to ", host));
    }
    port_ = PortOf(fd).value_or(0);
    address_ = HostPort(host, port_);
    return fd;
  }

  void Listen(uint64_t node) {
    // C-Raft uses its data directory only during init(), as long as no entries are stored.
    std::string directory = std::filesystem::temp_directory_path() / "libraft_XXXXXX";
    if (mkdtemp(&directory[0]) == nullptr) fail_("libraft: cannot create " + directory);
    libraft::SetVersion(&tcp_);
    Check(raft_uv_tcp_init(&tcp_, &loop_), "raft_uv_tcp_init");
    Check(raft_uv_init(&io_, &loop_, directory.c_str(), &tcp_), "raft_uv_init");
    io_.data = this;
    // libraft 0.22 uses io_.data as a struct raft if the version is not 0.
    io_.version = 0;
    const int status = io_.init(&io_, node, address_.c_str());
    std::filesystem::remove_all(directory);
    Check(status, io_.errmsg);
    Check(io_.start(
              &io_, kTickMs, [](raft_io*) {},
              [](raft_io* io, raft_message* message) {
                static_cast<LibraftNode*>(io->data)->Receive(message);
              }),
          "cannot listen at " + address_);
  }

  void Receive(raft_message* message) {
    receive_(*message);
    if (message->type != RAFT_IO_APPEND_ENTRIES) return;
    const raft_append_entries& append = message->append_entries;
    if (append.n_entries > 0) raft_free(append.entries[0].batch);
    raft_free(append.entries);
  }

  const bool spin_;
  const FailFn fail_;
  const ReceiveFn receive_;
  int port_ = 0;
  std::string address_;  // C-Raft keeps a pointer to it.
  uv_loop_t loop_{};
  uv_async_t wake_{};
  raft_uv_transport tcp_{};
  raft_io io_{};
  bool closing_ = false;
};

// A LibraftLeader sends new appends when a response commits entries.
//
// Threads: the member's thread. In an open loop, the thread that appends entries wakes it.
class LibraftLeader : public LeaderSide {
 public:
  LibraftLeader(const Setup& setup, FailFn fail)
      : LeaderSide(std::move(fail)),
        sizes_(setup.workload()),
        payload_(sizes_.most(), 'x'),
        entries_(static_cast<size_t>(setup.workload().entries_per_message())),
        node_(setup.node(), setup.host(), setup.workload().spin(), fail_,
              [this](const raft_message& message) { OnResponse(message); }) {}

  // Sends each follower an append without entries. Its response shows that the connections for both
  // directions are open.
  absl::Status Connect(const std::vector<std::string>& followers) override {
    followers_ = followers;
    for (size_t i = 0; i < followers_.size(); ++i) {
      Send(static_cast<int>(i), AppendRange{1, 0}, 0);
      while (connected_ == i) node_.RunOnce();
    }
    return absl::OkStatus();
  }

 private:
  // Sending is left to WaitUntilIdle(), because only the member's thread may use the node.
  void SendWhatIsReady() override { node_.Wake(); }

  void WaitUntilIdle() override {
    for (;;) {
      int sent = 0;
      {
        MutexLock lock(&mu_);
        while (sent < kMessagesPerTurn && SendToEach()) ++sent;
        if (Idle()) return;
      }
      node_.RunOnce(/*may_wait=*/sent < kMessagesPerTurn);
    }
  }

  void OnResponse(const raft_message& message) {
    const uint64_t index = message.append_entries_result.last_log_index;
    if (index == 0) {
      ++connected_;
      return;
    }
    MutexLock lock(&mu_);
    Acknowledge(static_cast<int>(message.server_id - FollowerNode(0)), index);
    SendToEach();
  }

  // Sends the next message to each follower that has one. Returns false if there was none.
  bool SendToEach() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    bool sent = false;
    for (int follower = 0; follower < leader_->followers(); ++follower) {
      AppendRange range;
      if (!leader_->NextMessage(follower, &range)) continue;
      Send(follower, range, entries_.size());
      sent = true;
    }
    return sent;
  }

  void Send(int follower, const AppendRange& range, size_t entries) {
    for (size_t i = 0; i < entries; ++i) {
      entries_[i].term = kTerm;
      entries_[i].type = RAFT_COMMAND;
      entries_[i].buf = {&payload_[0], sizes_.Of(range.first_index + i)};
    }
    raft_message message{};
    message.type = RAFT_IO_APPEND_ENTRIES;
    message.server_id = FollowerNode(follower);
    message.server_address = followers_[static_cast<size_t>(follower)].c_str();
    message.append_entries.term = kTerm;
    message.append_entries.prev_log_index = range.first_index - 1;
    message.append_entries.prev_log_term = kTerm;
    message.append_entries.leader_commit = range.commit;
    message.append_entries.entries = entries_.data();
    message.append_entries.n_entries = static_cast<unsigned>(entries);
    node_.Send(message);
  }

  const EntrySizes sizes_;
  std::string payload_;
  // The entries of the message that is being sent.
  std::vector<raft_entry> entries_;
  std::vector<std::string> followers_;
  size_t connected_ = 0;
  // Must be the last data member, so that its callbacks end before the others are destroyed.
  LibraftNode node_;
};

// Returns the IP address of the leader: that of the other end of the control channel, or the
// member's own if both run on this machine.
std::string LeaderHost(const Setup& setup) {
  sockaddr_in peer{};
  socklen_t size = sizeof(peer);
  getpeername(kMemberControlFd, reinterpret_cast<sockaddr*>(&peer), &size);
  if (peer.sin_family != AF_INET) return setup.host();
  char host[INET_ADDRSTRLEN] = {};
  uv_ip4_name(&peer, host, sizeof(host));
  return host;
}

// A LibraftFollower responds over a connection to the address that the leader's messages contain.
// It ignores messages that name another host.
//
// Threads: the member's thread.
class LibraftFollower : public FollowerSide {
 public:
  LibraftFollower(const Setup& setup, FailFn fail)
      : fail_(fail),
        leader_host_(LeaderHost(setup)),
        follower_(setup.workload()),
        node_(setup.node(), setup.host(), setup.workload().spin(), std::move(fail),
              [this](const raft_message& message) { OnAppend(message); }) {}

  absl::StatusOr<int> Listen(const std::string& /*host*/) override { return node_.port(); }
  void Serve() override {
    while (!stopping_) {
      node_.RunOnce();
      if (!unsynced_.empty()) SyncAndRespond();
    }
  }
  void Stop() override {
    stopping_ = true;
    node_.Wake();
  }

 private:
  bool IsAtLeader(absl::string_view address) const {
    return absl::ConsumePrefix(&address, leader_host_) && absl::ConsumePrefix(&address, ":") &&
           std::all_of(address.begin(), address.end(), absl::ascii_isdigit);
  }

  void OnAppend(const raft_message& message) {
    if (!IsAtLeader(message.server_address)) return;
    const raft_append_entries& append = message.append_entries;
    if (append.n_entries > 0 && !Store(append)) return;
    if (!follower_.syncs()) return Respond(message.server_address, follower_.last_index());
    leader_address_ = message.server_address;
    unsynced_.push_back(follower_.last_index());
  }

  void SyncAndRespond() {
    // A turn of the loop reads only some of the appends that have arrived.
    uint64_t last_index;
    do {
      last_index = follower_.last_index();
      node_.RunOnce(/*may_wait=*/false);
    } while (!stopping_ && follower_.last_index() != last_index);
    follower_.Sync(fail_);
    for (const uint64_t index : unsynced_) Respond(leader_address_.c_str(), index);
    unsynced_.clear();
  }

  void Respond(const char* leader_address, uint64_t index) {
    raft_message response{};
    response.type = RAFT_IO_APPEND_ENTRIES_RESULT;
    response.server_id = kLeaderNode;
    response.server_address = leader_address;
    response.append_entries_result.term = kTerm;
    response.append_entries_result.last_log_index = index;
    node_.Send(response);
  }

  // Returns true if the append needs a response.
  bool Store(const raft_append_entries& append) {
    follower_.BeginAppend(append.prev_log_index);
    // The data of all entries is contiguous. buf.base of an entry is wrong if the size of an
    // earlier one is not a multiple of 8, because C-Raft then expects padding that it does not
    // send.
    const char* data = static_cast<const char*>(append.entries[0].batch);
    for (unsigned i = 0; i < append.n_entries; ++i) {
      const size_t size = append.entries[i].buf.len;
      follower_.OnEntry(append.prev_log_index + 1 + i, {data, size});
      data += size;
    }
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    return verdict == ReplicaFollower::Verdict::kRespond;
  }

  const FailFn fail_;
  const std::string leader_host_;
  ReplicaFollower follower_;
  std::string leader_address_;
  // The indexes of the responses that wait for the disk.
  std::vector<uint64_t> unsynced_;
  std::atomic<bool> stopping_{false};
  // Must be the last data member, so that its callbacks end before the others are destroyed.
  LibraftNode node_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeLibraftLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<LibraftLeader>(setup, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeLibraftFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<LibraftFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
