// Makes the host appear to have the card: its libraries, its entry in /sys, and its address.

#include <arpa/inet.h>
#include <dirent.h>
#include <dlfcn.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <new>
#include <utility>

#include "tools/card/card.h"
#include "tools/card/fabric.h"
#include "tools/card/interpose.h"

namespace hawser::card {
namespace {

// The first element of a list of interfaces.
struct Interface {
  ifaddrs entry;
  sockaddr_in address;
};

// Returns true if the process has a card, and `path` is `replaced`.
bool Replaces(const char* path, const char* replaced) {
  return Fabric::Get() != nullptr && path != nullptr && std::strcmp(path, replaced) == 0;
}

}  // namespace

extern "C" {

void* dlopen(const char* file, int flags) noexcept {
  const bool verbs = Replaces(file, "libibverbs.so.1") || Replaces(file, "librdmacm.so.1");
  return HAWSER_NEXT(dlopen)(verbs ? LibraryPath() : file, flags);
}

DIR* opendir(const char* path) {
  if (!Replaces(path, "/sys/class/infiniband")) return HAWSER_NEXT(opendir)(path);
  return HAWSER_NEXT(opendir)(Fabric::Get()->DevicesPath().c_str());
}

// Hides the kernel's connection manager, which this process may not be allowed to open.
int access(const char* path, int mode) noexcept {
  if (!Replaces(path, "/sys/class/misc/rdma_cm")) return HAWSER_NEXT(access)(path, mode);
  errno = ENOENT;
  return -1;
}

int getifaddrs(ifaddrs** list) noexcept {
  const int result = HAWSER_NEXT(getifaddrs)(list);
  if (result != 0 || Fabric::Get() == nullptr) return result;
  auto* const first = new (std::nothrow) Interface{};
  if (first == nullptr) {
    HAWSER_NEXT(freeifaddrs)(*list);
    errno = ENOMEM;
    return -1;
  }
  first->address.sin_family = AF_INET;
  inet_pton(AF_INET, kAddress, &first->address.sin_addr);
  first->entry.ifa_next = *list;
  first->entry.ifa_name = const_cast<char*>(kDeviceName);
  first->entry.ifa_flags = IFF_UP | IFF_RUNNING;
  first->entry.ifa_addr = reinterpret_cast<sockaddr*>(&first->address);
  *list = &first->entry;
  return 0;
}

void freeifaddrs(ifaddrs* list) noexcept {
  if (list != nullptr && list->ifa_name == kDeviceName) {
    delete reinterpret_cast<Interface*>(std::exchange(list, list->ifa_next));
  }
  HAWSER_NEXT(freeifaddrs)(list);
}

}  // extern "C"

}  // namespace hawser::card
