// The functions of librdmacm. A channel and its ids must be used by one thread at a time, and
// rdma_get_cm_event never blocks.

#include <netinet/in.h>
#include <rdma/rdma_cma.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <list>
#include <memory>
#include <utility>

#include "tools/card/connection.h"
#include "tools/card/fabric.h"
#include "tools/card/queues.h"

namespace hawser::card {
namespace {

// InfiniBand's reasons of a rejection.
constexpr int kNobodyListens = 8;
constexpr int kRejectedByProgram = 28;

int FailWith(int error) {
  errno = error;
  return -1;
}

struct Id : rdma_cm_id {
  enum class State {
    kIdle,
    kListening,
    kAwaitingRequest,  // The program does not know the id yet.
    kConnecting,
    kRequested,
    kConnected,
  };

  Id() : rdma_cm_id{} {}
  ~Id() {
    if (state == State::kListening) unlink(SocketPath(route.addr.src_storage).c_str());
  }

  State state = State::kIdle;
  Descriptor socket;
  Id* listener = nullptr;  // Only in kAwaitingRequest.
  PairDescriptors peer;    // Only in kRequested.
};

struct Event : rdma_cm_event {
  Event(Id* of, const Note& from) : rdma_cm_event{}, note(from) {
    id = of;
    event = note.type;
    status = note.status;
    param.conn.private_data = note.data_bytes == 0 ? nullptr : note.data;
    param.conn.private_data_len = note.data_bytes;
  }

  const Note note;
};

// A Channel owns its ids and their events. Its descriptor is an epoll set of the sockets of the
// ids, and of an eventfd that is readable while events are queued.
class Channel : public rdma_event_channel {
 public:
  Channel() : rdma_event_channel{-1} {}

  // Returns false and sets errno on failure.
  bool Open() {
    fd = epoll_.get();
    return epoll_.valid() && has_events_.valid() && Watch(has_events_.get(), nullptr, EPOLLIN);
  }

  Id* CreateId() {
    Id* const id = &ids_.emplace_back();
    id->channel = this;
    id->ps = RDMA_PS_TCP;
    return id;
  }

  void DestroyId(Id* id) {
    for (Id& other : ids_) {
      if (other.listener == id) CloseSocket(&other);
    }
    CloseSocket(id);
    events_.remove_if([id](const std::unique_ptr<Event>& event) { return event->id == id; });
    ids_.remove_if([id](const Id& other) { return &other == id || other.listener == id; });
  }

  // Gives a socket to `id`. Returns false and keeps or sets errno on failure.
  bool Attach(Id* id, Descriptor socket, Id::State state) {
    // A listener stays readable while the process has no descriptor for a connection.
    const uint32_t events = state == Id::State::kListening ? EPOLLIN | EPOLLET : EPOLLIN;
    if (!socket.valid() || !Watch(socket.get(), id, events)) return false;
    id->socket = std::move(socket);
    id->state = state;
    return true;
  }

  void CloseSocket(Id* id) {
    if (id->socket.valid()) epoll_ctl(fd, EPOLL_CTL_DEL, id->socket.get(), nullptr);
    id->socket = Descriptor();
  }

  Event* Report(Id* id, const Note& note) {
    eventfd_write(has_events_.get(), 1);
    return events_.emplace_back(std::make_unique<Event>(id, note)).get();
  }

  // Returns the next event, or nullptr if there is none.
  std::unique_ptr<Event> TakeEvent() {
    while (events_.empty()) {
      eventfd_t count;
      eventfd_read(has_events_.get(), &count);
      epoll_event ready;
      if (epoll_wait(fd, &ready, 1, 0) != 1) return nullptr;
      OnReadable(static_cast<Id*>(ready.data.ptr));
    }
    std::unique_ptr<Event> event = std::move(events_.front());
    events_.pop_front();
    return event;
  }

 private:
  bool Watch(int descriptor, Id* id, uint32_t events) {
    epoll_event event = {events, {id}};
    return epoll_ctl(fd, EPOLL_CTL_ADD, descriptor, &event) == 0;
  }

