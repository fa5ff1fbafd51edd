#ifndef HAWSER_ADAPTERS_NURAFT_CONTEXT_H_
#define HAWSER_ADAPTERS_NURAFT_CONTEXT_H_

// Creates the context of a raft_server that uses Hawser.

#include <libnuraft/nuraft.hxx>
#include <memory>

namespace hawser {

// Returns a context whose listener, factory of clients and timers are `transport`: a
// NuRaftTransport, or a result of ForGroup. The raft_server takes ownership of the context. Works
// with NuRaft 3.0.0 too, whose constructor accepts only variables of exactly its own types.
template <typename Connector>
::nuraft::context* NewNuRaftContext(::nuraft::ptr<::nuraft::state_mgr> state_manager,
                                    ::nuraft::ptr<::nuraft::state_machine> state_machine,
                                    const std::shared_ptr<Connector>& transport,
                                    ::nuraft::ptr<::nuraft::logger> logger,
                                    const ::nuraft::raft_params& params) {
  ::nuraft::ptr<::nuraft::rpc_listener> listener = transport;
  ::nuraft::ptr<::nuraft::rpc_client_factory> clients = transport;
  ::nuraft::ptr<::nuraft::delayed_task_scheduler> timers = transport;
  return new ::nuraft::context(state_manager, state_machine, listener, logger, clients, timers,
                               params);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_CONTEXT_H_
