#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_SNAPSHOTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_SNAPSHOTS_H_

// Keeps late responses to objects of snapshots from NuRaft.

#include <cstdint>
#include <exception>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <tuple>
#include <utility>

#include "transport/types.h"

namespace hawser {

// Knows the object of a snapshot that each leader has last sent to each follower.
//
// A leader that has given up a slow object can start again, also with another snapshot. It would
// then take the late response for the position in the new attempt, and leave out the objects before
// it (raft_server::handle_install_snapshot_resp). Each NuRaftTransport owns one instance.
//
// Threads: every method can be called on any thread.
class NuRaftSnapshots {
 public:
  // Notes that `request` is about to be sent. Returns a handler that calls `when_done`, with an
  // error if another object has been sent since. A repetition of the same object does not count.
  ::nuraft::rpc_handler Guard(NodeId node, GroupId group,
                              const ::nuraft::ptr<::nuraft::req_msg>& request,
                              const ::nuraft::rpc_handler& when_done) {
    if (request->get_type() != ::nuraft::install_snapshot_request) return when_done;
    const Object object(request->get_term(), request->get_last_log_idx(), OffsetOf(*request));
    const std::lock_guard<std::mutex> lock(mu_);
    std::shared_ptr<const Object>& latest = latest_[{node, group}];
    if (latest == nullptr || *latest != object) latest = std::make_shared<const Object>(object);
    return [request, when_done, sent = std::weak_ptr<const Object>(latest)](
               ::nuraft::ptr<::nuraft::resp_msg>& response,
               ::nuraft::ptr<::nuraft::rpc_exception>& error) {
      if (error != nullptr || !sent.expired()) return when_done(response, error);
      ::nuraft::ptr<::nuraft::resp_msg> none;
      auto late = std::make_shared<::nuraft::rpc_exception>(
          "another object of a snapshot was sent in the meantime", request);
      when_done(none, late);
    };
  }

 private:
  // The term of the leader, the last index of the snapshot, and the offset in it.
  using Object = std::tuple<uint64_t, uint64_t, uint64_t>;

  // Returns the offset of the object in `request`, or 0 if `request` is malformed.
  // snapshot_sync_req::deserialize would copy the data.
  static uint64_t OffsetOf(::nuraft::req_msg& request) {
    if (request.log_entries().empty()) return 0;
    try {
      ::nuraft::buffer_serializer in(request.log_entries().front()->get_buf());
      ::nuraft::snapshot::deserialize(in);
      return in.get_u64();
    } catch (const std::exception&) {
      return 0;
    }
  }

  std::mutex mu_;
  // The only owner of each Object. Guarded by mu_.
  std::map<std::pair<NodeId, GroupId>, std::shared_ptr<const Object>> latest_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_SNAPSHOTS_H_
