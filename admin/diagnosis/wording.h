#ifndef HAWSER_ADMIN_DIAGNOSIS_WORDING_H_
#define HAWSER_ADMIN_DIAGNOSIS_WORDING_H_

// Words that the status page and hawserctl have in common.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "admin/admin.pb.h"

namespace hawser::admin {

// Stands in a table where there is no value. A value of 0 is never written like this.
inline constexpr char kNoValue[] = "-";

// Returns `count` and `noun` in the right number: "1 entry", "2 entries", "0 frames".
std::string Counted(uint64_t count, absl::string_view noun);

// Returns true if `stream` uses gRPC because its node has no RDMA, or may not use it. This reason
// is the same for all streams of the node.
bool IsGrpcOnly(const Stream& stream);
// Returns true if the RDMA device of the node is the emulated card.
bool HasEmulatedRdma(const StreamList& list);
// Returns "without RDMA" if that is the reason for the links of the node, "with emulated RDMA" if
// it has the emulated card, and otherwise "".
std::string LinksNote(const StreamList& list);
// Returns why `stream` uses its link, or "" if the link or LinksNote already says so.
std::string LinkNote(const Stream& stream);
// Returns true if `stream` still uses gRPC because of its last fallback.
bool IsInFallback(const Stream& stream);
// Returns the failure or the report of the peer because of which `stream` does not use RDMA, or "".
std::string CauseForGrpc(const Stream& stream);
// Returns why `stream` uses its link, even if that is obvious.
std::string LinkReasonNote(const Stream& stream);
// Returns true if the link of this kind is up, whether it is used or not.
bool IsLinkUp(const Stream& stream, LinkKind kind);
// Returns the counters of the appends in `traffic`.
MessageKind AppendsOf(const Traffic& traffic);
// Returns what a fallback has cost: "paused 210 ms, lost 3 messages".
std::string FallbackCost(int64_t pause_us, uint64_t messages_lost);
// Returns when the event loop of `node` polls, or "" if the node does not report that.
std::string PollingNote(const Node& node);

// Returns "slow: " and the cause of `delay`, or "" if the follower is not slow.
std::string SlowNote(const Delay& delay);
// Returns for what the messages of `stream` have recently waited, the longest first:
// "network 92 %, window 3 %". Returns "" if no reason has a hundredth of the time.
std::string WaitsNote(const Stream& stream);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_WORDING_H_
