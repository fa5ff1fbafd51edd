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
// Returns "without RDMA" if that is the reason for the links of the node, and otherwise "".
std::string LinksNote(const StreamList& list);
// Returns why `stream` uses its link, or "" if the link or LinksNote already says so.
std::string LinkNote(const Stream& stream);

// Returns "slow: " and the cause of `delay`, or "" if the follower is not slow.
std::string SlowNote(const Delay& delay);
// Returns for what the messages of `stream` have recently waited, the longest first:
// "network 92 %, window 3 %". Returns "" if no reason has a hundredth of the time.
std::string WaitsNote(const Stream& stream);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_WORDING_H_
