#include "tools/hawserctl/doctor_facts.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace hawser::ctl {
namespace {

namespace fs = std::filesystem;

constexpr int kCapIpcLock = 14;
// RDMA needs these modules. rdma_rxe is needed only for soft-RoCE.
constexpr const char* kModules[] = {"ib_core", "ib_uverbs", "rdma_cm", "rdma_ucm", "rdma_rxe"};
constexpr const char* kLibraries[] = {"libibverbs.so.1", "librdmacm.so.1"};

std::string ReadLine(const fs::path& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  return std::string(absl::StripAsciiWhitespace(line));
}

// Returns the sorted names in a directory, or nothing if it cannot be read.
std::vector<std::string> Names(const fs::path& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    names.push_back(at->path().filename());
  }
  std::sort(names.begin(), names.end());
  return names;
}

// Returns "ACTIVE" for "4: ACTIVE".
std::string AfterColon(const std::string& text) {
  const size_t colon = text.find(": ");
  return colon == std::string::npos ? text : text.substr(colon + 2);
}

std::vector<RdmaGid> GatherGids(const fs::path& port) {
  std::vector<RdmaGid> gids;
  for (const std::string& name : Names(port / "gids")) {
    RdmaGid gid;
    gid.text = ReadLine(port / "gids" / name);
    const bool set = gid.text.find_first_not_of("0:") != std::string::npos;
    if (!set || !absl::SimpleAtoi(name, &gid.index)) continue;
    gid.type = ReadLine(port / "gid_attrs" / "types" / name);
    gid.network = ReadLine(port / "gid_attrs" / "ndevs" / name);
    gids.push_back(gid);
  }
  std::sort(gids.begin(), gids.end(),
            [](const RdmaGid& a, const RdmaGid& b) { return a.index < b.index; });
  return gids;
}

// Returns the network interfaces of a port. The kernel names them for each GID, except on
// InfiniBand and on iWARP, where they are the interfaces of the same PCI device and port.
std::vector<std::string> GatherNetworks(const fs::path& device, const RdmaPort& port) {
  std::vector<std::string> networks;
  const auto add = [&networks](const std::string& name) {
    if (!name.empty() && std::count(networks.begin(), networks.end(), name) == 0) {
      networks.push_back(name);
    }
  };
  for (const RdmaGid& gid : port.gids) add(gid.network);
  if (!networks.empty()) return networks;
  for (const std::string& name : Names(device / "device/net")) {
    int dev_port = 0;
    const bool known =
        absl::SimpleAtoi(ReadLine(device / "device/net" / name / "dev_port"), &dev_port);
    if (!known || dev_port + 1 == port.number) add(name);
  }
  // Devices without hardware have a parent instead.
  if (networks.empty()) add(ReadLine(device / "parent"));
  return networks;
}

// Adds the bonds and VLANs above `networks`, which have the IP addresses if there are any.
void AddUpperNetworks(const fs::path& root, std::vector<std::string>* networks) {
  for (size_t i = 0; i < networks->size(); ++i) {
    for (absl::string_view name : Names(root / "sys/class/net" / (*networks)[i])) {
      if (absl::ConsumePrefix(&name, "upper_") &&
          std::count(networks->begin(), networks->end(), name) == 0) {
        networks->emplace_back(name);
      }
    }
  }
}

