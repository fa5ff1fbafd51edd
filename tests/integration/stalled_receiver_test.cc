// Runs StalledReceiver on the tested link. HAWSER_STALL_SECONDS sets the duration of the
// stall.

#include "tests/integration/stalled_receiver.h"

#include <gtest/gtest.h>

#include <memory>

#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

void RunWith(Stall how) {
  StalledReceiver stalled(how);
  Options options[] = {OnlyTestedLink(), OnlyTestedLink()};
  for (NodeId node : {1, 2}) {
    Options& side = options[node - 1];
    side.node_id = node;
    side.cluster_id = "test";
    side.peer_silent_ms = 5000;
    stalled.Limit(&side);
  }
  const std::unique_ptr<Transport> a = *Transport::Create(options[0], stalled.sending());
  const std::unique_ptr<Transport> b = *Transport::Create(options[1], stalled.receiving());
  ASSERT_TRUE(a->AddPeer(2, {b->listen_address()}).ok());
  ASSERT_TRUE(b->AddPeer(1, {}).ok());
  ASSERT_TRUE(a->Start().ok());
  ASSERT_TRUE(b->Start().ok());
  ASSERT_TRUE(WaitUntil([&] { return SendsOnTestedLink(a.get()); }));
  stalled.Run(a.get(), b.get());
}

TEST(StalledReceiverTest, HandlerThatKeepsLeasesCausesBackPressure) {
  RunWith(Stall::kKeepsLeases);
}

TEST(StalledReceiverTest, HandlerThatDoesNotReturnCausesBackPressure) {
  RunWith(Stall::kDoesNotReturn);
}

}  // namespace
}  // namespace hawser
