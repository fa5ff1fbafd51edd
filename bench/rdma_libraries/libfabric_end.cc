// libfabric: a connected endpoint (FI_EP_MSG) of the provider verbs, which is its thinnest layer.
// Small messages are injected, and only received messages wake the process.

#include <rdma/fabric.h>
#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>

#include <cstring>
#include <vector>

#include "bench/rdma_libraries/end.h"

namespace hawser::bench {
namespace {

void RequireOk(ssize_t result, const char* what) {
  if (result >= 0) return;
  Require(false, (what + std::string(": ") + fi_strerror(static_cast<int>(-result))).c_str());
}

// Returns a copy that fi_freeinfo can free.
void* NewAddress(const char* host, uint16_t port) {
  const sockaddr_in address = SocketAddress(host, port);
  return std::memcpy(std::malloc(sizeof(address)), &address, sizeof(address));
}

fi_info* FindProvider(const Side& side) {
  fi_info* hints = fi_allocinfo();
  hints->caps = FI_MSG;
  hints->mode = FI_RX_CQ_DATA;
  hints->ep_attr->type = FI_EP_MSG;
  hints->fabric_attr->prov_name = strdup("verbs");
  hints->domain_attr->name = strdup(side.device);
  hints->domain_attr->threading = FI_THREAD_DOMAIN;
  hints->domain_attr->mr_mode = FI_MR_LOCAL | FI_MR_VIRT_ADDR | FI_MR_ALLOCATED | FI_MR_PROV_KEY;
  hints->addr_format = FI_SOCKADDR_IN;
  hints->src_addr = NewAddress(side.host, side.is_client ? 0 : side.port);
  hints->src_addrlen = sizeof(sockaddr_in);
  if (side.is_client) {
    hints->dest_addr = NewAddress(side.peer_host, side.port);
    hints->dest_addrlen = sizeof(sockaddr_in);
  }
  fi_info* info = nullptr;
  RequireOk(fi_getinfo(FI_VERSION(1, 17), nullptr, nullptr, 0, hints, &info), "fi_getinfo");
  fi_freeinfo(hints);
  return info;
}

class LibfabricEnd : public End {
 public:
  explicit LibfabricEnd(const Side& side) {
    fi_info* info = FindProvider(side);
    RequireOk(fi_fabric(info->fabric_attr, &fabric_, nullptr), "fi_fabric");
    fi_eq_attr attributes = {};
    attributes.wait_obj = FI_WAIT_UNSPEC;
    RequireOk(fi_eq_open(fabric_, &attributes, &events_, nullptr), "fi_eq_open");
    if (!side.is_client) {
      fid_pep* listener = nullptr;
      RequireOk(fi_passive_ep(fabric_, info, &listener, nullptr), "fi_passive_ep");
      RequireOk(fi_pep_bind(listener, &events_->fid, 0), "fi_pep_bind");
      RequireOk(fi_listen(listener), "fi_listen");
    }
    Swap(side, "listening");
    if (!side.is_client) info = Await(FI_CONNREQ);
    OpenEndpoint(info);
    PostReceives(2 * kDepthMax);
    RequireOk(side.is_client ? fi_connect(endpoint_, info->dest_addr, nullptr, 0)
                             : fi_accept(endpoint_, nullptr, 0),
              "connecting");
    Await(FI_CONNECTED);
    Swap(side, "connected");
  }

  void Send(size_t count, size_t bytes) override {
    for (size_t i = 0; i < count; ++i) {
      if (++sent_ % kDepthMax == 0) ReapSends();
      ssize_t result = 0;
      while ((result = Post(bytes)) == -FI_EAGAIN) ReapSends();
      RequireOk(result, "sending");
    }
  }

  size_t Receive(size_t bytes) override {
    ssize_t count = -FI_EAGAIN;
    while (count == -FI_EAGAIN) count = fi_cq_sread(receives_, entries_, kDepthMax, nullptr, -1);
    RequireOk(count, "fi_cq_sread");
    Require(entries_[0].len == bytes, "checking the size");
    PostReceives(static_cast<size_t>(count));
    return static_cast<size_t>(count);
  }

 private:
  fi_info* Await(uint32_t expected) {
    uint32_t event = 0;
    fi_eq_cm_entry entry = {};
    RequireOk(fi_eq_sread(events_, &event, &entry, sizeof(entry), -1, 0), "fi_eq_sread");
    Require(event == expected, "waiting for the connection");
    return entry.info;
  }

  void OpenEndpoint(fi_info* info) {
    fid_domain* domain = nullptr;
    RequireOk(fi_domain(fabric_, info, &domain, nullptr), "fi_domain");
    fi_cq_attr attributes = {};
    attributes.format = FI_CQ_FORMAT_MSG;
    attributes.wait_obj = FI_WAIT_NONE;
    RequireOk(fi_cq_open(domain, &attributes, &sends_, nullptr), "fi_cq_open");
    attributes.wait_obj = FI_WAIT_FD;
    RequireOk(fi_cq_open(domain, &attributes, &receives_, nullptr), "fi_cq_open");
    RequireOk(fi_endpoint(domain, info, &endpoint_, nullptr), "fi_endpoint");
    RequireOk(fi_ep_bind(endpoint_, &events_->fid, 0), "fi_ep_bind");
    RequireOk(fi_ep_bind(endpoint_, &sends_->fid, FI_TRANSMIT), "fi_ep_bind");
    RequireOk(fi_ep_bind(endpoint_, &receives_->fid, FI_RECV), "fi_ep_bind");
    RequireOk(fi_enable(endpoint_), "fi_enable");
    fid_mr* region = nullptr;
    RequireOk(fi_mr_reg(domain, memory_.data(), memory_.size(), FI_SEND | FI_RECV, 0, 0, 0, &region,
                        nullptr),
              "fi_mr_reg");
    descriptor_ = fi_mr_desc(region);
    inject_bytes_ = info->tx_attr->inject_size;
  }

  ssize_t Post(size_t bytes) {
    if (bytes <= inject_bytes_) return fi_inject(endpoint_, memory_.data(), bytes, 0);
    return fi_send(endpoint_, memory_.data(), bytes, descriptor_, 0, nullptr);
  }

  void ReapSends() {
    ssize_t result = 0;
    while (result >= 0) result = fi_cq_read(sends_, entries_, kDepthMax);
    if (result != -FI_EAGAIN) RequireOk(result, "fi_cq_read");
  }

  void PostReceives(size_t count) {
    char* target = memory_.data() + kRequestBytesMax;
    for (size_t i = 0; i < count; ++i) {
      RequireOk(fi_recv(endpoint_, target, kRequestBytesMax, descriptor_, 0, nullptr), "fi_recv");
    }
  }

  std::vector<char> memory_ = std::vector<char>(2 * kRequestBytesMax);
  fid_fabric* fabric_ = nullptr;
  fid_eq* events_ = nullptr;
  fid_cq* sends_ = nullptr;
  fid_cq* receives_ = nullptr;
  fid_ep* endpoint_ = nullptr;
  void* descriptor_ = nullptr;
  size_t inject_bytes_ = 0;
  size_t sent_ = 0;
  fi_cq_msg_entry entries_[kDepthMax] = {};
};

}  // namespace

std::unique_ptr<End> Connect(const Side& side) { return std::make_unique<LibfabricEnd>(side); }

}  // namespace hawser::bench
