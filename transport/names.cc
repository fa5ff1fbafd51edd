// The names of the values of enums, for logs, metrics and the status of streams.

#include <cstddef>

#include "transport/call.h"
#include "transport/close_reason.h"
#include "transport/election.h"
#include "transport/lane.h"
#include "transport/ledger.h"
#include "transport/link_reason.h"
#include "transport/send_result.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {
namespace {

// Each array is in the order of its enum.
constexpr const char* kLinkKinds[] = {"none", "grpc", "rdma"};
constexpr const char* kLaneNames[kLaneCount] = {"urgent", "append", "bulk"};
constexpr const char* kPeerStates[] = {"idle", "connecting", "settling", "up"};
constexpr const char* kDrainStates[] = {"", "draining", "drained"};
constexpr const char* kWaitReasons[kWaitReasonCount] = {"network", "window", "credit", "send_ring",
                                                        "memory"};
constexpr const char* kEvidenceNames[kEvidenceCount] = {"heard", "silent", "refused", "stopped",
                                                        "restarted"};
constexpr const char* kSelectorStates[kSelectorStateCount] = {
    "connecting", "on_grpc", "probing_rdma", "on_rdma", "draining", "backing_off", "quarantined"};
constexpr const char* kSendResults[] = {
    "accepted", "unknown_peer", "not_connected",   "queue_messages", "queue_bytes",
    "draining", "stopped",      "local_only_type", "too_large",      "malformed"};
constexpr const char* kLossReasons[kLossReasonCount] = {
    "link_lost", "peer_restarted", "behind_gap",     "expired",
    "stopped",   "peer_removed",   "over_peer_limit"};
constexpr const char* kCallStatuses[kCallStatusCount] = {
    "ok",          "request_error",     "server_error", "unknown_endpoint", "permission_denied",
    "unavailable", "deadline_exceeded", "cancelled",    "not_sent",         "superseded"};

constexpr const char* kCloseReasons[kCloseReasonCount] = {
    "none",
    "local_stop",
    "peer_stop",
    "peer_removed",
    "wrong_cluster",
    "wrong_node",
    "unknown_peer",
    "own_id",
    "duplicate_node",
    "version_mismatch",
    "bad_hello",
    "hello_timeout",
    "bad_frame",
    "bad_sequence",
    "bad_ack",
    "bad_epoch",
    "credit_overrun",
    "frame_too_large",
    "message_too_large",
    "bad_message",
    "local_only_type",
    "link_error",
    "peer_silent",
    "replaced",
    "tie_lost",
    "not_built",
    "resource_exhausted",
    "unauthenticated",
    "internal",
    "lease_limit",
    "superseded_incarnation",
    "drained",
    "call_limit",
};

constexpr const char* kLinkReasons[kLinkReasonCount] = {
    "no link is up",
    "link_policy is grpc",
    "this node has no rdma",
    "the peer offers no rdma",
    "an rdma link is being made",
    "the rdma link is being measured",
    "rdma is the better link",
    "rdma is slower than grpc",
    "rdma failed, it is tried again later",
    "rdma failed too often",
    "pinned",
    "pinned to a link that is not up",
    "the other link is down",
    "link_policy requires rdma",
};

// Returns "unknown" for a number that the enum does not have.
template <size_t count, typename Enum>
const char* NameIn(const char* const (&names)[count], Enum value) {
  const auto number = static_cast<size_t>(value);
  return number < count ? names[number] : "unknown";
}

}  // namespace

const char* LinkKindName(LinkKind kind) { return NameIn(kLinkKinds, kind); }
const char* LaneName(Lane lane) { return NameIn(kLaneNames, lane); }
const char* PeerStateName(PeerState state) { return NameIn(kPeerStates, state); }
const char* DrainStateName(DrainState state) { return NameIn(kDrainStates, state); }
const char* WaitReasonName(WaitReason reason) { return NameIn(kWaitReasons, reason); }
const char* EvidenceName(Evidence evidence) { return NameIn(kEvidenceNames, evidence); }
const char* SelectorStateName(SelectorState state) { return NameIn(kSelectorStates, state); }
const char* SendResultName(SendResult result) { return NameIn(kSendResults, result); }
const char* LossReasonName(LossReason reason) { return NameIn(kLossReasons, reason); }
const char* CallStatusName(CallStatus status) { return NameIn(kCallStatuses, status); }
const char* CloseReasonName(CloseReason reason) { return NameIn(kCloseReasons, reason); }
const char* LinkReasonText(LinkReason reason) { return NameIn(kLinkReasons, reason); }

}  // namespace hawser
