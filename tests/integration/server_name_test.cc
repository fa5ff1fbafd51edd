// Tests nodes behind a proxy that has one address for all of them, and that chooses the node by the
// server name in the TLS handshake.

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "tests/transport/link/grpc/fake_names.h"
#include "transport/link/address.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// Forwards each connection to the node whose name is in the first bytes, without decrypting it.
class NameRouter {
 public:
  // `nodes` contains the address of each node by its name.
  explicit NameRouter(std::map<std::string, std::string> nodes)
      : nodes_(std::move(nodes)), listener_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    SocketAddress address;
    ToSocketAddress("127.0.0.1", 0, &address);
    socklen_t bytes = sizeof(sockaddr_in);
    EXPECT_EQ(bind(listener_, address.get(), bytes), 0);
    EXPECT_EQ(listen(listener_, 8), 0);
    getsockname(listener_, reinterpret_cast<sockaddr*>(&address.storage), &bytes);
    port_ = PortOf(address.get());
    thread_ = std::thread([this] { Run(); });
  }
  ~NameRouter() {
    stop_ = true;
    thread_.join();
    for (const Pair& pair : pairs_) Close(pair);
    close(listener_);
  }
  NameRouter(const NameRouter&) = delete;
  NameRouter& operator=(const NameRouter&) = delete;

  uint16_t port() const { return port_; }

 private:
  struct Pair {
    int client;
    int node = -1;  // -1 until the first bytes have arrived. poll ignores it then.
  };

  void Run() {
    while (!stop_) {
      std::vector<pollfd> sockets = {{listener_, POLLIN, 0}};
      for (const Pair& pair : pairs_) {
        sockets.push_back({pair.client, POLLIN, 0});
        sockets.push_back({pair.node, POLLIN, 0});
      }
      poll(sockets.data(), sockets.size(), /*timeout_ms=*/10);
      for (size_t i = pairs_.size(); i-- > 0;) {
        Pair& pair = pairs_[i];
        const bool open = (sockets[1 + 2 * i].revents == 0 || Forward(pair.client, &pair.node)) &&
                          (sockets[2 + 2 * i].revents == 0 || Forward(pair.node, &pair.client));
        if (open) continue;
        Close(pair);
        pairs_.erase(pairs_.begin() + static_cast<ptrdiff_t>(i));
      }
      if (sockets[0].revents != 0) pairs_.push_back({accept(listener_, nullptr, nullptr)});
    }
  }

  // Returns false if the connection has ended.
  bool Forward(int from, int* to) {
    char buffer[65536];
    const ssize_t bytes = recv(from, buffer, sizeof(buffer), 0);
    if (bytes <= 0) return false;
    if (*to < 0) *to = Connect(std::string(buffer, static_cast<size_t>(bytes)));
    // The nodes always read, so that this does not block for long.
    for (ssize_t sent = 0, now; sent < bytes; sent += now) {
      now = send(*to, buffer + sent, static_cast<size_t>(bytes - sent), MSG_NOSIGNAL);
      if (now < 0) return false;
    }
    return true;
  }

  // Returns a socket that is connected to the node in `hello`, or -1.
  int Connect(const std::string& hello) const {
    for (const auto& [name, text] : nodes_) {
      if (hello.find(name) == std::string::npos) continue;
      const Address parsed = *ParseAddress(text);
      SocketAddress address;
      ToSocketAddress(parsed.host, parsed.port, &address);
      const int node = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      EXPECT_EQ(connect(node, address.get(), sizeof(sockaddr_in)), 0);
      return node;
    }
    return -1;
  }

  static void Close(const Pair& pair) {
    close(pair.client);
    if (pair.node >= 0) close(pair.node);
  }

  const std::map<std::string, std::string> nodes_;
  const int listener_;
  uint16_t port_ = 0;
  std::vector<Pair> pairs_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

class ServerNameTest : public ::testing::Test {
 protected:
  std::unique_ptr<Transport> Create(NodeId node, RecordingRaft* raft) {
    Options options;
    options.node_id = node;
    options.cluster_id = "test";
    options.tuning.redial_delay_ms_max = 100;
    options.peer_silent_ms = 10000;
    WriteCertificates(ca_.IssueNode(node), absl::StrCat("node", node), &options);
    TheNames()->Set(absl::StrCat("node", node, ".test"), AF_INET, {"127.0.0.1"});
    return *Transport::Create(options, raft);
  }

  const TestCa ca_;
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_ = Create(1, &raft_a_);
  std::unique_ptr<Transport> b_ = Create(2, &raft_b_);
  const NameRouter router_{
      {{"node1.test", a_->listen_address()}, {"node2.test", b_->listen_address()}}};
};

TEST_F(ServerNameTest, MessagesPassThroughProxyInBothDirections) {
  ASSERT_TRUE(a_->AddPeer(2, {absl::StrCat("node2.test:", router_.port())}).ok());
  ASSERT_TRUE(b_->AddPeer(1, {absl::StrCat("node1.test:", router_.port())}).ok());
  ASSERT_TRUE(a_->Start().ok());
  ASSERT_TRUE(b_->Start().ok());
  for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
    ASSERT_TRUE(raft->WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  }
  const TestAppend append(5, std::string(1 << 20, 'n'));
  EXPECT_EQ(a_->Send(2, 0, append.view()), SendResult::kAccepted);
  EXPECT_EQ(b_->Send(1, 0, append.view()), SendResult::kAccepted);
  for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
    EXPECT_TRUE(raft->WaitFor([](const Recorded& seen) { return seen.messages.size() == 1; }));
  }
}

TEST_F(ServerNameTest, NameThatProxyDoesNotKnowIsReported) {
  TheNames()->Set("node3.test", AF_INET, {"127.0.0.1"});
  ASSERT_TRUE(a_->AddPeer(3, {absl::StrCat("node3.test:", router_.port())}).ok());
  ASSERT_TRUE(a_->Start().ok());
  const auto text = [this] { return a_->Describe().peers[0].reason_text; };
  EXPECT_TRUE(WaitUntil([&] { return !text().empty(); }));
  EXPECT_EQ(text(), "the peer closed the connection during the TLS handshake");
}

}  // namespace
}  // namespace hawser
