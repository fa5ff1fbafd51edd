// Tests which releases and third-party peers a node accepts, whichever side has connected.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"

namespace hawser {
namespace {

// Node 2, and a node 1 that offers certain features. The parameter is true if node 1 connects.
class SessionReleaseTest : public ::testing::TestWithParam<bool> {
 protected:
  // Exchanges the HELLOs of a new pair of nodes.
  void Greet(uint64_t features) {
    pair_.emplace();
    RawPeer& raw = pair_->raw;
    raw.features = features;
    if (GetParam()) {
      pair_->node->AddPeer(1, {});
      raw.Dial(2);
    } else {
      pair_->node->AddPeer(1);
    }
    ASSERT_TRUE(RunUntil([&] { return GetParam() ? raw.up : Has(FrameType::kHello); }));
    raw.SendHello(raw.MakeHello(2));
  }

  void ExpectRefused(uint64_t features, const std::string& missing) {
    SCOPED_TRACE(features);
    Greet(features);
    ASSERT_TRUE(RunUntil([&] { return pair_->raw.closed != CloseReason::kNone; }));
    EXPECT_STREQ(CloseReasonName(pair_->raw.closed), "version_mismatch");
    const std::string text = "node 1 is too old for node 2: it lacks the features " + missing +
                             "; upgrade all nodes to Hawser 0.4.0 first";
    EXPECT_EQ(pair_->raw.closed_text, text);
    EXPECT_FALSE(Has(FrameType::kFence));
    EXPECT_TRUE(RunUntil([&] { return pair_->log.find(text) != std::string::npos; })) << pair_->log;
  }

  void ExpectAccepted(uint64_t features) {
    SCOPED_TRACE(features);
    Greet(features);
    ASSERT_TRUE(RunUntil([&] { return Has(FrameType::kHello); }));
    // Hawser 0.4.0 refuses a HELLO that requires a feature of one kind of link.
    Hello hello;
    ASSERT_EQ(DecodeHello(pair_->raw.Find(FrameType::kHello)->body, &hello), CloseReason::kNone);
    EXPECT_EQ(hello.features_required, 0u);
    EXPECT_EQ(hello.features & kFeaturesOf040, kFeaturesOf040);
    pair_->raw.SendFence();
    ASSERT_TRUE(RunUntil([&] { return Has(FrameType::kFence); }));
    pair_->raw.SendStart();
    EXPECT_TRUE(RunUntil([&] { return pair_->node->Describe(1).state == PeerState::kUp; }));
  }

  // What Hawser 0.4.0 offers on each gRPC link.
  static constexpr uint64_t kFeaturesOf040 = 0x14698;

 private:
  struct Pair {
    Pair() {
      Options options = FakeOptions(2);
      options.log_sink = [this](const LogLine& line) { absl::StrAppend(&log, line.text, "\n"); };
      node = cluster.Add(options);
      cluster.Drive(&raw);
      node->Start();
    }

    std::string log;
    FakeCluster cluster;
    RawPeer raw{&cluster.network, 1};
    FakeNode* node = nullptr;
  };

  bool Has(FrameType type) const { return pair_->raw.Find(type) != nullptr; }
  bool RunUntil(const std::function<bool()>& done) { return pair_->cluster.RunUntil(done); }

  std::optional<Pair> pair_;
};

TEST_P(SessionReleaseTest, ReleasesBefore040AreRefusedWithTheStepThatUpgradesThem) {
  ExpectRefused(0x18, "0x4280");   // 0.1.0
  ExpectRefused(0x98, "0x4200");   // 0.1.1
  ExpectRefused(0x298, "0x4000");  // 0.2.0
  ExpectRefused(0x298 | kFeatureElections, "0x4800");
  ExpectRefused(0x698, "0x14000");   // 0.3.0 to 0.3.3
  ExpectRefused(0x4698, "0x10000");  // 0.3.5
}

TEST_P(SessionReleaseTest, Release040IsAccepted) {
  ExpectAccepted(kFeaturesOf040);
  ExpectAccepted(kFeaturesOf040 | kFeatureChecksum | kFeatureRdmaOnly | kFeatureCompression |
                 kFeatureHistory | kFeatureElections | kFeatureLastingReports);
}

TEST_P(SessionReleaseTest, ThirdPartyPeerWithoutCallsIsAccepted) {
  ExpectAccepted(0);
  ExpectAccepted(kFeaturePredicted);
}

TEST_P(SessionReleaseTest, ThirdPartyPeerThatCannotResumeNeedsNoWrappingFragments) {
  ExpectAccepted(kFeaturesOffered | kFeatureRdmaNotices);
}

INSTANTIATE_TEST_SUITE_P(AcceptedAndDialed, SessionReleaseTest, ::testing::Bool());

}  // namespace
}  // namespace hawser
