#include "tests/integration/tested_link.h"

#include <atomic>
#include <cstdlib>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/check.h"

namespace hawser {
namespace {

std::atomic<bool> tested_link_seen{false};

}  // namespace

LinkKind TestedLink() {
  static const bool card = absl::NullSafeStringView(std::getenv("HAWSER_TEST_LINK")) == "card";
  return card ? LinkKind::kRdma : LinkKind::kGrpc;
}

Options OnlyTestedLink(Options options) {
  options.link_policy = OnCard() ? LinkPolicy::kRdma : LinkPolicy::kGrpc;
  return WithTestedLink(std::move(options));
}

Options WithTestedLink(Options options) {
  if (!OnCard()) return options;
  options.rdma_listen_address = "192.0.2.1:0";  // Exists only on the card (tools/card/card.h).
  options.allow_insecure_network = !options.tls();
  options.tuning.rdma_retry_ms_min = 20;
  options.tuning.rdma_retry_ms_max = 200;
  return options;
}

bool SendsOnTestedLink(Transport* node) {
  const TransportStatus status = node->Describe();
  const bool sends = !status.peers.empty() && status.peers[0].state == PeerState::kUp &&
                     status.peers[0].link == TestedLink();
  if (sends) tested_link_seen = true;
  return sends;
}

void TestedLinkRaft::OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) {
  if (up) {
    // The child of a death test would ignore a failed expectation.
    HAWSER_CHECK(link == TestedLink());
    tested_link_seen = true;
  }
  RecordingRaft::OnPeerChange(node, up, link, reason);
}

bool TakeTestedLinkSeen() { return tested_link_seen.exchange(false); }

}  // namespace hawser
