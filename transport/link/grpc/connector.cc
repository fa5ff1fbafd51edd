#include "transport/link/grpc/connector.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/erase_if.h"
#include "base/mutex.h"

namespace hawser {
namespace {

// How long the lookup of all addresses may take before IPv4 and IPv6 addresses are looked up
// separately, and how long an attempt may take before the next one starts (RFC 8305, section 8).
constexpr int64_t kResolutionDelayNs = 50 * kMs;
constexpr int64_t kAttemptDelayNs = 250 * kMs;
constexpr int64_t kAttemptDelayNsMin = 10 * kMs;

using Family = Resolver::Family;

// How long the result of a lookup is kept at least.
constexpr int64_t kKeptNsMin = 1000 * kMs;
// How long Avoid has an effect.
constexpr int64_t kAvoidedNs = 60000 * kMs;
// How long Avoid keeps the address of the last connection from standing in for a name server.
constexpr int64_t kLastAddressAvoidedNs = 10000 * kMs;
// Further addresses of a host name are ignored.
constexpr size_t kAddressesKept = 32;

}  // namespace

// Shared with the lookup threads.
struct Resolver::Shared {
  // One call of getaddrinfo.
  struct Lookup {
    int64_t begun_ns = 0;
    int64_t kept_until_ns = 0;  // 0 until Resolve has returned the result for the first time.
    Result result = {};
  };

  Mutex mu;
  std::function<void()> wake ABSL_GUARDED_BY(mu);  // Empty after the Resolver was destroyed.
  std::map<std::pair<std::string, Family>, Lookup> lookups ABSL_GUARDED_BY(mu);
};

Resolver::Resolver(std::function<void()> wake) : shared_(std::make_shared<Shared>()) {
  MutexLock lock(&shared_->mu);
  shared_->wake = std::move(wake);
}

Resolver::~Resolver() {
  MutexLock lock(&shared_->mu);
  shared_->wake = nullptr;
}

Resolver::Result Resolver::Resolve(const std::string& host, Family family, int64_t now_ns) {
  const std::pair<std::string, Family> key(host, family);
  MutexLock lock(&shared_->mu);
  const auto [entry, is_new] = shared_->lookups.try_emplace(key);
  Shared::Lookup& lookup = entry->second;
  if (!is_new) {
    if (!lookup.result.done) return lookup.result;
    if (lookup.kept_until_ns == 0) {
      lookup.kept_until_ns = now_ns + std::max(kKeptNsMin, now_ns - lookup.begun_ns);
    }
    if (now_ns < lookup.kept_until_ns) return lookup.result;
  }
  lookup = {now_ns};
  const auto run = [key, shared = shared_] {
    Result result;
    result.done = true;
    result.addresses =
        LookUpHost(key.first, static_cast<int>(key.second), &result.error, &result.unanswered);
    if (result.addresses.size() > kAddressesKept) result.addresses.resize(kAddressesKept);
    MutexLock end_lock(&shared->mu);
    shared->lookups[key].result = std::move(result);
    if (shared->wake) shared->wake();
  };
  try {
    std::thread(run).detach();
  } catch (const std::system_error& error) {
    lookup.result.done = true;
    lookup.result.error = absl::StrCat("cannot start a thread: ", error.what());
  }
  return lookup.result;
}

void Resolver::Avoid(const std::string& host, const SocketAddress& address, int64_t now_ns) {
  {
    MutexLock lock(&shared_->mu);
    // A host that is an IP address has no others.
    if (shared_->lookups.count({host, Family::kAll}) == 0) return;
  }
  for (auto entry = avoided_ns_.begin(); entry != avoided_ns_.end();) {
    entry = now_ns >= entry->second + kAvoidedNs ? avoided_ns_.erase(entry) : std::next(entry);
  }
  avoided_ns_[{host, HostOf(address.get())}] = now_ns;
}

int64_t Resolver::AvoidedNs(const std::string& host, const SocketAddress& address,
                            int64_t now_ns) const {
  const auto found = avoided_ns_.find({host, HostOf(address.get())});
  const bool recent = found != avoided_ns_.end() && now_ns < found->second + kAvoidedNs;
  return recent ? found->second : 0;
}

std::string Resolver::AcceptedAt(const Address& target) const {
  const auto found = accepted_at_.find(target.ToString());
  return found == accepted_at_.end() ? "" : found->second;
}

bool Resolver::HasMoved(const Address& target, const std::vector<std::string>& ips) const {
  const std::string ip = AcceptedAt(target);
  return !ip.empty() && std::find(ips.begin(), ips.end(), ip) == ips.end();
}

// Connects one socket to one address. Owns the socket until TakeSocket is called.
class Connector::Attempt : public DescriptorEvents {
 public:
  // `repeated_ns` is the current time for a repetition, and kNever for the first attempt.
  Attempt(Poller* poller, const SocketAddress& address, const std::function<void()>& changed,
          int64_t repeated_ns = kNever)
      : poller_(poller),
        changed_(changed),
        address_(address),
        repeated_ns_(repeated_ns),
        ip_(HostOf(address.get())) {
    text_ = address.ToString();
    socket_ = socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool watched = socket_ >= 0 && poller_->Watch(socket_, EPOLLOUT | EPOLLET, this).ok();
    connected_ = watched && connect(socket_, address.get(), sizeof(address.storage)) == 0;
    if (!watched || (!connected_ && errno != EINPROGRESS)) Fail(errno);
  }
  ~Attempt() override { Close(); }

