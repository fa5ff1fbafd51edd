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

// The name of the device that libhawser_card.so emulates.
constexpr absl::string_view kEmulatedCard = "card0";

constexpr char kListAddresses[] = "; hawserctl doctor lists the addresses for rdma_listen_address";

constexpr int kListenBacklog = 16;
constexpr size_t kListenersMax = 8;

// Returns the option that determines where to listen for RDMA connections.
std::string AddressText(const Options& options) {
  return options.rdma_listen_address.empty() ? options.listen_address_or_default()
                                             : options.rdma_listen_address;
}

absl::Status NoDeviceHas(absl::string_view loopback) {
  return absl::UnavailableError(absl::StrCat(
      loopback, " is a loopback address, which no RDMA device has; set rdma_listen_address"));
}

absl::Status NoIpAddress(absl::string_view text) {
  return absl::InvalidArgumentError(
      absl::StrCat("\"", text, "\" is not an IP address with a port; set rdma_listen_address to ",
                   "one, for example to 10.1.0.1:0"));
}

// Returns the addresses in the option, with hosts as HostOf writes them.
absl::StatusOr<std::vector<Address>> ParsePermitted(const Options& options) {
  std::vector<Address> permitted;
  for (const absl::string_view text : absl::StrSplit(AddressText(options), ',')) {
    absl::StatusOr<Address> address = ParseAddress(text);
    if (!address.ok()) return NoIpAddress(text);
    if (IsLoopback(*address)) {
      // listen_address can have a loopback address in addition to those of networks.
      if (options.rdma_listen_address.empty()) continue;
      return NoDeviceHas(text);
    }
    SocketAddress ip;
    if (!ToSocketAddress(address->host, 0, &ip)) return NoIpAddress(text);
    // The port of listen_address belongs to gRPC.
    const bool own_port = !options.rdma_listen_address.empty();
    permitted.push_back({HostOf(ip.get()), own_port ? address->port : uint16_t{0}});
  }
  if (permitted.empty()) return NoDeviceHas(AddressText(options));
  return permitted;
}

