// Raw verbs: a SEND for each message, without framing or flow control. Small messages are inline,
// few sends are signaled, and the requests of one call are posted together.

#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include <vector>

#include "bench/rdma_libraries/end.h"

namespace hawser::bench {
namespace {

constexpr int kQueueSize = 4 * kDepthMax;
constexpr size_t kInlineBytes = 256;

class VerbsEnd : public End {
 public:
  explicit VerbsEnd(const Side& side) {
    side.is_client ? Resolve(side) : AwaitRequest(side);
    ibv_qp_init_attr attributes = {};
    attributes.qp_type = IBV_QPT_RC;
    attributes.cap = {kQueueSize, kQueueSize, 1, 1, kInlineBytes};
    // Also creates a completion queue and a channel for each direction.
    Require(rdma_create_qp(id_, nullptr, &attributes) == 0, "rdma_create_qp");
    const ibv_mr* region =
        ibv_reg_mr(id_->qp->pd, memory_.data(), memory_.size(), IBV_ACCESS_LOCAL_WRITE);
    Require(region != nullptr, "ibv_reg_mr");
    const auto start = reinterpret_cast<uintptr_t>(memory_.data());
    source_ = {start, 0, region->lkey};
    target_ = {start + kRequestBytesMax, kRequestBytesMax, region->lkey};
    ChainRequests();
    PostReceives(kDepthMax);
    PostReceives(kDepthMax);
    Require((side.is_client ? rdma_connect(id_, nullptr) : rdma_accept(id_, nullptr)) == 0,
            "connecting");
    Swap(side, "connected");
  }

  void Send(size_t count, size_t bytes) override {
    source_.length = static_cast<uint32_t>(bytes);
    ibv_send_wr* first = sends_ + kDepthMax - count;
    for (size_t i = 0; i < count; ++i) {
      first[i].send_flags = bytes <= kInlineBytes ? IBV_SEND_INLINE : 0;
      if (++sent_ % kDepthMax != 0) continue;
      first[i].send_flags |= IBV_SEND_SIGNALED;
      Poll(id_->send_cq);
    }
    ibv_send_wr* bad = nullptr;
    Require(ibv_post_send(id_->qp, first, &bad) == 0, "ibv_post_send");
  }

  size_t Receive(size_t bytes) override {
    for (;;) {
      if (const size_t count = Poll(id_->recv_cq); count > 0) {
        Require(completions_[0].byte_len == bytes, "checking the size");
        PostReceives(count);
        return count;
      }
      if (armed_) {
        ibv_cq* queue = nullptr;
        void* context = nullptr;
        // Events need an acknowledgement only before the queue is destroyed.
        Require(ibv_get_cq_event(id_->recv_cq_channel, &queue, &context) == 0, "ibv_get_cq_event");
      } else {
        Require(ibv_req_notify_cq(id_->recv_cq, 0) == 0, "ibv_req_notify_cq");
      }
      armed_ = !armed_;
    }
  }

 private:
  void Resolve(const Side& side) {
    sockaddr_in here = SocketAddress(side.host, 0);
    sockaddr_in there = SocketAddress(side.peer_host, side.port);
    Swap(side, "listening");
    Require(rdma_create_id(nullptr, &id_, nullptr, RDMA_PS_TCP) == 0 &&
                rdma_resolve_addr(id_, reinterpret_cast<sockaddr*>(&here),
                                  reinterpret_cast<sockaddr*>(&there), 10'000) == 0 &&
                rdma_resolve_route(id_, 10'000) == 0,
            "resolving the address");
  }

  void AwaitRequest(const Side& side) {
    sockaddr_in here = SocketAddress(side.host, side.port);
    rdma_cm_id* listener = nullptr;
    Require(rdma_create_id(nullptr, &listener, nullptr, RDMA_PS_TCP) == 0 &&
                rdma_bind_addr(listener, reinterpret_cast<sockaddr*>(&here)) == 0 &&
                rdma_listen(listener, 1) == 0,
            "listening");
    Swap(side, "listening");
    Require(rdma_get_request(listener, &id_) == 0, "rdma_get_request");
  }

  // Links the work requests, so that the last N of them are a list of N.
  void ChainRequests() {
    for (size_t i = 0; i < kDepthMax; ++i) {
      const bool is_last = i + 1 == kDepthMax;
      sends_[i].next = is_last ? nullptr : &sends_[i + 1];
      sends_[i].sg_list = &source_;
      sends_[i].num_sge = 1;
      sends_[i].opcode = IBV_WR_SEND;
      receives_[i] = {0, is_last ? nullptr : &receives_[i + 1], &target_, 1};
    }
  }

  void PostReceives(size_t count) {
    ibv_recv_wr* bad = nullptr;
    Require(ibv_post_recv(id_->qp, receives_ + kDepthMax - count, &bad) == 0, "ibv_post_recv");
  }

  size_t Poll(ibv_cq* queue) {
    const int count = ibv_poll_cq(queue, kDepthMax, completions_);
    Require(count >= 0, "ibv_poll_cq");
    for (int i = 0; i < count; ++i) Require(completions_[i].status == IBV_WC_SUCCESS, "a transfer");
    return static_cast<size_t>(count);
  }

  std::vector<char> memory_ = std::vector<char>(2 * kRequestBytesMax);
  rdma_cm_id* id_ = nullptr;
  ibv_sge source_ = {};
  ibv_sge target_ = {};
  ibv_send_wr sends_[kDepthMax] = {};
  ibv_recv_wr receives_[kDepthMax] = {};
  ibv_wc completions_[kDepthMax] = {};
  size_t sent_ = 0;
  bool armed_ = false;
};

}  // namespace

std::unique_ptr<End> Connect(const Side& side) { return std::make_unique<VerbsEnd>(side); }

}  // namespace hawser::bench
