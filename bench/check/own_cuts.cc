#include "bench/check/own_cuts.h"

#include <dlfcn.h>
#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <map>

#include "transport/link/rdma/verbs.h"

namespace hawser::bench::check {
namespace {

// What the replaced functions share. Only the flags change after PrepareCuts().
struct CutState {
  std::map<ibv_context*, ibv_context_ops> drivers;
  decltype(&ibv_modify_qp) modify_qp = nullptr;
  std::atomic<bool> is_due{false};
  std::atomic<bool> hides_failures{false};
};

CutState& Cuts() {
  static auto* const state = new CutState;
  return *state;
}

// The queue pair is cut here, because the transport cannot destroy it while it sends.
int CutAndPostSend(ibv_qp* pair, ibv_send_wr* requests, ibv_send_wr** bad) {
  CutState& cuts = Cuts();
  if (cuts.is_due.exchange(false)) {
    ibv_qp_attr attributes{};
    attributes.qp_state = IBV_QPS_ERR;
    if (const int error = CallVerbs(cuts.modify_qp, pair, &attributes, IBV_QP_STATE); error != 0) {
      cuts.hides_failures = false;
      cut_error = error;
    }
  }
  const int error = cuts.drivers.at(pair->context).post_send(pair, requests, bad);
  // Some drivers refuse the requests of a failed queue pair, instead of completing them.
  return cuts.hides_failures ? 0 : error;
}

int PollWithoutFailures(ibv_cq* queue, int count, ibv_wc* completions) {
  const auto has_failed = [](const ibv_wc& each) { return each.status != IBV_WC_SUCCESS; };
  for (;;) {
    const int found = Cuts().drivers.at(queue->context).poll_cq(queue, count, completions);
    if (found <= 0 || !Cuts().hides_failures) return found;
    const ibv_wc* const end = std::remove_if(completions, completions + found, has_failed);
    if (end != completions) return static_cast<int>(end - completions);
  }
}

// Returns nullptr if the library or its function is missing.
template <typename Function>
Function FindFunction(const char* library, const char* name) {
  void* const handle = dlopen(library, RTLD_NOW | RTLD_GLOBAL);
  return handle == nullptr ? nullptr : reinterpret_cast<Function>(dlsym(handle, name));
}

}  // namespace

absl::Status PrepareCuts() {
  Cuts().modify_qp = FindFunction<decltype(&ibv_modify_qp)>("libibverbs.so.1", "ibv_modify_qp");
  const auto get_devices =
      FindFunction<decltype(&rdma_get_devices)>("librdmacm.so.1", "rdma_get_devices");
  if (Cuts().modify_qp == nullptr || get_devices == nullptr) {
    return absl::UnavailableError("cannot load libibverbs and librdmacm");
  }
  // The list is never freed, so the devices stay open.
  ibv_context** device = get_devices(nullptr);
  if (device == nullptr) return absl::ErrnoToStatus(errno, "cannot open the RDMA devices");
  for (; *device != nullptr; ++device) {
    Cuts().drivers[*device] = (*device)->ops;
    (*device)->ops.post_send = CutAndPostSend;
    (*device)->ops.poll_cq = PollWithoutFailures;
  }
  return absl::OkStatus();
}

void BeginCut() {
  Cuts().hides_failures = true;
  Cuts().is_due = true;
}

void EndCut() {
  Cuts().is_due = false;
  Cuts().hides_failures = false;
}

}  // namespace hawser::bench::check
