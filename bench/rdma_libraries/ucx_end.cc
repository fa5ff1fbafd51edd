// UCX: active messages of UCP over rc_verbs. UCX chooses between its eager and rendezvous
// protocols. The receiver gets eager messages in UCX's own buffer, without a copy.

#include <poll.h>
#include <ucp/api/ucp.h>

#include <utility>
#include <vector>

#include "bench/rdma_libraries/end.h"

namespace hawser::bench {
namespace {

void RequireOk(ucs_status_t status, const char* what) {
  if (status != UCS_OK)
    Require(false, (what + std::string(": ") + ucs_status_string(status)).c_str());
}

class UcxEnd : public End {
 public:
  explicit UcxEnd(const Side& side) {
    CreateWorker(side);
    ucp_am_handler_param_t handler = {};
    handler.field_mask = UCP_AM_HANDLER_PARAM_FIELD_ID | UCP_AM_HANDLER_PARAM_FIELD_CB |
                         UCP_AM_HANDLER_PARAM_FIELD_ARG;
    handler.cb = OnMessage;
    handler.arg = this;
    RequireOk(ucp_worker_set_am_recv_handler(worker_, &handler), "setting the handler");
    const sockaddr_in here = SocketAddress(side.host, side.is_client ? 0 : side.port);
    const sockaddr_in there = SocketAddress(side.peer_host, side.port);
    if (!side.is_client) Listen(here);
    Swap(side, "listening");
    ucp_ep_params_t parameters = {};
    if (side.is_client) {
      parameters.field_mask = UCP_EP_PARAM_FIELD_FLAGS | UCP_EP_PARAM_FIELD_SOCK_ADDR |
                              UCP_EP_PARAM_FIELD_LOCAL_SOCK_ADDR;
      parameters.flags = UCP_EP_PARAMS_FLAGS_CLIENT_SERVER;
      parameters.sockaddr = {reinterpret_cast<const sockaddr*>(&there), sizeof(there)};
      parameters.local_sockaddr = {reinterpret_cast<const sockaddr*>(&here), sizeof(here)};
    } else {
      while (request_ == nullptr) Progress();
      parameters.field_mask = UCP_EP_PARAM_FIELD_CONN_REQUEST;
      parameters.conn_request = request_;
    }
    RequireOk(ucp_ep_create(worker_, &parameters, &endpoint_), "ucp_ep_create");
  }

  void Send(size_t count, size_t bytes) override {
    const ucp_request_param_t parameters = {};
    for (size_t i = 0; i < count; ++i) {
      Release(ucp_am_send_nbx(endpoint_, 0, nullptr, 0, source_.data(), bytes, &parameters));
    }
  }

  size_t Receive(size_t) override {
    while (received_ == 0) Progress();
    return std::exchange(received_, 0);
  }

 private:
  void CreateWorker(const Side& side) {
    ucp_config_t* config = nullptr;
    RequireOk(ucp_config_read(nullptr, nullptr, &config), "ucp_config_read");
    RequireOk(ucp_config_modify(config, "TLS", "rc_v"), "setting TLS");
    RequireOk(ucp_config_modify(config, "NET_DEVICES", (side.device + std::string(":1")).c_str()),
              "setting NET_DEVICES");
    ucp_params_t parameters = {};
    parameters.field_mask = UCP_PARAM_FIELD_FEATURES;
    parameters.features = UCP_FEATURE_AM | UCP_FEATURE_WAKEUP;
    ucp_context_h context = nullptr;
    RequireOk(ucp_init(&parameters, config, &context), "ucp_init");
    ucp_worker_params_t worker = {};
    worker.field_mask = UCP_WORKER_PARAM_FIELD_THREAD_MODE;
    worker.thread_mode = UCS_THREAD_MODE_SINGLE;
    RequireOk(ucp_worker_create(context, &worker, &worker_), "ucp_worker_create");
    RequireOk(ucp_worker_get_efd(worker_, &descriptor_), "ucp_worker_get_efd");
  }

  void Listen(const sockaddr_in& address) {
    ucp_listener_params_t parameters = {};
    parameters.field_mask =
        UCP_LISTENER_PARAM_FIELD_SOCK_ADDR | UCP_LISTENER_PARAM_FIELD_CONN_HANDLER;
    parameters.sockaddr = {reinterpret_cast<const sockaddr*>(&address), sizeof(address)};
    parameters.conn_handler.arg = this;
    parameters.conn_handler.cb = [](ucp_conn_request_h request, void* end) {
      static_cast<UcxEnd*>(end)->request_ = request;
    };
    ucp_listener_h listener = nullptr;
    RequireOk(ucp_listener_create(worker_, &parameters, &listener), "ucp_listener_create");
  }

  // ucp_worker_wait can sleep forever: it does not poll after arming, and soft-RoCE reports no
  // completion that has arrived before.
  void Progress() {
    if (ucp_worker_progress(worker_) != 0) return;
    const ucs_status_t armed = ucp_worker_arm(worker_);
    if (armed == UCS_ERR_BUSY) return;
    RequireOk(armed, "ucp_worker_arm");
    pollfd events = {descriptor_, POLLIN, 0};
    if (ucp_worker_progress(worker_) == 0) Require(poll(&events, 1, -1) == 1, "poll");
  }

  // Lets UCX free a request as soon as it is complete.
  static void Release(ucs_status_ptr_t request) {
    if (UCS_PTR_IS_ERR(request)) RequireOk(UCS_PTR_STATUS(request), "a request");
    if (request != nullptr) ucp_request_free(request);
  }

  static ucs_status_t OnMessage(void* argument, const void*, size_t, void* data, size_t bytes,
                                const ucp_am_recv_param_t* message) {
    auto* end = static_cast<UcxEnd*>(argument);
    if ((message->recv_attr & UCP_AM_RECV_ATTR_FLAG_RNDV) == 0) {
      ++end->received_;
      return UCS_OK;
    }
    ucp_request_param_t parameters = {};
    parameters.op_attr_mask =
        UCP_OP_ATTR_FIELD_CALLBACK | UCP_OP_ATTR_FIELD_USER_DATA | UCP_OP_ATTR_FLAG_NO_IMM_CMPL;
    parameters.cb.recv_am = OnFetched;
    parameters.user_data = end;
    Require(UCS_PTR_IS_PTR(
                ucp_am_recv_data_nbx(end->worker_, data, end->target_.data(), bytes, &parameters)),
            "ucp_am_recv_data_nbx");
    return UCS_INPROGRESS;
  }

  static void OnFetched(void* request, ucs_status_t status, size_t, void* argument) {
    RequireOk(status, "a rendezvous");
    ++static_cast<UcxEnd*>(argument)->received_;
    ucp_request_free(request);
  }

  std::vector<char> source_ = std::vector<char>(kRequestBytesMax);
  std::vector<char> target_ = std::vector<char>(kRequestBytesMax);
  ucp_worker_h worker_ = nullptr;
  int descriptor_ = -1;
  ucp_conn_request_h request_ = nullptr;
  ucp_ep_h endpoint_ = nullptr;
  size_t received_ = 0;
};

}  // namespace

std::unique_ptr<End> Connect(const Side& side) { return std::make_unique<UcxEnd>(side); }

}  // namespace hawser::bench
