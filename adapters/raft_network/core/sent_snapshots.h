#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENT_SNAPSHOTS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENT_SNAPSHOTS_H_

// Streams snapshots, which can exceed Options::message_bytes_max and the memory.

#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/replica.h"
#include "adapters/raft_network/internal/group_node.h"

namespace hawser::raft_network_internal {

// Starts to send a MsgSnap. Only the result of the latest one for a replica is reported. Any thread
// can call this function and the next.
void SendSnapshot(Context* context, Inboxes* inboxes, const SharedReplica& replica,
                  OutgoingSnapshot* snapshot);

void CancelSnapshots(const Context& context, Replica* replica);

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENT_SNAPSHOTS_H_
