// The follower of contestants tcp, tcp_poll and etcd.

#include <unistd.h>

#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/synchronization/notification.h"
#include "bench/baselines/epoll_set.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/baselines/tcp_framing.h"
#include "bench/baselines/tls_stream.h"
#include "bench/replication/replica_follower.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

enum class FollowerThread { kOwn, kMembers };

constexpr uint32_t kListenerTag = 0;
constexpr uint32_t kLeaderTag = 1;

// A TcpFollower reads all appends that have arrived and sends the responses with one system call.
//
// Threads: its own thread, or with FollowerThread::kMembers the one that calls Serve().
class TcpFollower : public FollowerSide {
 public:
  TcpFollower(const Setup& setup, FollowerThread thread, MakeFollowerFraming make_framing,
              FailFn fail)
      : setup_(setup),
        uses_own_thread_(thread == FollowerThread::kOwn),
        fail_(std::move(fail)),
        epoll_(setup.workload().spin()),
        framing_(make_framing(setup.workload(), setup.node())),
        follower_(setup.workload()) {}

  ~TcpFollower() override {
    if (listener_ >= 0) close(listener_);
  }

  absl::StatusOr<int> Listen(const std::string& host) override {
    absl::StatusOr<int> listener = ListenTcp(HostPort(host, 0));
    if (!listener.ok()) return listener.status();
    listener_ = *listener;
    epoll_.Add(listener_, kListenerTag);
    return PortOf(listener_);
  }

  void Serve() override {
    if (!uses_own_thread_) return TurnUntilStopped();
    std::thread thread([this] { TurnUntilStopped(); });
    stop_.WaitForNotification();
    thread.join();
  }

  void Stop() override {
    stop_.Notify();
    epoll_.Wake();
  }

 private:
  void TurnUntilStopped() {
    while (!stop_.HasBeenNotified()) {
      for (const epoll_event& event : epoll_.Wait()) {
        if (event.data.u32 == kListenerTag) Accept();
        if (event.data.u32 != kLeaderTag || stream_ == nullptr) continue;
        stream_->OnEvents(event.events);
        // The leader stops first, so the end of its connection is not an error.
        if (!ReceiveAndRespond()) stream_.reset();
      }
    }
  }

  void Accept() {
    absl::StatusOr<int> fd = AcceptTcp(listener_);
    if (!fd.ok()) return fail_(std::string(fd.status().message()));
    absl::StatusOr<std::unique_ptr<TcpStream>> stream =
        OpenStream(*fd, setup_, StreamEnd::kAccepting);
    if (!stream.ok()) return fail_(std::string(stream.status().message()));
    stream_ = *std::move(stream);
    epoll_.Add(*fd, kLeaderTag);
  }

  // Receives and handles all available data. Returns false if the connection was closed.
  bool ReceiveAndRespond() {
    bool all_read;
    do {
      if (stream_->can_receive() && !stream_->Receive()) return false;
      all_read = RespondToAppends();
      follower_.Sync(fail_);
      if (!stream_->Flush()) return false;
      // If there is no room for responses, the next event arrives when the socket becomes writable.
    } while (all_read ? stream_->can_receive() : stream_->output().has_room());
    return true;
  }

  // Reads appends while there is room for responses. Returns true if no complete append is left.
  bool RespondToAppends() {
    while (stream_->output().has_room()) {
      ReplicaFollower::Verdict verdict = ReplicaFollower::Verdict::kBroken;
      const size_t size = framing_->ReadAppend(stream_->input().unread(), &follower_, &verdict);
      if (size == kIncompleteFrame) return true;
      if (size == kInvalidFrame) fail_("the leader sent an invalid append");
      if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
      stream_->input().Consume(size);
      if (verdict == ReplicaFollower::Verdict::kRespond) {
        framing_->WriteResponse(follower_.last_index(), &stream_->output());
      }
    }
    return false;
  }

  const Setup setup_;
  const bool uses_own_thread_;
  const FailFn fail_;
  EpollSet epoll_;
  absl::Notification stop_;
  int listener_ = -1;
  const std::unique_ptr<FollowerFraming> framing_;
  ReplicaFollower follower_;
  // The connection to the leader, or null.
  std::unique_ptr<TcpStream> stream_;
};

}  // namespace

std::unique_ptr<FollowerSide> MakeTcpFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpFollower>(setup, FollowerThread::kOwn, MakeBinaryFollowerFraming,
                                       std::move(fail));
}

std::unique_ptr<FollowerSide> MakeTcpPollFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpFollower>(setup, FollowerThread::kMembers, MakeBinaryFollowerFraming,
                                       std::move(fail));
}

std::unique_ptr<FollowerSide> MakeTcpShortFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpFollower>(setup, FollowerThread::kMembers, MakeShortFollowerFraming,
                                       std::move(fail));
}

std::unique_ptr<FollowerSide> MakeEtcdFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpFollower>(setup, FollowerThread::kMembers, MakeEtcdFollowerFraming,
                                       std::move(fail));
}

}  // namespace hawser::bench
