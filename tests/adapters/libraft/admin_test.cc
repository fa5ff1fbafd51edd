#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <string>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"
#include "tests/support/loopback_address.h"

namespace hawser::libraft {
namespace {

using ::testing::HasSubstr;

// Returns the metrics of the admin server at `address`, or "" if there is no server.
std::string MetricsAt(const std::string& address) {
  const size_t colon = address.find(':');
  sockaddr_in server = {};
  uv_ip4_addr(address.substr(0, colon).c_str(), std::stoi(address.substr(colon + 1)), &server);
  const std::string request = absl::StrCat("GET /metrics HTTP/1.0\r\nHost: ", address, "\r\n\r\n");
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string response;
  if (connect(fd, reinterpret_cast<sockaddr*>(&server), sizeof(server)) == 0 &&
      send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    char part[4096];
    for (ssize_t bytes; (bytes = read(fd, part, sizeof(part))) > 0;) response.append(part, bytes);
  }
  close(fd);
  return response;
}

class RaftAdminTest : public RaftClusterTest {
 protected:
  // Runs the loop until the metrics contain `text`.
  bool MetricsShow(const std::string& text) {
    std::future<std::string> metrics;
    std::string last;
    return loop_.RunUntil([&] {
      if (!metrics.valid()) metrics = std::async(std::launch::async, MetricsAt, address_);
      if (metrics.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        last = metrics.get();
      }
      return last.find(text) != std::string::npos;
    });
  }

  const std::string address_ = NewLoopbackAddress();
  const std::string options_ = "admin_http_address=" + address_;
};

TEST_F(RaftAdminTest, ServerShowsStreamsUntilRaftIsClosed) {
  MakeCluster({});
  raft_io* const io = nodes_[0]->io();
  ASSERT_EQ(hawser_raft_io_start_admin(io, options_.c_str()), 0) << io->errmsg;
  EXPECT_TRUE(MetricsShow("hawser_stream_up{peer=\"2\"} 1"));
  nodes_[0]->Stop();
  EXPECT_EQ(MetricsAt(address_), "");
}

TEST_F(RaftAdminTest, FailedStartNamesItsCause) {
  MakeCluster({});
  raft_io* const io = nodes_[0]->io();
  EXPECT_EQ(hawser_raft_io_start_admin(io, nullptr), RAFT_INVALID);
  EXPECT_THAT(io->errmsg, HasSubstr("admin_address"));
  EXPECT_EQ(hawser_raft_io_start_admin(io, "admin_adress=127.0.0.1:0"), RAFT_INVALID);
  EXPECT_THAT(io->errmsg, HasSubstr("admin_adress"));
  ASSERT_EQ(hawser_raft_io_start_admin(io, options_.c_str()), 0) << io->errmsg;
  EXPECT_EQ(hawser_raft_io_start_admin(io, options_.c_str()), RAFT_INVALID);
  EXPECT_THAT(io->errmsg, HasSubstr("already"));
  EXPECT_EQ(hawser_raft_io_start_admin(nodes_[1]->io(), options_.c_str()), RAFT_IOERR);
}

}  // namespace
}  // namespace hawser::libraft
