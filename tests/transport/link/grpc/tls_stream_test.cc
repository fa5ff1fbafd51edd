// Tests TlsStream as a client against a server that uses OpenSSL directly, and what ByteStream
// reports about its path.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <string>

#include "tests/support/test_certificates.h"
#include "tests/transport/link/security/certificate_chain.h"
#include "transport/link/grpc/byte_stream.h"

// What the kernel seems to know about each connection; nullptr for what it really knows.
static const tcp_info* fake_tcp_info = nullptr;

// Replaces the function of the C library.
extern "C" int getsockopt(int socket, int level, int name, void* value, socklen_t* bytes) noexcept {
  if (fake_tcp_info == nullptr || name != TCP_INFO) {
    return static_cast<int>(syscall(SYS_getsockopt, socket, level, name, value, bytes));
  }
  *static_cast<tcp_info*>(value) = *fake_tcp_info;
  return 0;
}

namespace hawser {
namespace {

class TlsStreamTest : public ::testing::Test {
 protected:
  ~TlsStreamTest() override {
    SSL_free(server_);
    if (server_socket_ >= 0) close(server_socket_);
  }

  // Creates both ends of a connection, which use the certificates in `set`.
  void Connect(const CertificateSet& set) {
    context_ = CheckCertificates(set)->tls;
    std::array<int, 2> sockets{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets.data()), 0);
    client_ = std::make_unique<TlsStream>(sockets[0], context_.get(), /*server=*/false);
    server_socket_ = sockets[1];
    server_ = SSL_new(context_.get());
    SSL_set_fd(server_, server_socket_);
    SSL_set_accept_state(server_);
    SSL_set_msg_callback(server_, &OnMessage);
    SSL_set_msg_callback_arg(server_, this);
  }

  // Returns how the handshake has ended for the client.
  IoResult ShakeHands() {
    IoResult result = IoResult::kBlocked;
    for (int i = 0; i < 10 && result != IoResult::kFailed; ++i) {
      result = client_->Handshake();
      if (SSL_do_handshake(server_) == 1 && result == IoResult::kDone) break;
    }
    return result;
  }

  // Counts the changes of keys that the server receives.
  static void OnMessage(int is_sent, int /*version*/, int type, const void* bytes, size_t size,
                        SSL* /*tls*/, void* test) {
    const bool is_update = type == SSL3_RT_HANDSHAKE && size > 0 &&
                           static_cast<const unsigned char*>(bytes)[0] == SSL3_MT_KEY_UPDATE;
    if (is_update) ++static_cast<TlsStreamTest*>(test)->key_updates_[is_sent];
  }

  void Send(const std::string& bytes) {
    queue_.PushCopy(bytes);
    ASSERT_EQ(client_->Write(&queue_), IoResult::kDone);
  }
  std::string ReceiveAtServer() {
    std::array<char, 4096> bytes{};
    const int count = SSL_read(server_, bytes.data(), bytes.size());
    return {bytes.data(), static_cast<size_t>(count < 0 ? 0 : count)};
  }
  IoResult ReceiveAtClient() {
    ReceiveMemory memory;
    ReadBuffer* const buffer = memory.Take(0);
    const IoResult result = client_->Read(buffer, buffer->room());
    memory.Return(buffer);
    return result;
  }

