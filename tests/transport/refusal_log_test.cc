// Tests that the log names each new reason why a connection fails.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "tests/support/raw_http2.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// A node with a CA of its own, and its log.
class LoggingNode {
 public:
  explicit LoggingNode(NodeId id) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.log_sink = [this](const LogLine& line) {
      MutexLock lock(&mu_);
      lines_.emplace_back(line.text);
    };
    const std::string name = absl::StrCat("logging", id);
    WriteCertificates(TestCa(name).IssueNode(id), name, &options);
    transport_ = Transport::Create(options, &raft_).value();
    EXPECT_TRUE(transport_->Start().ok());
  }

  Transport* operator->() const { return transport_.get(); }
  bool Logs(absl::string_view words) {
    return WaitUntil([&] {
      MutexLock lock(&mu_);
      return absl::c_any_of(lines_,
                            [&](const auto& line) { return absl::StrContains(line, words); });
    });
  }

 private:
  Mutex mu_;
  std::vector<std::string> lines_ ABSL_GUARDED_BY(mu_);
  RecordingRaft raft_;
  std::unique_ptr<Transport> transport_;
};

TEST(RefusalLogTest, WrongCaIsLoggedAtBothNodesAfterOtherFailures) {
  LoggingNode server(1);
  LoggingNode client(2);
  RawTcp browser(server->listen_address());
  ASSERT_TRUE(browser.Send("GET / HTTP/1.1\r\n\r\n"));
  ASSERT_TRUE(server.Logs("refused a connection"));
  ASSERT_TRUE(client->AddPeer(1, {client->listen_address()}).ok());
  ASSERT_TRUE(client.Logs("cannot connect"));

  ASSERT_TRUE(client->UpdatePeer(1, {server->listen_address()}).ok());
  EXPECT_TRUE(server.Logs("unknown ca"));
  EXPECT_TRUE(client.Logs("certificate verify failed"));
}

}  // namespace
}  // namespace hawser
