// Tests which CPU quota is found in copies of /proc and /sys.

#include "base/cgroups.h"

#include <gtest/gtest.h>

#include <cmath>
#include <filesystem>
#include <string>

#include "tests/support/test_directory.h"

namespace hawser {
namespace {

class CpuQuotaTest : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_.Path(path)).parent_path());
    root_.Write(path, text);
  }
  double Cores() const { return CpuQuotaCores(root_.Path("")); }

  const TestDirectory root_;
};

TEST_F(CpuQuotaTest, LowestQuotaOfTheAncestorsApplies) {
  Write("proc/self/cgroup", "0::/pod/container\n");
  Write("sys/fs/cgroup/pod/container/cpu.max", "max 100000\n");
  EXPECT_TRUE(std::isinf(Cores()));
  Write("sys/fs/cgroup/pod/cpu.max", "50000 100000\n");
  Write("sys/fs/cgroup/cpu.max", "40000 10000\n");
  EXPECT_EQ(Cores(), 0.5);
}

TEST_F(CpuQuotaTest, Version1IsFound) {
  Write("proc/self/cgroup", "6:cpuset:/b\n5:cpu,cpuacct:/a\n0::/\n");
  Write("sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_period_us", "100000\n");
  Write("sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_quota_us", "-1\n");
  EXPECT_TRUE(std::isinf(Cores()));
  Write("sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_quota_us", "150000\n");
  EXPECT_EQ(Cores(), 1.5);
}

}  // namespace
}  // namespace hawser
