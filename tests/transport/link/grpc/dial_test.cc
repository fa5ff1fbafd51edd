// Tests how a GrpcProvider connects: to names with several nodes behind them, to name servers that
// do not respond, and to nodes that need a long time for the TLS handshake.

#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "tests/support/test_certificates.h"
#include "tests/transport/link/grpc/fake_names.h"
#include "tests/transport/link/grpc/provider_fixture.h"
#include "tests/transport/link/grpc/raw_server.h"
#include "transport/link/address.h"
#include "transport/link/security/certificates.h"

namespace hawser {
namespace {

class DialTest : public ProviderFixture {
 protected:
  std::unique_ptr<RawConnection> Accept(const RawServer& server) {
    std::unique_ptr<RawConnection> connection;
    PollUntil([&] { return (connection = server.Accept()) != nullptr; });
    return connection;
  }
};

// The first address of the name is the one of this node.
TEST_F(DialTest, NextAddressIsDialedAfterAnotherNodeHasResponded) {
  options_.allow_insecure_network = true;
  Start();
  const RawServer other("127.0.0.2", ParseAddress(address())->port);
  ASSERT_TRUE(other.listens());
  TheNames()->Set("nodes.test", AF_INET, {"127.0.0.1", "127.0.0.2"});
  const std::string name = "nodes.test:" + std::to_string(other.port());
  LinkUser first;
  first.link = provider_->Dial(name, &first);
  ASSERT_TRUE(PollUntil([&] { return first.up; }));
  EXPECT_EQ(other.Accept(), nullptr);
  // A session closes the link when it finds out that the other end is not the expected node.
  first.Close();
  LinkUser second;
  second.link = provider_->Dial(name, &second);
  EXPECT_NE(Accept(other), nullptr);
  ASSERT_TRUE(PollUntil([&] { return second.up; }));
}

TEST_F(DialTest, SlowNameServerIsNamedAsReason) {
  options_.allow_insecure_network = true;
  options_.tuning.hello_timeout_ms = 200;
  Start();
  TheNames()->Delay("silent.test", AF_INET);
  LinkUser user;
  user.link = provider_->Dial("silent.test:1", &user);
  ASSERT_TRUE(PollUntil([&] { return !user.down.empty(); }));
  EXPECT_EQ(user.down,
            "cannot resolve silent.test: no response from the name server within 180 ms");
  TheNames()->Set("silent.test", AF_INET, {});
}

class TlsDialTest : public DialTest {
 protected:
  void SetUp() override {
    options_.node_id = 1;
    options_.cluster_id = "test";
    options_.tuning.hello_timeout_ms = 200;
    WriteCertificates(ca_.IssueNode(1), "node1", &options_);
    Start();
  }

  const TestCa ca_;
};

// A node that starts many handshakes with little CPU time responds late. If each attempt started a
// new handshake, none would ever end.
TEST_F(TlsDialTest, NextAttemptContinuesHandshake) {
  const RawServer server("127.0.0.1", 0);
  LinkUser first;
  first.link = provider_->Dial(server.address(), &first);
  const std::unique_ptr<RawConnection> connection = Accept(server);
  ASSERT_NE(connection, nullptr);
  ASSERT_TRUE(PollUntil([&] { return !first.down.empty(); }));
  EXPECT_EQ(first.down,
            "its machine responds, but not its process: the TLS handshake has not ended within "
            "180 ms; the next attempt continues it");
  LinkUser second;
  second.link = provider_->Dial(server.address(), &second);
  const std::shared_ptr<SSL_CTX> context = CheckCertificates(ca_.IssueNode(2))->tls;
  const std::unique_ptr<SSL, void (*)(SSL*)> tls(SSL_new(context.get()), &SSL_free);
  SSL_set_fd(tls.get(), connection->descriptor());
  EXPECT_TRUE(PollUntil([&] { return SSL_accept(tls.get()) == 1 && second.up; })) << second.down;
  EXPECT_EQ(second.link->identity().node, 2u);
  // The session measures only its own attempt.
  EXPECT_GE(second.link->earlier_attempts_ns(), 100 * kMs);
  EXPECT_EQ(server.Accept(), nullptr);
}

TEST_F(TlsDialTest, HandshakeThatMakesNoProgressIsReplaced) {
  const RawServer server("127.0.0.1", 0);
  int connections = 0;
  std::vector<std::unique_ptr<RawConnection>> kept;
  LinkUser user;
  for (int attempts = 0; attempts < 20 && connections < 2; ++attempts) {
    user.down.clear();
    user.link = provider_->Dial(server.address(), &user);
    ASSERT_TRUE(PollUntil([&] {
      kept.push_back(server.Accept());
      if (kept.back() == nullptr) kept.pop_back();
      return !user.down.empty();
    }));
    connections = static_cast<int>(kept.size());
  }
  EXPECT_EQ(connections, 2) << user.down;
}

}  // namespace
}  // namespace hawser
