#ifndef HAWSER_ADMIN_SERVER_RAFT_VIEW_H_
#define HAWSER_ADMIN_SERVER_RAFT_VIEW_H_

// Corrects what the streams of a node suggest by what its Raft knows.

#include "admin/admin.pb.h"
#include "transport/status.h"

namespace hawser::admin {

// Puts the members, the role and the alarm of `view` into `list`, and removes the lags that the
// stock transport has outdated. A node with several groups gets only the alarm.
void ApplyRaftView(const RaftView& view, StreamList* list);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_RAFT_VIEW_H_
