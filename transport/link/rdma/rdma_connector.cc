#include "transport/link/rdma/rdma_connector.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/erase_if.h"
#include "base/log.h"
#include "transport/link/rdma/ticket_book.h"

namespace hawser {
namespace {

// The connection manager's timeout for resolving addresses and routes.
constexpr int kResolveMs = 1000;
// 7 means unlimited retries when the receiver is not ready (RNR). Credit prevents this case, and
// the receiver's RNR timer is short.
constexpr uint8_t kRnrRetries = 7;
// How many events TakeEvents returns. Peers can send connect requests faster than the provider
// handles them.
constexpr size_t kEventsMax = 64;

}  // namespace

RdmaConnector::RdmaConnector(const Options& options, Verbs* verbs)
    : options_(options),
      verbs_(verbs),
      budget_(options, verbs),
      host_memory_(verbs, &budget_),
      listeners_(options, verbs) {}

std::vector<RdmaConnector::Event> RdmaConnector::TakeEvents() {
  std::vector<Event> events;
  rdma_cm_event* raw;
  while (events.size() < kEventsMax && verbs_->GetCmEvent(listeners_.channel(), &raw) == 0) {
    rdma_cm_id* const id = raw->id;
    Event event;
    event.type = raw->event;
    event.status = raw->status;
    const rdma_conn_param& conn = raw->param.conn;
    if (conn.private_data != nullptr) {
      event.data.assign(static_cast<const char*>(conn.private_data), conn.private_data_len);
    }
    // An id cannot be destroyed before its events are acknowledged.
    verbs_->AckCmEvent(raw);
    if (Handle(id, &event)) events.push_back(std::move(event));
  }
  CloseRemovedDevices();
  return events;
}

bool RdmaConnector::Handle(rdma_cm_id* id, Event* event) {
  if (event->type == RDMA_CM_EVENT_CONNECT_REQUEST) {
    event->request = id;
    event->source = HostOf(&id->route.addr.dst_addr);
    requests_.push_back(id);
    return true;
  }
  event->endpoint = static_cast<RdmaEndpoint*>(id->context);
  if (event->type == RDMA_CM_EVENT_DEVICE_REMOVAL) {
    OnDeviceRemoved(id);
    return true;
  }
  if (event->endpoint == nullptr) {
    return event->type == RDMA_CM_EVENT_ADDR_CHANGE && listeners_.Remove(id);
  }
  absl::Status status;
  if (event->type == RDMA_CM_EVENT_ADDR_RESOLVED) {
    status = ResolveRoute(event->endpoint);
  } else if (event->type == RDMA_CM_EVENT_ROUTE_RESOLVED) {
    status = Connect(event->endpoint);
  } else {
    if (event->type == RDMA_CM_EVENT_ESTABLISHED) event->endpoint->OnAccepted();
    return true;
  }
  event->failure = std::string(status.message());
  return !status.ok();
}

void RdmaConnector::OnDeviceRemoved(const rdma_cm_id* id) {
  ibv_context* const device = id->verbs;
  listeners_.Remove(id);
  // Each id of the device has an event of its own.
  if (std::count(removed_.begin(), removed_.end(), device) > 0) return;
  removed_.push_back(device);
  Log(LogLevel::kWarning, "rdma: a device was removed");
}

absl::Status RdmaConnector::Dial(RdmaEndpoint* endpoint, const Destination& destination) {
  endpoints_[endpoint].destination = destination;
  return ResolveAddress(endpoint);
}

absl::Status RdmaConnector::ResolveAddress(RdmaEndpoint* endpoint) {
  rdma_cm_id* const id = verbs_->CreateId(listeners_.channel());
  if (id == nullptr) return VerbsError("create a connection id", errno);
  endpoint->Adopt(id);
  const Destination& to = endpoints_[endpoint].destination;
  const int error = verbs_->ResolveAddr(id, to.source.get(), to.target.get(), kResolveMs);
  return error == 0 ? absl::OkStatus() : VerbsError("resolve the address", error);
}

void RdmaConnector::SetOptions(rdma_cm_id* id) {
  // Kernels before 5.1 do not have this option. They notice a dead host only after 17 s, but PINGs
  // move the traffic to another link long before that.
  verbs_->SetOption(id, RDMA_OPTION_ID_ACK_TIMEOUT,
                    static_cast<uint8_t>(options_.tuning.rdma_ack_timeout_exponent));
  const auto traffic_class = static_cast<uint8_t>(options_.rdma_traffic_class);
  if (traffic_class == 0) return;
  if (const int error = verbs_->SetOption(id, RDMA_OPTION_ID_TOS, traffic_class); error != 0) {
    Log(LogLevel::kWarning, absl::StrCat("rdma: a link does not use rdma_traffic_class: ",
                                         VerbsError("rdma_set_option", error).message()));
  }
}

absl::Status RdmaConnector::ResolveRoute(RdmaEndpoint* endpoint) {
  rdma_cm_id* const id = endpoint->id();
  SetOptions(id);
  if (const std::optional<ibv_sa_path_rec>& route = endpoints_[endpoint].route) {
    const int error = verbs_->SetRoute(id, *route);
    return error == 0 ? absl::OkStatus() : VerbsError("use the smaller MTU of the peer", error);
  }
  const int error = verbs_->ResolveRoute(id, kResolveMs);
  return error == 0 ? absl::OkStatus() : VerbsError("resolve the route", error);
}

rdma_conn_param RdmaConnector::Parameters(const std::string& data) const {
  rdma_conn_param parameters{};
  parameters.private_data = data.data();
  parameters.private_data_len = static_cast<uint8_t>(data.size());
  parameters.retry_count = static_cast<uint8_t>(options_.tuning.rdma_retries);
  parameters.rnr_retry_count = kRnrRetries;
  return parameters;
}

bool RdmaConnector::LowerMtu(const rdma_cm_id* id, Connection* connection) const {
  // With RoCE, both ends use the MTU of the interface that connects. iWARP has no such route.
  const uint32_t mtu = connection->destination.mtu;
  if (connection->route.has_value() || id->route.num_paths == 0 || mtu == 0) return false;
  ibv_sa_path_rec route = *id->route.path_rec;
  while (route.mtu > IBV_MTU_256 && MtuBytes(route.mtu) > mtu) --route.mtu;
  if (route.mtu == id->route.path_rec->mtu) return false;
  connection->route = route;
  return true;
}

absl::Status RdmaConnector::Open(RdmaEndpoint* endpoint, RdmaDevice* device) {
  absl::Status status = endpoint->Open(device, budget_.SlotsOfNextLink());
  const uint32_t slots = endpoint->options().receive_slots;
  if (status.ok() && slots < options_.rdma_receive_slots) {
    Log(LogLevel::kWarning,
        absl::StrCat("rdma: ", SmallerLinkText(slots, options_.rdma_receive_slots)));
  }
  return status;
}

void RdmaConnector::CountLinks() {
  size_t links = 0;
  for (const auto& [endpoint, connection] : endpoints_) links += endpoint->qp() != nullptr ? 1 : 0;
  budget_.set_links(links);
}

absl::Status RdmaConnector::Connect(RdmaEndpoint* endpoint) {
  Connection& connection = endpoints_[endpoint];
  if (LowerMtu(endpoint->id(), &connection)) {
    // The route of an id cannot be changed, so the steps are repeated with another id.
    rdma_cm_id* const first = endpoint->Abandon();
    absl::Status status = ResolveAddress(endpoint);
    verbs_->DestroyId(first);
    return status;
  }
  const absl::StatusOr<RdmaDevice*> device = DeviceOf(endpoint->id());
  if (!device.ok()) return device.status();
  if (absl::Status status = Open(endpoint, *device); !status.ok()) return status;
  CountLinks();
  rdma_conn_param parameters = Parameters(connection.destination.private_data);
  const int error = verbs_->Connect(endpoint->id(), &parameters);
  return error == 0 ? absl::OkStatus() : VerbsError("connect", error);
}

absl::Status RdmaConnector::Accept(RdmaEndpoint* endpoint, rdma_cm_id* request,
                                   const std::string& response) {
  const absl::StatusOr<RdmaDevice*> device = DeviceOf(request);
  absl::Status status = device.status();
  if (status.ok()) {
    SetOptions(request);
    endpoint->Adopt(request);
    status = Open(endpoint, *device);
    rdma_conn_param parameters = Parameters(response);
    const int error = status.ok() ? verbs_->Accept(request, &parameters) : 0;
    if (error != 0) status = VerbsError("accept", error);
    if (!status.ok()) endpoint->Abandon();
  }
  if (!status.ok()) {
    Reject(request, CloseReason::kResourceExhausted);
    return status;
  }
  requests_.erase(std::find(requests_.begin(), requests_.end(), request));
  endpoints_.emplace(endpoint, Connection());
  CountLinks();
  endpoint->OnAccepted();
  return status;
}

void RdmaConnector::Reject(rdma_cm_id* request, CloseReason reason) {
  requests_.erase(std::find(requests_.begin(), requests_.end(), request));
  const std::string data = EncodeReject(reason);
  verbs_->Reject(request, data.data(), static_cast<uint8_t>(data.size()));
  verbs_->DestroyId(request);
  CloseRemovedDevices();
}

void RdmaConnector::Close(RdmaEndpoint* endpoint) {
  endpoint->Close();
  endpoints_.erase(endpoint);
  CountLinks();
  CloseRemovedDevices();
}

absl::StatusOr<RdmaDevice*> RdmaConnector::DeviceOf(const rdma_cm_id* id) {
  for (const auto& device : devices_) {
    if (device->context() == id->verbs) return device.get();
  }
  absl::StatusOr<std::unique_ptr<RdmaDevice>> device = RdmaDevice::Open(verbs_, id);
  if (!device.ok()) return device.status();
  devices_.push_back(*std::move(device));
  host_memory_.AddDevice(devices_.back().get());
  return devices_.back().get();
}

bool RdmaConnector::InUse(const ibv_context* device) const {
  return listeners_.Uses(device) ||
         std::any_of(requests_.begin(), requests_.end(),
                     [device](const rdma_cm_id* id) { return id->verbs == device; }) ||
         std::any_of(endpoints_.begin(), endpoints_.end(), [device](const auto& entry) {
           return entry.first->id() != nullptr && entry.first->id()->verbs == device;
         });
}

void RdmaConnector::CloseRemovedDevices() {
  const bool in_use = std::any_of(removed_.begin(), removed_.end(),
                                  [this](const ibv_context* device) { return InUse(device); });
  if (removed_.empty() || in_use) return;
  EraseIf(&devices_, [this](const std::unique_ptr<RdmaDevice>& device) {
    const bool removed = std::count(removed_.begin(), removed_.end(), device->context()) > 0;
    if (removed) host_memory_.RemoveDevice(device.get());
    return removed;
  });
  removed_.clear();
  verbs_->ForgetRemovedDevices();
}

void RdmaConnector::CloseAll() {
  for (const auto& [endpoint, connection] : endpoints_) endpoint->Close();
  endpoints_.clear();
  for (rdma_cm_id* const request : requests_) verbs_->DestroyId(request);
  requests_.clear();
  for (const auto& device : devices_) host_memory_.RemoveDevice(device.get());
  devices_.clear();
  listeners_.Close();
}

}  // namespace hawser
