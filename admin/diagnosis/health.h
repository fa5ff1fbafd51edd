#ifndef HAWSER_ADMIN_DIAGNOSIS_HEALTH_H_
#define HAWSER_ADMIN_DIAGNOSIS_HEALTH_H_

// Finds what is wrong with a node.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns a problem without advice.
Problem MakeProblem(ProblemKind kind, uint64_t node, std::string text);
// Returns true if a problem of this kind says that a node is absent, behind or slow.
bool IsAboutProgress(ProblemKind kind);

// Returns the problems of the node, or nothing if it is healthy. Their texts have no period.
// - the event loop is blocked
// - the application has an alarm
// - a peer does not respond over any transport, unless its stream was drained
// - a member that is no peer is not connected to the other members
// - a stream was drained 10 minutes ago, and not resumed
// - a follower, which can be this node, is behind for 10 s or more, rejects appends, or has a slow
// disk
// - the node has TLS, and accepts plain text as well
// - the path to a peer loses so many packets that messages are late
// - this node leads, and its own disk is slow
// - a stream should be on RDMA, and uses gRPC
// - a stream uses RDMA, and has no gRPC link to fall back to
// - a certificate has expired or expires within a week
// - the cluster lists groups with a problem
// If the application has set the members, other peers have no problems.
std::vector<Problem> FindProblems(const StreamList& list, absl::Time now);
// Returns the part of FindProblems that only this node can know. Leaves out what a Cluster finds
// in the other fields of a NodeReport: alarms, certificates, drains, fallbacks and a slow leader.
std::vector<Problem> FindLocalProblems(const StreamList& list);
// Returns the texts of FindProblems.
std::vector<std::string> ProblemsOf(const StreamList& list, absl::Time now);
// Returns a text for each problem of a member that only other nodes can see, such as a slow
// follower if this node does not lead. These do not make this node unhealthy.
std::vector<std::string> ProblemsElsewhere(const StreamList& list, absl::Time now);

// Returns true if the event loop of `node` has not responded for longer than a busy one needs.
bool IsBlocked(const Node& node);
// Returns true if the peer is connected, and not silent for longer than busy nodes are.
bool Responds(const Stream& stream);
// Returns true if the problems of `stream` concern the cluster. A node that is not a member, such
// as one that was removed, may leave at any time.
bool Matters(const Stream& stream);
// Returns true if `stream` of `node` shows whether its peer works. A missing link does not if the
// node never dials the peer, or if the Raft may use its stock transport.
bool ShowsState(const Node& node, const Stream& stream);
// Returns the state of `stream` for an operator. A stream without a link is "down" or "drained",
// because its state "idle" would suggest a peer that works and has nothing to do.
std::string StateWord(const Stream& stream);
// Returns for how long the peer has been connected or disconnected. Attempts to connect do not
// restart this time.
int64_t StateAgeMs(const Stream& stream);

// Return the kinds of the problems that DownText and SlowText describe.
ProblemKind DownKind(const Stream& stream);
ProblemKind SlowKind(const Behind& behind, const Delay& delay);

// The following functions return a text that follows the name of a node, or "" if there is no such
// problem.

// Returns how long the peer has not been connected or has not responded, and why.
std::string DownText(const Stream& stream);
// Returns which of the two nodes has drained the stream, and how this node ends its own drain.
std::string DrainText(const Stream& stream);
// Returns how far a follower is behind or how slow it is, and what causes this.
std::string SlowText(const Behind& behind, const Delay& delay);
// Returns how slow a leader is although its followers are fast. `delays` are those of the
// followers, of which `needed` must respond before an entry is committed.
std::string SlowLeaderText(const Application& application, const std::vector<Delay>& delays,
                           size_t needed);

// Returns true if the figures in `behind` mean something: the distance is known, or the follower is
// known to lack entries.
bool HasDistance(const Behind& behind);
inline constexpr int64_t kBehindMs = 10000;
// Returns true if the follower is so far behind that it cannot take part in a majority.
bool IsBehind(const Behind& behind);
// Returns "7 entries", or "at least 7 entries".
std::string EntriesText(const Behind& behind);
// Sets Behind.is_excused in the streams of `list`.
void ExcuseLags(StreamList* list);
// Returns true if there is a certificate, and its end matters to an operator. A program that makes
// its own certificates, as the adapter for etcd does, lets them last for more than a century.
bool HasExpiry(int64_t expires_s, absl::Time now);
// Returns true if a certificate has expired or expires within a week.
bool ExpiresSoon(int64_t expires_s, absl::Time now);
// Returns how much of the content this node has sent: "12.0 MiB of 42.0 MiB (28%)".
std::string ProgressText(const Transfer& transfer);
// Returns "expires" or "EXPIRED", and the time.
std::string ExpiryText(int64_t expires_s, absl::Time now);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_HEALTH_H_
