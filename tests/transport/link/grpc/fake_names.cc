#include "tests/transport/link/grpc/fake_names.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdlib>
#include <cstring>

#include "transport/link/address.h"

namespace hawser {

void FakeNames::Set(const std::string& host, int family, std::vector<std::string> addresses) {
  const std::lock_guard<std::mutex> lock(mu_);
  addresses_[{host, family}] = std::move(addresses);
  changed_.notify_all();
}

void FakeNames::Delay(const std::string& host, int family) {
  const std::lock_guard<std::mutex> lock(mu_);
  addresses_.erase({host, family});
  delayed_[{host, family}] = true;
}

void FakeNames::CutOffNameServer(const std::string& host) {
  const std::lock_guard<std::mutex> lock(mu_);
  cut_off_.insert(host);
}

bool FakeNames::IsCutOff(const std::string& host) {
  const std::lock_guard<std::mutex> lock(mu_);
  return cut_off_.count(host) != 0;
}

std::vector<std::string> FakeNames::Get(const std::string& host, int family) {
  std::unique_lock<std::mutex> lock(mu_);
  ++lookups_;
  if (addresses_.count({host, family}) != 0) return addresses_[{host, family}];
  std::vector<std::string> all;
  for (const int part : {AF_INET6, AF_INET}) {
    if (family != AF_UNSPEC && family != part) continue;
    const Key key(host, part);
    changed_.wait(lock, [&] { return addresses_.count(key) != 0 || !delayed_[key]; });
    all.insert(all.end(), addresses_[key].begin(), addresses_[key].end());
  }
  return all;
}

int FakeNames::lookups() {
  const std::lock_guard<std::mutex> lock(mu_);
  return lookups_;
}

FakeNames* TheNames() {
  static FakeNames* const names = new FakeNames;
  return names;
}

}  // namespace hawser

// Replaces the function of the C library.
extern "C" int getaddrinfo(const char* node, const char* /*service*/, const addrinfo* hints,
                           addrinfo** result) {
  *result = nullptr;
  hawser::SocketAddress literal;
  const std::vector<std::string> hosts = hawser::ToSocketAddress(node, 0, &literal)
                                             ? std::vector<std::string>{node}
                                             : hawser::TheNames()->Get(node, hints->ai_family);
  for (auto host = hosts.rbegin(); host != hosts.rend(); ++host) {
    auto* const address = new hawser::SocketAddress;
    hawser::ToSocketAddress(*host, 0, address);
    auto* const entry = new addrinfo();
    entry->ai_family = address->storage.ss_family;
    entry->ai_addrlen = entry->ai_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    entry->ai_addr = reinterpret_cast<sockaddr*>(address);
    entry->ai_canonname = strdup(node);
    entry->ai_next = *result;
    *result = entry;
  }
  if (!hosts.empty()) return 0;
  return hawser::TheNames()->IsCutOff(node) ? EAI_AGAIN : EAI_NONAME;
}

extern "C" void freeaddrinfo(addrinfo* list) {
  while (list != nullptr) {
    addrinfo* const next = list->ai_next;
    delete reinterpret_cast<hawser::SocketAddress*>(list->ai_addr);
    std::free(list->ai_canonname);
    delete list;
    list = next;
  }
}
