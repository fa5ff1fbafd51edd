#include "transport/link/rdma/rdma_listeners.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/erase_if.h"
#include "base/log.h"
#include "transport/link/rdma/rdma_device.h"

namespace hawser {
namespace {

constexpr int kListenBacklog = 16;
constexpr size_t kListenersMax = 8;

// Returns the option that determines where to listen for RDMA connections.
const std::string& AddressText(const Options& options) {
  return options.rdma_listen_address.empty() ? options.listen_address : options.rdma_listen_address;
}

absl::Status NoDeviceHas(absl::string_view loopback) {
  return absl::UnavailableError(absl::StrCat(
      loopback, " is a loopback address, which no RDMA device has; set rdma_listen_address"));
}

// Returns the addresses in the option, with hosts as HostOf writes them.
absl::StatusOr<std::vector<Address>> ParsePermitted(const Options& options) {
  std::vector<Address> permitted;
  for (const absl::string_view text : absl::StrSplit(AddressText(options), ',')) {
    absl::StatusOr<Address> address = ParseAddress(text);
    if (!address.ok()) return address.status();
    if (IsLoopback(*address)) {
      // listen_address can have a loopback address in addition to those of networks.
      if (options.rdma_listen_address.empty()) continue;
      return NoDeviceHas(text);
    }
    SocketAddress ip;
    if (!ToSocketAddress(address->host, 0, &ip)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", address->host, "\" is not an IP address; set rdma_listen_address to one"));
    }
    // The port of listen_address belongs to gRPC.
    const bool own_port = !options.rdma_listen_address.empty();
    permitted.push_back({HostOf(ip.get()), own_port ? address->port : uint16_t{0}});
  }
  if (permitted.empty()) return NoDeviceHas(AddressText(options));
  return permitted;
}

bool Contains(const std::vector<std::string>& list, const std::string& text) {
  return std::find(list.begin(), list.end(), text) != list.end();
}

}  // namespace

void RdmaListeners::Close() {
  for (const Listener& listener : listeners_) verbs_->DestroyId(listener.id);
  listeners_.clear();
  if (channel_ != nullptr) verbs_->DestroyEventChannel(std::exchange(channel_, nullptr));
}

absl::Status RdmaListeners::CheckOptions(const Options& options) {
  if (absl::Status status = ParsePermitted(options).status(); !status.ok()) return status;
  if (!options.tls() && !options.allow_insecure_network) {
    return absl::UnavailableError(
        "traffic would be sent in plain text; use TLS, or set allow_insecure_network");
  }
  return absl::OkStatus();
}

RdmaListeners::RdmaListeners(const Options& options, Verbs* verbs)
    : option_(AddressText(options)),
      permitted_(ParsePermitted(options).value_or(std::vector<Address>())),
      traffic_class_(static_cast<uint8_t>(options.rdma_traffic_class)),
      verbs_(verbs) {}

std::vector<std::string> RdmaListeners::PermittedHosts() {
  std::vector<std::string> hosts;
  for (const std::string& host : verbs_->LocalAddresses()) {
    const auto permitted =
        std::find_if(permitted_.begin(), permitted_.end(),
                     [&host](const Address& p) { return IsWildcard(p.host) || p.host == host; });
    if (permitted == permitted_.end()) continue;
    hosts.push_back(host);
    ports_.emplace(host, permitted->port);
  }
  return hosts;
}

RdmaListeners::State RdmaListeners::Update(bool has_devices) {
  state_.complete = true;
  if (has_devices && channel_ == nullptr) {
    channel_ = verbs_->CreateEventChannel();
    if (channel_ == nullptr) {
      state_.absence = absl::StrCat("cannot open the connection manager: ", std::strerror(errno),
                                    "; hawserctl doctor names the remedy");
      state_.complete = false;
      return state_;
    }
    state_.descriptor = channel_->fd;
  }
  const std::vector<std::string> hosts =
      has_devices ? PermittedHosts() : std::vector<std::string>();
  state_.absence = has_devices ? absl::StrCat("this host does not have the IP address of ", option_)
                               : std::string(kNoRdmaDevice);
  EraseIf(&listeners_, [&](const Listener& listener) {
    if (Contains(hosts, listener.host)) return false;
    verbs_->DestroyId(listener.id);
    return true;
  });
  for (const std::string& host : hosts) {
    const bool listens = std::any_of(listeners_.begin(), listeners_.end(),
                                     [&host](const Listener& l) { return l.host == host; });
    if (listens || listeners_.size() == kListenersMax) continue;
    const absl::Status status = Listen(host);
    if (status.ok()) continue;
    state_.absence = std::string(status.message());
    state_.complete = state_.complete && absl::IsNotFound(status);
  }
  ListAddresses();
  return state_;
}

bool RdmaListeners::Uses(const ibv_context* device) const {
  return std::any_of(listeners_.begin(), listeners_.end(),
                     [device](const Listener& listener) { return listener.id->verbs == device; });
}

absl::Status RdmaListeners::Listen(const std::string& host) {
  uint16_t& port = ports_[host];
  SocketAddress address;
  if (!ToSocketAddress(host, port, &address)) {
    return absl::InternalError(absl::StrCat("\"", host, "\" is not an IP address"));
  }
  rdma_cm_id* const id = verbs_->CreateId(channel_);
  if (id == nullptr) return VerbsError("create a connection id", errno);
  if (traffic_class_ != 0) verbs_->SetOption(id, RDMA_OPTION_ID_TOS, traffic_class_);
  absl::Status status;
  const int error = verbs_->BindAddr(id, address.get());
  if (error == ENODEV || (error == 0 && id->verbs == nullptr)) {
    status = absl::NotFoundError(absl::StrCat(host, " is not an address of an RDMA device"));
  } else if (error != 0) {
    status = VerbsError(absl::StrCat("bind ", host), error);
  } else if (const int failure = verbs_->Listen(id, kListenBacklog); failure != 0) {
    status = VerbsError(absl::StrCat("listen on ", host), failure);
  }
  if (!status.ok()) {
    verbs_->DestroyId(id);
    return status;
  }
  port = PortOf(&id->route.addr.src_addr);
  listeners_.push_back({id, host});
  return absl::OkStatus();
}

void RdmaListeners::Remove(const rdma_cm_id* id) {
  const auto found = std::find_if(listeners_.begin(), listeners_.end(),
                                  [id](const Listener& listener) { return listener.id == id; });
  if (found == listeners_.end()) return;
  verbs_->DestroyId(found->id);
  listeners_.erase(found);
  ListAddresses();
}

void RdmaListeners::ListAddresses() {
  const std::vector<std::string> before = std::exchange(state_.addresses, {});
  for (const Listener& listener : listeners_) {
    state_.addresses.push_back(Address{listener.host, ports_[listener.host]}.ToString());
  }
  for (const std::string& address : state_.addresses) {
    if (!Contains(before, address)) {
      Log(LogLevel::kInfo, absl::StrCat("rdma: accepts connections at ", address));
    }
  }
  for (const std::string& address : before) {
    if (!Contains(state_.addresses, address)) {
      Log(LogLevel::kWarning, absl::StrCat("rdma: no longer accepts connections at ", address));
    }
  }
}

}  // namespace hawser
