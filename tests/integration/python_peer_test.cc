// Tests a transport with a peer that is written in Python (python_peer.py).

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "tests/support/loopback_address.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// Debian's Python. third_party/debian/packages.txt lists the packages that it needs.
constexpr char kPython[] = "/usr/bin/python3";
constexpr int kAppends = 200;

pid_t StartPython(const std::string& arguments) {
  // The child must not allocate: another thread can hold the lock of a sanitizer's allocator.
  const std::string command =
      absl::StrCat("PYTHONPATH=tests/integration exec ", kPython, " ", arguments);
  const pid_t pid = fork();
  if (pid != 0) return pid;
  execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
  _exit(127);
}

// Returns the status of the process, which is killed if it does not end in time.
int Wait(pid_t pid) {
  int status = -1;
  if (!WaitUntil([&] { return waitpid(pid, &status, WNOHANG) != 0; }, absl::Minutes(2))) {
    ADD_FAILURE() << "Python has not ended";
    kill(pid, SIGKILL);
    waitpid(pid, &status, 0);
  }
  return status;
}

// The role of the Python process.
struct Role {
  const char* name;
  bool serves;  // The node connects to the Python process, not the other way round.
  bool tls;
};

bool HasPython() { return Wait(StartPython("-c 'import grpc, google.protobuf'")) == 0; }

constexpr char kNoPython[] = "python3-grpcio or python3-protobuf is not installed";

class PythonPeerTest : public ::testing::TestWithParam<Role> {
 protected:
  void SetUp() override {
    if (!HasPython()) GTEST_SKIP() << kNoPython;
    Options options;
    options.node_id = 1;
    options.cluster_id = "test";
    // The interpreter is slow on a busy machine. After a fifth of this time, the node would open a
    // second connection, which the script does not support.
    options.peer_silent_ms = 600000;
    options.tuning.redial_delay_ms_max = 100;
    std::string arguments = GetParam().serves ? " --serve" : "";
    if (GetParam().tls) {
      WriteCertificates(Certificate(1), "node", &options);
      Options python;
      WriteCertificates(Certificate(2), "python", &python);
      absl::StrAppend(&arguments, " --tls ", absl::StripSuffix(python.tls_ca_file, ".ca"));
    }
    node_ = *Transport::Create(options, &raft_);
    const std::string address = GetParam().serves ? NewLoopbackAddress() : node_->listen_address();
    std::vector<std::string> dialed;
    if (GetParam().serves) dialed.push_back(address);
    ASSERT_TRUE(node_->AddPeer(2, dialed).ok());
    ASSERT_TRUE(node_->Start().ok());
    python_ = StartPython(absl::StrCat("tests/integration/python_peer.py ", address, " 2 1 test ",
                                       kAppends, arguments));
    ASSERT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  }

  // Returns a certificate for `node` and for the host name, which gRPC's Python library checks.
  CertificateSet Certificate(NodeId node) const {
    CertificateRequest request;
    request.uris = {absl::StrCat("hawser://test/", node)};
    request.dns = {"localhost"};
    return ca_.Issue(request);
  }

  const TestCa ca_;
  RecordingRaft raft_;
  std::unique_ptr<Transport> node_;
  pid_t python_ = -1;
};

TEST_P(PythonPeerTest, AppendsAreAcknowledgedAndGetResponses) {
  for (int i = 0; i < kAppends; ++i) {
    // Some appends are larger than a frame, and one is much larger.
    const size_t bytes = i == 100 ? 3 << 20 : i % 50 == 7 ? 300000 : 64;
    const TestAppend append(i, std::string(bytes, 'p'));
    ASSERT_EQ(node_->Send(2, 5, append.view()), SendResult::kAccepted);
  }
  EXPECT_EQ(Wait(python_), 0);
  EXPECT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return seen.downs.size() == 1; }));
  const std::vector<ReceivedMessage> messages = raft_.Seen().messages;
  ASSERT_EQ(messages.size(), static_cast<size_t>(kAppends));
  for (int i = 0; i < kAppends; ++i) {
    EXPECT_EQ(messages[i].type, MessageType::kAppResp);
    EXPECT_EQ(messages[i].group, 5u);
    ASSERT_EQ(messages[i].index, static_cast<uint64_t>(i) + 1);
  }
  const PeerStatus peer = node_->Describe().peers[0];
  EXPECT_EQ(peer.ledger.acknowledged.messages, static_cast<uint64_t>(kAppends));
  EXPECT_EQ(peer.ledger.lost_total().messages, 0u);
  EXPECT_EQ(raft_.Seen().downs[0], CloseReason::kPeerStop);
}

TEST(PythonRefusalsTest, EachHasItsStatusAtOnce) {
  if (!HasPython()) GTEST_SKIP() << kNoPython;
  RecordingRaft raft;
  raft.removed_node = 9;
  Options options;
  options.node_id = 1;
  options.cluster_id = "test";
  options.tuning.hello_timeout_ms = 20000;  // Longer than the script waits.
  const auto node = *Transport::Create(options, &raft);
  ASSERT_TRUE(node->Start().ok());
  EXPECT_EQ(Wait(StartPython(
                absl::StrCat("tests/integration/python_refusals.py ", node->listen_address()))),
            0);
}

INSTANTIATE_TEST_SUITE_P(, PythonPeerTest,
                         ::testing::Values(Role{"Client", false, false},
                                           Role{"Server", true, false},
                                           Role{"ClientWithTls", false, true},
                                           Role{"ServerWithTls", true, true}),
                         [](const auto& info) { return std::string(info.param.name); });

}  // namespace
}  // namespace hawser
