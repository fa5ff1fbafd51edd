#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_ROUTES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_ROUTES_H_

// Chooses how a request of NuRaft travels.
//
// - An append with entries or a new commit index is a MsgApp of CallAppend, and its response is a
//   MsgAppResp. It therefore has a short form unless it has metadata, it can be compressed, and the
//   status shows how far the follower is behind. Each entry has 14 more bytes (appends.h).
// - Heartbeats, votes and pre-votes are calls in the urgent lane.
// - Objects of snapshots are calls in the bulk lane, so that the appends of other groups pass them.
// - All other requests are calls in the lane for appends.
//
// An append is a call as well if it has more entries than the message_entries_max of either server.
// The status then cannot show how far that server is behind.

#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <mutex>
#include <optional>
#include <tuple>

#include "transport/lane.h"

namespace hawser {

enum class NuRaftRoute : uint8_t {
  kAppend,      // CallAppend with a MsgApp.
  kCall,        // Call in another lane than the urgent one.
  kUrgentCall,  // Call in the urgent lane.
};

// Returns the lane of a call with `route` that contains a request of the type `type`.
inline Lane NuRaftLane(NuRaftRoute route, ::nuraft::msg_type type) {
  if (route == NuRaftRoute::kUrgentCall) return Lane::kUrgent;
  return type == ::nuraft::install_snapshot_request ? Lane::kBulk : Lane::kAppend;
}

// Chooses the routes of the requests of one rpc_client, so that they arrive in order.
//
// NuRaft's heartbeat is an append that contains nothing new. It must not overtake earlier appends,
// because the follower would reject it, which ends NuRaft's stream mode. So a request is urgent
// only while no request in the other lane is open. Responses must keep their order as well. A
// MsgAppResp is urgent, so an append is a message only while no kCall is open. Each client has one
// instance.
//
// Threads: every method can be called on any thread.
class NuRaftRoutes {
 public:
  // Returns the route of the next request, which has `metadata_bytes` of metadata. `as_message` is
  // true if an append can be sent as a MsgApp. End must be called when the request has ended.
  NuRaftRoute Begin(::nuraft::req_msg& request, size_t metadata_bytes, bool as_message) {
    const ::nuraft::msg_type type = request.get_type();
    const bool is_append = type == ::nuraft::append_entries_request;
    const size_t entries = request.log_entries().size();
    const std::lock_guard<std::mutex> lock(mu_);
    as_message = as_message && is_append && calls_ == 0;
    bool urgent = type == ::nuraft::request_vote_request || type == ::nuraft::pre_vote_request;
    if (is_append) {
      // The first MsgApp is never a heartbeat: its response shows where the follower is.
      const Progress progress(request.get_term(), request.get_last_log_idx() + entries,
                              request.get_commit_idx(), as_message);
      urgent = progress == last_append_;
      last_append_ = progress;
    }
    if (urgent && entries == 0 && metadata_bytes <= kUrgentMetadataBytesMax && not_urgent_ == 0) {
      return NuRaftRoute::kUrgentCall;
    }
    ++not_urgent_;
    if (as_message) return NuRaftRoute::kAppend;
    ++calls_;
    return NuRaftRoute::kCall;
  }

  // Records that a request for which Begin has returned `route` has ended.
  void End(NuRaftRoute route) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (route != NuRaftRoute::kUrgentCall) --not_urgent_;
    if (route == NuRaftRoute::kCall) --calls_;
  }

 private:
  // Leaves room for the rest of the call. The transport sends larger calls in the other lane.
  static constexpr size_t kUrgentMetadataBytesMax = kUrgentMessageBytesMax / 2;

  // The term, the last index and the commit index of an append, and whether it can be a MsgApp.
  using Progress = std::tuple<uint64_t, uint64_t, uint64_t, bool>;

  std::mutex mu_;  // Guards the members below.
  std::optional<Progress> last_append_;
  size_t not_urgent_ = 0;  // The open requests that are not urgent.
  size_t calls_ = 0;       // Those of them with the route kCall.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_ROUTES_H_
