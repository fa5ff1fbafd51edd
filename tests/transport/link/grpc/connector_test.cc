// Tests Connector with host names that have several addresses, some of which cannot be reached.
// The tests replace getaddrinfo and control the time.

#include "transport/link/grpc/connector.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/transport/link/grpc/fake_names.h"
#include "transport/link/address.h"

namespace hawser {
namespace {

constexpr int64_t kTimeoutNs = 2000 * kMs;

// Listens on one address. All servers of a test use the same port.
class Server {
 public:
  Server(const std::string& host, uint16_t port) {
    SocketAddress address;
    EXPECT_TRUE(ToSocketAddress(host, port, &address));
    const int family = address.storage.ss_family;
    bytes_ = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    socket_ = socket(family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    listens_ = bind(socket_, address.get(), bytes_) == 0 && listen(socket_, 0) == 0;
    getsockname(socket_, reinterpret_cast<sockaddr*>(&address_.storage), &bytes_);
  }
  ~Server() {
    for (const int client : clients_) close(client);
    close(socket_);
  }

  bool listens() const { return listens_; }
  uint16_t port() const { return PortOf(address_.get()); }

  // Fills the accept queue, so that the kernel ignores further connections.
  void BecomeBlackHole() {
    for (int i = 0; i < 4; ++i) {
      clients_.push_back(socket(address_.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0));
      EXPECT_TRUE(connect(clients_.back(), address_.get(), bytes_) == 0 || errno == EINPROGRESS);
    }
  }

  // Empties the accept queue, so that the kernel responds to the next connection.
  void EndBlackHole() {
    for (const int client : std::exchange(clients_, {})) close(client);
    for (int accepted; (accepted = accept(socket_, nullptr, nullptr)) >= 0;) close(accepted);
  }

 private:
  int socket_;
  bool listens_;
  SocketAddress address_;
  socklen_t bytes_;
  std::vector<int> clients_;
};

int OpenDescriptors() {
  int count = 0;
  for (int descriptor = 0; descriptor < 256; ++descriptor) count += fcntl(descriptor, F_GETFD) >= 0;
  return count;
}

class ConnectorTest : public ::testing::Test {
 protected:
  void Dial(const std::string& host, uint16_t port) {
    connector_ = std::make_unique<Connector>(poller_.get(), &resolver_, Address{host, port},
                                             kTimeoutNs, [] {});
  }

  // Waits in real time until the connector is in `state`, without advancing the connector's time.
  // Returns false after 10 s.
  bool Await(Connector::State state) {
    return Await([&] { return connector_->Advance(now_ns_) == state; });
  }
  bool Await(const std::function<bool()>& done) {
    const int64_t end_ns = poller_->NowNs() + 10000 * kMs;
    while (!done()) {
      if (poller_->NowNs() > end_ns) return false;
      if (poller_->Wait(poller_->NowNs() + 10 * kMs) > 0) poller_->Dispatch();
    }
    return true;
  }
  // Waits until packets that are still on their way must have arrived.
  void Settle() {
    const int64_t end_ns = poller_->NowNs() + 20 * kMs;
    Await([&] {
      return connector_->Advance(now_ns_) != Connector::State::kConnecting ||
             poller_->NowNs() > end_ns;
    });
  }

  std::string ConnectedTo() { return HostOf(connector_->Take().remote.get()); }