  int OnReady(uint32_t /*events*/) override {
    int error = 0;
    socklen_t bytes = sizeof(error);
    if (getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &bytes) != 0) error = errno;
    if (error == 0) {
      connected_ = true;
    } else {
      Fail(error);
    }
    changed_();
    return 1;
  }

  bool connected() const { return connected_; }
  bool refused() const { return refused_; }
  // Returns why the attempt failed, or an empty string if it did not fail.
  const std::string& error() const { return error_; }
  // Returns the address.
  const std::string& text() const { return text_; }
  const std::string& ip() const { return ip_; }
  const SocketAddress& address() const { return address_; }
  int64_t repeated_ns() const { return repeated_ns_; }
  int TakeSocket() {
    poller_->Forget(socket_, this);
    return std::exchange(socket_, -1);
  }

 private:
  void Fail(int error) {
    refused_ = error == ECONNREFUSED;
    error_ = absl::StrCat("cannot connect to ", text_, ": ", std::strerror(error));
    Close();
  }
  void Close() {
    if (socket_ >= 0) close(TakeSocket());
  }

  Poller* const poller_;
  const std::function<void()>& changed_;
  const SocketAddress address_;
  const int64_t repeated_ns_;
  const std::string ip_;
  int socket_ = -1;
  bool connected_ = false;
  bool refused_ = false;
  std::string text_;
  std::string error_;
};

Connector::Connector(Poller* poller, Resolver* resolver, Address target, int64_t timeout_ns,
                     std::function<void()> changed)
    : poller_(poller),
      resolver_(resolver),
      target_(std::move(target)),
      timeout_ns_(timeout_ns),
      changed_(std::move(changed)),
      is_name_(!IsV6(target_.host)) {
  SocketAddress address;
  // The lookup of a link-local address finds its network interface.
  if (!ToSocketAddress(target_.host, target_.port, &address)) return;
  is_name_ = false;
  resolved_.insert(Family::kAll);
  untried_.push_back(address);
  found_.push_back(HostOf(address.get()));
}

Connector::~Connector() {
  if (connected_ >= 0) close(connected_);
}

void Connector::Resolve(int64_t now_ns) {
  if (resolved_.count(Family::kAll) != 0) return;
  if (resolving_since_ns_ == 0) resolving_since_ns_ = now_ns;
  for (const Family family : {Family::kAll, Family::kIpv6, Family::kIpv4}) {
    if (resolved_.count(family) != 0) continue;
    Resolver::Result result = resolver_->Resolve(target_.host, family, now_ns);
    if (result.done) {
      resolved_.insert(family);
      if (result.addresses.empty() && error_.empty()) {
        error_ = absl::StrCat("cannot resolve ", target_.host, ": ", result.error);
      }
      SocketAddress last;
      if (family == Family::kAll && result.unanswered && FindLastAddress(now_ns, &last)) {
        untried_.push_back(last);
        next_attempt_ns_ = now_ns;
      }
      AddAddresses(std::move(result.addresses), now_ns);
    }
    if (family != Family::kAll) continue;
    if (result.done || now_ns < resolving_since_ns_ + kResolutionDelayNs) return;
  }
}

void Connector::AddAddresses(std::vector<SocketAddress> addresses, int64_t now_ns) {
  for (SocketAddress& address : addresses) {
    const std::string host = HostOf(address.get());
    if (std::find(found_.begin(), found_.end(), host) != found_.end()) continue;
    found_.push_back(host);
    address.set_port(target_.port);
    untried_.push_back(address);
    // Without a running attempt, the new addresses need not wait.
    if (next_attempt_ns_ == kNever || attempts_.empty()) next_attempt_ns_ = now_ns;
  }
  const auto avoided_ns = [&](const SocketAddress& address) {
    return resolver_->AvoidedNs(target_.host, address, now_ns);
  };
  std::stable_sort(untried_.begin(), untried_.end(),
                   [&](const SocketAddress& a, const SocketAddress& b) {
                     return avoided_ns(a) < avoided_ns(b);
                   });
}

bool Connector::TakeNextAddress(SocketAddress* address) {
  if (untried_.empty()) return false;
  auto next = std::find_if(untried_.begin(), untried_.end(), [this](const SocketAddress& other) {
    return other.storage.ss_family != last_family_;
  });
  if (next == untried_.end()) next = untried_.begin();
  *address = *next;
  untried_.erase(next);
  last_family_ = address->storage.ss_family;
  return true;
}

