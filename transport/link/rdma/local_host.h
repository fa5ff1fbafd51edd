#ifndef HAWSER_TRANSPORT_LINK_RDMA_LOCAL_HOST_H_
#define HAWSER_TRANSPORT_LINK_RDMA_LOCAL_HOST_H_

// Asks the kernel what RDMA links need to know about this host and this process. All functions can
// block. `root` precedes the paths in /dev, /proc and /sys, and is empty except in tests.

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

namespace hawser {

// An IP address of this host.
struct LocalAddress {
  std::string host;
  uint32_t interface = 0;  // The index of the interface. Changes if the interface is made again.
  std::string obstacle;    // Why this process cannot use the RDMA device of the address, or empty.
};

// Returns the IP addresses of this host, without loopback and link-local IPv6 addresses.
std::vector<LocalAddress> ListLocalAddresses();

// Returns the names of the network interfaces whose RDMA device this process cannot open, each with
// the reason. libibverbs waits 5 s for such a device, and then reports that it does not exist.
std::map<std::string, std::string> InterfacesWithClosedDevice(const std::string& root = "");

inline constexpr uint64_t kNoLockLimit = std::numeric_limits<uint64_t>::max();

// Returns how many more bytes this process may register if its RLIMIT_MEMLOCK is `limit`. Returns
// kNoLockLimit if `limit` is kNoLockLimit, or does not apply to this process.
uint64_t LockableBytesWithin(uint64_t limit, const std::string& root = "");

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_LOCAL_HOST_H_
