#include "transport/stream/slow_rdma.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

namespace hawser {
namespace {

class SlowRdmaCheckTest : public ::testing::Test {
 protected:
  void Ping() {
    now_ns_ += compares_ ? rdma_ns_ : std::max(rdma_ns_, 100 * kMs);
    const int64_t pongs = std::min(rdma_ns_ / grpc_ns_, grpc_pongs_max_);
    for (int64_t i = 0; compares_ && i < pongs; ++i, ++grpc_pings_) {
      compares_ = check_.OnGrpcPong(grpc_ns_);
    }
    received_.frames += arriving_.frames;
    received_.bytes += arriving_.bytes;
    compares_ = check_.OnRdmaPong(now_ns_, rdma_ns_, grpc_ns_, unacked_, received_);
  }
  // Sends PINGs on RDMA for `ms`, or until the path counts as slow. Returns true in that case.
  bool IsSlowWithin(int64_t ms) {
    for (const int64_t end_ns = now_ns_ + ms * kMs; now_ns_ < end_ns && !check_.slow();) Ping();
    return check_.slow();
  }

  SlowRdmaCheck check_;
  int64_t grpc_ns_ = kMs / 10;
  int64_t rdma_ns_ = 10 * kMs;
  int64_t grpc_pongs_max_ = kNever;  // In one round trip on RDMA.
  FrameTally unacked_;
  FrameTally arriving_;  // In each round trip on RDMA.
  int64_t grpc_pings_ = 0;

 private:
  int64_t now_ns_ = 0;
  bool compares_ = false;
  FrameTally received_;
};

TEST_F(SlowRdmaCheckTest, PathThatIsHundredTimesSlowerIsFoundWithinFiveSeconds) {
  for (const int64_t grpc_us : {15, 100, 1000, 4000}) {
    check_ = SlowRdmaCheck();
    grpc_ns_ = grpc_us * 1000;
    rdma_ns_ = 100 * grpc_ns_;
    unacked_ = arriving_ = {20, 2000};
    EXPECT_FALSE(IsSlowWithin(1900)) << grpc_us;
    EXPECT_TRUE(IsSlowWithin(2500)) << grpc_us;
    EXPECT_EQ(check_.grpc_rtt_ns(), grpc_ns_);
  }
}

TEST_F(SlowRdmaCheckTest, HealthyPathCostsNoPing) {
  grpc_ns_ = 10000;
  rdma_ns_ = kMs - 1;
  EXPECT_FALSE(IsSlowWithin(60000));
  grpc_ns_ = rdma_ns_ = 20 * kMs;
  EXPECT_FALSE(IsSlowWithin(60000));
  EXPECT_EQ(grpc_pings_, 0);
}

TEST_F(SlowRdmaCheckTest, ShortRoundTripsInARowEndTheSuspicion) {
  for (int i = 0; i < 10; ++i) {
    rdma_ns_ = 10 * kMs;
    EXPECT_FALSE(IsSlowWithin(1900));
    rdma_ns_ = kMs / 2;
    EXPECT_FALSE(IsSlowWithin(400));
  }
}

TEST_F(SlowRdmaCheckTest, PathOnWhichEverySecondRoundTripIsLongIsFound) {
  for (int i = 0; i < 50 && !check_.slow(); ++i) {
    rdma_ns_ = i % 2 == 0 ? 70 * kMs : kMs / 2;
    Ping();
  }
  EXPECT_TRUE(check_.slow());
}

TEST_F(SlowRdmaCheckTest, BytesOfEitherDirectionExplainAWait) {
  unacked_ = {60, 500000};
  EXPECT_FALSE(IsSlowWithin(60000));
  std::swap(unacked_, arriving_);
  EXPECT_FALSE(IsSlowWithin(60000));
  rdma_ns_ *= 2;
  EXPECT_TRUE(IsSlowWithin(3000));
}

// A handler needs 5 ms for each frame, and its event loop responds on gRPC between two frames.
TEST_F(SlowRdmaCheckTest, SlowHandlerOfEitherNodeExplainsAWait) {
  grpc_ns_ = 5 * kMs;
  rdma_ns_ = 200 * grpc_ns_;
  unacked_ = {200, 20000};
  EXPECT_FALSE(IsSlowWithin(60000));
  std::swap(unacked_, arriving_);
  EXPECT_FALSE(IsSlowWithin(60000));
}

// A process pauses during each comparison, after a few PONGs on gRPC have overtaken that on RDMA.
TEST_F(SlowRdmaCheckTest, PausedProcessExplainsAWait) {
  rdma_ns_ = 500 * kMs;
  grpc_pongs_max_ = 3;
  EXPECT_FALSE(IsSlowWithin(60000));
}

TEST_F(SlowRdmaCheckTest, ComparisonsHaveALimitedNumberOfPings) {
  grpc_ns_ = 10000;
  rdma_ns_ = 90 * kMs;
  EXPECT_TRUE(IsSlowWithin(3000));
  EXPECT_EQ(grpc_pings_, 3 * 1024);
}

}  // namespace
}  // namespace hawser
