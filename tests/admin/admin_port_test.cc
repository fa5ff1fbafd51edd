// Tests that callers of the admin server's gRPC port cannot harm the process.

#include "admin/server/admin_port.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "tests/integration/admin_pair.h"
#include "tests/support/raw_http2.h"
#include "tests/support/wait_until.h"

namespace hawser::admin {
namespace {

class AdminPortTest : public ::testing::Test {
 protected:
  // The limit of a server that allows one watcher.
  static constexpr int kConnectionsMax = 129;

  static AdminOptions ServerOptions() {
    AdminOptions options;
    options.watchers_max = 1;
    return options;
  }
  static bool Serves(const std::shared_ptr<grpc::Channel>& channel) {
    History history;
    return Admin::Stub(channel).GetHistory(AdminPair::Context().get(), {}, &history).ok();
  }
  bool NewCallerGetsIn() const {
    return WaitUntil([this] { return Serves(pair_.Channel()); });
  }

  // Connects as the health check of a load balancer does, and resets the connection after `delay`.
  void ConnectAndReset(absl::Duration delay) const {
    const RawTcp check(pair_.admin->listen_address());
    const linger reset = {1, 0};
    EXPECT_EQ(setsockopt(check.descriptor(), SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
    // A sleep would outlast the time in which the server accepts the connection.
    for (const absl::Time end = absl::Now() + delay; absl::Now() < end;) {
    }
  }

  AdminPair pair_{ServerOptions()};
};

// Opens and closes descriptors until `stop` is set. Returns how many were closed by other code.
int UseDescriptors(const std::atomic<bool>& stop) {
  int lost = 0;
  std::deque<int> open;
  while (!stop) {
    while (open.size() < 64) open.push_back(eventfd(0, EFD_CLOEXEC));
    if (close(open.front()) != 0) ++lost;
    open.pop_front();
  }
  for (const int descriptor : open) close(descriptor);
  return lost;
}

TEST_F(AdminPortTest, ResetConnectionsCloseNoDescriptorOfTheApplication) {
  std::atomic<bool> stop{false};
  int lost = 0;
  std::thread application([&] { lost = UseDescriptors(stop); });
  const absl::Time end = absl::Now() + absl::Seconds(15);
  for (int i = 0; i < 10000 && absl::Now() < end; ++i) {
    ConnectAndReset(absl::Microseconds(i % 100));
    absl::SleepFor(absl::Microseconds(200));
  }
  // Connections that were reset must not count against the limit.
  EXPECT_TRUE(NewCallerGetsIn());
  stop = true;
  application.join();
  EXPECT_EQ(lost, 0);
}

TEST_F(AdminPortTest, ConnectionsAboveTheLimitAreClosedUntilOthersLeave) {
#ifndef GRPC_ARG_MAX_ALLOWED_INCOMING_CONNECTIONS
  if (kGrpcListens) GTEST_SKIP() << "this version of gRPC cannot limit its connections";
#endif
  // These calls wait for their request, so that their connections are not idle.
  const std::string call = Http2CallOpening("/hawser.admin.Admin/WatchStreams");
  std::deque<RawTcp> connections;
  for (int i = 0; i < 2 * kConnectionsMax; ++i) {
    connections.emplace_back(pair_.admin->listen_address()).Send(call);
  }
  Http2Frame frame;
  EXPECT_EQ(std::count_if(connections.begin(), connections.end(),
                          [&frame](RawTcp& connection) { return connection.Read(&frame); }),
            kConnectionsMax);
  connections.clear();
  EXPECT_TRUE(NewCallerGetsIn());
}

TEST_F(AdminPortTest, LeakedConnectionsAreClosedButQuietWatchContinues) {
  const auto watcher = pair_.Stub();
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Minutes(3)));
  const auto watch = watcher->WatchStreams(&context, {});
  StreamsUpdate update;
  ASSERT_TRUE(watch->Read(&update));

  std::vector<std::shared_ptr<grpc::Channel>> leaked;
  for (int i = 1; i < kConnectionsMax; ++i) {
    ASSERT_TRUE(Serves(leaked.emplace_back(pair_.Channel())));
  }
  ASSERT_TRUE(NewCallerGetsIn());
  ASSERT_TRUE(WaitUntil([&] {
    return std::all_of(leaked.begin(), leaked.end(), [](const auto& channel) {
      return channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_IDLE;
    });
  }));
  EXPECT_TRUE(Serves(leaked.front()));

  ASSERT_TRUE(pair_.a->RemovePeer(2).ok());
  while (update.removed().empty()) ASSERT_TRUE(watch->Read(&update));
  context.TryCancel();
  EXPECT_EQ(watch->Finish().error_code(), grpc::StatusCode::CANCELLED);
}

TEST_F(AdminPortTest, ForkedChildKeepsNoPortOfDestroyedServer) {
  AdminOptions options;
  // Other processes ask for ports on 127.0.0.1, so they do not take these.
  options.listen_address = options.http_address = "127.0.80.81:0";
  pair_.admin = *AdminServer::Start(pair_.a.get(), options);
  options.listen_address = pair_.admin->listen_address();
  options.http_address = pair_.admin->http_address();
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) _exit(static_cast<int>(sleep(60)));
  pair_.admin.reset();
  EXPECT_EQ(AdminServer::Start(pair_.a.get(), options).status(), absl::OkStatus());
  kill(child, SIGKILL);
  EXPECT_EQ(waitpid(child, nullptr, 0), child);
}

}  // namespace
}  // namespace hawser::admin
