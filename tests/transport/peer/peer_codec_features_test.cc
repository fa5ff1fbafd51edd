// Tests that a node uses short forms only for a peer whose HELLO offers all of them.

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "codec/tag.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// Returns the form in which a peer with `features` gets the second response with a commit index.
Form FormOfSecondResponse(uint64_t features) {
  FakeCluster cluster;
  RawPeer raw(&cluster.network, 1);
  FakeNode* const node = cluster.Add(FakeOptions(2));
  cluster.Drive(&raw);
  node->AddPeer(1, {});
  node->Start();
  raw.features = features;
  EXPECT_TRUE(raw.Open(&cluster, node));
  const auto forms = [&raw] {
    std::vector<Form> found;
    for (const RawFrame& frame : raw.frames) {
      if (!IsSequenced(frame.header.type)) continue;
      found.push_back(FormOf(static_cast<uint8_t>(frame.body[0])));
    }
    return found;
  };
  MessageView response = TestMessage(MessageType::kAppResp);
  for (const uint64_t sent : {1, 2}) {
    response.index = response.commit = 1000 + sent;
    EXPECT_EQ(node->Send(1, 0, response), SendResult::kAccepted);
    EXPECT_TRUE(cluster.RunUntil([&] { return forms().size() == sent; }));
  }
  return forms().at(1);
}

TEST(PeerCodecFeaturesTest, OnlyPeerWithBothFeaturesGetsShortForms) {
  EXPECT_EQ(FormOfSecondResponse(kRawFeatures), Form::kAppendResponseWithCommit);
  EXPECT_EQ(FormOfSecondResponse(kFeaturePredicted | kFeatureExtendedCodec),
            Form::kAppendResponseWithCommit);
  EXPECT_EQ(FormOfSecondResponse(kFeaturePredicted), Form::kWhole);
  EXPECT_EQ(FormOfSecondResponse(kFeatureExtendedCodec), Form::kWhole);
}

}  // namespace
}  // namespace hawser
