// The functions of libibverbs.

#include <fcntl.h>
#include <infiniband/verbs.h>
#include <sys/eventfd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "tools/card/fabric.h"
#include "tools/card/queues.h"
#include "tools/card/rules.h"

// The header hides this function behind a macro.
#undef ibv_reg_mr

namespace hawser::card {
namespace {

constexpr int kCompletionsMax = 1 << 22;
constexpr size_t kPageBytes = 4096;

CompletionChannel* Own(ibv_comp_channel* channel) {
  return static_cast<CompletionChannel*>(channel);
}
CompletionQueue* Own(ibv_cq* queue) { return static_cast<CompletionQueue*>(queue); }
QueuePair* Own(ibv_qp* pair) { return static_cast<QueuePair*>(pair); }

ibv_context MakeContext() {
  static ibv_device device = {};
  std::memcpy(device.name, kDeviceName, sizeof(kDeviceName));
  ibv_context context = {};
  context.device = &device;
  context.num_comp_vectors = 1;
  context.ops.post_send = [](ibv_qp* pair, ibv_send_wr* requests, ibv_send_wr** bad) {
    return Own(pair)->PostSends(requests, bad);
  };
  context.ops.post_recv = [](ibv_qp* pair, ibv_recv_wr* requests, ibv_recv_wr** bad) {
    return Own(pair)->PostReceives(requests, bad);
  };
  context.ops.poll_cq = [](ibv_cq* queue, int count, ibv_wc* completions) {
    return Own(queue)->Poll(count, completions);
  };
  context.ops.req_notify_cq = [](ibv_cq* queue, int solicited_only) {
    Own(queue)->Arm(solicited_only != 0);
    return 0;
  };
  return context;
}

}  // namespace

ibv_context* Device() {
  static ibv_context context = MakeContext();
  return &context;
}

extern "C" {

int ibv_fork_init() { return 0; }

int ibv_query_device(ibv_context* context, ibv_device_attr* device_attr) {
  *device_attr = {};
  device_attr->max_qp_wr = kRequestsMax;
  device_attr->max_sge = kSegmentsMax;
  device_attr->max_cqe = kCompletionsMax;
  device_attr->phys_port_cnt = 1;
  return 0;
}

// The header declares this function with another type than that with which it is called.
int QueryPort(ibv_context* context, uint8_t number, ibv_port_attr* port) __asm__("ibv_query_port");
int QueryPort(ibv_context* context, uint8_t number, ibv_port_attr* port) {
  port->state = IBV_PORT_ACTIVE;
  port->max_mtu = port->active_mtu = IBV_MTU_4096;
  return 0;
}

ibv_pd* ibv_alloc_pd(ibv_context* context) { return new ibv_pd{context, 0}; }

int ibv_dealloc_pd(ibv_pd* pd) {
  Require(!HasRegions(pd), "a protection domain is destroyed before its regions");
  delete pd;
  return 0;
}

// No memory is locked.
ibv_mr* ibv_reg_mr(ibv_pd* pd, void* addr, size_t length, int access) {
  const bool writable = (access & IBV_ACCESS_LOCAL_WRITE) != 0;
  if (writable) {
    // A real registration makes the pages present, so that frames cause no page faults.
    volatile char* const bytes = static_cast<char*>(addr);
    for (size_t i = 0; i < length; i += kPageBytes) bytes[i] = +bytes[i];
  }
  return AddRegion(pd, addr, length, writable);
}

int ibv_dereg_mr(ibv_mr* mr) {
  RemoveRegion(mr->lkey);
  return 0;
}

ibv_comp_channel* ibv_create_comp_channel(ibv_context* context) {
  Descriptor events(eventfd(0, EFD_SEMAPHORE | EFD_CLOEXEC));
  return events.valid() ? new CompletionChannel(std::move(events)) : nullptr;
}

int ibv_destroy_comp_channel(ibv_comp_channel* channel) {
  if (Own(channel)->InUse()) return EBUSY;
  delete Own(channel);
  return 0;
}

// Each queue needs a channel.
ibv_cq* ibv_create_cq(ibv_context* context, int cqe, void* cq_context, ibv_comp_channel* channel,
                      int comp_vector) {
  if (channel == nullptr || cqe > kCompletionsMax) {
    errno = EINVAL;
    return nullptr;
  }
  auto queue = std::make_unique<CompletionQueue>();
  queue->context = context;
  queue->channel = channel;
  queue->cq_context = cq_context;
  queue->cqe = cqe;
  if (!queue->notifier().Create(Descriptor(fcntl(channel->fd, F_DUPFD_CLOEXEC, 0)))) return nullptr;
  Own(channel)->Add(queue.get());
  return queue.release();
}

int ibv_resize_cq(ibv_cq* cq, int cqe) {
  if (cqe > kCompletionsMax) return EINVAL;
  cq->cqe = cqe;
  return 0;
}

int ibv_destroy_cq(ibv_cq* cq) {
  Require(!Own(cq)->InUse() && Own(cq)->unacknowledged_events() == 0,
          "a completion queue is destroyed with queue pairs or unacknowledged events");
  if (Own(cq)->InUse()) return EBUSY;
  Own(cq->channel)->Remove(Own(cq));
  delete Own(cq);
  return 0;
}

int ibv_get_cq_event(ibv_comp_channel* channel, ibv_cq** cq, void** cq_context) {
  CompletionQueue* const queue = Own(channel)->TakeEvent();
  if (queue == nullptr) return -1;
  ++queue->unacknowledged_events();
  *cq = queue;
  *cq_context = queue->cq_context;
  return 0;
}

void ibv_ack_cq_events(ibv_cq* cq, unsigned int nevents) {
  Own(cq)->unacknowledged_events() -= nevents;
}

int ibv_modify_qp(ibv_qp* qp, ibv_qp_attr* attr, int attr_mask) {
  if ((attr_mask & IBV_QP_STATE) != 0 && attr->qp_state == IBV_QPS_ERR) Own(qp)->Disconnect();
  return 0;
}

int ibv_query_qp(ibv_qp* qp, ibv_qp_attr* attr, int attr_mask, ibv_qp_init_attr* init_attr) {
  attr->path_mtu = IBV_MTU_4096;
  return 0;
}

}  // extern "C"

}  // namespace hawser::card
