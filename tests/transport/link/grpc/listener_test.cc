// Tests that Listener accepts connections, also after the process had no file descriptor left.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string>

#include "base/log.h"
#include "tests/support/raw_http2.h"
#include "tests/transport/link/grpc/fake_names.h"
#include "tests/transport/link/grpc/provider_fixture.h"
#include "transport/link/address.h"
#include "transport/link/grpc/grpc_provider.h"

namespace hawser {
namespace {

// Prevents the process from opening file descriptors until the object is destroyed.
class NoDescriptors {
 public:
  NoDescriptors() {
    getrlimit(RLIMIT_NOFILE, &before_);
    const rlimit none = {0, before_.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
  }
  ~NoDescriptors() { setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_;
};

// Returns a port that was free a moment ago.
uint16_t FreePort() {
  const int probe = socket(AF_INET, SOCK_STREAM, 0);
  SocketAddress address;
  ToSocketAddress("127.0.0.1", 0, &address);
  socklen_t bytes = sizeof(sockaddr_in);
  EXPECT_EQ(bind(probe, address.get(), bytes), 0);
  getsockname(probe, reinterpret_cast<sockaddr*>(&address.storage), &bytes);
  close(probe);
  return PortOf(address.get());
}

using ListenerTest = ProviderFixture;

TEST_F(ListenerTest, AcceptingResumesWhenFileDescriptorsAreAvailableAgain) {
  Start();
  // UBSan needs a descriptor to examine the first object of a type. The first connection uses the
  // types that get events, and the first log line uses those of the log.
  SetLogSink([](const LogLine&) {});
  Log(LogLevel::kInfo, "first");
  const std::string opening = Http2CallOpening("/hawser.transport.v1.Transport/Stream");
  RawTcp first(address());
  ASSERT_TRUE(first.Send(opening));
  ASSERT_TRUE(PollUntil([&] { return users_.size() == 1; }));
  waits_ = 0;
  // The connection waits in the kernel. There are no other events.
  RawTcp waiting(address());
  ASSERT_TRUE(waiting.connected());
  ASSERT_TRUE(waiting.Send(opening));
  {
    const NoDescriptors none;
    const int64_t end_ns = poller_->NowNs() + 500 * kMs;
    while (poller_->NowNs() < end_ns) PollOnce(end_ns);
  }
  // The listener retries every 100 ms, which takes one or two polls each time.
  EXPECT_LE(waits_, 20);
  EXPECT_TRUE(PollUntil([&] { return users_.size() == 2; }));
  SetLogSink(nullptr);
}

TEST(PausedListenerTest, FirstPauseIsLoggedAndNoDeadlineRemainsAfterIt) {
  int errors = 0;
  const LogSink sink = [&errors](const LogLine& line) { errors += line.level == LogLevel::kError; };
  const LogScope scope(1, &sink);
  Log(LogLevel::kInfo, "first");
  const auto poller = *EpollPoller::Create();
  const auto listener = *Listener::Create(poller.get(), {"127.0.0.1", 0});
  listener->Start([](int socket, const SocketAddress&) { close(socket); });
  const RawTcp first(listener->address().ToString());
  ASSERT_EQ(poller->Wait(poller->NowNs() + 10000 * kMs), 1);
  poller->Dispatch();
  const RawTcp waiting(listener->address().ToString());
  ASSERT_EQ(poller->Wait(kNever), 1);
  {
    const NoDescriptors none;
    poller->Dispatch();
  }
  EXPECT_EQ(errors, 1);
  listener->Tick(listener->next_deadline_ns());
  EXPECT_EQ(listener->next_deadline_ns(), kNever);
}

// A name can have the same address twice in /etc/hosts.
TEST_F(ListenerTest, AddressThatIsFoundTwiceIsBoundOnce) {
  const uint16_t port = FreePort();
  TheNames()->Set("twice.test", AF_INET, {"127.0.0.1", "127.0.0.1"});
  options_.listen_address = "twice.test:" + std::to_string(port);
  options_.allow_insecure_network = true;
  Start();
  RawTcp client("127.0.0.1:" + std::to_string(port));
  EXPECT_TRUE(client.connected());
}

TEST_F(ListenerTest, NameWithOnlyLoopbackAddressesIsLogged) {
  static std::string logged;
  SetLogSink([](const LogLine& line) { logged += std::string(line.text) + "\n"; });
  TheNames()->Set("db1.test", AF_INET, {"127.0.1.1"});
  options_.listen_address = "db1.test:0";
  options_.allow_insecure_network = true;
  Start();
  EXPECT_NE(logged.find("db1.test:0, which has only loopback addresses"), std::string::npos)
      << logged;
  logged.clear();
  options_.listen_address = "localhost.:0";
  TheNames()->Set("localhost.", AF_INET, {"127.0.0.1"});
  EXPECT_TRUE(GrpcProvider::Create(options_, poller_.get()).ok());
  options_.listen_address = "0.0.0.0:0";
  EXPECT_TRUE(GrpcProvider::Create(options_, poller_.get()).ok());
  SetLogSink(nullptr);
  EXPECT_EQ(logged, "");
}

TEST_F(ListenerTest, SeveralHostsShareOnePort) {
  options_.listen_address = "127.0.1.1:0,127.0.2.1:0";
  Start();
  const Address first = *ParseAddress(address());
  EXPECT_EQ(first.host, "127.0.1.1");
  EXPECT_FALSE(RawTcp(Address{"127.0.3.1", first.port}.ToString()).connected());
  RawTcp second(Address{"127.0.2.1", first.port}.ToString());
  ASSERT_TRUE(second.Send(Http2CallOpening("/hawser.transport.v1.Transport/Stream")));
  EXPECT_TRUE(PollUntil([&] { return users_.size() == 1; }));
}

TEST_F(ListenerTest, HostsMayHaveTheSameAddress) {
  const std::string port = std::to_string(FreePort());
  TheNames()->Set("same.test", AF_INET, {"127.0.0.1"});
  options_.allow_insecure_network = true;
  options_.listen_address = "same.test:" + port + ",127.0.0.1:" + port;
  Start();
  EXPECT_TRUE(RawTcp("127.0.0.1:" + port).connected());
}

TEST_F(ListenerTest, EachOfSeveralHostsIsChecked) {
  Start();
  const auto error_of = [this](const char* addresses) {
    options_.listen_address = addresses;
    return GrpcProvider::Create(options_, poller_.get()).status().ToString();
  };
  EXPECT_THAT(error_of("127.0.0.1:0,0.0.0.0:0"), testing::HasSubstr("is not loopback"));
  EXPECT_THAT(error_of("127.0.0.1:0,127.0.0.2:7001"), testing::HasSubstr("the same port"));
  EXPECT_THAT(error_of("127.0.0.1:0,"), testing::HasSubstr("INVALID_ARGUMENT"));
  options_.allow_insecure_network = true;
  EXPECT_THAT(error_of("127.0.0.1:0,192.0.2.7:0"), testing::HasSubstr("not of this machine"));
}

TEST_F(ListenerTest, PortInUseIsReported) {
  Start();
  options_.listen_address = address();
  const auto second = GrpcProvider::Create(options_, poller_.get());
  ASSERT_TRUE(absl::IsUnavailable(second.status())) << second.status();
  EXPECT_NE(second.status().message().find("the port is in use"), std::string::npos)
      << second.status();
}

}  // namespace
}  // namespace hawser
