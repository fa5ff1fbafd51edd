// Tests what a node sends to a peer that knows only the form WHOLE of the codec.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "codec/tag.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class PeerWholeTest : public ::testing::TestWithParam<Compression> {
 protected:
  void SetUp() override {
    Options options = FakeOptions(2);
    options.compression = GetParam();
    node_ = cluster_.Add(options);
    cluster_.Drive(&raw_);
    node_->AddPeer(1, {});
    node_->Start();
    raw_.features = kFeatureCompression;
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
  }

  // Returns the data of the entries that have arrived.
  std::vector<std::string> Received() const {
    std::vector<std::string> received;
    MessageDecoder decoder;
    std::string bytes;
    for (const RawFrame& frame : raw_.frames) {
      if (!IsSequenced(frame.header.type)) continue;
      EXPECT_FALSE(frame.header.compressed);
      bytes += frame.body.substr(frame.header.first ? sizeof(uint32_t) : 0);
      if (frame.header.type == FrameType::kFragment && !frame.header.last) continue;
      for (DecodedMessage decoded; !bytes.empty(); bytes.erase(0, decoded.bytes)) {
        EXPECT_EQ(static_cast<Form>(bytes[0] & kFormMask), Form::kWhole);
        if (decoder.Decode(bytes, &decoded) != DecodeError::kNone) return received;
        received.emplace_back(decoded.message.entries[0].data);
      }
    }
    return received;
  }

  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 1};
  HoldCounter holds_;
  FakeNode* node_ = nullptr;
};

TEST_P(PeerWholeTest, MessagesOfAllSizesArriveInOrder) {
  std::vector<std::string> sent;
  for (const size_t bytes : {10, 11, 5000, 12, 140000, 13, 14}) {
    sent.emplace_back(bytes, static_cast<char>('a' + sent.size()));
    const TestAppend append(sent.size(), sent.back());
    // The Hold of the payload is released when the message has been sent.
    ASSERT_EQ(node_->Send(1, sent.size() % 2, append.view(), holds_.Next()), SendResult::kAccepted);
    ASSERT_TRUE(cluster_.RunUntil([&] { return Received().size() == sent.size(); }));
  }
  EXPECT_EQ(Received(), sent);
  EXPECT_EQ(holds_.released(), 7);
}

INSTANTIATE_TEST_SUITE_P(All, PeerWholeTest,
                         ::testing::Values(Compression::kOff, Compression::kOn));

}  // namespace
}  // namespace hawser
