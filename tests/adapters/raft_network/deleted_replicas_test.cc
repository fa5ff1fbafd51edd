#include "adapters/raft_network/core/deleted_replicas.h"

#include <gtest/gtest.h>

namespace hawser::raft_network_internal {
namespace {

TEST(DeletedReplicasTest, OldestReplicaIsForgottenAtTheLimit) {
  DeletedReplicas deleted;
  for (GroupId group = 0; group < DeletedReplicas::kReplicasMax; ++group) deleted.Add(group, 1);
  deleted.Add(5, 1);
  EXPECT_TRUE(deleted.Contains(0, 1));
  EXPECT_FALSE(deleted.Contains(0, 2));
  deleted.Add(5, 2);
  EXPECT_FALSE(deleted.Contains(0, 1));
  EXPECT_TRUE(deleted.Contains(1, 1));
  EXPECT_TRUE(deleted.Contains(5, 2));
}

}  // namespace
}  // namespace hawser::raft_network_internal
