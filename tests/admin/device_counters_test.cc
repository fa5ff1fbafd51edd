// Tests which counters of RDMA devices and network interfaces a diagnosis contains.

#include "admin/server/device_counters.h"

#include <gtest/gtest.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/test_directory.h"

namespace hawser::admin {
namespace {

// The only interface with a driver. Its name is as long as Linux allows.
constexpr char kInterface[] = "enp129s0f1np1v0";
constexpr struct {
  char name[ETH_GSTRING_LEN];
  uint64_t value;
} kStatistics[] = {{"rx_packets", 900}, {"rx_pause", 7}, {"tx_pause", 0}, {"rx_prio3_pause", 12}};
constexpr uint32_t kCount = std::size(kStatistics);

// Does what Linux does for an ethtool command. Returns the number of the error, or 0.
int Ethtool(const ifreq& request) {
  if (std::strncmp(request.ifr_name, kInterface, IFNAMSIZ) != 0) return ENODEV;
  void* const command = request.ifr_data;
  if (command == nullptr) return EFAULT;
  switch (*static_cast<uint32_t*>(command)) {
    case ETHTOOL_GDRVINFO:
      static_cast<ethtool_drvinfo*>(command)->n_stats = kCount;
      return 0;
    case ETHTOOL_GSTRINGS: {
      auto* const strings = static_cast<ethtool_gstrings*>(command);
      if (strings->string_set != ETH_SS_STATS) return EOPNOTSUPP;
      strings->len = kCount;
      for (size_t i = 0; i < kCount; ++i) {
        std::memcpy(strings->data + i * ETH_GSTRING_LEN, kStatistics[i].name, ETH_GSTRING_LEN);
      }
      return 0;
    }
    case ETHTOOL_GSTATS: {
      auto* const statistics = static_cast<ethtool_stats*>(command);
      statistics->n_stats = kCount;
      for (size_t i = 0; i < kCount; ++i) statistics->data[i] = kStatistics[i].value;
      return 0;
    }
    default:
      return EOPNOTSUPP;
  }
}

class DeviceCountersTest : public ::testing::Test {
 protected:
  // Writes a file below /sys/class/infiniband.
  void Write(const std::string& name, const std::string& line) {
    const std::string path = "sys/class/infiniband/" + name;
    std::filesystem::create_directories(std::filesystem::path(root_.Path(path)).parent_path());
    root_.Write(path, line + "\n");
  }
  std::vector<std::string> Counters() const {
    Diagnosis diagnosis;
    AddDeviceCounters(root_.Path(""), &diagnosis);
    std::vector<std::string> texts;
    for (const DeviceCounter& counter : diagnosis.counters()) {
      texts.push_back(absl::StrCat(counter.device(), " ", counter.name(), "=", counter.value()));
    }
    return texts;
  }

  TestDirectory root_;
};

using Expected = std::vector<std::string>;

TEST_F(DeviceCountersTest, CountersOfAllDevicesAreShownUnlessTheyAreZero) {
  EXPECT_EQ(Counters(), Expected{});
  Write("mlx5_0/ports/1/counters/link_downed", "0");
  Write("mlx5_0/ports/1/counters/port_rcv_data", "5000000000");
  Write("mlx5_0/ports/1/counters/symbol_error", "N/A (no PMA)");
  Write("mlx5_0/ports/1/hw_counters/out_of_sequence", "3");
  Write("mlx5_1/ports/2/hw_counters/out_of_buffer", "1");
  EXPECT_EQ(Counters(), (Expected{"mlx5_0 port_rcv_data=5000000000", "mlx5_0 out_of_sequence=3",
                                  "mlx5_1 out_of_buffer=1"}));
}

TEST_F(DeviceCountersTest, PauseFramesOfEachInterfaceAreShownOnce) {
  Write("mlx5_0/ports/1/gid_attrs/ndevs/0", kInterface);
  Write("mlx5_0/ports/1/gid_attrs/ndevs/1", kInterface);
  Write("mlx5_0/ports/1/gid_attrs/ndevs/2", "");
  Write("mlx5_0/ports/1/gid_attrs/ndevs/3", "gone0");
  EXPECT_EQ(Counters(),
            (Expected{"enp129s0f1np1v0 rx_pause=7", "enp129s0f1np1v0 rx_prio3_pause=12"}));
}

TEST_F(DeviceCountersTest, NoDescriptorStaysOpen) {
  const auto descriptors = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  Write("mlx5_0/ports/1/gid_attrs/ndevs/0", kInterface);
  const auto before = descriptors();
  Counters();
  EXPECT_EQ(descriptors(), before);
}

}  // namespace
}  // namespace hawser::admin

// Replaces the function of the C library, so that no ethtool command reaches a real interface.
extern "C" int ioctl(int fd, unsigned long request, ...) noexcept {
  va_list arguments;
  va_start(arguments, request);
  void* const argument = va_arg(arguments, void*);
  va_end(arguments);
  if (request != SIOCETHTOOL) return static_cast<int>(syscall(SYS_ioctl, fd, request, argument));
  errno = hawser::admin::Ethtool(*static_cast<const ifreq*>(argument));
  return errno == 0 ? 0 : -1;
}
