// Simulates the connection manager: ids, addresses, connect requests, disconnects.

#include <arpa/inet.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "tests/transport/link/rdma/fake_nic_parts.h"

namespace hawser {
namespace {

// InfiniBand's codes for a rejection by the application and for a port without a listener.
constexpr int kRejectedByConsumer = 28;
constexpr int kRejectedNoListener = 8;
// The maximum sizes of private data. Except on iWARP, private data is always padded to them.
constexpr size_t kConnectBytes = 56;
constexpr size_t kAcceptBytes = 196;
constexpr size_t kRejectBytes = 148;

std::string TextOf(const sockaddr* address) {
  char text[INET_ADDRSTRLEN] = "";
  inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, text, sizeof(text));
  return text;
}

uint16_t PortIn(const sockaddr* address) {
  return ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
}

void Store(const std::string& address, uint16_t port, sockaddr_in* out) {
  out->sin_family = AF_INET;
  out->sin_port = htons(port);
  inet_pton(AF_INET, address.c_str(), &out->sin_addr);
}

std::string Padded(const CardProfile& card, const void* data, size_t bytes, size_t padded) {
  std::string text(static_cast<const char*>(data), bytes);
  if (!card.iwarp) text.resize(padded);
  return text;
}

// Returns the status of the event after a rejection for the reason `code` of InfiniBand.
int RejectStatus(const CardProfile& card, int code) { return card.iwarp ? -ECONNREFUSED : code; }

// An event with its private data.
struct FakeCmEvent {
  rdma_cm_event event{};  // Must be first, because users have a pointer to it.
  std::string data;
};

}  // namespace

void FakeCmId::Notify(rdma_cm_event_type type, int status, const std::string& data,
                      FakeCmId* listener) {
  auto* fake = new FakeCmEvent();
  fake->data = data;
  fake->event.id = &id;
  fake->event.listen_id = listener == nullptr ? nullptr : &listener->id;
  fake->event.event = type;
  fake->event.status = status;
  fake->event.param.conn.private_data = fake->data.empty() ? nullptr : fake->data.data();
  fake->event.param.conn.private_data_len = static_cast<uint8_t>(fake->data.size());
  channel->events.push_back(&fake->event);
}

void FakeCmId::TellLater(int64_t delay_ns, rdma_cm_event_type type, int status,
                         const std::string& data) {
  nic->fabric_->At(nic->fabric_->now_ns() + delay_ns,
                   [this, here = std::weak_ptr<bool>(alive), type, status, data] {
                     if (!here.expired()) Notify(type, status, data);
                   });
}

void FakeCmId::HangUp() {
  FakeCmId* peer = std::exchange(other, nullptr);
  if (peer == nullptr) return;
  peer->other = nullptr;
  if (peer->nic->fabric_->IsCut(local_address, remote_address)) return;
  FakeFabric* fabric = nic->fabric_;
  fabric->At(fabric->now_ns() + fabric->options.latency_ns,
             [peer, there = std::weak_ptr<bool>(peer->alive)] {
               if (there.expired()) return;
               const bool was_connected = std::exchange(peer->connected, false);
               peer->Notify(
                   was_connected ? RDMA_CM_EVENT_DISCONNECTED : RDMA_CM_EVENT_REJECTED,
                   was_connected ? 0 : RejectStatus(peer->nic->card(), kRejectedNoListener));
               if (peer->nic->card().iwarp && peer->qp != nullptr) {
                 peer->qp->Fail(IBV_WC_WR_FLUSH_ERR);
               }
             });
}

rdma_event_channel* FakeNic::CreateEventChannel() {
  if (SlowCallFails()) return nullptr;
  ++counters_.event_channels;
  auto* fake = new FakeEventChannel();
  fake->channel.fd = NextFakeDescriptor();
  event_channels_.push_back(fake);
  return &fake->channel;
}

void FakeNic::DestroyEventChannel(rdma_event_channel* channel) {
  TakeTime();
  // The kernel destroys the ids of connect requests that were not fetched.
  while (!FakeOf(channel)->events.empty()) DestroyId(FakeOf(channel)->events.front()->id);
  HAWSER_CHECK(FakeOf(channel)->ids == 0);
  --counters_.event_channels;
  event_channels_.erase(std::find(event_channels_.begin(), event_channels_.end(), FakeOf(channel)));
  delete FakeOf(channel);
}

