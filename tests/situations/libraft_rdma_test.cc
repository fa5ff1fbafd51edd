// Runs soft_roce_check.py. Needs the virtual machine of tools/rdma_vm.

#include <gtest/gtest.h>

#include <cstdio>
#include <string>

#include "tests/rdma_vm/guest.h"

namespace hawser {
namespace {

constexpr int kSecondsMax = 280;

TEST(LibraftRdmaTest, NoCommandIsLostWhenWireIsCutAndRestored) {
  if (!InRdmaVm()) GTEST_SKIP() << "requires the virtual machine of tools/rdma_vm";
  const ProgramResult result = RunScript(
      "cd tests/situations && /usr/bin/python3 -E -s soft_roce_check.py libraft_vm_member",
      kSecondsMax);
  std::printf("%s", result.output.c_str());
  EXPECT_EQ(result.exit_code, 0);
}

}  // namespace
}  // namespace hawser
