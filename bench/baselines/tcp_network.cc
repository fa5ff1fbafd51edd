// The network of contestant tcp_network, which a careful author of a Raft would write: a connection
// to each peer, protobuf messages behind their lengths, and no thread of its own. One system call
// sends a Ready to a peer, also with TLS, and one reads all that has arrived.

#include <unistd.h>

#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bench/baselines/epoll_set.h"
#include "bench/baselines/tcp_contestants.h"
#include "bench/baselines/tls_stream.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

// Carries messages to and from one peer.
class ProtobufConnection {
 public:
  explicit ProtobufConnection(std::unique_ptr<TcpStream> stream) : stream_(std::move(stream)) {}

  void Add(const raftpb::Message& message) {
    const auto size = static_cast<Length>(message.ByteSizeLong());
    const size_t end = added_bytes_ + sizeof(size) + size;
    if (added_.size() < end) added_.resize(2 * end);
    uint8_t* const begin = added_.data() + std::exchange(added_bytes_, end);
    std::memcpy(begin, &size, sizeof(size));
    message.SerializeWithCachedSizesToArray(begin + sizeof(size));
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
  using Length = uint32_t;

  bool StepMessages(const ReadyNetwork::Step& step) {
    for (InputBuffer& input = stream_->input(); input.unread().size() >= sizeof(Length);) {
      const absl::string_view bytes = input.unread();
      Length size = 0;
      std::memcpy(&size, bytes.data(), sizeof(size));
      if (bytes.size() - sizeof(size) < size) break;
      raftpb::Message message;  // A Raft keeps its messages, so this one cannot be used again.
      if (!message.ParseFromArray(&bytes[sizeof(size)], static_cast<int>(size))) return false;
      input.Consume(sizeof(size) + size);
      step(message);
    }
    return true;
  }

  std::unique_ptr<TcpStream> stream_;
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
        epoll_(setup.workload().spin()) {}

  ~TcpNetwork() override {
    if (listener_ >= 0) close(listener_);
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    absl::Status status;
    for (const std::string& address : followers) {
      if (status.ok()) status = Open(ConnectTcp(address), StreamEnd::kConnecting);
    }
    return status;
  }

  absl::StatusOr<int> Listen(const std::string& host) override {
    absl::StatusOr<int> listener = ListenTcp(HostPort(host, 0));
    if (!listener.ok()) return listener;
    listener_ = *listener;
    epoll_.Add(listener_, kListenerTag);
    return PortOf(listener_);
  }

  void Send(std::vector<raftpb::Message>* messages) override {
    for (const raftpb::Message& message : *messages) {
      peers_[leads() ? message.to() - FollowerNode(0) : 0].Add(message);
    }
    for (ProtobufConnection& peer : peers_) ExpectOpen(peer.Flush());
  }

  void Deliver(int64_t deadline_ns) override {
    if (deadline_ns != kNoDeadline) epoll_.WakeAt(deadline_ns);
    for (const epoll_event& event : epoll_.Wait()) {
      if (event.data.u32 == kListenerTag) {
        const absl::Status status = Open(AcceptTcp(listener_), StreamEnd::kAccepting);
        if (!status.ok()) fail_(std::string(status.message()));
      } else if (event.data.u32 != EpollSet::kWakeTag) {
        ExpectOpen(peers_[event.data.u32].OnEvents(event.events, step_));
      }
    }
  }

  void Wake() override { epoll_.Wake(); }

 private:
  static constexpr uint32_t kListenerTag = kMaxFollowers;

  bool leads() const { return setup_.node() == kLeaderNode; }

  absl::Status Open(const absl::StatusOr<int>& fd, StreamEnd end) {
    if (!fd.ok()) return fd.status();
    absl::StatusOr<std::unique_ptr<TcpStream>> stream = OpenStream(*fd, setup_, end);
    if (!stream.ok()) return stream.status();
    epoll_.Add(*fd, static_cast<uint32_t>(peers_.size()));
    peers_.emplace_back(*std::move(stream));
    return absl::OkStatus();
  }

  // The leader stops first, so a follower expects the end of its connection.
  void ExpectOpen(bool is_open) {
    if (!is_open && leads()) fail_("the connection to a follower was closed");
  }

  const Setup setup_;
  const Step step_;
  const FailFn fail_;
  EpollSet epoll_;
  int listener_ = -1;
  std::vector<ProtobufConnection> peers_;
};

}  // namespace

std::unique_ptr<ReadyNetwork> MakeTcpNetwork(const Setup& setup, ReadyNetwork::Step step,
                                             FailFn fail) {
  return std::make_unique<TcpNetwork>(setup, std::move(step), std::move(fail));
}

}  // namespace hawser::bench