  const TestCa ca_;
  std::shared_ptr<SSL_CTX> context_;
  SendMemory memory_;
  OutputQueue queue_{&memory_};
  std::unique_ptr<TlsStream> client_;
  int server_socket_ = -1;
  SSL* server_ = nullptr;
  std::array<int, 2> key_updates_{};  // Received and sent by the server.
};

// Proxies select the server by its name (RFC 9113, section 9.2).
TEST_F(TlsStreamTest, ServerNameIsSent) {
  Connect(ca_.IssueNode(1));
  client_->SetServerName("db-1.example.org.");
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  EXPECT_STREQ(SSL_get_servername(server_, TLSEXT_NAMETYPE_host_name), "db-1.example.org");
}

TEST_F(TlsStreamTest, IntermediateCaIsTrustedWithoutRoot) {
  const CertificateHolder root(0, "root", "", nullptr);
  const CertificateHolder intermediate(0, "intermediate", "", &root);
  const CertificateHolder node(0, "node", "hawser://test/1", &intermediate);
  Connect({node.certificate(), node.key(), intermediate.certificate()});
  EXPECT_EQ(ShakeHands(), IoResult::kDone) << client_->error();
}

TEST_F(TlsStreamTest, ServerWithoutHttp2IsRefused) {
  Connect(ca_.IssueNode(1));
  SSL_CTX_set_alpn_select_cb(context_.get(), nullptr, nullptr);
  ASSERT_EQ(ShakeHands(), IoResult::kFailed);
  EXPECT_NE(client_->error().find("ALPN"), std::string::npos) << client_->error();
}

TEST_F(TlsStreamTest, KeysOfBothDirectionsChangeAfterManyRecords) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  client_->set_records_per_key(10);
  for (int i = 0; i < 100; ++i) {
    Send(std::to_string(i));
    ASSERT_EQ(ReceiveAtServer(), std::to_string(i));
  }
  ASSERT_EQ(SSL_write(server_, "response", 8), 8);
  // The client sends the last change with its next record.
  EXPECT_EQ(key_updates_[0], 9);
  EXPECT_EQ(key_updates_[1], 9);
  ReceiveMemory memory;
  ReadBuffer* const buffer = memory.Take(0);
  EXPECT_NE(client_->Read(buffer, buffer->room()), IoResult::kFailed) << client_->error();
  EXPECT_EQ(std::string(buffer->data(), buffer->used), "response");
  memory.Return(buffer);
}

TEST_F(TlsStreamTest, FinishSendsCloseNotify) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  client_->Finish();
  client_.reset();
  char byte = 0;
  const int result = SSL_read(server_, &byte, 1);
  EXPECT_EQ(SSL_get_error(server_, result), SSL_ERROR_ZERO_RETURN);
}

TEST_F(TlsStreamTest, ReadWithoutBytesIsBlockedDespiteErrorOfAnotherUserOfOpenSsl) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  ERR_raise(ERR_LIB_USER, 1);
  EXPECT_EQ(ReceiveAtClient(), IoResult::kBlocked) << client_->error();
}

TEST_F(TlsStreamTest, ErrorOfAnotherUserOfOpenSslChangesNoWriteAndNoEnd) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  ERR_raise(ERR_LIB_SSL, SSL_R_SSLV3_ALERT_BAD_CERTIFICATE);
  Send("text");
  ERR_clear_error();
  EXPECT_EQ(ReceiveAtServer(), "text");
  SSL_shutdown(server_);
  ERR_raise(ERR_LIB_SSL, SSL_R_SSLV3_ALERT_BAD_CERTIFICATE);
  EXPECT_EQ(ReceiveAtClient(), IoResult::kClosed) << client_->error();
  EXPECT_FALSE(client_->unauthenticated());
}

TEST_F(TlsStreamTest, SmallSegmentsAreSentInOneRecord) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  queue_.PushCopy("one ");
  Send("record");
  EXPECT_EQ(ReceiveAtServer(), "one record");
}

TEST_F(TlsStreamTest, DamagedRecordIsReportedToBothEnds) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(ShakeHands(), IoResult::kDone);
  const std::string record = std::string("\x17\3\3\0\x20", 5) + std::string(32, 'x');
  ASSERT_EQ(write(server_socket_, record.data(), record.size()), 37);
  ERR_raise(ERR_LIB_SSL, SSL_R_NO_SHARED_CIPHER);  // Is left by another user of OpenSSL.
  EXPECT_EQ(ReceiveAtClient(), IoResult::kFailed);
  EXPECT_EQ(client_->error().find("TLS failed: "), 0u) << client_->error();
  EXPECT_NE(client_->error().find("bad record mac"), std::string::npos) << client_->error();
  // The application may use OpenSSL on the same thread.
  EXPECT_EQ(ERR_peek_error(), 0u);
  EXPECT_EQ(ReceiveAtServer(), "");
  EXPECT_EQ(ERR_GET_REASON(ERR_peek_error()), SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
  ERR_clear_error();
}

TEST_F(TlsStreamTest, ServerThatClosesWithoutResponseHasNotRefusedCertificate) {
  Connect(ca_.IssueNode(1));
  ASSERT_EQ(client_->Handshake(), IoResult::kBlocked);
  shutdown(server_socket_, SHUT_WR);
  EXPECT_EQ(client_->Handshake(), IoResult::kClosed);
  EXPECT_FALSE(client_->unauthenticated());
}

