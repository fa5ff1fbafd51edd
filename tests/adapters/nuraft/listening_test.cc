// Tests where a server listens, and what it logs about addresses. The process has its own network.

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/migration.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

constexpr char kMachine[] = R"(set -e
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up
ip address add 10.9.0.1/32 dev lo
ip address add 10.8.0.1/32 dev lo
)";

// Must be called while the process has one thread.
bool EnterNamespaces() {
  const uid_t user = getuid();
  const gid_t group = getgid();
  if (unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0) return false;
  std::ofstream("/proc/self/setgroups") << "deny";
  std::ofstream("/proc/self/uid_map") << "0 " << user << " 1";
  std::ofstream("/proc/self/gid_map") << "0 " << group << " 1";
  return std::system(kMachine) == 0;
}

bool IsOpen(const char* ip, uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = inet_addr(ip);
  address.sin_port = htons(port);
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const bool is_open = connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
  close(fd);
  return is_open;
}

// Returns the state of the server `id`. The servers from 1 on have `endpoints`.
ptr<MemoryState> State(const std::vector<std::string>& endpoints, int id = 1) {
  auto state = std::make_shared<MemoryState>(id, /*servers=*/0, /*port=*/0);
  auto& servers = state->load_config()->get_servers();
  for (const std::string& endpoint : endpoints) {
    servers.push_back(std::make_shared<nuraft::srv_config>(servers.size() + 1, endpoint));
  }
  return state;
}

ptr<MemoryState> Joiner() { return State({"10.9.0.1:7001"}, /*id=*/2); }

bool AsksForAddress(const absl::Status& status) {
  return absl::IsInvalidArgument(status) &&
         absl::StrContains(status.message(), "set listen_address");
}

class NuRaftListeningTest : public testing::Test {
 protected:
  void SetUp() override {
    static const bool is_isolated = EnterNamespaces();
    if (!is_isolated) GTEST_SKIP() << "needs user namespaces and the program ip";
    options_.cluster_id = "listening";
    options_.allow_insecure_network = true;
    options_.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(mu_);
      absl::StrAppend(&log_, line.text, "\n");
    };
  }

  ptr<NuRaftTransport> Create(const ptr<MemoryState>& state) {
    return NuRaftTransport::Create(options_, state).value();
  }
  ptr<NuRaftTransport> Finish(const ptr<MemoryState>& state) {
    return NuRaftMigration::Finish(options_, state, {}).value();
  }
  bool Logged(const char* text) {
    const std::lock_guard<std::mutex> lock(mu_);
    return absl::StrContains(log_, text);
  }

  Options options_;

 private:
  std::mutex mu_;
  std::string log_;  // Guarded by mu_.
};

TEST_F(NuRaftListeningTest, ServerThatMayUseTheNetworkNeedsListenAddress) {
  for (const std::string host : {"tcp://localhost", "127.0.0.1", "0.0.0.0", "10.7.0.1"}) {
    const ptr<MemoryState> state = State({host + ":7001"});
    EXPECT_TRUE(AsksForAddress(NuRaftTransport::Create(options_, state).status())) << host;
    EXPECT_TRUE(AsksForAddress(NuRaftMigration::Finish(options_, state, {}).status())) << host;
  }
}

TEST_F(NuRaftListeningTest, PlainTextStaysOnLoopbackUnlessAllowed) {
  options_.allow_insecure_network = false;
  EXPECT_TRUE(
      absl::IsInvalidArgument(NuRaftTransport::Create(options_, State({"0.0.0.0:7001"})).status()));
  const auto server = Create(State({"localhost:7001"}));
  EXPECT_FALSE(IsOpen("10.9.0.1", 7001));
}

TEST_F(NuRaftListeningTest, ListenAddressOpensNoOtherNetwork) {
  options_.listen_address = "10.9.0.1:7001";
  const auto server = Create(State({"0.0.0.0:7001"}));
  EXPECT_TRUE(IsOpen("10.9.0.1", 7001));
  EXPECT_FALSE(IsOpen("10.8.0.1", 7001));
}

TEST_F(NuRaftListeningTest, EndpointWithPortZeroIsRefused) {
  options_.listen_address = "127.0.0.1:7001";
  for (const char* const endpoint : {"0.0.0.0:0", "127.0.0.1:0"}) {
    EXPECT_FALSE(NuRaftTransport::Create(options_, State({endpoint})).ok()) << endpoint;
  }
}

TEST_F(NuRaftListeningTest, JoinerNeedsListenAddress) {
  options_.allow_insecure_network = false;
  EXPECT_TRUE(AsksForAddress(NuRaftTransport::Create(options_, Joiner()).status()));
  EXPECT_TRUE(AsksForAddress(NuRaftMigration::Finish(options_, Joiner(), {}).status()));
  options_.allow_insecure_network = true;
  options_.listen_address = "10.9.0.1:8002";
  EXPECT_EQ("10.9.0.1:8002", Finish(Joiner())->transport()->listen_address());
}

TEST_F(NuRaftListeningTest, MigratingJoinerTakesBothPortsFromListenAddress) {
  const auto asio = std::make_shared<nuraft::asio_service>();
  const auto refused = NuRaftMigration::Create(options_, Joiner(), asio, {}, nullptr);
  EXPECT_TRUE(absl::StrContains(refused.status().message(), "set listen_address"));
  options_.listen_address = "10.9.0.1:8002";
  const auto server = NuRaftMigration::Create(options_, Joiner(), asio, {}, nullptr).value();
  EXPECT_TRUE(IsOpen("10.9.0.1", 7002));
  EXPECT_TRUE(IsOpen("10.9.0.1", 8002));
  server->shutdown();
}

TEST_F(NuRaftListeningTest, FailureToResolveOneServerHidesNoOther) {
  nuraft::asio_service::options asio;
  asio.custom_resolver_ = [](const std::string&, const std::string&, const auto& respond) {
    respond("", "", std::make_error_code(std::errc::io_error));
  };
  options_.listen_address = "127.0.0.1:7001";
  const auto server = NuRaftTransport::Create(options_, State({"first:1"}), asio).value();
  server->Connect(2, "second:1");
  server->Connect(3, "third:1");
  EXPECT_TRUE(Logged("cannot resolve second:1"));
  EXPECT_TRUE(Logged("cannot resolve third:1"));
}

}  // namespace
}  // namespace hawser
