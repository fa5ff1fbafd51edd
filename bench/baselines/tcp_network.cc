// The network of contestant tcp_network, which a careful author of a Raft would write: a connection
// for each thread and peer, protobuf messages behind their lengths and groups, and no thread of its
// own. One system call sends all Readies to a peer, also with TLS, and one reads all that has
// arrived. Contestant tcp_merged_network also merges the messages of each Ready.

#include <unistd.h>

#include <array>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bench/baselines/epoll_set.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/baselines/tcp_merging.h"
#include "bench/baselines/tls_stream.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

// Carries messages to and from one peer.
class ProtobufConnection {
 public:
  ProtobufConnection(std::unique_ptr<TcpStream> stream, int thread, bool has_groups)
      : stream_(std::move(stream)),
        thread_(thread),
        head_bytes_(has_groups ? sizeof(Head) : sizeof(Head::size)) {}

  void Add(uint64_t group, const raftpb::Message& message) {
    const Head head = {static_cast<uint32_t>(message.ByteSizeLong()), static_cast<uint32_t>(group)};
    const size_t end = added_bytes_ + head_bytes_ + head.size;
    if (added_.size() < end) added_.resize(2 * end);
    uint8_t* const begin = added_.data() + std::exchange(added_bytes_, end);
    std::memcpy(begin, &head, head_bytes_);
    (void)message.SerializeWithCachedSizesToArray(begin + head_bytes_);
  }

  // Sends as much as the socket takes. Returns false if the connection was closed.
  bool Flush() {
    while (stream_->Flush()) {
      if (!stream_->output().empty() || added_bytes_ == 0) return true;
      sending_.swap(added_);
      stream_->output().Add(
          {reinterpret_cast<const char*>(sending_.data()), std::exchange(added_bytes_, 0)});
    }
    return false;
  }

  // Steps what has arrived. Returns false if the connection was closed, or a message is malformed.
  bool OnEvents(uint32_t events, const ReadyNetwork::Step& step) {
    stream_->OnEvents(events);
    while (stream_->can_receive()) {
      if (!stream_->Receive() || !StepMessages(step)) return false;
    }
    return Flush();
  }

 private:
  // Precedes each message. A single group sends only the size.
  struct Head {
    uint32_t size;
    uint32_t group;
  };

  bool StepMessages(const ReadyNetwork::Step& step) {
    for (InputBuffer& input = stream_->input(); input.unread().size() >= head_bytes_;) {
      const absl::string_view bytes = input.unread();
      Head head = {};
      std::memcpy(&head, bytes.data(), head_bytes_);
      if (bytes.size() - head_bytes_ < head.size) break;
      if (!received_.ParseFromArray(bytes.data() + head_bytes_, static_cast<int>(head.size))) {
        return false;
      }
      input.Consume(head_bytes_ + head.size);
      step(thread_, head.group, received_);
    }
    return true;
  }

  std::unique_ptr<TcpStream> stream_;
  int thread_;
  size_t head_bytes_;
  raftpb::Message received_;  // Keeps the memory of its entries for the next message.
  std::vector<uint8_t> added_;
  size_t added_bytes_ = 0;
  std::vector<uint8_t> sending_;  // The stream's output refers to it.
};

class TcpNetwork : public ReadyNetwork {
 public:
  TcpNetwork(const Setup& setup, Step step, FailFn fail)
      : setup_(setup),
        step_(std::move(step)),
        fail_(std::move(fail)),
        merges_(MergesRuns(setup.workload())),
        threads_(ThreadsOf(setup.workload())) {}

  ~TcpNetwork() override {
    if (listener_ >= 0) close(listener_);
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    absl::Status status;
    for (int thread = 0; thread < ThreadsOf(setup_.workload()); ++thread) {
      for (const std::string& address : followers) {
        if (status.ok()) status = Open(thread, ConnectTcp(address), StreamEnd::kConnecting);
      }
    }
    return status;
  }