std::vector<RdmaDevice> GatherDevices(const fs::path& root) {
  const fs::path all = root / "sys/class/infiniband";
  const fs::path verbs = root / "sys/class/infiniband_verbs";
  std::vector<RdmaDevice> devices;
  for (const std::string& name : Names(all)) {
    RdmaDevice device;
    device.name = name;
    device.firmware = ReadLine(all / name / "fw_ver");
    device.type = AfterColon(ReadLine(all / name / "node_type"));
    device.is_software = !ReadLine(all / name / "parent").empty();
    if (!absl::SimpleAtoi(ReadLine(all / name / "device/numa_node"), &device.numa_node)) {
      device.numa_node = -1;
    }
    for (const std::string& file : Names(verbs)) {
      if (ReadLine(verbs / file / "ibdev") != name) continue;
      const fs::path node = root / "dev/infiniband" / file;
      std::error_code error;
      if (fs::exists(node, error)) device.node = absl::StrCat("/dev/infiniband/", file);
      device.may_be_opened = access(node.c_str(), R_OK | W_OK) == 0;
    }
    for (const std::string& number : Names(all / name / "ports")) {
      const fs::path path = all / name / "ports" / number;
      RdmaPort port;
      if (!absl::SimpleAtoi(number, &port.number)) continue;
      port.state = AfterColon(ReadLine(path / "state"));
      port.link_layer = ReadLine(path / "link_layer");
      port.rate = ReadLine(path / "rate");
      port.gids = GatherGids(path);
      port.networks = GatherNetworks(all / name, port);
      // The GIDs of RoCE name such interfaces themselves.
      if (port.link_layer == "InfiniBand") AddUpperNetworks(root, &port.networks);
      device.ports.push_back(port);
    }
    devices.push_back(device);
  }
  return devices;
}

std::string AddressText(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address->sa_family == AF_INET) {
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, text,
              sizeof(text));
  } else if (address->sa_family == AF_INET6) {
    const in6_addr& bytes = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    if (!IN6_IS_ADDR_LINKLOCAL(&bytes)) inet_ntop(AF_INET6, &bytes, text, sizeof(text));
  }
  return text;
}

// Returns the subnet of an IPv4 address, for example "10.0.0.0/24".
std::string SubnetText(const ifaddrs& entry) {
  if (entry.ifa_addr->sa_family != AF_INET || entry.ifa_netmask == nullptr) return "";
  const uint32_t mask = reinterpret_cast<const sockaddr_in*>(entry.ifa_netmask)->sin_addr.s_addr;
  sockaddr_in subnet = *reinterpret_cast<const sockaddr_in*>(entry.ifa_addr);
  subnet.sin_addr.s_addr &= mask;
  return absl::StrCat(AddressText(reinterpret_cast<const sockaddr*>(&subnet)), "/",
                      __builtin_popcount(mask));
}

std::vector<NetworkInterface> GatherInterfaces() {
  std::vector<NetworkInterface> interfaces;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return interfaces;
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    const auto same = [&](const NetworkInterface& known) { return known.name == entry->ifa_name; };
    auto found = std::find_if(interfaces.begin(), interfaces.end(), same);
    if (found == interfaces.end()) {
      NetworkInterface interface;
      interface.name = entry->ifa_name;
      interface.up = (entry->ifa_flags & IFF_UP) != 0;
      interface.loopback = (entry->ifa_flags & IFF_LOOPBACK) != 0;
      found = interfaces.insert(interfaces.end(), interface);
    }
    const std::string text = entry->ifa_addr == nullptr ? "" : AddressText(entry->ifa_addr);
    if (text.empty()) continue;
    found->addresses.push_back(text);
    const std::string subnet = SubnetText(*entry);
    if (!subnet.empty()) found->subnets.push_back(subnet);
  }
  freeifaddrs(list);
  return interfaces;
}

std::vector<KernelModule> GatherModules(const fs::path& root, const std::string& kernel) {
  // Each line starts with a path: "kernel/drivers/infiniband/core/ib_core.ko: ..."
  std::ifstream file(root / "lib/modules" / kernel / "modules.dep");
  const bool listed = file.is_open();
  std::vector<std::string> there;
  for (std::string line; std::getline(file, line);) {
    const std::string path = line.substr(0, line.find(':'));
    const std::string name = path.substr(path.rfind('/') + 1);
    there.push_back(name.substr(0, name.find('.')));
  }
  std::vector<KernelModule> modules;
  for (const char* name : kModules) {
    KernelModule module;
    module.name = name;
    std::error_code error;
    if (fs::exists(root / "sys/module" / name, error)) {
      module.state = KernelModule::State::kLoaded;
    } else if (std::find(there.begin(), there.end(), name) != there.end()) {
      module.state = KernelModule::State::kThere;
    } else if (!listed) {
      module.state = KernelModule::State::kUnknown;
    }
    modules.push_back(module);
  }
  return modules;
}

