#include "bench/replication/replica_follower.h"

#include "absl/strings/str_cat.h"

namespace hawser::bench {

void ReplicaFollower::Break(const char* what, uint64_t expected, uint64_t got) {
  if (!error_.empty()) return;
  error_ =
      absl::StrCat("received an invalid append: expected ", what, " ", expected, ", got ", got);
}

}  // namespace hawser::bench
