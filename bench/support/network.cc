#include "bench/support/network.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "transport/link/address.h"

namespace hawser::bench {
namespace {

namespace fs = std::filesystem;

absl::Status BringUpLoopback() {
  const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::ErrnoToStatus(errno, "socket");
  ifreq request = {};
  std::strncpy(request.ifr_name, "lo", IFNAMSIZ - 1);
  request.ifr_flags = IFF_UP | IFF_RUNNING;
  const bool up = ioctl(fd, SIOCSIFFLAGS, &request) == 0;
  const int ioctl_errno = errno;
  close(fd);
  return up ? absl::OkStatus()
            : absl::ErrnoToStatus(ioctl_errno, "cannot bring up the loopback device");
}

std::string FirstWord(const fs::path& path) {
  std::ifstream file(path);
  std::string word;
  file >> word;
  return word;
}

// Returns the entries of a directory, or nothing if there is no such directory.
std::vector<fs::path> EntriesOf(const fs::path& directory) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(directory, error)) {
    entries.push_back(entry.path());
  }
  return entries;
}

// Returns the directories in /sys of the RDMA ports that belong to a network device.
std::vector<fs::path> RdmaPorts(const std::string& device) {
  std::vector<fs::path> ports;
  for (const fs::path& rdma : EntriesOf("/sys/class/infiniband")) {
    for (const fs::path& port : EntriesOf(rdma / "ports")) {
      const std::vector<fs::path> devices = EntriesOf(port / "gid_attrs/ndevs");
      if (std::any_of(devices.begin(), devices.end(),
                      [&device](const fs::path& name) { return FirstWord(name) == device; })) {
        ports.push_back(port);
      }
    }
  }
  if (!ports.empty()) return ports;
  // The ports of InfiniBand have no such list. A bond has the ports of the devices below it.
  const fs::path net = fs::path("/sys/class/net") / device;
  for (const fs::path& entry : EntriesOf(net)) {
    const std::string file = entry.filename();
    absl::string_view lower = file;
    if (!absl::ConsumePrefix(&lower, "lower_")) continue;
    const std::vector<fs::path> below = RdmaPorts(std::string(lower));
    ports.insert(ports.end(), below.begin(), below.end());
  }
  if (!ports.empty()) return ports;
  // Network devices count ports from 0.
  int port = 0;
  if (!absl::SimpleAtoi(FirstWord(net / "dev_port"), &port)) return ports;
  for (const fs::path& rdma : EntriesOf(net / "device/infiniband")) {
    ports.push_back(rdma / "ports" / std::to_string(port + 1));
  }
  return ports;
}

absl::StatusOr<SocketAddress> SocketAddressOf(const Address& address) {
  SocketAddress result;
  if (ToSocketAddress(address.host, address.port, &result)) return result;
  return absl::InvalidArgumentError(absl::StrCat(address.host, " is not an IP address"));
}

absl::StatusOr<SocketAddress> ParseSocketAddress(const std::string& text) {
  const absl::StatusOr<Address> address = ParseAddress(text);
  if (!address.ok()) return address.status();
  return SocketAddressOf(*address);
}

absl::Status CloseWithError(int fd, const std::string& what) {
  absl::Status status = absl::ErrnoToStatus(errno, what);
  close(fd);
  return status;
}

// The limit also applies to connect(). 0 removes it.
bool SetSendTimeout(int fd, int seconds) {
  const timeval limit = {seconds, 0};
  return setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0;
}

absl::StatusOr<int> WithoutDelay(int fd) {
  const int on = 1;
  if (setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0) return fd;
  return CloseWithError(fd, "TCP_NODELAY");
}

}  // namespace

std::string HostPort(absl::string_view host, int port) {
  return Address{std::string(host), static_cast<uint16_t>(port)}.ToString();
}

bool IsSameHost(const std::string& first, const std::string& second) {
  std::array<uint8_t, 16> first_bytes{};
  std::array<uint8_t, 16> second_bytes{};
  return ParseIp(first, &first_bytes) && ParseIp(second, &second_bytes) &&
         first_bytes == second_bytes;
}

