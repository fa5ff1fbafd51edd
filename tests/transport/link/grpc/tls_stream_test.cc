// Tests TlsStream as a client against a server that uses OpenSSL directly.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <string>

#include "tests/support/test_certificates.h"
#include "tests/transport/link/security/certificate_chain.h"
#include "transport/link/grpc/byte_stream.h"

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
  ReadMemory memory;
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

}  // namespace
}  // namespace hawser
