// The leader of contestants tcp, tcp_poll and etcd.

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "bench/baselines/epoll_set.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/baselines/tcp_framing.h"
#include "bench/baselines/tls_stream.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

enum class LeaderThread { kOwn, kMembers };

// A TcpLeader handles each response like HawserLeader: it takes the lock, records the response, and
// adds the appends that are ready to the output. It sends the output after the last response that
// has arrived.
//
// Threads: its own thread, or with LeaderThread::kMembers the member's thread.
class TcpLeader : public LeaderSide {
 public:
  TcpLeader(const Setup& setup, LeaderThread thread, MakeLeaderFraming make_framing, FailFn fail)
      : LeaderSide(std::move(fail)),
        setup_(setup),
        uses_own_thread_(thread == LeaderThread::kOwn),
        make_framing_(make_framing),
        epoll_(setup.workload().spin()) {}

  ~TcpLeader() override {
    stopping_ = true;
    epoll_.Wake();
    if (thread_.joinable()) thread_.join();
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    MutexLock lock(&mu_);
    for (const std::string& address : followers) {
      const auto follower = static_cast<int>(followers_.size());
      absl::StatusOr<int> fd = ConnectTcp(address);
      if (!fd.ok()) return fd.status();
      absl::StatusOr<std::unique_ptr<TcpStream>> stream =
          OpenStream(*fd, setup_, StreamEnd::kConnecting);
      if (!stream.ok()) return stream.status();
      epoll_.Add(*fd, static_cast<uint32_t>(follower));
      followers_.push_back(
          {*std::move(stream), make_framing_(setup_.workload(), FollowerNode(follower))});
    }
    if (uses_own_thread_) {
      thread_ = std::thread([this] {
        while (!stopping_) Turn();
      });
    }
    return absl::OkStatus();
  }

 private:
  struct Follower {
    std::unique_ptr<TcpStream> stream;
    std::unique_ptr<LeaderFraming> framing;
  };

  void WaitUntilIdle() override {
    if (uses_own_thread_) return LeaderSide::WaitUntilIdle();
    const bool appends = setup_.workload().overview().loop_appends();
    for (;;) {
      if (appends) epoll_.WakeAt(AppendDue());
      {
        MutexLock lock(&mu_);
        if (Idle()) return;
      }
      Turn();
    }
  }

  void Turn() {
    const absl::Span<const epoll_event> events = epoll_.Wait();
    if (events.empty()) return;
    for (const epoll_event& event : events) {
      if (event.data.u32 == EpollSet::kWakeTag) continue;
      Receive(static_cast<int>(event.data.u32), event.events);
    }
    MutexLock lock(&mu_);
    SendAndNotify();
  }

  // Records the events of the socket, and returns its stream.
  TcpStream& OnEvents(int follower, uint32_t events) {
    MutexLock lock(&mu_);
    TcpStream& stream = *followers_[static_cast<size_t>(follower)].stream;
    stream.OnEvents(events);
    return stream;
  }

  void Receive(int follower, uint32_t events) {
    TcpStream& stream = OnEvents(follower, events);
    while (stream.can_receive()) {
      if (!stream.Receive()) {
        fail_(absl::StrCat("the connection to follower ", FollowerNode(follower), " was closed"));
      }
      while (ReadResponse(follower, &stream.input())) {
      }
    }
  }

  // Handles the next response. Returns false if it has not arrived completely.
  bool ReadResponse(int follower, InputBuffer* input) {
    MutexLock lock(&mu_);
    uint64_t index = 0;
    const size_t size =
        followers_[static_cast<size_t>(follower)].framing->ReadResponse(input->unread(), &index);
    if (size == kIncompleteFrame) return false;
    if (size == kInvalidFrame) fail_("a follower sent an invalid response");
    Acknowledge(follower, index);
    input->Consume(size);
    for (size_t i = 0; i < followers_.size(); ++i) WriteAppends(static_cast<int>(i));
    return true;
  }

  // Adds the appends that are ready to the output of `follower`, as far as it has room.
  void WriteAppends(int follower) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const Follower& to = followers_[static_cast<size_t>(follower)];
    AppendRange range;
    while (to.stream->output().has_room() && leader_->NextMessage(follower, &range)) {
      to.framing->WriteAppend(range, &to.stream->output());
    }
  }

  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (size_t i = 0; i < followers_.size(); ++i) {
      const auto follower = static_cast<int>(i);
      TcpStream& stream = *followers_[i].stream;
      do {
        WriteAppends(follower);
        if (!stream.Flush()) {
          fail_(absl::StrCat("the connection to follower ", FollowerNode(follower), " was closed"));
        }
      } while (stream.output().empty() && leader_->HasMessage(follower));
    }
  }

  const Setup setup_;
  const bool uses_own_thread_;
  const MakeLeaderFraming make_framing_;
  EpollSet epoll_;
  std::atomic<bool> stopping_{false};
  std::vector<Follower> followers_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeTcpLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpLeader>(setup, LeaderThread::kOwn, MakeBinaryLeaderFraming,
                                     std::move(fail));
}

std::unique_ptr<LeaderSide> MakeTcpPollLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpLeader>(setup, LeaderThread::kMembers, MakeBinaryLeaderFraming,
                                     std::move(fail));
}

std::unique_ptr<LeaderSide> MakeTcpShortLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpLeader>(setup, LeaderThread::kMembers, MakeShortLeaderFraming,
                                     std::move(fail));
}

std::unique_ptr<LeaderSide> MakeEtcdLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<TcpLeader>(setup, LeaderThread::kMembers, MakeEtcdLeaderFraming,
                                     std::move(fail));
}

}  // namespace hawser::bench