rdma_cm_id* FakeNic::CreateId(rdma_event_channel* channel) {
  if (SlowCallFails()) return nullptr;
  auto* fake = new FakeCmId();
  fake->nic = this;
  fake->channel = FakeOf(channel);
  fake->id.channel = channel;
  ++fake->channel->ids;
  ++counters_.ids;
  ids_.push_back(fake);
  return &fake->id;
}

void FakeNic::DestroyId(rdma_cm_id* id) {
  TakeTime();
  FakeCmId* fake = FakeOf(id);
  // With a real device, the queue pair would continue to use freed memory.
  HAWSER_CHECK(fake->qp == nullptr);
  fake->HangUp();
  auto& events = fake->channel->events;
  for (auto event = events.begin(); event != events.end();) {
    if ((*event)->id != id) {
      ++event;
      continue;
    }
    delete reinterpret_cast<FakeCmEvent*>(*event);
    event = events.erase(event);
  }
  --fake->channel->ids;
  --counters_.ids;
  ids_.erase(std::remove(ids_.begin(), ids_.end(), fake), ids_.end());
  // librdmacm closes the context of a removed device with the last id that is bound to it.
  const Device* const device = DeviceOf(id->verbs);
  const bool last = std::none_of(ids_.begin(), ids_.end(), [id](const FakeCmId* other) {
    return other->id.verbs == id->verbs;
  });
  HAWSER_CHECK(device == nullptr || !device->removed || !last || device->pds == 0);
  delete fake;
}

int FakeNic::BindAddr(rdma_cm_id* id, const sockaddr* address) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* fake = FakeOf(id);
  if (address->sa_family != AF_INET) return EADDRNOTAVAIL;
  const std::string text = TextOf(address);
  const bool any = text == "0.0.0.0" || text == "127.0.0.1";
  if (!any && (!Owns(text) || !card().has_connection_manager)) return ENODEV;
  fake->local_address = text;
  fake->port = PortIn(address) != 0 ? PortIn(address) : fabric_->next_port_++;
  for (const FakeCmId* other : ids_) {
    if (other != fake && other->listening && other->port == fake->port &&
        other->local_address == fake->local_address) {
      return EADDRINUSE;
    }
  }
  Store(text, fake->port, &id->route.addr.src_sin);
  // Binding also succeeds for addresses that belong to no device, but `verbs` is then nullptr.
  id->verbs = any ? nullptr : &FindDevice(text)->context;
  if (!any) fake->interface = FindDevice(text)->interface;
  fake->bound = true;
  return 0;
}

int FakeNic::Listen(rdma_cm_id* id, int backlog) {
  if (SlowCallFails()) return ENOMEM;
  FakeOf(id)->listening = true;
  return 0;
}

int FakeNic::ResolveAddr(rdma_cm_id* id, const sockaddr* source, const sockaddr* target,
                         int timeout_ms) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* fake = FakeOf(id);
  fake->local_address = source == nullptr ? Addresses()[0] : TextOf(source);
  Device* const device = FindDevice(fake->local_address);
  if (device == nullptr) return ENODEV;
  fake->remote_address = TextOf(target);
  fake->port = fabric_->next_port_++;
  Store(fake->local_address, fake->port, &id->route.addr.src_sin);
  Store(fake->remote_address, PortIn(target), &id->route.addr.dst_sin);
  if (fabric_->FindNic(fake->remote_address) == nullptr) {
    fake->TellLater(int64_t{timeout_ms} * 1000000, RDMA_CM_EVENT_ADDR_ERROR, -ETIMEDOUT);
    return 0;
  }
  id->verbs = &device->context;
  fake->TellLater(0, RDMA_CM_EVENT_ADDR_RESOLVED);
  return 0;
}

int FakeNic::SetOption(rdma_cm_id* id, int option, uint8_t value) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* const fake = FakeOf(id);
  (option == RDMA_OPTION_ID_TOS ? fake->traffic_class : fake->ack_timeout) = value;
  return 0;
}

