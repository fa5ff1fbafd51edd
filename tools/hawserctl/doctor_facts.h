#ifndef HAWSER_TOOLS_HAWSERCTL_DOCTOR_FACTS_H_
#define HAWSER_TOOLS_HAWSERCTL_DOCTOR_FACTS_H_

// Facts about the RDMA support of this machine, from files, libraries and process limits.

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace hawser::ctl {

struct RdmaGid {
  int index = 0;
  std::string text;
  std::string type;     // "RoCE v2", "IB/RoCE v1"
  std::string network;  // The network interface of the GID, or empty.
};

struct RdmaPort {
  int number = 0;
  std::string state;       // "ACTIVE", "DOWN"
  std::string link_layer;  // "Ethernet", "InfiniBand"
  std::string rate;
  std::vector<RdmaGid> gids;          // Without GIDs that are zero.
  std::vector<std::string> networks;  // The network interfaces of the port.
};

struct RdmaDevice {
  std::string name;
  std::string firmware;
  std::string type;  // "CA" (InfiniBand and RoCE), "RNIC" (iWARP), "unspecified" (EFA)
  std::string node;  // The device file in /dev/infiniband, or empty if there is none.
  bool may_be_opened = false;
  bool is_software = false;  // True for soft-RoCE and soft-iWARP.
  std::vector<RdmaPort> ports;
  int numa_node = -1;  // -1 if the kernel names none.
};

struct NetworkInterface {
  std::string name;
  bool up = false;
  bool loopback = false;
  std::vector<std::string> addresses;  // IP addresses, without IPv6 link-local ones.
  std::vector<std::string> subnets;    // Of the IPv4 addresses, for example "10.0.0.0/24".
};

struct KernelModule {
  // kThere: the module is installed but not loaded. kUnknown: the module is not loaded, and the
  // list of installed modules cannot be read, for example in a container.
  enum class State : uint8_t { kLoaded, kThere, kMissing, kUnknown };

  std::string name;
  State state = State::kMissing;
};

inline constexpr uint64_t kUnlimited = std::numeric_limits<uint64_t>::max();

struct HostFacts {
  std::vector<RdmaDevice> devices;
  std::vector<NetworkInterface> interfaces;
  std::vector<KernelModule> modules;
  bool connection_manager = false;  // True if /dev/infiniband/rdma_cm exists.
  bool connection_manager_may_be_opened = false;
  // True if the kernel has RDMA devices whose files are missing in this process's /dev, as in
  // containers and systemd units with PrivateDevices.
  bool device_files_hidden = false;
  // The sysctl values of net.ipv4.conf.all, which matter if several ports are in one subnet.
  int arp_ignore = 0;
  int arp_announce = 0;
  int rp_filter = 0;
  std::vector<std::string> missing_libraries;
  uint64_t locked_bytes_max = 0;    // RLIMIT_MEMLOCK, or kUnlimited.
  bool ignores_lock_limit = false;  // True if the process has the host's CAP_IPC_LOCK.
  std::string kernel;
  std::vector<int> numa_nodes;  // Those with a core on which this process may run.
};

// Gathers the facts. Tests can use `root` as the root directory of all files.
HostFacts GatherFacts(const std::string& root = "");

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_DOCTOR_FACTS_H_
