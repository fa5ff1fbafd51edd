#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_CALLS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_CALLS_H_

// Sends the requests of NuRaft as calls of the transport.

#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/nuraft/internal/appends.h"
#include "adapters/nuraft/internal/memory.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/routes.h"
#include "transport/transport.h"

namespace hawser {

// Receives requests in the format of messages.h.
inline constexpr char kNuRaftEndpoint[] = "nuraft";
// Receives the same requests after the number of their Raft group.
inline constexpr char kNuRaftGroupEndpoint[] = "nuraft/group";
// Receives a forwarded write after a term and a group. Only the leader of that term executes it.
inline constexpr char kNuRaftTermEndpoint[] = "nuraft/term";

// A request of NuRaft, and where it goes.
struct NuRaftCall {
  NodeId node = 0;
  GroupId group = 0;
  ::nuraft::req_msg* request = nullptr;
  std::string metadata;
  absl::Time deadline;
  uint64_t term = 0;  // If not 0, the call goes to kNuRaftTermEndpoint.
};

// Removes entries from the end of `request` if it is an append that could be too long for `node`.
// NuRaft limits only the number of entries, and would repeat an append that the transport refuses.
// The first entry always stays.
inline void NuRaftCutAppend(const Transport& transport, NodeId node, ::nuraft::req_msg* request) {
  auto& entries = request->log_entries();
  if (request->get_type() != ::nuraft::append_entries_request || entries.size() < 2) return;
  // The other half is for the metadata, which the application writes for the entries that stay.
  int64_t room = transport.PayloadBytesMax(node, /*entries=*/1) / 2;
  size_t count = 0;
  for (; count < entries.size(); ++count) {
    room -= static_cast<int64_t>(NuRaftEntryBytes(*entries[count]));
    if (room < 0 && count > 0) break;
  }
  entries.resize(count);
}

// Returns true if `call` is an append that its node accepts as a MsgApp. Other calls have no limit
// for their entries, and need fewer bytes in the worst case.
inline bool NuRaftFitsMessage(const Transport& transport, const NuRaftCall& call) {
  if (call.request->get_type() != ::nuraft::append_entries_request) return false;
  const size_t bytes =
      NuRaftWriter::kNumberBytesMax + call.metadata.size() + NuRaftAppend::DataBytes(*call.request);
  return static_cast<int64_t>(bytes) <=
         transport.PayloadBytesMax(call.node, call.request->log_entries().size());
}

// Starts `call` on the route that `routes` chooses. Calls `done` with a CallResult when the call
// has ended.
template <typename Done>
CallId NuRaftStartCall(Transport* transport, const std::shared_ptr<NuRaftRoutes>& routes,
                       const NuRaftCall& call, Done done) {
  const bool as_message = NuRaftFitsMessage(*transport, call);
  const NuRaftRoute route = routes->Begin(*call.request, call.metadata.size(), as_message);
  auto end = [routes, route, done = std::move(done)](const CallResult& result) {
    routes->End(route);
    done(result);
  };
  if (route == NuRaftRoute::kAppend) {
    auto* const append = new NuRaftAppend(*call.request, call.metadata);
    const Hold hold = {[](void* held) { delete static_cast<NuRaftAppend*>(held); }, append};
    // Another thread can release the Hold before CallAppend returns.
    const MessageView message = append->message();
    return transport->CallAppend(call.node, call.group, message, hold, call.deadline,
                                 std::move(end));
  }
  const char* const plain = call.group == 0 ? kNuRaftEndpoint : kNuRaftGroupEndpoint;
  return transport->Call(call.node, call.term == 0 ? plain : kNuRaftTermEndpoint,
                         EncodeNuRaftRequest(*call.request, call.metadata, call.group, call.term),
                         call.deadline, std::move(end),
                         NuRaftLane(route, call.request->get_type()));
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_CALLS_H_
