#include "bench/replication/host.h"

#include <unistd.h>

#include <ctime>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

constexpr char kOwnName[] = "/proc/self/comm";

TEST(HostTest, FindsTheClockOfAProcessByTheStartOfItsName) {
  clockid_t own_clock;
  ASSERT_EQ(clock_getcpuclockid(getpid(), &own_clock), 0);
  const std::string prefix = absl::StrCat("host", getpid(), "/");
  EXPECT_TRUE(CpuClocksOfProcesses(prefix).empty());

  std::string old_name;
  std::getline(std::ifstream(kOwnName), old_name);
  std::ofstream(kOwnName) << prefix << 0;
  EXPECT_EQ(CpuClocksOfProcesses(prefix), std::vector<clockid_t>{own_clock});
  EXPECT_TRUE(CpuClocksOfProcesses(prefix.substr(1)).empty());
  std::ofstream(kOwnName) << old_name;
}

}  // namespace
}  // namespace hawser::bench