  absl::StatusOr<int> Listen(const std::string& host) override {
    absl::StatusOr<int> listener = ListenTcp(HostPort(host, 0));
    if (!listener.ok()) return listener;
    listener_ = *listener;
    threads_[0].epoll.Add(listener_, kListenerTag);
    return PortOf(listener_);
  }

  void Send(int thread, absl::Span<Ready> readies) override {
    std::vector<ProtobufConnection>& peers = threads_[thread].peers;
    for (auto& [group, messages] : readies) {
      if (merges_) {
        AddMerged(group, absl::MakeSpan(messages), absl::MakeSpan(peers));
      } else {
        for (const raftpb::Message& message : messages) peers[PeerOf(message)].Add(group, message);
      }
    }
    for (ProtobufConnection& peer : peers) ExpectOpen(peer.Flush());
  }

  void Deliver(int thread, int64_t deadline_ns) override {
    Thread& own = threads_[thread];
    if (deadline_ns != kNoDeadline) own.epoll.WakeAt(deadline_ns);
    for (const epoll_event& event : own.epoll.Wait()) {
      if (event.data.u32 == kListenerTag) {
        if (own.peers.empty()) Accept(thread);
      } else if (event.data.u32 != EpollSet::kWakeTag) {
        ExpectOpen(own.peers[event.data.u32].OnEvents(event.events, step_));
      }
    }
  }

  void Wake(int thread) override { threads_[thread].epoll.Wake(); }

 private:
  static constexpr uint32_t kListenerTag = kMaxFollowers;

  struct alignas(64) Thread {
    EpollSet epoll{/*spin=*/false};
    std::vector<ProtobufConnection> peers;
  };

  bool leads() const { return setup_.node() == kLeaderNode; }
  size_t PeerOf(const raftpb::Message& message) const {
    return leads() ? message.to() - FollowerNode(0) : 0;
  }

  void AddMerged(uint64_t group, absl::Span<raftpb::Message> messages,
                 absl::Span<ProtobufConnection> peers) const {
    std::array<MessageRun, kMaxFollowers> runs;
    for (raftpb::Message& message : messages) {
      const size_t peer = PeerOf(message);
      if (const raftpb::Message* ended = runs[peer].Add(&message)) peers[peer].Add(group, *ended);
    }
    for (size_t peer = 0; peer < peers.size(); ++peer) {
      if (const raftpb::Message* last = runs[peer].Take()) peers[peer].Add(group, *last);
    }
  }

  // The leader connects in the order of its threads, so the next thread gets the next connection.
  void Accept(int thread) {
    const absl::Status status = Open(thread, AcceptTcp(listener_), StreamEnd::kAccepting);
    if (!status.ok()) fail_(std::string(status.message()));
    const size_t next = static_cast<size_t>(thread) + 1;
    if (next < threads_.size()) threads_[next].epoll.Add(listener_, kListenerTag);
  }

  absl::Status Open(int thread, const absl::StatusOr<int>& fd, StreamEnd end) {
    if (!fd.ok()) return fd.status();
    absl::StatusOr<std::unique_ptr<TcpStream>> stream = OpenStream(*fd, setup_, end);
    if (!stream.ok()) return stream.status();
    Thread& own = threads_[thread];
    own.epoll.Add(*fd, static_cast<uint32_t>(own.peers.size()));
    own.peers.emplace_back(*std::move(stream), thread, setup_.workload().groups() > 1);
    return absl::OkStatus();
  }

  // The leader stops first, so a follower expects the end of its connection.
  void ExpectOpen(bool is_open) {
    if (!is_open && leads()) fail_("the connection to a follower was closed");
  }

  const Setup setup_;
  const Step step_;
  const FailFn fail_;
  const bool merges_;
  int listener_ = -1;
  std::vector<Thread> threads_;
};

}  // namespace

std::unique_ptr<ReadyNetwork> MakeTcpNetwork(const Setup& setup, ReadyNetwork::Step step,
                                             FailFn fail) {
  return std::make_unique<TcpNetwork>(setup, std::move(step), std::move(fail));
}

}  // namespace hawser::bench
