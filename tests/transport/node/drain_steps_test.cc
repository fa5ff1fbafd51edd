// Tests the steps of a drain with a peer that responds late or never.

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class DrainStepsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    node_ = cluster_.Add(2);
    cluster_.Drive(&raw_);
    node_->AddPeer(1, {});
    node_->Start();
    raw_.acknowledge = false;
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
  }

  // Returns the numbers of the steps of this kind that the peer has received on its link.
  std::vector<uint32_t> Received(DrainStep step) const {
    std::vector<uint32_t> numbers;
    for (const RawFrame& frame : raw_.frames) {
      Control control;
      if (frame.header.type == FrameType::kControl && DecodeControl(frame.body, &control) &&
          control.kind == Control::Kind::kDrain && control.drain_step == step) {
        numbers.push_back(control.drain_number);
      }
    }
    return numbers;
  }
  void Send(DrainStep step, uint32_t number) {
    raw_.SendControl(FrameType::kControl, EncodeDrain(step, number));
    cluster_.RunFor(1);
  }
  // Starts a drain, and returns its number.
  uint32_t Drain() {
    const size_t earlier = Received(DrainStep::kAsk).size();
    node_->DrainPeer(1);
    cluster_.RunFor(1);
    return Received(DrainStep::kAsk).at(earlier);
  }
  void CancelDrain() {
    node_->UpdatePeer(1, {});
    cluster_.RunFor(1);
  }
  // Sends a message, which stays in flight until Acknowledge.
  void Append() {
    ASSERT_EQ(node_->Send(1, 0, TestAppend(1).view()), SendResult::kAccepted);
    cluster_.RunFor(1);
  }
  void Acknowledge() {
    raw_.ack = raw_.received;
    raw_.SendControl(FrameType::kAck, "");
    cluster_.RunFor(20);
  }
  bool Drained() const { return node_->Describe(1).drain == DrainState::kDrained; }

  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 1};
  FakeNode* node_ = nullptr;
};

TEST_F(DrainStepsTest, LateResponseToACancelledDrainDoesNotEndTheNextOne) {
  const uint32_t first = Drain();
  CancelDrain();
  const uint32_t second = Drain();
  Send(DrainStep::kDone, first);
  EXPECT_FALSE(Drained());
  Send(DrainStep::kDone, second);
  EXPECT_TRUE(Drained());
}

TEST_F(DrainStepsTest, EarlierResponseToACancelledDrainDoesNotEndTheNextOne) {
  Append();
  Send(DrainStep::kDone, Drain());
  CancelDrain();
  Acknowledge();
  Drain();
  EXPECT_FALSE(Drained());
}

TEST_F(DrainStepsTest, EachDrainWaitsForTheWholeTimeout) {
  Drain();
  cluster_.RunFor(500);
  CancelDrain();
  const int64_t began_ms = cluster_.now_ms();
  Drain();
  ASSERT_TRUE(cluster_.RunUntil([&] { return Drained(); }));
  EXPECT_EQ(cluster_.now_ms() - began_ms, int64_t{node_->options().tuning.hello_timeout_ms});
}

TEST_F(DrainStepsTest, DrainThatThePeerHasCancelledGetsNoResponse) {
  Append();
  Send(DrainStep::kAsk, 7);
  Send(DrainStep::kOff, 7);
  Acknowledge();
  Send(DrainStep::kAsk, 8);
  EXPECT_EQ(Received(DrainStep::kDone), std::vector<uint32_t>{8});
}

TEST_F(DrainStepsTest, DrainOfThePeerIsForgottenWithItsLink) {
  Append();
  Send(DrainStep::kAsk, 7);
  raw_.Close();
  cluster_.RunFor(1);
  ++raw_.incarnation;
  ASSERT_TRUE(raw_.Open(&cluster_, node_));
  cluster_.RunFor(20);
  EXPECT_TRUE(Received(DrainStep::kDone).empty());
}

}  // namespace
}  // namespace hawser