// Returns what to do if the connection manager cannot be opened because of the errno `error`.
const char* ChannelRemedy(int error) {
  switch (error) {
    case ENOENT:
      return "modprobe rdma_ucm, or start the container with --device=/dev/infiniband";
    case EACCES:
      return "chmod 666 /dev/infiniband/rdma_cm";
    case EPERM:
      return "start the container with --device=/dev/infiniband, or set DeviceAllow in the unit";
    case EMFILE:
    case ENFILE:
      return "raise the limit of open files (ulimit -n)";
    default:  // libibverbs has found no device for which it has a driver.
      return "apt-get install ibverbs-providers && modprobe ib_uverbs";
  }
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
  if (!options.tls() && !options.allow_insecure_network && options.listens()) {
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

absl::Status RdmaListeners::OpenChannel() {
  channel_ = verbs_->CreateEventChannel();
  if (channel_ != nullptr) return absl::OkStatus();
  const int error = errno;
  return absl::UnavailableError(absl::StrCat(
      "cannot open the connection manager: ", std::strerror(error), "; ", ChannelRemedy(error)));
}

std::vector<LocalAddress> RdmaListeners::PermittedAddresses() {
  std::vector<LocalAddress> addresses;
  for (const LocalAddress& local : verbs_->LocalAddresses()) {
    const auto permitted = std::find_if(
        permitted_.begin(), permitted_.end(),
        [&local](const Address& p) { return IsWildcard(p.host) || p.host == local.host; });
    if (permitted == permitted_.end()) continue;
    addresses.push_back(local);
    ports_.emplace(local.host, permitted->port);
  }
  return addresses;
}

bool RdmaListeners::IsCurrent(const Listener& listener,
                              const std::vector<LocalAddress>& addresses) {
  const LocalAddress& own = listener.address;
  const auto found = std::find_if(addresses.begin(), addresses.end(),
                                  [&own](const LocalAddress& now) { return now.host == own.host; });
  if (found == addresses.end() || found->interface != own.interface) return false;
  if (!found->obstacle.empty()) return true;
  // A bond keeps its interface when another device becomes active. Binding shows which one it is.
  rdma_cm_id* const probe = verbs_->CreateId(channel_);
  if (probe == nullptr) return true;
  SocketAddress address;
  const bool moved =
      ToSocketAddress(own.host, 0, &address) && verbs_->BindAddr(probe, address.get()) == 0 &&
      (probe->verbs != listener.id->verbs || probe->port_num != listener.id->port_num);
  verbs_->DestroyId(probe);
  return !moved;
}

RdmaListeners::State RdmaListeners::Update(bool has_devices) {
  state_.complete = true;
  if (has_devices && channel_ == nullptr) {
    if (const absl::Status opened = OpenChannel(); !opened.ok()) {
      state_.absence = std::string(opened.message());
      state_.complete = false;
      return state_;
    }
    state_.descriptor = channel_->fd;
  }
  const std::vector<LocalAddress> addresses =
      has_devices ? PermittedAddresses() : std::vector<LocalAddress>();
  state_.absence = has_devices ? absl::StrCat("this host does not have the IP address of ", option_,
                                              kListAddresses)
                               : std::string(kNoRdmaDevice);
  EraseIf(&listeners_, [&](const Listener& listener) {
    if (IsCurrent(listener, addresses)) return false;
    // An address is also missing if there was no descriptor with which to list it.
    state_.complete = false;
    verbs_->DestroyId(listener.id);
    return true;
  });
  bool explained = false;  // True if the reason says more than that an address has no device.
  for (const LocalAddress& local : addresses) {
    const bool listens =
        std::any_of(listeners_.begin(), listeners_.end(),
                    [&local](const Listener& l) { return l.address.host == local.host; });
    if (listens || listeners_.size() == kListenersMax) continue;
    const absl::Status status = Listen(local);
    if (status.ok() || (explained && absl::IsNotFound(status))) continue;
    state_.absence = std::string(status.message());
    explained = !absl::IsNotFound(status);
    if (explained && !absl::IsPermissionDenied(status)) state_.complete = false;
  }
  // Permissions change without a notification. A node that has another device does not wait for it.
  if (explained && listeners_.empty()) state_.complete = false;
  ListAddresses();
  return state_;
}

RdmaProbe RdmaListeners::Probe() {
  if (verbs_->HostStamp() == 0) return absl::UnavailableError(kNoRdmaDevice);
  if (absl::Status opened = OpenChannel(); !opened.ok()) return opened;
  std::vector<ProbedAddress> results;
  for (const LocalAddress& local : PermittedAddresses()) {
    ProbedAddress& result = results.emplace_back();
    result.host = local.host;
    result.status = Listen(local);
    if (!result.status.ok()) continue;
    rdma_cm_id* const id = listeners_.back().id;
    result.device = id->verbs->device->name;
    result.port = id->port_num;
    result.emulated = result.device == kEmulatedCard;
    ibv_port_attr port{};
    if (verbs_->QueryPort(id->verbs, id->port_num, &port) == 0 && port.state != IBV_PORT_ACTIVE) {
      result.status = absl::UnavailableError(absl::StrCat(
          result.device, " port ", result.port, " is not active; rdma link show prints its state"));
    }
    verbs_->DestroyId(id);
    listeners_.pop_back();
  }
  return results;
}

bool RdmaListeners::Uses(const ibv_context* device) const {
  return std::any_of(listeners_.begin(), listeners_.end(),
                     [device](const Listener& listener) { return listener.id->verbs == device; });
}

absl::Status RdmaListeners::Listen(const LocalAddress& local) {
  if (!local.obstacle.empty()) {
    return absl::PermissionDeniedError(
        local.obstacle +
        "; chmod 666 that file, or start the container with --device=/dev/infiniband");
  }
  const std::string& host = local.host;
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
    status = absl::NotFoundError(
        absl::StrCat(host, " is not an address of an RDMA device", kListAddresses));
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
  listeners_.push_back({id, local});
  return absl::OkStatus();
}

bool RdmaListeners::Remove(const rdma_cm_id* id) {
  const auto found = std::find_if(listeners_.begin(), listeners_.end(),
                                  [id](const Listener& listener) { return listener.id == id; });
  if (found == listeners_.end()) return false;
  verbs_->DestroyId(found->id);
  listeners_.erase(found);
  ListAddresses();
  return true;
}

uint32_t RdmaListeners::MtuOf(const Listener& listener) {
  ibv_port_attr port{};
  const int error = verbs_->QueryPort(listener.id->verbs, listener.id->port_num, &port);
  return error == 0 ? MtuBytes(port.active_mtu) : 0;
}

void RdmaListeners::ListAddresses() {
  const std::vector<std::string> before = std::exchange(state_.addresses, {});
  state_.mtus.clear();
  state_.emulated = false;
  for (const Listener& listener : listeners_) {
    const std::string& host = listener.address.host;
    state_.addresses.push_back(Address{host, ports_[host]}.ToString());
    state_.mtus.push_back(MtuOf(listener));
    if (listener.id->verbs->device->name == kEmulatedCard) state_.emulated = true;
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
