// Sends arbitrary bytes to a dialed or accepted gRPC connection: HTTP/2, gRPC messages and frames.
//
// The first bytes of the input select what the two ends do (Plan). The rest is sent in several
// parts.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "transport/link/grpc/grpc_connection.h"
#include "transport/options.h"

namespace hawser {
namespace {

constexpr char kPreface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
// More than the buffer of the socket can hold.
constexpr size_t kPayloadBytes = 60000;
constexpr int kFramesSentMax = 64;
constexpr int kBufferBytes = 16 * 1024;
constexpr int64_t kStepNs = 50 * 1000000;

// What the two ends do apart from sending the input.
struct Plan {
  explicit Plan(absl::string_view* input) {
    const auto take = [input] {
      const uint8_t byte = input->empty() ? 0 : static_cast<uint8_t>(input->front());
      input->remove_prefix(input->empty() ? 0 : 1);
      return byte;
    };
    const uint8_t flags = take();
    dials = (flags & 1) != 0;
    reads = (flags & 2) == 0;
    payloads = (flags & 4) != 0;
    keeps_leases = (flags & 8) != 0;
    sends_preface = (flags & 16) == 0;
    half_closes = (flags & 32) != 0;
    close_at_frame = take() % 16;
    const int pieces = take() % 8;
    for (int i = 0; i < pieces; ++i) piece_bytes.push_back(take());
  }

  // Returns the size of the next part of the input, of which `left` bytes remain.
  size_t NextPiece(size_t index, size_t left) const {
    if (piece_bytes.empty()) return left;
    const size_t code = piece_bytes[index % piece_bytes.size()];
    return std::min(left, code < 128 ? code + 1 : (code - 127) * 128);
  }

  bool dials;          // This node dials the connection.
  bool reads;          // The other end reads the data that it receives.
  bool payloads;       // Each response frame has a payload with a Hold.
  bool keeps_leases;   // The memory of received frames is held until the end.
  bool sends_preface;  // The other end starts with the client preface.
  bool half_closes;    // The other end closes its direction after the input.
  int close_at_frame;  // The link is closed after this number of frames. 0 means never.
  std::vector<uint8_t> piece_bytes;
};

// Reports every descriptor as ready.
class AlwaysReady final : public Poller {
 public:
  absl::Status Watch(int descriptor, uint32_t /*events*/, DescriptorEvents* user) override {
    users_[descriptor] = user;
    return absl::OkStatus();
  }
  void Forget(int descriptor, DescriptorEvents* /*user*/) override { users_.erase(descriptor); }
  int Wait(int64_t /*deadline_ns*/) override { return static_cast<int>(users_.size()); }
  int Dispatch() override {
    const std::map<int, DescriptorEvents*> users = users_;
    for (const auto& entry : users) {
      if (users_.count(entry.first) != 0) entry.second->OnReady(EPOLLIN | EPOLLOUT | more_events);
    }
    return 1;
  }
  bool woken() const override { return false; }
  void Wake() override {}
  int descriptor() const override { return -1; }
  void SetTimer(int64_t /*deadline_ns*/) override {}
  int64_t NowNs() const override { return now_ns; }

  int64_t now_ns = 1;
  uint32_t more_events = 0;

 private:
  std::map<int, DescriptorEvents*> users_;
};

// Uses one link as the plan says: sends a frame for each received one, holds the memory of frames,
// and closes the link.
class User final : public LinkEvents {
 public:
  User(const Plan& plan, int* payloads_out) : plan_(plan), payloads_out_(payloads_out) {}
  ~User() override {
    for (ReceiveBuffer* buffer : leases_) buffer->Unref();
  }

  void set_link(Link* link) { link_ = link; }

  void OnLinkUp() override { SendFrame("hello"); }
  void OnFrame(ReceiveBuffer* buffer, absl::string_view frame) override {
    HAWSER_CHECK(link_ != nullptr);
    for (const char byte : frame) sum_ = sum_ + static_cast<uint8_t>(byte);
    if (plan_.keeps_leases && leases_.size() < 16) {
      buffer->Ref();
      leases_.push_back(buffer);
    }
    if (++frames_ == plan_.close_at_frame) {
      SendFrame("goodbye");
      return Close();
    }
    if (frames_ <= kFramesSentMax) SendFrame("answer");
  }
  void OnProtocolError(absl::string_view /*what*/) override { Close(); }
  void OnLinkWritable() override { HAWSER_CHECK(link_ != nullptr && link_->writable()); }
  void OnLinkExpiring() override { HAWSER_CHECK(link_ != nullptr); }
  void OnLinkDown(absl::string_view /*text*/) override {
    HAWSER_CHECK(link_ != nullptr);
    link_ = nullptr;
  }

 private:
  struct Payload {
    std::string bytes = std::string(kPayloadBytes, 'p');
    int* out;
  };

  void Close() {
    Link* const link = link_;
    link_ = nullptr;
    link->Close();
  }

  void SendFrame(absl::string_view text) {
    FrameBuffer frame = link_->Allocate(text.size());
    text.copy(frame.data, text.size());
    if (plan_.payloads && link_->writable()) {
      auto* const payload = new Payload;
      payload->out = payloads_out_;
      ++*payloads_out_;
      const GatherSegment piece = {payload->bytes};
      link_->SendGathered(frame, text.size(), {&piece, 1}, {&Release, payload});
    } else {
      link_->Send(frame, text.size());
    }
    link_->Flush();
  }

