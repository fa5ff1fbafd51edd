#include "tests/integration/relayed_pair.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser {

PinnedNode::PinnedNode(NodeId id) : other(3 - id) {
  options.node_id = id;
  options.cluster_id = "test";
  options.peer_silent_ms = 10000;
  options.tuning.redial_delay_ms_max = 100;
  options.tuning.tls_reload_ms = 10;
  options.log_sink = [this, id](const LogLine& line) {
    const std::lock_guard<std::mutex> lock(lines_mu_);
    lines_.push_back(absl::StrCat("node ", id, ": ", line.text, "\n"));
    std::fputs(lines_.back().c_str(), stderr);
  };
}

void PinnedNode::Install(const CertificateSet& set) {
  WriteCertificates(set, absl::StrCat("pinned", options.node_id), &options);
}

void PinnedNode::Start(std::vector<std::string> addresses) {
  transport = Transport::Create(WithTestedLink(options), this).value();
  ASSERT_TRUE(transport->AddPeer(other, std::move(addresses)).ok());
  ASSERT_TRUE(transport->PinLink(other, TestedLink()).ok());
  ASSERT_TRUE(transport->Start().ok());
}

PeerStatus PinnedNode::Peer() const {
  const TransportStatus status = transport->Describe();
  return status.peers.empty() ? PeerStatus() : status.peers[0];
}

int PinnedNode::Logged(absl::string_view text) {
  const std::lock_guard<std::mutex> lock(lines_mu_);
  return std::count_if(lines_.begin(), lines_.end(),
                       [text](const std::string& line) { return absl::StrContains(line, text); });
}

void ExpectExchange(PinnedNode* a, PinnedNode* b) {
  const auto on_link = [&] {
    return SendsOnTestedLink(a->transport.get()) && SendsOnTestedLink(b->transport.get());
  };
  ASSERT_TRUE(WaitUntil(on_link)) << a->Peer().rdma_text;
  for (PinnedNode* const from : {a, b}) {
    PinnedNode* const to = from == a ? b : a;
    const size_t before = to->MessageCount();
    ASSERT_EQ(from->transport->Send(from->other, 0, TestMessage(MessageType::kVote)),
              SendResult::kAccepted);
    ASSERT_TRUE(to->WaitFor([&](const Recorded& seen) { return seen.messages.size() > before; }));
  }
  EXPECT_TRUE(on_link());
}

RelayedPairTest::RelayedPairTest() {
  a_.Install(ca_.IssueNode(1));
  b_.Install(ca_.IssueNode(2));
}

void RelayedPairTest::Connect() {
  b_.Start({});
  relay_.emplace(std::map<std::string, std::string>{{"", b_.transport->listen_address()}});
  a_.Start({absl::StrCat("127.0.0.1:", relay_->port())});
  ExpectExchange(&a_, &b_);
  relay_->Set(GetParam());
  ASSERT_TRUE(GetParam() != Tcp::kReset ||
              WaitUntil([&] { return !a_.Peer().links[0].up && !b_.Peer().links[0].up; }));
  ExpectExchange(&a_, &b_);
  a_.Forget();
  b_.Forget();
}

void RelayedPairTest::ExpectUndisturbed() {
  ExpectExchange(&a_, &b_);
  for (PinnedNode* const node : {&a_, &b_}) {
    EXPECT_EQ(node->Logged("rdma link closed"), 0);
    EXPECT_EQ(node->Seen().downs.size(), 0u);
    EXPECT_EQ(node->Seen().lost, 0u);
  }
}

std::vector<Tcp> TcpStates() {
  if (!OnCard()) return {Tcp::kUp};
  return {Tcp::kUp, Tcp::kReset, Tcp::kSilent};
}

std::string TcpStateName(const ::testing::TestParamInfo<Tcp>& state) {
  constexpr const char* kNames[] = {"Up", "Reset", "Silent"};
  return kNames[static_cast<int>(state.param)];
}

}  // namespace hawser