bool HasCapability(const fs::path& root, int capability) {
  std::ifstream file(root / "proc/self/status");
  for (std::string line; std::getline(file, line);) {
    if (line.rfind("CapEff:", 0) != 0) continue;
    const std::string hex(absl::StripAsciiWhitespace(line.substr(7)));
    return (std::strtoull(hex.c_str(), nullptr, 16) >> capability & 1) != 0;
  }
  return false;
}

// In a user namespace, the kernel ignores the capabilities of the process when it locks memory.
bool InUserNamespace(const fs::path& root) {
  const std::vector<std::string> map =
      absl::StrSplit(ReadLine(root / "proc/self/uid_map"), ' ', absl::SkipEmpty());
  return map.size() == 3 && map[2] != "4294967295";
}

int ReadSetting(const fs::path& root, const char* name) {
  int value = 0;
  const std::string text = ReadLine(root / "proc/sys/net/ipv4/conf/all" / name);
  return absl::SimpleAtoi(text, &value) ? value : 0;
}

// Returns the numbers of the names in `directory` that consist of `prefix` and a number.
std::vector<int> NumberedNames(const fs::path& directory, absl::string_view prefix) {
  std::vector<int> numbers;
  for (absl::string_view name : Names(directory)) {
    int number = 0;
    if (absl::ConsumePrefix(&name, prefix) && absl::SimpleAtoi(name, &number)) {
      numbers.push_back(number);
    }
  }
  return numbers;
}

std::vector<int> GatherNumaNodes(const fs::path& root) {
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return {};
  const auto is_allowed = [&allowed](int core) { return CPU_ISSET(core, &allowed); };
  const fs::path all = root / "sys/devices/system/node";
  std::vector<int> nodes;
  for (const int node : NumberedNames(all, "node")) {
    const std::vector<int> cores = NumberedNames(all / absl::StrCat("node", node), "cpu");
    if (std::any_of(cores.begin(), cores.end(), is_allowed)) nodes.push_back(node);
  }
  return nodes;
}

}  // namespace

HostFacts GatherFacts(const std::string& root) {
  const fs::path base = root.empty() ? fs::path("/") : fs::path(root);
  HostFacts facts;
  utsname names{};
  uname(&names);
  facts.kernel = names.release;
  facts.devices = GatherDevices(base);
  facts.numa_nodes = GatherNumaNodes(base);
  facts.interfaces = GatherInterfaces();
  facts.modules = GatherModules(base, facts.kernel);
  const fs::path manager = base / "dev/infiniband/rdma_cm";
  std::error_code error;
  facts.connection_manager = fs::exists(manager, error);
  facts.connection_manager_may_be_opened = access(manager.c_str(), R_OK | W_OK) == 0;
  facts.device_files_hidden =
      !facts.connection_manager && fs::exists(base / "sys/class/misc/rdma_cm", error);
  facts.arp_ignore = ReadSetting(base, "arp_ignore");
  facts.arp_announce = ReadSetting(base, "arp_announce");
  facts.rp_filter = ReadSetting(base, "rp_filter");
  for (const char* library : kLibraries) {
    void* handle = dlopen(library, RTLD_LAZY);
    if (handle == nullptr) {
      facts.missing_libraries.push_back(library);
    } else {
      dlclose(handle);
    }
  }
  rlimit limit{};
  getrlimit(RLIMIT_MEMLOCK, &limit);
  facts.locked_bytes_max = limit.rlim_cur == RLIM_INFINITY ? kUnlimited : limit.rlim_cur;
  facts.ignores_lock_limit = HasCapability(base, kCapIpcLock) && !InUserNamespace(base);
  return facts;
}

}  // namespace hawser::ctl