int FakeNic::TrafficClassOf(bool listening) const {
  for (const FakeCmId* id : ids_) {
    if (listening ? id->listening : id->connected) return id->traffic_class;
  }
  return -1;
}

int FakeNic::CreateQp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* attributes) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* fake = FakeOf(id);
  HAWSER_CHECK(fake->qp == nullptr && id->verbs != nullptr);
  ibv_qp_cap* const cap = &attributes->cap;
  if (cap->max_inline_data > card().inline_bytes_max ||
      std::max(cap->max_send_sge, cap->max_recv_sge) > card().segments_max ||
      std::max(cap->max_send_wr, cap->max_recv_wr) > card().requests_max) {
    return CallVerbs([this] {
      if (card().refusal_errno != 0) errno = card().refusal_errno;
      return -1;
    });
  }
  if (cap->max_inline_data != 0) cap->max_inline_data += card().inline_bytes_extra;
  auto* qp = new FakeQp();
  qp->nic = this;
  qp->id = fake;
  qp->send_queue = FakeOf(attributes->send_cq);
  qp->receive_queue = FakeOf(attributes->recv_cq);
  ++qp->send_queue->qps;
  ++qp->receive_queue->qps;
  qp->cap = attributes->cap;
  qp->all_signalled = attributes->sq_sig_all != 0;
  qp->qp.context = id->verbs;
  qp->qp.pd = pd;
  qp->qp.send_cq = attributes->send_cq;
  qp->qp.recv_cq = attributes->recv_cq;
  qp->qp.qp_num = next_qp_number_++;
  qp->qp.state = IBV_QPS_INIT;
  qp->qp.qp_context = attributes->qp_context;
  fake->qp = qp;
  id->qp = &qp->qp;
  ++counters_.qps;
  return 0;
}

void FakeNic::DestroyQp(rdma_cm_id* id) {
  TakeTime();
  FakeCmId* fake = FakeOf(id);
  --fake->qp->send_queue->qps;
  --fake->qp->receive_queue->qps;
  delete fake->qp;
  fake->qp = nullptr;
  id->qp = nullptr;
  --counters_.qps;
  ++counters_.qps_destroyed;
}

int FakeNic::Connect(rdma_cm_id* id, rdma_conn_param* parameters) {
  if (SlowCallFails()) return ENOMEM;
  if (parameters->private_data_len > kConnectBytes) return EINVAL;
  FakeCmId* dialer = FakeOf(id);
  dialer->retry_count = parameters->retry_count;
  dialer->rnr_retry = parameters->rnr_retry_count;
  std::string data =
      Padded(card(), parameters->private_data, parameters->private_data_len, kConnectBytes);
  fabric_->Transmit(dialer->local_address, &data);
  const uint16_t port = ntohs(id->route.addr.dst_sin.sin_port);
  const auto request = [this, dialer, here = std::weak_ptr<bool>(dialer->alive), data, port] {
    if (here.expired() || fabric_->IsCut(dialer->local_address, dialer->remote_address)) return;
    FakeNic* target = fabric_->FindNic(dialer->remote_address);
    FakeCmId* listener = nullptr;
    for (FakeCmId* candidate : target == nullptr ? std::vector<FakeCmId*>() : target->ids_) {
      if (candidate->listening && candidate->port == port &&
          candidate->local_address == dialer->remote_address) {
        const Device* const device = target->FindDevice(dialer->remote_address);
        const bool current =
            candidate->id.verbs == &device->context && candidate->interface == device->interface;
        if (current) listener = candidate;
      }
    }
    if (listener == nullptr) {
      dialer->Notify(RDMA_CM_EVENT_REJECTED, RejectStatus(card(), kRejectedNoListener));
      return;
    }
    auto* accepted = new FakeCmId();
    accepted->nic = target;
    accepted->accepted = true;
    accepted->channel = listener->channel;
    accepted->id.channel = listener->id.channel;
    accepted->id.verbs = &target->FindDevice(dialer->remote_address)->context;
    accepted->local_address = dialer->remote_address;
    accepted->remote_address = dialer->local_address;
    accepted->port = port;
    accepted->route = dialer->route;
    Store(accepted->local_address, port, &accepted->id.route.addr.src_sin);
    Store(accepted->remote_address, dialer->port, &accepted->id.route.addr.dst_sin);
    accepted->other = dialer;
    dialer->other = accepted;
    ++accepted->channel->ids;
    ++target->counters_.ids;
    target->ids_.push_back(accepted);
    accepted->Notify(RDMA_CM_EVENT_CONNECT_REQUEST, 0, data, listener);
  };
  fabric_->At(fabric_->now_ns() + fabric_->options.latency_ns, request);
  return 0;
}