  static void Release(void* argument) {
    auto* const payload = static_cast<Payload*>(argument);
    --*payload->out;
    delete payload;
  }

  const Plan& plan_;
  int* const payloads_out_;
  Link* link_ = nullptr;
  int frames_ = 0;
  volatile uint32_t sum_ = 0;  // Makes OnFrame() read every byte.
  std::vector<ReceiveBuffer*> leases_;
};

// Makes close() reset the connection. Otherwise the test runs out of ports, because closed
// connections wait for late packets.
void CloseAtOnce(int socket) {
  const linger at_once = {1, 0};
  setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

// The listener for dialed connections. All runs share one.
class FarListener {
 public:
  FarListener() : socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t bytes = sizeof(address);
    HAWSER_CHECK(bind(socket_, reinterpret_cast<sockaddr*>(&address), bytes) == 0);
    HAWSER_CHECK(listen(socket_, 16) == 0);
    HAWSER_CHECK(getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &bytes) == 0);
    port_ = ntohs(address.sin_port);
  }
  Address address() const { return {"127.0.0.1", port_}; }
  int Accept() const { return accept4(socket_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC); }

 private:
  const int socket_;
  uint16_t port_;
};

// The connection under test, and the other end of its socket.
class Run final : private GrpcConnectionOwner {
 public:
  explicit Run(const Plan& plan) : plan_(plan), resolver_([] {}) {
    // All runs share the read buffers, because allocating them takes longer than the rest of a run.
    static ReceiveMemory* const read_memory = new ReceiveMemory;
    const GrpcShared shared = {&poller_,      &resolver_,  /*app_dials=*/nullptr,
                               &send_memory_, read_memory, &options_};
    GrpcConnectionOwner* const owner = this;
    if (plan.dials) {
      static const FarListener* const listener = new FarListener;
      users_.push_back(std::make_unique<User>(plan_, &payloads_out_));
      connection_ = std::make_unique<GrpcConnection>(shared, owner, listener->address().ToString(),
                                                     users_.back().get(), nullptr);
      users_.back()->set_link(connection_->dialed_link());
      Turn();
      far_end_ = listener->Accept();
    } else {
      int ends[2];
      HAWSER_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0);
      far_end_ = ends[1];
      setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &kBufferBytes, sizeof(kBufferBytes));
      SocketAddress remote;
      HAWSER_CHECK(ToSocketAddress("127.0.0.1", 1, &remote));
      connection_ = std::make_unique<GrpcConnection>(
          shared, owner, ConnectedSocket{OwnedSocket(ends[0]), OwnedSocket(), remote}, nullptr,
          poller_.now_ns);
    }
    HAWSER_CHECK(far_end_ >= 0);
    CloseAtOnce(far_end_);
    Turn();
  }
  ~Run() override {
    close(far_end_);
    connection_.reset();
    HAWSER_CHECK(payloads_out_ == 0);
  }

  void Send(absl::string_view bytes) {
    // Bytes that do not fit the socket's buffer are dropped.
    const ssize_t sent = send(far_end_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    static_cast<void>(sent);
    Turn();
  }
  void HalfClose() {
    shutdown(far_end_, SHUT_WR);
    poller_.more_events = EPOLLRDHUP;
    Turn();
  }
  void Turn() {
    for (int i = 0; i < 4 && !connection_->over(); ++i) {
      poller_.now_ns += kStepNs;
      poller_.Dispatch();
      connection_->Work(poller_.now_ns);
      connection_->Tick(poller_.now_ns);
      char bytes[16384];
      while (far_end_ >= 0 && plan_.reads && recv(far_end_, bytes, sizeof(bytes), 0) > 0) {
      }
    }
  }

 private:
  LinkEvents* OnAccepted(Link* link) override {
    // Limit the number of links, as the transport does.
    if (users_.size() == 16) return nullptr;
    users_.push_back(std::make_unique<User>(plan_, &payloads_out_));
    users_.back()->set_link(link);
    return users_.back().get();
  }
  void AddWork(GrpcConnection* /*connection*/) override {}
  void AddHandshake(GrpcConnection* /*connection*/) override {}
  void OnRefused(CloseReason reason, absl::string_view /*remote*/,
                 absl::string_view text) override {
    HAWSER_CHECK(reason != CloseReason::kNone && !text.empty());
  }

  const Plan& plan_;
  int payloads_out_ = 0;  // The number of Holds that are not released.
  int far_end_ = -1;
  Options options_;
  AlwaysReady poller_;
  SendMemory send_memory_;
  Resolver resolver_;
  std::vector<std::unique_ptr<User>> users_;
  std::unique_ptr<GrpcConnection> connection_;
};

void Fuzz(absl::string_view input) {
  const Plan plan(&input);
  Run run(plan);
  if (!plan.dials && plan.sends_preface) run.Send(kPreface);
  for (size_t piece = 0; !input.empty(); ++piece) {
    const size_t bytes = plan.NextPiece(piece, input.size());
    run.Send(input.substr(0, bytes));
    input.remove_prefix(bytes);
  }
  if (plan.half_closes) run.HalfClose();
}

}  // namespace
}  // namespace hawser

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  hawser::Fuzz(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
