#ifndef HAWSER_TESTS_TRANSPORT_LINK_GRPC_FAKE_NAMES_H_
#define HAWSER_TESTS_TRANSPORT_LINK_GRPC_FAKE_NAMES_H_

// Replaces getaddrinfo of the C library in a test, which must depend on this library.

#include <condition_variable>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace hawser {

// The table of host names from which getaddrinfo takes its results. IP addresses resolve to
// themselves. Threads: thread-safe.
class FakeNames {
 public:
  // Sets the result of lookups of `host` for AF_INET or AF_INET6. Without addresses, the host does
  // not exist. A lookup for AF_UNSPEC returns first the IPv6 and then the IPv4 addresses, unless
  // Set was called with AF_UNSPEC.
  void Set(const std::string& host, int family, std::vector<std::string> addresses);
  // Makes lookups of `host` wait until Set is called for it.
  void Delay(const std::string& host, int family);
  // Makes lookups of `host` that find no address fail as if no name server had responded.
  void CutOffNameServer(const std::string& host);
  bool IsCutOff(const std::string& host);
  std::vector<std::string> Get(const std::string& host, int family);
  int lookups();

 private:
  using Key = std::pair<std::string, int>;

  std::mutex mu_;
  std::condition_variable changed_;
  std::map<Key, std::vector<std::string>> addresses_;
  std::map<Key, bool> delayed_;
  std::set<std::string> cut_off_;
  int lookups_ = 0;
};

FakeNames* TheNames();

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_GRPC_FAKE_NAMES_H_