// In TLS 1.2, the server sees the certificate before the handshake of the client has ended.
TEST_F(TlsStreamTest, ServerThatClosesDuringHandshakeHasRefusedCertificate) {
  Connect(ca_.IssueNode(1));
  SSL_set_max_proto_version(server_, TLS1_2_VERSION);
  ASSERT_EQ(client_->Handshake(), IoResult::kBlocked);
  SSL_do_handshake(server_);
  ASSERT_EQ(client_->Handshake(), IoResult::kBlocked);
  EXPECT_FALSE(client_->unauthenticated());
  shutdown(server_socket_, SHUT_WR);
  EXPECT_EQ(client_->Handshake(), IoResult::kClosed);
  EXPECT_TRUE(client_->unauthenticated());
}

TEST(ByteStreamTest, PathIsUnknownIfTheKernelMeasuresNothing) {
  const ByteStream stream(socket(AF_UNIX, SOCK_STREAM, 0));
  const tcp_info info{};
  fake_tcp_info = &info;
  EXPECT_EQ(stream.path().machine_silent_ms, -1);
  fake_tcp_info = nullptr;
}

TEST(ByteStreamTest, PathIsDerivedFromCountersOfKernel) {
  const ByteStream stream(socket(AF_UNIX, SOCK_STREAM, 0));
  EXPECT_EQ(stream.path().machine_silent_ms, -1);
  tcp_info info{};
  info.tcpi_snd_mss = 1448;
  info.tcpi_pmtu = 1500;
  info.tcpi_total_retrans = 7;
  info.tcpi_dsack_dups = 2;
  info.tcpi_data_segs_out = 60;
  info.tcpi_busy_time = 9000;
  info.tcpi_rwnd_limited = 4000;
  info.tcpi_last_ack_recv = 30;
  info.tcpi_rtt = 800;
  info.tcpi_min_rtt = 200;
  info.tcpi_notsent_bytes = 50000;
  info.tcpi_bytes_sent = 9000;
  info.tcpi_bytes_retrans = 1000;
  info.tcpi_bytes_acked = 5000;
  fake_tcp_info = &info;
  const PathProperties path = stream.path();
  info.tcpi_delivery_rate = 1000000;
  info.tcpi_retransmits = 1;
  const PathProperties with_rate = stream.path();
  fake_tcp_info = nullptr;
  EXPECT_EQ(path.mtu, 1500u);
  EXPECT_EQ(path.retransmissions, 7u);
  EXPECT_EQ(path.segments_sent, 60u);
  EXPECT_EQ(path.segments_retransmitted, 5u);
  EXPECT_EQ(path.busy_us, 5000);
  EXPECT_EQ(path.machine_silent_ms, 30);
  EXPECT_EQ(path.queued_us, 600);
  // 50 kB take 50 ms at 1 MB/s.
  EXPECT_EQ(with_rate.queued_us, 50600);
  EXPECT_EQ(with_rate.delivery_bytes_per_s, 1000000u);
  EXPECT_EQ(path.peer_full_us, 4000u);
  EXPECT_EQ(path.undelivered_bytes, 50000u) << "the 3000 other bytes were counted twice";
  EXPECT_EQ(path.delivered_bytes, 5000u);
  EXPECT_FALSE(path.backs_off);
  EXPECT_TRUE(with_rate.backs_off);
  EXPECT_EQ(path.shortest_round_trip_us, 200);
}

TEST(ByteStreamTest, UndeliveredBytesAreTheQueueOfTheSocketWhilePacketsAreInFlight) {
  std::array<int, 2> sockets{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets.data()), 0);
  const ByteStream stream(sockets[0]);
  const ByteStream other(sockets[1]);
  std::array<char, 3000> bytes{};
  ASSERT_EQ(write(sockets[0], bytes.data(), bytes.size()), 3000);
  tcp_info info{};
  info.tcpi_snd_mss = 1448;
  info.tcpi_unacked = 3;
  fake_tcp_info = &info;
  EXPECT_GE(stream.path().undelivered_bytes, bytes.size());
  EXPECT_EQ(other.path().undelivered_bytes, 0u);
  fake_tcp_info = nullptr;
}

}  // namespace
}  // namespace hawser