  void OnReadable(Id* id) {
    if (id->state == Id::State::kListening) return OnConnection(id);
    Note note;
    PairDescriptors peer;
    if (!ReceiveNote(id->socket.get(), &note, &peer)) return OnClosed(id);
    if (note.type == RDMA_CM_EVENT_CONNECT_REQUEST) {
      id->state = Id::State::kRequested;
      id->route.addr.dst_storage = note.sender;
      id->peer = std::move(peer);
      Report(id, note)->listen_id = std::exchange(id->listener, nullptr);
      return;
    }
    if (note.type == RDMA_CM_EVENT_REJECTED) {
      CloseSocket(id);
    } else if (id->qp != nullptr &&
               static_cast<QueuePair*>(id->qp)->Connect(std::move(peer), /*has_dialed=*/true)) {
      id->state = Id::State::kConnected;
    } else {
      CloseSocket(id);
      note = {RDMA_CM_EVENT_CONNECT_ERROR};
    }
    Report(id, note);
  }

  void OnConnection(Id* listener) {
    while (true) {
      Descriptor socket(accept4(listener->socket.get(), nullptr, nullptr, SOCK_CLOEXEC));
      Id* const id = CreateId();
      id->verbs = listener->verbs;
      id->port_num = listener->port_num;
      id->context = listener->context;
      id->route.addr.src_storage = listener->route.addr.src_storage;
      id->listener = listener;
      if (!Attach(id, std::move(socket), Id::State::kAwaitingRequest)) return DestroyId(id);
    }
  }

  // Handles a peer that has disconnected, has destroyed its id, or has died.
  void OnClosed(Id* id) {
    if (id->state == Id::State::kAwaitingRequest) return DestroyId(id);
    CloseSocket(id);
    const bool connected = id->state == Id::State::kConnected;
    Report(id, {connected ? RDMA_CM_EVENT_DISCONNECTED : RDMA_CM_EVENT_REJECTED});
  }

