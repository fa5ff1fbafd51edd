// Tests GrpcProvider over real sockets, with connections that end, that block, and that are opened
// in large numbers.

#include "transport/link/grpc/grpc_provider.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/raw_http2.h"
#include "tests/support/test_certificates.h"
#include "tests/transport/link/grpc/provider_fixture.h"

namespace hawser {
namespace {

constexpr char kMethod[] = "/hawser.transport.v1.Transport/Stream";
constexpr size_t kMiB = 1 << 20;

// Returns frames that set the HTTP/2 windows of the connection and of each stream to `bytes`.
std::string OpenWindow(uint32_t bytes) {
  return Http2Frame{kHttp2Settings, 0, 0, std::string("\0\4", 2) + BigEndian32(bytes)}.ToBytes() +
         Http2Frame{kHttp2WindowUpdate, 0, 0, BigEndian32(bytes)}.ToBytes();
}

class GrpcProviderTest : public ProviderFixture {
 protected:
  // Connects a client and makes a call. The client grants a window of `window` bytes.
  std::unique_ptr<RawTcp> Call(uint32_t window) {
    auto client = std::make_unique<RawTcp>(address());
    client->Send(kHttp2Preface + OpenWindow(window) + Http2Call(kMethod, 1));
    const size_t before = users_.size();
    EXPECT_TRUE(PollUntil([&] { return users_.size() > before; }));
    return client;
  }

  // Sends `payload` with a Hold that increments `released_`.
  void SendPayload(const LinkUser& user, const std::string& payload) {
    const FrameBuffer frame = user.link->Allocate(1);
    frame.data[0] = 'f';
    const GatherSegment piece = {payload};
    user.link->SendGathered(frame, 1, {&piece, 1},
                            {[](void* argument) { ++*static_cast<int*>(argument); }, &released_});
    user.link->Flush();
  }

