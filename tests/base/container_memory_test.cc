// Tests which limit and which free memory are found in copies of /proc and /sys.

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
  void ExpectFree(uint64_t bytes) const {
    EXPECT_TRUE(ContainerHasRoom(bytes, root_.Path("")));
    EXPECT_FALSE(ContainerHasRoom(bytes + 1, root_.Path("")));
    EXPECT_EQ(ContainerFreeBytes(UINT64_MAX, root_.Path("")), bytes);
  }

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

TEST_F(ContainerMemoryTest, LimitAtWhichTheKernelThrottlesDoesNotLowerTheFreeMemory) {
  Write("proc/self/cgroup", "0::/service\n");
  Write("sys/fs/cgroup/service/memory.max", "9000\n");
  Write("sys/fs/cgroup/service/memory.high", "4000\n");
  Write("sys/fs/cgroup/service/memory.current", "4000\n");
  ExpectFree(5000);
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

TEST_F(ContainerMemoryTest, CachesOfVersion2AreFreeButTmpfsIsNot) {
  Write("proc/self/cgroup", "0::/\n");
  Write("sys/fs/cgroup/memory.max", "9000\n");
  Write("sys/fs/cgroup/memory.current", "8900\n");
  ExpectFree(100);
  Write("sys/fs/cgroup/memory.stat",
        "anon 1000\nfile 7000\nshmem 4000\ninactive_file 1000\nactive_file 2000\n"
        "slab_reclaimable 400\nslab_unreclaimable 500\n");
  ExpectFree(3500);
}

TEST_F(ContainerMemoryTest, CachesOfVersion1AreFreeAlsoInInnerCgroups) {
  Write("proc/self/cgroup", "4:memory:/\n0::/\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9000\n");
  Write("sys/fs/cgroup/memory/memory.usage_in_bytes", "8900\n");
  Write("sys/fs/cgroup/memory/memory.kmem.usage_in_bytes", "400\n");
  Write("sys/fs/cgroup/memory/memory.stat",
        "inactive_file 1\nactive_file 2\nhierarchical_memory_limit 9000\ntotal_cache 7000\n"
        "total_inactive_file 1000\ntotal_active_file 2000\n");
  ExpectFree(3500);
}

TEST_F(ContainerMemoryTest, OtherContainersOfThePodUseItsMemory) {
  Write("proc/self/cgroup", "0::/pod/container\n");
  Write("sys/fs/cgroup/pod/container/memory.max", "5000\n");
  Write("sys/fs/cgroup/pod/container/memory.current", "1000\n");
  Write("sys/fs/cgroup/pod/memory.max", "9000\n");
  Write("sys/fs/cgroup/pod/memory.current", "2000\n");
  ExpectFree(4000);
  Write("sys/fs/cgroup/pod/memory.current", "8000\n");
  ExpectFree(1000);
}

TEST_F(ContainerMemoryTest, LimitOfAHiddenParentAppliesInVersion1) {
  Write("proc/self/cgroup", "4:memory:/pod/container/service\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  Write("sys/fs/cgroup/memory/memory.usage_in_bytes", "3000\n");
  Write("sys/fs/cgroup/memory/service/memory.limit_in_bytes", "9223372036854771712\n");
  Write("sys/fs/cgroup/memory/service/memory.usage_in_bytes", "1000\n");
  Write("sys/fs/cgroup/memory/service/memory.stat", "hierarchical_memory_limit 9000\n");
  EXPECT_EQ(Bytes(), 9000u);
  ExpectFree(6000);
}

TEST_F(ContainerMemoryTest, ProcessesAndTmpfsUseTheMemoryOfTheMachine) {
  Write("proc/meminfo", "Cached:   9000 kB\nAnonPages:   2000 kB\nShmem:   1000 kB\n");
  ExpectFree(Bytes() - uint64_t{3000} * 1024);
}

TEST_F(ContainerMemoryTest, UsageIsComparedWithTheTotalOfTheSameFile) {
  Write("proc/meminfo", "MemTotal:   9000000000 kB\nAnonPages:   8999999000 kB\n");
  ExpectFree(uint64_t{1000} * 1024);
}

}  // namespace
}  // namespace hawser
