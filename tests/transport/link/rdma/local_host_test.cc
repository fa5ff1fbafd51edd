#include "transport/link/rdma/local_host.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <string>

namespace hawser {
namespace {

// Has the files of a host in a directory.
class LocalHostTest : public ::testing::Test {
 protected:
  ~LocalHostTest() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
  }

  const std::string root_ = ::testing::TempDir() + "local_host_test";
};

TEST_F(LocalHostTest, OnlyInterfacesOfDeviceThatCannotBeOpenedHaveReason) {
  EXPECT_TRUE(InterfacesWithClosedDevice(root_).empty());
  Write("/sys/class/infiniband_verbs/abi_version", "6\n");
  Write("/sys/class/infiniband_verbs/uverbs0/ibdev", "mlx5_0\n");
  Write("/sys/class/infiniband_verbs/uverbs1/ibdev", "mlx5_1\n");
  Write("/sys/class/infiniband/mlx5_0/ports/1/gid_attrs/ndevs/0", "eth0\n");
  Write("/sys/class/infiniband/mlx5_1/ports/1/gid_attrs/ndevs/2", "eth1.7\n");
  Write("/sys/class/infiniband/mlx5_1/ports/1/gid_attrs/ndevs/0", "eth0\n");  // In another pod.
  Write("/sys/class/infiniband/mlx5_1/device/net/ib1/mtu", "2044\n");
  Write("/dev/infiniband/uverbs0", "");
  const std::string reason =
      "cannot open /dev/infiniband/uverbs1 of mlx5_1: No such file or directory";
  EXPECT_EQ(InterfacesWithClosedDevice(root_),
            (std::map<std::string, std::string>{{"eth1.7", reason}, {"ib1", reason}}));
}

TEST_F(LocalHostTest, PinnedMemoryCountsTowardsLimit) {
  EXPECT_EQ(LockableBytesWithin(8192, root_), 8192u);
  Write("/proc/self/status", "VmLck:\t 1 kB\nVmPin:\t       3 kB\nCapEff:\t00000000a80425fb\n");
  EXPECT_EQ(LockableBytesWithin(8192, root_), 5120u);
  EXPECT_EQ(LockableBytesWithin(1024, root_), 0u);
  EXPECT_EQ(LockableBytesWithin(kNoLockLimit, root_), kNoLockLimit);
}

TEST_F(LocalHostTest, CapabilityRemovesLimitOnlyInFirstUserNamespace) {
  Write("/proc/self/status", "Name:\tnode\nCapEff:\t0000000000004000\n");
  Write("/proc/self/uid_map", "         0          0 4294967295\n");
  EXPECT_EQ(LockableBytesWithin(8192, root_), kNoLockLimit);
  Write("/proc/self/uid_map", "         0       1000          1\n");
  EXPECT_EQ(LockableBytesWithin(8192, root_), 8192u);
}

}  // namespace
}  // namespace hawser