int FakeNic::Accept(rdma_cm_id* id, rdma_conn_param* parameters) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* fake = FakeOf(id);
  if (parameters->private_data_len > kAcceptBytes || fake->qp == nullptr) return EINVAL;
  FakeCmId* dialer = fake->other;
  if (dialer == nullptr) return ECONNRESET;
  std::string data =
      Padded(card(), parameters->private_data, parameters->private_data_len, kAcceptBytes);
  fabric_->Transmit(fake->local_address, &data);
  fake->qp->qp.state = IBV_QPS_RTS;
  fake->qp->ack_timeout = fake->ack_timeout;
  fake->qp->retry_count = dialer->retry_count;
  fake->qp->rnr_retry = parameters->rnr_retry_count;
  fabric_->At(fabric_->now_ns() + fabric_->options.latency_ns,
              [this, fake, dialer, data, here = std::weak_ptr<bool>(fake->alive),
               there = std::weak_ptr<bool>(dialer->alive)] {
                if (there.expired() || dialer->qp == nullptr || here.expired()) return;
                if (fabric_->IsCut(fake->local_address, fake->remote_address)) return;
                dialer->qp->qp.state = IBV_QPS_RTS;
                dialer->qp->ack_timeout = dialer->ack_timeout;
                dialer->qp->retry_count = dialer->retry_count;
                dialer->qp->rnr_retry = dialer->rnr_retry;
                dialer->connected = true;
                dialer->Notify(RDMA_CM_EVENT_ESTABLISHED, 0, data);
                fake->connected = true;
                if (fabric_->options.lose_last_message) return;
                fake->TellLater(fabric_->options.latency_ns, RDMA_CM_EVENT_ESTABLISHED);
              });
  return 0;
}

int FakeNic::Reject(rdma_cm_id* id, const void* data, uint8_t bytes) {
  if (SlowCallFails()) return ENOMEM;
  if (bytes > kRejectBytes) return EINVAL;
  FakeCmId* fake = FakeOf(id);
  FakeCmId* dialer = std::exchange(fake->other, nullptr);
  if (dialer == nullptr) return 0;
  dialer->other = nullptr;
  dialer->TellLater(fabric_->options.latency_ns, RDMA_CM_EVENT_REJECTED,
                    RejectStatus(card(), kRejectedByConsumer),
                    Padded(card(), data, bytes, kRejectBytes));
  return 0;
}

int FakeNic::Disconnect(rdma_cm_id* id) {
  FakeCmId* fake = FakeOf(id);
  if (fake->qp != nullptr) fake->qp->Fail(IBV_WC_WR_FLUSH_ERR);
  fake->connected = false;
  fake->HangUp();
  return SlowCallFails() ? ENOMEM : 0;
}

int FakeNic::GetCmEvent(rdma_event_channel* channel, rdma_cm_event** event) {
  TakeTime();
  InsideNic inside(this);
  ++counters_.system_calls;
  FakeEventChannel* fake = FakeOf(channel);
  if (fake->events.empty()) return EAGAIN;
  *event = fake->events.front();
  fake->events.pop_front();
  return 0;
}

void FakeNic::AckCmEvent(rdma_cm_event* event) { delete reinterpret_cast<FakeCmEvent*>(event); }

void FakeNic::Kill() {
  dead_ = true;
  for (FakeCmId* id : ids_) id->HangUp();
}

void FakeNic::RaiseCm(rdma_cm_event_type type) {
  for (FakeCmId* id : ids_) {
    if (id->connected) id->Notify(type);
  }
}

}  // namespace hawser
