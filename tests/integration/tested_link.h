#ifndef HAWSER_TESTS_INTEGRATION_TESTED_LINK_H_
#define HAWSER_TESTS_INTEGRATION_TESTED_LINK_H_

// The link as a parameter of a test program: gRPC, or with HAWSER_TEST_LINK=card, RDMA on the
// strict card. All functions are thread-safe.

#include <cstdint>

#include "tests/support/recording_raft.h"
#include "transport/transport.h"

namespace hawser {

LinkKind TestedLink();
inline bool OnCard() { return TestedLink() == LinkKind::kRdma; }
// Returns the number of links of a connected stream. An RDMA link comes with a gRPC link.
inline uint64_t LinksOfStream() { return OnCard() ? 2 : 1; }

// Returns `options` for a node that can send only on the tested link.
Options OnlyTestedLink(Options options = {});
// Returns `options` for a node that has the tested link, and can fall back to gRPC. The node must
// pin its link, because the card can lose a comparison with TCP on loopback.
Options WithTestedLink(Options options = {});

// Returns true if `node` is connected to its first peer, and sends on the tested link.
bool SendsOnTestedLink(Transport* node);

// A RecordingRaft for a node with OnlyTestedLink. Aborts if a stream uses another link.
class TestedLinkRaft : public RecordingRaft {
 public:
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override;
};

// Returns true if SendsOnTestedLink or a TestedLinkRaft has seen the link since the last call.
bool TakeTestedLinkSeen();

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_TESTED_LINK_H_