bool Connector::Collect() {
  for (const std::unique_ptr<Attempt>& attempt : attempts_) {
    if (!attempt->connected()) continue;
    connected_ = attempt->TakeSocket();
    attempts_.clear();
    return true;
  }
  std::set<std::string> failed;
  for (const std::unique_ptr<Attempt>& attempt : attempts_) {
    // A repetition can fail for a lack of descriptors while the first attempt still has a chance.
    if (attempt->error().empty() || (attempt->repeated_ns() != kNever && !attempt->refused())) {
      continue;
    }
    failed.insert(attempt->ip());
    error_ = attempt->error();
    if (attempt->refused()) refusing_.insert(attempt->ip());
    // After a failed attempt, the next one starts immediately.
    next_attempt_ns_ = 0;
  }
  EraseIf(&attempts_, [&failed](const std::unique_ptr<Attempt>& attempt) {
    return !attempt->error().empty() || failed.count(attempt->ip()) != 0;
  });
  return false;
}

std::vector<SocketAddress> Connector::AddressesToRepeat(int64_t now_ns) const {
  std::vector<SocketAddress> addresses;
  for (const std::unique_ptr<Attempt>& attempt : attempts_) {
    if (attempt->repeated_ns() == kNever) addresses.push_back(attempt->address());
  }
  const bool slow = resolving_since_ns_ != 0 && now_ns >= resolving_since_ns_ + kResolutionDelayNs;
  SocketAddress last;
  if (slow && addresses.empty() && FindLastAddress(now_ns, &last)) addresses.push_back(last);
  return addresses;
}

bool Connector::FindLastAddress(int64_t now_ns, SocketAddress* address) const {
  if (!found_.empty() || !ToSocketAddress(resolver_->AcceptedAt(target_), target_.port, address)) {
    return false;
  }
  const int64_t avoided_ns = resolver_->AvoidedNs(target_.host, *address, now_ns);
  return avoided_ns == 0 || now_ns >= avoided_ns + kLastAddressAvoidedNs;
}

bool Connector::Repeat(int64_t now_ns, int64_t patience_ns) {
  const auto is_connected = [](const auto& attempt) { return attempt->connected(); };
  if (std::any_of(attempts_.begin(), attempts_.end(), is_connected)) return false;
  EraseIf(&attempts_, [&](const std::unique_ptr<Attempt>& attempt) {
    return attempt->repeated_ns() < now_ns - patience_ns && attempt->error().empty();
  });
  for (const SocketAddress& address : AddressesToRepeat(now_ns)) {
    attempts_.push_back(std::make_unique<Attempt>(poller_, address, changed_, now_ns));
  }
  changed_();
  return true;
}

Connector::State Connector::Advance(int64_t now_ns) {
  if (connected_ >= 0 || Collect()) return State::kConnected;
  Resolve(now_ns);
  SocketAddress address;
  while (now_ns >= next_attempt_ns_ && TakeNextAddress(&address)) {
    attempts_.push_back(std::make_unique<Attempt>(poller_, address, changed_));
    // Attempts to all addresses should have started after three quarters of the timeout.
    const int64_t share_ns =
        timeout_ns_ * 3 / 4 / std::max<int64_t>(static_cast<int64_t>(found_.size()), 1);
    next_attempt_ns_ = now_ns + std::max(std::min(share_ns, kAttemptDelayNs), kAttemptDelayNsMin);
    if (Collect()) return State::kConnected;
  }
  // The addresses of both families are as good as the result of the lookup of all addresses.
  const bool resolving =
      resolved_.count(Family::kAll) == 0 && (resolved_.size() < 2 || found_.empty());
  if (untried_.empty()) {
    const int64_t separately_ns = resolving_since_ns_ + kResolutionDelayNs;
    next_attempt_ns_ = resolving && now_ns < separately_ns ? separately_ns : kNever;
  }
  const bool waits = std::any_of(attempts_.begin(), attempts_.end(), [](const auto& attempt) {
    return attempt->repeated_ns() == kNever;
  });
  return !untried_.empty() || resolving || waits ? State::kConnecting : State::kFailed;
}

bool Connector::AllRefused() const {
  const bool knows_all = resolved_.count(Family::kAll) != 0 && !found_.empty();
  const auto refuses = [this](const std::string& ip) { return refusing_.count(ip) != 0; };
  return knows_all && std::all_of(found_.begin(), found_.end(), refuses) &&
         !(is_name_ && resolver_->HasMoved(target_, found_));
}

std::string Connector::Obstacle() const {
  return attempts_.empty() || resolved_.empty()
             ? absl::StrCat("cannot resolve ", target_.host, ": no response from the name server")
             : absl::StrCat("cannot connect to ", attempts_.back()->text(), ": no response");
}

ConnectedSocket Connector::Take() {
  HAWSER_CHECK(connected_ >= 0);
  ConnectedSocket connected;
  connected.socket = OwnedSocket(std::exchange(connected_, -1));
  socklen_t bytes = sizeof(connected.remote.storage);
  getpeername(connected.socket.get(), reinterpret_cast<sockaddr*>(&connected.remote.storage),
              &bytes);
  return connected;
}

}  // namespace hawser
