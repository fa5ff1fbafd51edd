#include "admin/server/device_counters.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>
#include <vector>

#include "absl/strings/match.h"

namespace hawser::admin {
namespace {

namespace fs = std::filesystem;

// Returns the sorted paths in a directory, or nothing if it cannot be read.
std::set<fs::path> PathsIn(const fs::path& directory) {
  std::set<fs::path> paths;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    paths.insert(at->path());
  }
  return paths;
}

void Add(const std::string& device, const std::string& name, uint64_t value, Diagnosis* to) {
  if (value == 0) return;
  DeviceCounter* const counter = to->add_counters();
  counter->set_device(device);
  counter->set_name(name);
  counter->set_value(value);
}

// Calls ioctl with an ethtool command. Returns false if the interface does not support it.
bool Ethtool(int socket, const std::string& interface, void* command) {
  ifreq request{};
  std::strncpy(request.ifr_name, interface.c_str(), IFNAMSIZ - 1);
  request.ifr_data = static_cast<char*>(command);
  return ioctl(socket, SIOCETHTOOL, &request) == 0;
}

void AddPauseFrames(int socket, const std::string& interface, Diagnosis* to) {
  ethtool_drvinfo driver{};
  driver.cmd = ETHTOOL_GDRVINFO;
  if (!Ethtool(socket, interface, &driver) || driver.n_stats == 0) return;
  const size_t count = driver.n_stats;
  // Both commands are followed by an array. The elements of `values` have the right alignment.
  std::vector<char> names(sizeof(ethtool_gstrings) + count * ETH_GSTRING_LEN);
  std::vector<uint64_t> values(sizeof(ethtool_stats) / sizeof(uint64_t) + count);
  auto* const strings = reinterpret_cast<ethtool_gstrings*>(names.data());
  strings->cmd = ETHTOOL_GSTRINGS;
  strings->string_set = ETH_SS_STATS;
  strings->len = driver.n_stats;
  auto* const stats = reinterpret_cast<ethtool_stats*>(values.data());
  stats->cmd = ETHTOOL_GSTATS;
  stats->n_stats = driver.n_stats;
  if (!Ethtool(socket, interface, strings) || !Ethtool(socket, interface, stats)) return;
  for (size_t i = 0; i < std::min<size_t>(count, stats->n_stats); ++i) {
    const char* const text = names.data() + sizeof(ethtool_gstrings) + i * ETH_GSTRING_LEN;
    const std::string name(text, strnlen(text, ETH_GSTRING_LEN));
    if (absl::StrContains(name, "pause")) {
      Add(interface, name, values[sizeof(ethtool_stats) / sizeof(uint64_t) + i], to);
    }
  }
}

}  // namespace

void AddDeviceCounters(const std::string& root, Diagnosis* diagnosis) {
  std::set<std::string> interfaces;
  for (const fs::path& device : PathsIn(root + "/sys/class/infiniband")) {
    for (const fs::path& port : PathsIn(device / "ports")) {
      for (const char* kind : {"counters", "hw_counters"}) {
        for (const fs::path& file : PathsIn(port / kind)) {
          uint64_t value = 0;
          if (std::ifstream(file) >> value) {
            Add(device.filename(), file.filename(), value, diagnosis);
          }
        }
      }
      for (const fs::path& file : PathsIn(port / "gid_attrs/ndevs")) {
        std::string name;
        if (std::ifstream(file) >> name) interfaces.insert(name);
      }
    }
  }
  const int socket = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  for (const std::string& interface : interfaces) AddPauseFrames(socket, interface, diagnosis);
  close(socket);
}

}  // namespace hawser::admin
