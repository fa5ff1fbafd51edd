// Runs the fallback of the demo on soft-RoCE, where it cuts and restores the wire of a follower.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/rdma_vm/guest.h"

namespace hawser {
namespace {

TEST(KvDemoRdmaTest, MessagesToFollowerMoveToGrpcAndBack) {
  if (!InRdmaVm()) GTEST_SKIP() << "there is no virtual wire; run the test with tools/rdma_vm test";
  const ProgramResult demo = RunScript(
      "tools/kv_demo/run_demo.py tools/kv_demo/kv --failover --puts=10", /*seconds_max=*/280);
  EXPECT_EQ(demo.exit_code, 0) << demo.output;
  EXPECT_THAT(demo.output,
              ::testing::ContainsRegex("use rdma after.*use grpc after.*use rdma after"));
}

}  // namespace
}  // namespace hawser