  const Descriptor epoll_{epoll_create1(EPOLL_CLOEXEC)};
  const Descriptor has_events_{eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  std::list<Id> ids_;
  std::list<std::unique_ptr<Event>> events_;
};

Id* Own(rdma_cm_id* id) { return static_cast<Id*>(id); }
Channel* ChannelOf(rdma_cm_id* id) { return static_cast<Channel*>(id->channel); }
QueuePair* PairOf(rdma_cm_id* id) { return static_cast<QueuePair*>(id->qp); }

int Report(rdma_cm_id* id, rdma_cm_event_type type, int status = 0) {
  ChannelOf(id)->Report(Own(id), {type, status});
  return 0;
}

void CopyAddress(const sockaddr* from, sockaddr_storage* to) {
  std::memcpy(to, from, from->sa_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in));
}

// Sends an event to the peer of `id`. Returns 0, or -1 and sets errno.
int Send(rdma_cm_id* id, rdma_cm_event_type type, const void* data, uint8_t bytes) {
  const bool rejects = type == RDMA_CM_EVENT_REJECTED;
  Note note = {type, rejects ? kRejectedByProgram : 0, id->route.addr.src_storage, bytes};
  std::copy_n(static_cast<const char*>(data), bytes, note.data);
  return SendNote(Own(id)->socket.get(), note, rejects ? nullptr : PairOf(id)) ? 0 : -1;
}

}  // namespace

extern "C" {

rdma_event_channel* rdma_create_event_channel() {
  errno = ENODEV;
  auto channel = std::make_unique<Channel>();
  return Fabric::Get() != nullptr && channel->Open() ? channel.release() : nullptr;
}

void rdma_destroy_event_channel(rdma_event_channel* channel) {
  delete static_cast<Channel*>(channel);
}

int rdma_create_id(rdma_event_channel* channel, rdma_cm_id** id, void* context,
                   rdma_port_space ps) {
  if (channel == nullptr || ps != RDMA_PS_TCP) return FailWith(EINVAL);
  *id = static_cast<Channel*>(channel)->CreateId();
  (*id)->context = context;
  return 0;
}

int rdma_destroy_id(rdma_cm_id* id) {
  ChannelOf(id)->DestroyId(Own(id));
  return 0;
}

int rdma_bind_addr(rdma_cm_id* id, sockaddr* addr) {
  CopyAddress(addr, &id->route.addr.src_storage);
  id->verbs = Device();
  id->port_num = 1;
  return 0;
}

// Only listeners have a port, so it is chosen and reserved here and not by rdma_bind_addr.
int rdma_listen(rdma_cm_id* id, int backlog) {
  Descriptor socket = ListenAt(&id->route.addr.src_storage, backlog);
  return ChannelOf(id)->Attach(Own(id), std::move(socket), Id::State::kListening) ? 0 : -1;
}

int rdma_resolve_addr(rdma_cm_id* id, sockaddr* src_addr, sockaddr* dst_addr, int timeout_ms) {
  rdma_bind_addr(id, src_addr == nullptr ? dst_addr : src_addr);
  CopyAddress(dst_addr, &id->route.addr.dst_storage);
  return Report(id, RDMA_CM_EVENT_ADDR_RESOLVED);
}

int rdma_resolve_route(rdma_cm_id* id, int timeout_ms) {
  return Report(id, RDMA_CM_EVENT_ROUTE_RESOLVED);
}

int rdma_set_option(rdma_cm_id* id, int level, int optname, void* optval, size_t optlen) {
  return level == RDMA_OPTION_ID ? 0 : FailWith(ENOSYS);
}

int rdma_create_qp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* qp_init_attr) {
  const ibv_qp_init_attr& wanted = *qp_init_attr;
  const bool supported = wanted.qp_type == IBV_QPT_RC && wanted.sq_sig_all == 0 &&
                         wanted.send_cq != nullptr && wanted.send_cq == wanted.recv_cq &&
                         wanted.srq == nullptr && wanted.cap.max_recv_sge == 1;
  const bool fits = std::max(wanted.cap.max_send_wr, wanted.cap.max_recv_wr) <= kRequestsMax &&
                    wanted.cap.max_send_sge <= kSegmentsMax;
  if (!supported || !fits) return FailWith(EINVAL);
  auto pair = std::make_unique<QueuePair>(wanted);
  pair->pd = pd;
  if (!pair->Open()) return -1;
  id->qp = pair.release();
  return 0;
}

void rdma_destroy_qp(rdma_cm_id* id) {
  delete PairOf(id);
  id->qp = nullptr;
}

int rdma_connect(rdma_cm_id* id, rdma_conn_param* conn_param) {
  if (id->qp == nullptr) return FailWith(EINVAL);
  if (!PairOf(id)->CanDial()) return Report(id, RDMA_CM_EVENT_UNREACHABLE, -ETIMEDOUT);
  Descriptor socket = ConnectTo(id->route.addr.dst_storage);
  if (!socket.valid()) return Report(id, RDMA_CM_EVENT_REJECTED, kNobodyListens);
  if (!ChannelOf(id)->Attach(Own(id), std::move(socket), Id::State::kConnecting)) return -1;
  return Send(id, RDMA_CM_EVENT_CONNECT_REQUEST, conn_param->private_data,
              conn_param->private_data_len);
}

int rdma_accept(rdma_cm_id* id, rdma_conn_param* conn_param) {
  if (id->qp == nullptr || Own(id)->state != Id::State::kRequested) return FailWith(EINVAL);
  if (!PairOf(id)->Connect(std::move(Own(id)->peer), /*has_dialed=*/false)) return -1;
  const rdma_cm_event_type type = RDMA_CM_EVENT_ESTABLISHED;
  if (Send(id, type, conn_param->private_data, conn_param->private_data_len) != 0) return -1;
  Own(id)->state = Id::State::kConnected;
  return Report(id, type);
}

int rdma_reject(rdma_cm_id* id, const void* private_data, uint8_t private_data_len) {
  return Send(id, RDMA_CM_EVENT_REJECTED, private_data, private_data_len);
}

// The peer learns of the disconnection even if the wire is cut.
int rdma_disconnect(rdma_cm_id* id) {
  if (Own(id)->state != Id::State::kConnected) return FailWith(EINVAL);
  if (id->qp != nullptr) PairOf(id)->Disconnect();
  if (!Own(id)->socket.valid()) return 0;
  ChannelOf(id)->CloseSocket(Own(id));
  return Report(id, RDMA_CM_EVENT_DISCONNECTED);
}

int rdma_get_cm_event(rdma_event_channel* channel, rdma_cm_event** event) {
  *event = static_cast<Channel*>(channel)->TakeEvent().release();
  return *event == nullptr ? FailWith(EAGAIN) : 0;
}

int rdma_ack_cm_event(rdma_cm_event* event) {
  delete static_cast<Event*>(event);
  return 0;
}

ibv_context** rdma_get_devices(int* num_devices) {
  static ibv_context* devices[] = {Device(), nullptr};
  if (num_devices != nullptr) *num_devices = 1;
  return devices;
}

void rdma_free_devices(ibv_context** list) {}

}  // extern "C"

}  // namespace hawser::card