  int released_ = 0;
};

// Returns an option of the socket that has accepted the connection to `port`, or -1.
int OptionOfAcceptedSocket(uint16_t port, int option) {
  for (int socket = 0; socket < 1024; ++socket) {
    sockaddr_in address{};
    socklen_t bytes = sizeof(address);
    auto* const name = reinterpret_cast<sockaddr*>(&address);
    if (getsockname(socket, name, &bytes) != 0 || ntohs(address.sin_port) != port) continue;
    if (getpeername(socket, name, &bytes) != 0) continue;
    int value = 0;
    bytes = sizeof(value);
    if (getsockopt(socket, IPPROTO_TCP, option, &value, &bytes) == 0) return value;
  }
  return -1;
}

// A heartbeat cannot overtake bytes that the kernel has accepted, and must not wait for more bytes.
TEST_F(GrpcProviderTest, KernelKeepsFewUnsentBytesAndSendsAtOnce) {
  Start();
  const auto client = Call(kMiB);
  const auto port = static_cast<uint16_t>(std::stoi(address().substr(address().rfind(':') + 1)));
  EXPECT_EQ(OptionOfAcceptedSocket(port, TCP_NODELAY), 1);
  EXPECT_EQ(OptionOfAcceptedSocket(port, TCP_NOTSENT_LOWAT), 128 * 1024);
  users_[0]->link->set_unsent_bytes_max(5000);
  EXPECT_EQ(OptionOfAcceptedSocket(port, TCP_NOTSENT_LOWAT), 5000);
}

// The provider must still complete the HTTP/2 frame of which a part was sent, although the Hold of
// its payload was released.
TEST_F(GrpcProviderTest, PayloadIsNotReadAfterStreamReset) {
  Start();
  const auto client = Call(8 * kMiB);
  std::string payload(16 * kMiB, 'p');
  SendPayload(*users_[0], payload);
  ASSERT_EQ(released_, 0);
  int released_before_down = 0;
  users_[0]->on_down = [&] { released_before_down = released_; };
  client->Send(Http2Frame{kHttp2Reset, 0, 1, BigEndian32(8)}.ToBytes());
  ASSERT_TRUE(PollUntil([&] { return !users_[0]->down.empty(); }));
  EXPECT_EQ(released_before_down, 1);
  std::fill(payload.begin(), payload.end(), 'X');
  // The connection stays open, so all bytes that were framed must arrive.
  size_t received = 0;
  while (received < 8 * kMiB) {
    provider_->PollOnce(poller_->NowNs());
    if (poller_->Wait(0) > 0) poller_->Dispatch();
    Http2Frame frame;
    ASSERT_TRUE(client->Read(&frame));
    if (frame.type != kHttp2DataFrame) continue;
    received += frame.body.size();
    ASSERT_EQ(frame.body.find('X'), std::string::npos) << "after " << received << " bytes";
  }
}

TEST_F(GrpcProviderTest, UserIsNotifiedWhenSocketIsWritableAgain) {
  Start();
  const auto client = Call(64 * kMiB);
  const std::string payload(16 * kMiB, 'p');
  SendPayload(*users_[0], payload);
  ASSERT_FALSE(users_[0]->link->writable());
  // The client reads and sends nothing.
  for (size_t received = 0; received < payload.size();) {
    provider_->PollOnce(poller_->NowNs());
    if (poller_->Wait(0) > 0) poller_->Dispatch();
    Http2Frame frame;
    ASSERT_TRUE(client->Read(&frame));
    if (frame.type == kHttp2DataFrame) received += frame.body.size();
  }
  EXPECT_TRUE(PollUntil([&] { return users_[0]->writable > 0; }));
  EXPECT_TRUE(users_[0]->link->writable());
}

TEST_F(GrpcProviderTest, UserOfAnotherLinkMaySendWhileFailureIsReported) {
  Start();
  auto client = Call(kMiB);
  client->Send(Http2Call(kMethod, 3));
  ASSERT_TRUE(PollUntil([&] { return users_.size() == 2; }));
  for (int i = 0; i < 2; ++i) {
    LinkUser* const other = users_[1 - i].get();
    users_[i]->on_down = [other] {
      if (other->link != nullptr) other->Send("more");
    };
  }
  client.reset();
  EXPECT_TRUE(PollUntil([&] { return !users_[0]->down.empty() && !users_[1]->down.empty(); }));
}

TEST_F(GrpcProviderTest, NumberOfConnectionsWithoutCallIsLimited) {
  options_.tuning.hello_connections_max = 4;
  options_.tuning.hello_timeout_ms = 60000;
  Start();
  std::vector<std::unique_ptr<RawTcp>> clients;
  for (int i = 0; i < 100; ++i) clients.push_back(std::make_unique<RawTcp>(address()));
  EXPECT_TRUE(PollUntil([&] { return refused_.size() == 96; })) << refused_.size();
  EXPECT_EQ(std::count(refused_.begin(), refused_.end(), CloseReason::kResourceExhausted), 96);
  // The next poll destroys the connections that have ended.
  PollOnce(0);
  EXPECT_TRUE(clients[95]->WaitClosed());
}

TEST(PeerAddressTest, AddressOfThisNodeIsRefused) {
  Options options;
  options.allow_insecure_network = true;
  options.listen_address = "0.0.0.0:7000";
  for (const char* address : {"0.0.0.0:7000", "[::]:7000"}) {
    const absl::Status status = GrpcProvider::CheckAddress(options, address);
    EXPECT_NE(status.message().find("leads to this node itself"), std::string::npos) << status;
  }
  // Several nodes on one machine can use the wildcard address with different ports.
  EXPECT_TRUE(GrpcProvider::CheckAddress(options, "0.0.0.0:7001").ok());
  EXPECT_TRUE(GrpcProvider::CheckAddress(options, " Node-2.example.org.:7000 ").ok());
}

// A TLS client that uses the certificate in `files`.
class TlsClient {
 public:
  TlsClient(const Options& files, int socket) : context_(SSL_CTX_new(TLS_client_method())) {
    SSL_CTX_use_certificate_chain_file(context_, files.tls_certificate_file.c_str());
    SSL_CTX_use_PrivateKey_file(context_, files.tls_key_file.c_str(), SSL_FILETYPE_PEM);
    tls_ = SSL_new(context_);
    const uint8_t alpn[] = {2, 'h', '2'};
    SSL_set_alpn_protos(tls_, alpn, sizeof(alpn));
    SSL_set_fd(tls_, socket);
  }
  ~TlsClient() {
    SSL_free(tls_);
    SSL_CTX_free(context_);
  }
  // Continues the handshake. Returns true when it is complete.
  bool ShakeHands() { return SSL_connect(tls_) == 1; }
  // Requests a key update, to which the server must respond.
  void RequestKeys() {
    SSL_key_update(tls_, SSL_KEY_UPDATE_REQUESTED);
    SSL_do_handshake(tls_);
  }
  bool Write(const std::string& bytes) {
    return SSL_write(tls_, bytes.data(), static_cast<int>(bytes.size())) > 0;
  }

