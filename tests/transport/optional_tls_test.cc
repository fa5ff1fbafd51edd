// Tests the steps between plain text and TLS.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

enum class Step { kPlain, kOptional, kRequired };

// A node, which is started without peers.
struct SteppingNode {
  SteppingNode(NodeId id, Step step, const TestCa& ca, std::vector<std::string> versions = {}) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.tls_optional = step == Step::kOptional;
    options.tls_versions = std::move(versions);
    if (step != Step::kPlain) {
      WriteCertificates(ca.IssueNode(id), absl::StrCat("optional", id), &options);
    }
    transport = Transport::Create(options, &raft).value();
    EXPECT_TRUE(transport->Start().ok());
  }

  PeerStatus peer() const {
    const TransportStatus status = transport->Describe();
    return status.peers.empty() ? PeerStatus() : status.peers.front();
  }

  RecordingRaft raft;
  std::unique_ptr<Transport> transport;
};

void LetFirstDial(const SteppingNode& first, const SteppingNode& second) {
  EXPECT_TRUE(second.transport->AddPeer(1, {}).ok());
  EXPECT_TRUE(first.transport->AddPeer(2, {second.transport->listen_address()}).ok());
}

void ExpectNoLink(const SteppingNode& first, const SteppingNode& second) {
  LetFirstDial(first, second);
  EXPECT_TRUE(WaitUntil([&] { return first.peer().reason != CloseReason::kNone; }));
  EXPECT_EQ(first.peer().connects + second.peer().connects, 0u);
}

TEST(OptionalTlsTest, NeighboringStepsConnectInBothDirectionsAndUseTlsIfBothHaveIt) {
  const TestCa ca;
  for (const Step other : {Step::kPlain, Step::kOptional, Step::kRequired}) {
    for (const bool optional_dials : {true, false}) {
      SCOPED_TRACE(
          absl::StrCat(static_cast<int>(other), " ", optional_dials ? "dials" : "accepts"));
      const SteppingNode first(1, optional_dials ? Step::kOptional : other, ca);
      SteppingNode second(2, optional_dials ? other : Step::kOptional, ca);
      LetFirstDial(first, second);
      ASSERT_TRUE(WaitUntil([&] { return first.peer().state == PeerState::kUp; }));
      EXPECT_EQ(first.transport->Send(2, 0, TestAppend(1).view()), SendResult::kAccepted);
      EXPECT_TRUE(second.raft.WaitFor([](const Recorded& seen) { return !seen.messages.empty(); }));
      EXPECT_EQ(first.peer().links[0].certificate_expires_s != 0, other != Step::kPlain);
      EXPECT_EQ(first.transport->Describe().accepts_plain_text,
                optional_dials || other == Step::kOptional);
    }
  }
}

TEST(OptionalTlsTest, RequiredTlsRefusesPlainTextInBothDirections) {
  const TestCa ca;
  ExpectNoLink(SteppingNode(1, Step::kPlain, ca), SteppingNode(2, Step::kRequired, ca));
  ExpectNoLink(SteppingNode(1, Step::kRequired, ca), SteppingNode(2, Step::kPlain, ca));
}

TEST(OptionalTlsTest, FailedHandshakeDoesNotLeadToPlainText) {
  const TestCa ca;
  ExpectNoLink(SteppingNode(1, Step::kOptional, ca),
               SteppingNode(2, Step::kOptional, TestCa("other")));
  ExpectNoLink(SteppingNode(1, Step::kOptional, ca, {"1.2"}),
               SteppingNode(2, Step::kOptional, ca, {"1.3"}));
}

}  // namespace
}  // namespace hawser
