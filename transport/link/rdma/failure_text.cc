#include "transport/link/rdma/failure_text.h"

#include <cstring>

#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

struct CompletionFailure {
  ibv_wc_status status;
  const char* name;
  const char* cause;
};

constexpr char kUnusedOperation[] =
    "the driver reports an operation that Hawser does not use: see dmesg";

constexpr CompletionFailure kCompletionFailures[] = {
    {IBV_WC_RETRY_EXC_ERR, "RETRY_EXC_ERR",
     "no response from the peer: its host, its NIC or the network has failed"},
    {IBV_WC_RESP_TIMEOUT_ERR, "RESP_TIMEOUT_ERR",
     "no response from the peer in time: the network may be congested"},
    {IBV_WC_RNR_RETRY_EXC_ERR, "RNR_RETRY_EXC_ERR",
     "the peer has posted no receive request: its process may be paused"},
    {IBV_WC_WR_FLUSH_ERR, "WR_FLUSH_ERR", "the peer disconnected"},
    {IBV_WC_REM_INV_REQ_ERR, "REM_INV_REQ_ERR", "a frame is larger than its slot"},
    {IBV_WC_LOC_LEN_ERR, "LOC_LEN_ERR", "a frame is larger than its slot"},
    {IBV_WC_LOC_PROT_ERR, "LOC_PROT_ERR", "the memory of a request is not registered"},
    {IBV_WC_LOC_ACCESS_ERR, "LOC_ACCESS_ERR", "the memory of a request is not registered"},
    {IBV_WC_REM_ACCESS_ERR, "REM_ACCESS_ERR", "the memory of a request is not registered"},
    {IBV_WC_LOC_QP_OP_ERR, "LOC_QP_OP_ERR",
     "the NIC has refused a request: it may exceed a limit of the queue pair"},
    {IBV_WC_BAD_RESP_ERR, "BAD_RESP_ERR",
     "the peer's NIC has sent an unexpected response: check its firmware"},
    {IBV_WC_REM_OP_ERR, "REM_OP_ERR", "the peer's NIC could not store a frame: see the peer's log"},
    {IBV_WC_REM_ABORT_ERR, "REM_ABORT_ERR",
     "the peer's NIC has aborted the request: see the peer's log"},
    {IBV_WC_FATAL_ERR, "FATAL_ERR", "the NIC has failed or was reset: see dmesg"},
    {IBV_WC_GENERAL_ERR, "GENERAL_ERR", "the NIC or its driver has failed: see dmesg"},
    {IBV_WC_LOC_EEC_OP_ERR, "LOC_EEC_OP_ERR", kUnusedOperation},
    {IBV_WC_MW_BIND_ERR, "MW_BIND_ERR", kUnusedOperation},
    {IBV_WC_LOC_RDD_VIOL_ERR, "LOC_RDD_VIOL_ERR", kUnusedOperation},
    {IBV_WC_REM_INV_RD_REQ_ERR, "REM_INV_RD_REQ_ERR", kUnusedOperation},
    {IBV_WC_INV_EECN_ERR, "INV_EECN_ERR", kUnusedOperation},
    {IBV_WC_INV_EEC_STATE_ERR, "INV_EEC_STATE_ERR", kUnusedOperation},
    {IBV_WC_TM_ERR, "TM_ERR", kUnusedOperation},
    {IBV_WC_TM_RNDV_INCOMPLETE, "TM_RNDV_INCOMPLETE", kUnusedOperation},
};

// Explains the status of an event, which is a negative errno or InfiniBand's reason for a
// rejection.
std::string CmStatusText(rdma_cm_event_type type, int status) {
  constexpr int kInvalidServiceId = 8;
  constexpr int kConsumerReject = 28;
  if (status < 0) return std::strerror(-status);
  if (type == RDMA_CM_EVENT_REJECTED) {
    if (status == kInvalidServiceId) return "no listener on the port";
    if (status == kConsumerReject) return "by the peer's process or kernel";
  }
  return absl::StrCat("reason ", status);
}

}  // namespace

std::string CmFailureText(rdma_cm_event_type type, int status, bool up) {
  const auto text = [&](const char* name, const std::string& cause) {
    return absl::StrCat(cause, " (RDMA_CM_EVENT_", name,
                        status == 0 ? "" : ": " + CmStatusText(type, status), ")");
  };
  const auto not_connected = [&](const char* name, const char* cause) {
    return text(name, up ? "the peer's address moved to another device"
                         : absl::StrCat("cannot connect: ", cause));
  };
  switch (type) {
    case RDMA_CM_EVENT_ADDR_ERROR:
      return not_connected(
          "ADDR_ERROR",
          "the peer's address is not found; its port may be down, or in another subnet");
    case RDMA_CM_EVENT_ROUTE_ERROR:
      return not_connected(
          "ROUTE_ERROR", "there is no route to the peer; a port or the subnet manager may be down");
    case RDMA_CM_EVENT_UNREACHABLE:
      return not_connected(
          "UNREACHABLE",
          "the peer does not respond; a cable, switch or firewall may drop RDMA packets");
    case RDMA_CM_EVENT_CONNECT_ERROR:
      return not_connected("CONNECT_ERROR",
                           "the handshake has failed; the NICs may differ in MTU or RoCE version");
    case RDMA_CM_EVENT_REJECTED:
      return text("REJECTED", "the peer refuses the connection or does not listen");
    case RDMA_CM_EVENT_DISCONNECTED:
      return text("DISCONNECTED", "the peer disconnected");
    case RDMA_CM_EVENT_DEVICE_REMOVAL:
      return text("DEVICE_REMOVAL", "the RDMA device was removed");
    case RDMA_CM_EVENT_ADDR_CHANGE:
      return text("ADDR_CHANGE", "the address moved to another device");
    default:
      // RDMA_CM_EVENT_TIMEWAIT_EXIT needs no action, because queue pairs are never reused. Other
      // failures do not occur.
      return "";
  }
}

std::string CompletionFailureText(const ibv_wc& completion) {
  const std::string vendor =
      completion.vendor_err == 0
          ? ""
          : absl::StrCat(", vendor error 0x", absl::Hex(completion.vendor_err));
  for (const CompletionFailure& failure : kCompletionFailures) {
    if (failure.status != completion.status) continue;
    return absl::StrCat(failure.cause, " (IBV_WC_", failure.name, vendor, ")");
  }
  return absl::StrCat("an RDMA operation failed: see dmesg (status ", completion.status, vendor,
                      ")");
}

}  // namespace hawser
