#ifndef HAWSER_ADAPTERS_NURAFT_CONTEXT_H_
#define HAWSER_ADAPTERS_NURAFT_CONTEXT_H_

// Creates the context of a raft_server that uses Hawser.

#include <libnuraft/nuraft.hxx>
#include <memory>

namespace hawser {

// Returns a context whose listener, factory of clients and timers are `transport`: a
// NuRaftTransport, a result of ForGroup, or a NuRaftMigration. The raft_server takes ownership of
// the context. Works with NuRaft 3.0.0 too, whose constructor accepts only variables of exactly its
// own types.
//
// Two of `params` matter for a log that syncs:
// - Turn parallel_log_appending_ on. The leader then replicates an entry while it syncs it, so a
//   commit waits for one sync instead of two. The log store must sync in the background, implement
//   last_durable_index, and report each sync with notify_log_append_completion, but not on the
//   thread that syncs. With many clients, also pass the waiting writes to one call of
//   append_entries.
// - Leave stream mode off (max_log_gap_in_stream_ = 0, the default). A follower syncs each append
//   of a stream separately, so many clients can get only a small fraction of the rate.
template <typename Connector>
::nuraft::context* NewNuRaftContext(const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
                                    const ::nuraft::ptr<::nuraft::state_machine>& state_machine,
                                    const std::shared_ptr<Connector>& transport,
                                    const ::nuraft::ptr<::nuraft::logger>& logger,
                                    const ::nuraft::raft_params& params) {
  struct {
    ::nuraft::ptr<::nuraft::state_mgr> manager;
    ::nuraft::ptr<::nuraft::state_machine> machine;
    ::nuraft::ptr<::nuraft::rpc_listener> listener;
    ::nuraft::ptr<::nuraft::logger> logger;
    ::nuraft::ptr<::nuraft::rpc_client_factory> clients;
    ::nuraft::ptr<::nuraft::delayed_task_scheduler> timers;
  } parts = {state_manager, state_machine, transport, logger, transport, transport};
  return new ::nuraft::context(parts.manager, parts.machine, parts.listener, parts.logger,
                               parts.clients, parts.timers, params);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_CONTEXT_H_