absl::StatusOr<int> ConnectTcp(const std::string& address, const std::string& own_host,
                               int timeout_s) {
  const absl::StatusOr<SocketAddress> parsed = ParseSocketAddress(address);
  if (!parsed.ok()) return parsed.status();
  absl::StatusOr<SocketAddress> source = SocketAddress();
  if (!own_host.empty()) source = SocketAddressOf({own_host, 0});
  if (!source.ok()) return source.status();
  const int fd = socket(parsed->get()->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::ErrnoToStatus(errno, "socket");
  if (source->is_ip() && bind(fd, source->get(), sizeof(source->storage)) != 0) {
    return CloseWithError(fd, "cannot connect from " + own_host);
  }
  if (!SetSendTimeout(fd, timeout_s) || connect(fd, parsed->get(), sizeof(parsed->storage)) != 0 ||
      !SetSendTimeout(fd, 0)) {
    if (errno == EINPROGRESS) errno = ETIMEDOUT;
    return CloseWithError(fd, "cannot connect to " + address);
  }
  return WithoutDelay(fd);
}

absl::StatusOr<int> AcceptTcp(int listener) {
  const int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
  if (fd < 0) return absl::ErrnoToStatus(errno, "accept");
  return WithoutDelay(fd);
}

absl::StatusOr<int> AcceptTcpFrom(int listener, const std::string& host) {
  SocketAddress caller;
  socklen_t size = sizeof(caller.storage);
  const int fd =
      accept4(listener, reinterpret_cast<sockaddr*>(&caller.storage), &size, SOCK_CLOEXEC);
  if (fd < 0) return absl::ErrnoToStatus(errno, "accept");
  const std::string caller_host = HostOf(caller.get());
  if (IsSameHost(caller_host, host)) return WithoutDelay(fd);
  close(fd);
  return absl::PermissionDeniedError(
      absl::StrCat("refused a connection from ", caller_host, "; only ", host, " may connect"));
}

absl::StatusOr<int> ListenTcp(const std::string& address) {
  const absl::StatusOr<SocketAddress> parsed = ParseSocketAddress(address);
  if (!parsed.ok()) return parsed.status();
  const int fd = socket(parsed->get()->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::ErrnoToStatus(errno, "socket");
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (bind(fd, parsed->get(), sizeof(parsed->storage)) != 0 || listen(fd, SOMAXCONN) != 0) {
    return CloseWithError(fd, "cannot listen on " + address);
  }
  return fd;
}

absl::StatusOr<int> PortOf(int fd) {
  SocketAddress address;
  socklen_t size = sizeof(address.storage);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&address.storage), &size) != 0) {
    return absl::ErrnoToStatus(errno, "getsockname");
  }
  return hawser::PortOf(address.get());
}

absl::StatusOr<std::string> OwnHostOf(int fd) {
  SocketAddress address;
  socklen_t size = sizeof(address.storage);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&address.storage), &size) != 0) {
    return absl::ErrnoToStatus(errno, "getsockname");
  }
  return address.is_ip() ? HostOf(address.get()) : "";
}

absl::Status UsePrivateLoopback() {
  const int host_namespace = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
  if (host_namespace < 0) return absl::ErrnoToStatus(errno, "/proc/self/ns/net");
  absl::Status status;
  if (unshare(CLONE_NEWNET) != 0) {
    status = absl::ErrnoToStatus(errno, "cannot create a network namespace");
  } else if (status = BringUpLoopback(); !status.ok() && setns(host_namespace, CLONE_NEWNET) != 0) {
    status = absl::ErrnoToStatus(errno, "cannot return to the original network namespace");
  }
  close(host_namespace);
  return status;
}

absl::StatusOr<std::string> DeviceOf(const std::string& host) {
  const absl::StatusOr<SocketAddress> wanted = SocketAddressOf({host, 0});
  if (!wanted.ok()) return wanted.status();
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return absl::ErrnoToStatus(errno, "getifaddrs");
  std::string device;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != wanted->get()->sa_family) continue;
    const bool v4 = one->ifa_addr->sa_family == AF_INET;
    // Compares the IP addresses, which follow the port and, for IPv6, the flow label.
    const size_t offset = v4 ? offsetof(sockaddr_in, sin_addr) : offsetof(sockaddr_in6, sin6_addr);
    if (std::memcmp(reinterpret_cast<const char*>(one->ifa_addr) + offset,
                    reinterpret_cast<const char*>(wanted->get()) + offset, v4 ? 4 : 16) == 0) {
      // An address can have a label, such as "ib0:1".
      device.assign(one->ifa_name, std::strcspn(one->ifa_name, ":"));
    }
  }
  freeifaddrs(all);
  if (!device.empty()) return device;
  return absl::NotFoundError(absl::StrCat("no network device of this machine has address ", host));
}

bool HasEmulatedCard() { return DeviceOf(kEmulatedCardHost).value_or("") == "card0"; }

absl::StatusOr<uint64_t> TrafficBytes(const std::string& device) {
  // Each line has the name of a device, 8 counters of received packets, and 8 of sent ones.
  std::ifstream devices("/proc/net/dev");
  std::string line;
  while (std::getline(devices, line)) {
    absl::string_view rest = absl::StripLeadingAsciiWhitespace(line);
    if (absl::ConsumePrefix(&rest, device + ":")) break;
    line.clear();
  }
  const std::vector<std::string> fields =
      absl::StrSplit(line, absl::ByAnyChar(" :"), absl::SkipEmpty());
  uint64_t received;
  uint64_t sent;
  if (fields.size() < 10 || !absl::SimpleAtoi(fields[1], &received) ||
      !absl::SimpleAtoi(fields[9], &sent)) {
    return absl::UnavailableError(absl::StrCat("no byte counts for device ", device));
  }
  if (device == "lo") return received;
  uint64_t bytes = received + sent;
  // The search reads up to 1,024 files for each port, which would count as another program's load.
  static auto* const known = new std::map<std::string, std::vector<fs::path>>;
  if (known->count(device) == 0) known->emplace(device, RdmaPorts(device));
  for (const fs::path& port : known->at(device)) {
    for (const char* counter : {"counters/port_rcv_data", "counters/port_xmit_data"}) {
      // RDMA hardware counts its traffic in units of 4 bytes, and separately from the traffic of
      // the network device. Software drivers have no such counters.
      uint64_t words;
      if (absl::SimpleAtoi(FirstWord(port / counter), &words)) bytes += 4 * words;
    }
  }
  return bytes;
}

}  // namespace hawser::bench
