// Runs `hawserctl doctor` in mount namespaces of the machine of tools/rdma_vm.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/rdma_vm/guest.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

class DoctorContainerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!InRdmaVm()) GTEST_SKIP() << "requires the virtual machine of tools/rdma_vm";
  }

  static ProgramResult DoctorAfter(const std::string& mounts) {
    return RunScript("unshare -m sh -ec '" + mounts + "; exec tools/hawserctl/hawserctl doctor'");
  }
};

TEST_F(DoctorContainerTest, PodWithOneOfTheDevicesCanUseRdma) {
  const ProgramResult doctor = DoctorAfter(
      "mount -t tmpfs none /mnt; cp -a /dev/infiniband/rdma_cm /dev/infiniband/uverbs0 /mnt; "
      "mount --bind /mnt /dev/infiniband");
  EXPECT_EQ(doctor.exit_code, 0) << doctor.output;
  EXPECT_THAT(doctor.output, HasSubstr("note  this process has no device file for rxe1"));
  EXPECT_THAT(doctor.output, HasSubstr("rdma_listen_address to 10.77.0.1 or fd77::1, with"));
}

TEST_F(DoctorContainerTest, PackageOfMissingDriversIsNamed) {
  const ProgramResult doctor = DoctorAfter("mount -t tmpfs none /etc/libibverbs.d");
  EXPECT_EQ(doctor.exit_code, 1) << doctor.output;
  EXPECT_THAT(doctor.output, HasSubstr("To solve this: apt-get install ibverbs-providers"));
}

}  // namespace
}  // namespace hawser