 private:
  SSL_CTX* const context_;
  SSL* tls_;
};

class GrpcProviderTlsTest : public GrpcProviderTest {
 protected:
  void SetUp() override {
    const TestCa ca;
    options_.node_id = 1;
    options_.cluster_id = "test";
    options_.tuning.hello_timeout_ms = 60000;
    WriteCertificates(ca.IssueNode(1), "node1", &options_);
    WriteCertificates(ca.IssueNode(2), "node2", &client_files_);
    Start();
  }

  Options client_files_;
};

TEST_F(GrpcProviderTlsTest, ClientThatRequestsTooManyKeysIsDisconnected) {
  RawTcp tcp(address());
  fcntl(tcp.descriptor(), F_SETFL, O_NONBLOCK);
  TlsClient client(client_files_, tcp.descriptor());
  ASSERT_TRUE(PollUntil([&] { return client.ShakeHands(); }));
  ASSERT_TRUE(client.Write(Http2CallOpening(kMethod)));
  ASSERT_TRUE(PollUntil([&] { return users_.size() == 1; }));
  for (int i = 0; i < 100; ++i) client.RequestKeys();
  // The frame arrives after the requests.
  ASSERT_TRUE(client.Write(Http2Data(GrpcMessageHead(7) + "\x0a\x05hello")));
  ASSERT_TRUE(PollUntil([&] { return !users_[0]->frames.empty(); }));
  for (int i = 0; i < 100; ++i) client.RequestKeys();
  EXPECT_TRUE(PollUntil([&] { return !users_[0]->down.empty(); }));
  EXPECT_NE(users_[0]->down.find("requests new keys"), std::string::npos) << users_[0]->down;
}

TEST_F(GrpcProviderTlsTest, EndOfStreamThatArrivesWithHandshakeIsNoticed) {
  RawTcp tcp(address());
  fcntl(tcp.descriptor(), F_SETFL, O_NONBLOCK);
  TlsClient client(client_files_, tcp.descriptor());
  ASSERT_TRUE(PollUntil([&] { return client.ShakeHands(); }));
  // The server has not polled since then and finds all bytes at once, more than one read accepts.
  std::string bytes = Http2CallOpening(kMethod) + Http2Data(GrpcMessageHead(7) + "\x0a\x05hello") +
                      Http2Data(GrpcMessageHead(1000000) + "\x0a\xbc\x84\x3d the frame");
  for (int i = 0; i < 9; ++i) bytes += Http2Data(std::string(10000, 'x'));
  ASSERT_TRUE(client.Write(bytes));
  shutdown(tcp.descriptor(), SHUT_WR);
  EXPECT_TRUE(PollUntil([&] { return users_.size() == 1 && !users_[0]->down.empty(); }));
}

}  // namespace
}  // namespace hawser
