#include "transport/link/rdma/local_host.h"

#include <dirent.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <net/if.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/read_file.h"
#include "transport/link/address.h"

namespace hawser {
namespace {

// How many entries of the address table of a port are read. The kernel fills it from the start.
constexpr int kGidsRead = 32;

// Returns the text of a file without surrounding blanks, or "" if the file cannot be read.
std::string KernelText(const std::string& path) {
  return std::string(TextIn(ReadWholeFile(path).value_or("")));
}

std::vector<std::string> NamesIn(const std::string& path) {
  std::vector<std::string> names;
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return names;
  while (const dirent* const entry = readdir(directory)) {
    if (entry->d_name[0] != '.') names.emplace_back(entry->d_name);
  }
  closedir(directory);
  return names;
}

// Returns the network interfaces of the RDMA device whose directory in /sys is `device`.
std::vector<std::string> InterfacesOn(const std::string& device) {
  // The address tables of InfiniBand name no interfaces. Those of RoCE name bonds and VLANs, too.
  std::vector<std::string> interfaces = NamesIn(device + "/device/net");
  for (const std::string& port : NamesIn(device + "/ports")) {
    for (int gid = 0; gid < kGidsRead; ++gid) {
      std::string name =
          KernelText(absl::StrCat(device, "/ports/", port, "/gid_attrs/ndevs/", gid));
      if (!name.empty()) interfaces.push_back(std::move(name));
    }
  }
  return interfaces;
}

// Returns the number after `label` in the text of /proc/self/status, or 0 if there is none.
uint64_t NumberAfter(const char* label, const std::string& status, int base) {
  const size_t at = status.find(label);
  if (at == std::string::npos) return 0;
  return std::strtoull(status.c_str() + at + std::strlen(label), nullptr, base);
}

}  // namespace

std::vector<LocalAddress> ListLocalAddresses() {
  std::vector<LocalAddress> addresses;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return addresses;
  std::map<std::string, std::string> obstacles = InterfacesWithClosedDevice();
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    const sockaddr* const address = entry->ifa_addr;
    if (address == nullptr || (entry->ifa_flags & IFF_LOOPBACK) != 0) continue;
    const bool usable_ipv6 =
        address->sa_family == AF_INET6 &&
        !IN6_IS_ADDR_LINKLOCAL(&reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr);
    if (address->sa_family != AF_INET && !usable_ipv6) continue;
    // An address can have a label such as "eth0:1".
    const std::string name(entry->ifa_name, std::strcspn(entry->ifa_name, ":"));
    addresses.push_back({HostOf(address), if_nametoindex(name.c_str()), obstacles[name]});
  }
  freeifaddrs(list);
  return addresses;
}

std::map<std::string, std::string> InterfacesWithClosedDevice(const std::string& root) {
  std::map<std::string, std::string> reasons;
  std::vector<std::string> usable;
  const std::string files = root + "/sys/class/infiniband_verbs/";
  for (const std::string& name : NamesIn(files)) {
    const std::string device = KernelText(absl::StrCat(files, name, "/ibdev"));
    if (device.empty()) continue;
    const std::string path = "/dev/infiniband/" + name;
    const std::vector<std::string> interfaces =
        InterfacesOn(absl::StrCat(root, "/sys/class/infiniband/", device));
    const int file = open((root + path).c_str(), O_RDWR | O_CLOEXEC);
    if (file >= 0) {
      close(file);
      usable.insert(usable.end(), interfaces.begin(), interfaces.end());
      continue;
    }
    const char* const error = std::strerror(errno);
    const std::string reason = absl::StrCat("cannot open ", path, " of ", device, ": ", error);
    for (const std::string& interface : interfaces) reasons[interface] = reason;
  }
  // A container also sees the devices of others, whose interfaces can have the names of its own.
  for (const std::string& interface : usable) reasons.erase(interface);
  return reasons;
}

uint64_t LockableBytesWithin(uint64_t limit, const std::string& root) {
  if (limit == kNoLockLimit) return limit;
  const std::string status = KernelText(root + "/proc/self/status");
  // The capability counts only in the first user namespace, which maps all ids.
  const std::string ids = KernelText(root + "/proc/self/uid_map");
  const bool first_namespace = ids.empty() || absl::EndsWith(ids, " 4294967295");
  const bool capable = (NumberAfter("\nCapEff:", status, 16) >> CAP_IPC_LOCK & 1) != 0;
  if (capable && first_namespace) return kNoLockLimit;
  return limit - std::min(limit, NumberAfter("\nVmPin:", status, 10) * 1024);
}

}  // namespace hawser
