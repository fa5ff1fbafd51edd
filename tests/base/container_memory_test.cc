// Tests which limit ContainerMemoryBytes finds in copies of /proc and /sys.

#include "base/container_memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "tests/support/test_directory.h"

namespace hawser {
namespace {

class ContainerMemoryTest : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_.Path(path)).parent_path());
    root_.Write(path, text);
  }
  uint64_t Bytes() const { return ContainerMemoryBytes(root_.Path("")); }

  const TestDirectory root_;
};

TEST_F(ContainerMemoryTest, LowestLimitOfTheAncestorsApplies) {
  Write("proc/self/cgroup", "0::/pod/container\n");
  Write("sys/fs/cgroup/pod/container/memory.max", "max\n");
  Write("sys/fs/cgroup/pod/memory.max", "50000000\n");
  Write("sys/fs/cgroup/memory.max", "90000000\n");
  EXPECT_EQ(Bytes(), 50000000u);
}

TEST_F(ContainerMemoryTest, Version1IsFoundIfOnlyItsOwnCgroupIsMounted) {
  Write("proc/self/cgroup", "5:cpu,cpuacct:/a/b\n4:memory:/a/b\n0::/\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "60000000\n");
  EXPECT_EQ(Bytes(), 60000000u);
}

TEST_F(ContainerMemoryTest, LimitAtWhichTheKernelThrottlesApplies) {
  Write("proc/self/cgroup", "0::/service\n");
  Write("sys/fs/cgroup/service/memory.max", "max\n");
  Write("sys/fs/cgroup/service/memory.high", "40000000\n");
  EXPECT_EQ(Bytes(), 40000000u);
}

TEST_F(ContainerMemoryTest, Version1IsFoundInASharedHierarchy) {
  Write("proc/self/cgroup", "4:cpu,memory:/a\n");
  Write("sys/fs/cgroup/cpu,memory/a/memory.limit_in_bytes", "60000000\n");
  EXPECT_EQ(Bytes(), 60000000u);
}

TEST_F(ContainerMemoryTest, ServiceIsFoundInAContainerWithoutACgroupNamespace) {
  Write("proc/self/cgroup", "4:memory:/docker/1f/system.slice/db\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "90000000\n");
  Write("sys/fs/cgroup/memory/system.slice/db/memory.limit_in_bytes", "60000000\n");
  EXPECT_EQ(Bytes(), 60000000u);
}

TEST_F(ContainerMemoryTest, MachineIsTheLimitWithoutALowerOne) {
  const uint64_t machine = Bytes();
  EXPECT_GT(machine, 90000000u);
  Write("proc/self/cgroup", "4:memory:/\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(Bytes(), machine);
}

}  // namespace
}  // namespace hawser