  const std::unique_ptr<EpollPoller> poller_ = *EpollPoller::Create();
  Resolver resolver_{[this] { poller_->Wake(); }};
  int64_t now_ns_ = 1000000 * kMs;
  std::unique_ptr<Connector> connector_;
};

TEST_F(ConnectorTest, NextAddressIsTriedWhileFirstDoesNotRespond) {
  Server hole("127.0.0.2", 0);
  hole.BecomeBlackHole();
  Server good("127.0.0.3", hole.port());
  ASSERT_TRUE(good.listens());
  TheNames()->Set("hole.test", AF_INET, {"127.0.0.2", "127.0.0.3"});
  Dial("hole.test", hole.port());
  ASSERT_TRUE(Await([&] {
    connector_->Advance(now_ns_);
    return connector_->next_deadline_ns() == now_ns_ + 250 * kMs;
  }));
  Settle();
  ASSERT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  now_ns_ = connector_->next_deadline_ns();
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
}

TEST_F(ConnectorTest, NextAddressIsTriedImmediatelyAfterRefusal) {
  Server good("127.0.0.9", 0);
  TheNames()->Set("refuse.test", AF_INET, {"127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.9"});
  Dial("refuse.test", good.port());
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.9");
  EXPECT_FALSE(connector_->AllRefused());
}

TEST_F(ConnectorTest, ErrorNamesLastAddressIfAllRefuse) {
  const uint16_t port = Server("127.0.0.1", 0).port();
  TheNames()->Set("dead.test", AF_INET, {"127.0.0.2", "127.0.0.3"});
  Dial("dead.test", port);
  ASSERT_TRUE(Await(Connector::State::kFailed));
  EXPECT_EQ(connector_->error(),
            "cannot connect to 127.0.0.3:" + std::to_string(port) + ": Connection refused");
  EXPECT_TRUE(connector_->AllRefused());
}

TEST_F(ConnectorTest, RefusalCountsOnlyWhereTheProcessWasReached) {
  auto server = std::make_unique<Server>("127.0.0.2", 0);
  const uint16_t port = server->port();
  const auto dial_at = [&](const std::string& ip) {
    TheNames()->Set("moving.test", AF_INET, {ip});
    now_ns_ += 2000 * kMs;
    Dial("moving.test", port);
  };
  dial_at("127.0.0.2");
  ASSERT_TRUE(Await(Connector::State::kConnected));
  resolver_.OnAccepted({"moving.test", port}, "127.0.0.2");
  {
    const Server stranger("127.0.0.3", port);
    dial_at("127.0.0.3");
    ASSERT_TRUE(Await(Connector::State::kConnected));
  }
  dial_at("127.0.0.3");
  ASSERT_TRUE(Await(Connector::State::kFailed));
  EXPECT_FALSE(connector_->AllRefused());
  server.reset();
  dial_at("127.0.0.2");
  ASSERT_TRUE(Await(Connector::State::kFailed));
  EXPECT_TRUE(connector_->AllRefused());
}

TEST_F(ConnectorTest, LastAddressIsUsedOnlyIfNoNameServerResponds) {
  Server good("127.0.0.3", 0);
  TheNames()->CutOffNameServer("unanswered.test");
  for (const char* host : {"unanswered.test", "deleted.test"}) {
    resolver_.OnAccepted({host, good.port()}, "127.0.0.3");
  }
  Dial("deleted.test", good.port());
  EXPECT_TRUE(Await(Connector::State::kFailed));
  Dial("unanswered.test", good.port());
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
}

TEST_F(ConnectorTest, NameWithoutAddressesFails) {
  Dial("nobody.test", 1);
  ASSERT_TRUE(Await(Connector::State::kFailed));
  EXPECT_NE(connector_->error().find("cannot resolve nobody.test"), std::string::npos)
      << connector_->error();
  EXPECT_FALSE(connector_->AllRefused());
}

TEST_F(ConnectorTest, Ipv6AndIpv4AddressesAreTriedAlternately) {
  Server hole("::1", 0);
  if (!hole.listens()) GTEST_SKIP() << "this machine has no IPv6";
  hole.BecomeBlackHole();
  Server good("127.0.0.3", hole.port());
  Server other("127.0.0.4", hole.port());
  ASSERT_TRUE(good.listens() && other.listens());
  TheNames()->Set("both.test", AF_INET6, {"::1", "::ffff:127.0.0.4"});
  TheNames()->Set("both.test", AF_INET, {"127.0.0.3"});
  Dial("both.test", hole.port());
  ASSERT_TRUE(Await([&] {
    connector_->Advance(now_ns_);
    return connector_->next_deadline_ns() == now_ns_ + 250 * kMs;
  }));
  Settle();
  ASSERT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  now_ns_ = connector_->next_deadline_ns();
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
}

// The system sorts the addresses of a lookup (RFC 6724), for example by /etc/gai.conf.
TEST_F(ConnectorTest, AddressThatSystemPrefersIsTriedFirst) {
  Server ipv6("::1", 0);
  if (!ipv6.listens()) GTEST_SKIP() << "this machine has no IPv6";
  Server ipv4("127.0.0.3", ipv6.port());
  TheNames()->Set("sorted.test", AF_UNSPEC, {"127.0.0.3", "::1"});
  Dial("sorted.test", ipv6.port());
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
}

TEST_F(ConnectorTest, AddressThatWasOfNoUseIsTriedLast) {
  Server first("127.0.0.2", 0);
  Server second("127.0.0.3", first.port());
  Server third("127.0.0.4", first.port());
  TheNames()->Set("nodes.test", AF_INET, {"127.0.0.2", "127.0.0.3", "127.0.0.4"});
  for (const std::string expected : {"127.0.0.2", "127.0.0.3", "127.0.0.4"}) {
    Dial("nodes.test", first.port());
    ASSERT_TRUE(Await(Connector::State::kConnected));
    EXPECT_EQ(ConnectedTo(), expected);
    SocketAddress address;
    ASSERT_TRUE(ToSocketAddress(expected, first.port(), &address));
    resolver_.Avoid("nodes.test", address, now_ns_);
    now_ns_ += kMs;
  }
}

TEST_F(ConnectorTest, ObstacleNamesWhatIsMissing) {
  TheNames()->Delay("silent.test", AF_INET);
  Dial("silent.test", 1);
  EXPECT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  EXPECT_EQ(connector_->Obstacle(), "cannot resolve silent.test: no response from the name server");
  TheNames()->Set("silent.test", AF_INET, {});
  Server hole("127.0.0.2", 0);
  hole.BecomeBlackHole();
  Dial("127.0.0.2", hole.port());
  EXPECT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  EXPECT_EQ(connector_->Obstacle(),
            "cannot connect to 127.0.0.2:" + std::to_string(hole.port()) + ": no response");
}

TEST_F(ConnectorTest, RepeatedRequestsUseFewSocketsAndConnect) {
  Server hole("127.0.0.2", 0);
  hole.BecomeBlackHole();
  const int descriptors = OpenDescriptors();
  Dial("127.0.0.2", hole.port());
  ASSERT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(connector_->Repeat(now_ns_ += 20 * kMs, /*patience_ns=*/30 * kMs));
  }
  EXPECT_EQ(OpenDescriptors(), descriptors + 3);
  hole.EndBlackHole();
  connector_->Repeat(now_ns_, /*patience_ns=*/0);
  EXPECT_TRUE(Await(Connector::State::kConnected));
}

TEST_F(ConnectorTest, RepeatTriesTheLastAddressWhileTheNameServerIsSilent) {
  Server good("127.0.0.3", 0);
  resolver_.OnAccepted({"cut.test", good.port()}, "127.0.0.3");
  TheNames()->Delay("cut.test", AF_INET);
  Dial("cut.test", good.port());
  ASSERT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  ASSERT_TRUE(connector_->Repeat(now_ns_ + 50 * kMs, /*patience_ns=*/30 * kMs));
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
  TheNames()->Set("cut.test", AF_INET, {});
}

TEST_F(ConnectorTest, Ipv4IsTriedAlthoughIpv6LookupNeverEnds) {
  Server good("127.0.0.3", 0);
  TheNames()->Delay("half.test", AF_INET6);
  TheNames()->Set("half.test", AF_INET, {"127.0.0.3"});
  Dial("half.test", good.port());
  ASSERT_TRUE(Await([&] {
    connector_->Advance(now_ns_);
    return connector_->next_deadline_ns() == now_ns_ + 50 * kMs;
  }));
  now_ns_ = connector_->next_deadline_ns();
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "127.0.0.3");
  TheNames()->Set("half.test", AF_INET6, {});
}

TEST_F(ConnectorTest, Ipv6IsTriedImmediatelyAfterLateLookup) {
  Server good("::1", 0);
  if (!good.listens()) GTEST_SKIP() << "this machine has no IPv6";
  TheNames()->Delay("late.test", AF_INET6);
  TheNames()->Set("late.test", AF_INET, {"127.0.0.3"});
  Dial("late.test", good.port());
  ASSERT_TRUE(Await([&] {
    connector_->Advance(now_ns_);
    return connector_->next_deadline_ns() == now_ns_ + 50 * kMs;
  }));
  TheNames()->Set("late.test", AF_INET6, {"::1"});
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(ConnectedTo(), "::1");
}

TEST_F(ConnectorTest, LookupOutlivesConnectorThatStartedIt) {
  Server good("127.0.0.3", 0);
  TheNames()->Delay("slow.test", AF_INET);
  const int before = TheNames()->lookups();
  for (int i = 0; i < 3; ++i) {
    Dial("slow.test", good.port());
    EXPECT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
    now_ns_ += kTimeoutNs;
  }
  TheNames()->Set("slow.test", AF_INET, {"127.0.0.3"});
  ASSERT_TRUE(Await(Connector::State::kConnected));
  // The connectors share one IPv4 lookup. The IPv6 lookup may be repeated when its result expires.
  EXPECT_LE(TheNames()->lookups() - before, 4);
}

TEST_F(ConnectorTest, Ipv6AddressWaits50MsForLookupOfAllAddresses) {
  Server good("::1", 0);
  if (!good.listens()) GTEST_SKIP() << "this machine has no IPv6";
  TheNames()->Set("six.test", AF_INET6, {"::1"});
  TheNames()->Delay("six.test", AF_INET);
  Dial("six.test", good.port());
  Settle();
  EXPECT_EQ(connector_->Advance(now_ns_), Connector::State::kConnecting);
  now_ns_ += 50 * kMs;
  EXPECT_TRUE(Await(Connector::State::kConnected));
  TheNames()->Set("six.test", AF_INET, {});
}

// The kernel refuses the broadcast address of the loopback network without sending a packet.
TEST_F(ConnectorTest, IpAddressThatKernelRefusesFailsAtOnceWithoutLookup) {
  Dial("127.255.255.255", 1);
  EXPECT_EQ(connector_->host_name(), "");
  EXPECT_EQ(connector_->Advance(now_ns_), Connector::State::kFailed);
  EXPECT_EQ(connector_->error(), "cannot connect to 127.255.255.255:1: Network is unreachable");
  EXPECT_FALSE(connector_->AllRefused());
}

TEST_F(ConnectorTest, LackOfDescriptorsIsNamedAsReason) {
  // UBSan needs a descriptor to examine the first object of a type.
  Dial("127.255.255.255", 1);
  connector_->Advance(now_ns_);
  Dial("127.0.0.1", 1);
  rlimit before{};
  getrlimit(RLIMIT_NOFILE, &before);
  const rlimit none = {0, before.rlim_max};
  setrlimit(RLIMIT_NOFILE, &none);
  const Connector::State state = connector_->Advance(now_ns_);
  setrlimit(RLIMIT_NOFILE, &before);
  EXPECT_EQ(state, Connector::State::kFailed);
  EXPECT_EQ(connector_->error(), "cannot connect to 127.0.0.1:1: Too many open files");
}

TEST_F(ConnectorTest, LackOfThreadsIsNamedAsReason) {
  pthread_attr_t before;
  pthread_attr_t huge;
  pthread_getattr_default_np(&before);
  pthread_attr_init(&huge);
  pthread_attr_setstacksize(&huge, size_t{1} << 60);
  pthread_setattr_default_np(&huge);
  const Resolver::Result result = resolver_.Resolve("thread.test", Resolver::Family::kAll, now_ns_);
  pthread_setattr_default_np(&before);
  pthread_attr_destroy(&huge);
  pthread_attr_destroy(&before);
  EXPECT_TRUE(result.done);
  EXPECT_EQ(result.error.find("cannot start a thread: "), 0u) << result.error;
}

TEST_F(ConnectorTest, SocketsThatCallerDoesNotTakeAreClosed) {
  Server hole("127.0.0.2", 0);
  hole.BecomeBlackHole();
  Server good("127.0.0.3", hole.port());
  TheNames()->Set("unused.test", AF_INET, {"127.0.0.2", "127.0.0.3"});
  const int before = OpenDescriptors();
  Dial("unused.test", hole.port());
  ASSERT_TRUE(Await([&] {
    connector_->Advance(now_ns_);
    return connector_->next_deadline_ns() == now_ns_ + 250 * kMs;
  }));
  now_ns_ += 250 * kMs;
  ASSERT_TRUE(Await(Connector::State::kConnected));
  EXPECT_EQ(OpenDescriptors(), before + 1);
  connector_.reset();
  EXPECT_EQ(OpenDescriptors(), before);
}

TEST_F(ConnectorTest, EndOfLookupIsAnnouncedAndItsResultIsKeptForOneSecond) {
  const auto resolve = [&] {
    return resolver_.Resolve("kept.test", Resolver::Family::kAll, now_ns_);
  };
  for (const char* address : {"127.0.0.2", "127.0.0.3"}) {
    TheNames()->Set("kept.test", AF_INET, {address});
    ASSERT_FALSE(resolve().done);
    poller_->Wait(0);
    ASSERT_TRUE(Await([&] { return poller_->woken(); }));
    EXPECT_EQ(HostOf(resolve().addresses.at(0).get()), address);
    now_ns_ += 999 * kMs;
    EXPECT_TRUE(resolve().done);
    now_ns_ += kMs;
  }
}

TEST_F(ConnectorTest, DestroyedResolverAnnouncesNothing) {
  TheNames()->Delay("left.test", AF_INET);
  std::atomic<int> woken{0};
  auto token = std::make_shared<int>();
  const std::weak_ptr<int> function = token;
  Resolver([&woken, token = std::move(token)] {
    ++woken;
  }).Resolve("left.test", Resolver::Family::kAll, 0);
  TheNames()->Set("left.test", AF_INET, {"127.0.0.1"});
  // A function that was destroyed cannot be called later.
  ASSERT_TRUE(Await([&] { return function.expired(); }));
  EXPECT_EQ(woken.load(), 0);
}

}  // namespace
}  // namespace hawser
