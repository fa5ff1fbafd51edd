#include "bench/baselines/library_contestants.h"

#include "absl/strings/str_cat.h"
#include "bench/baselines/batch_stream.h"
#include "bench/baselines/byte_stream.h"
#include "bench/baselines/callback_stream.h"
#include "bench/baselines/libraft_transport.h"
#include "bench/baselines/sync_stream.h"
#include "bench/c_interface/contestant.h"
#include "google/protobuf/stubs/common.h"
#include "grpcpp/grpcpp.h"

// grpc_batch is the fair baseline for gRPC. grpc_sync, grpc_sync_hint and grpc_callback send one
// gRPC message for each Raft message, as a Raft without batches does. The bytes of grpc_bytes are
// neither encoded nor copied, which shows the cost of gRPC itself.

namespace hawser::bench {

std::vector<Contestant> LibraryContestants() {
  return {
      {"hawser_c", "hawser_poll through the C interface", true, false, true, false,
       MakeCInterfaceLeader, MakeCInterfaceFollower},
      {"libraft", "C-Raft's TCP transport and libuv, on the member's thread", true, false, false,
       false, MakeLibraftLeader, MakeLibraftFollower},
      {"grpc_batch", "gRPC stream with all ready raftpb messages in each write", false, false,
       false, false, MakeBatchLeader, MakeBatchFollower},
      {"grpc_sync", "gRPC stream of raftpb messages, synchronous API, one thread per stream", false,
       false, false, false, MakeSyncLeader, MakeSyncFollower},
      {"grpc_sync_hint", "grpc_sync with buffer_hint while more messages are ready", false, false,
       false, false, MakeSyncHintLeader, MakeSyncFollower},
      {"grpc_callback", "gRPC stream of raftpb messages, callback API", false, false, false, false,
       MakeCallbackLeader, MakeCallbackFollower},
      {"grpc_bytes", "gRPC stream of bytes, not encoded or copied, one completion queue", false,
       false, false, false, MakeByteLeader, MakeByteFollower},
  };
}

std::string BaselineLibraryVersions() {
  return absl::StrCat("gRPC ", grpc::Version(), ", protobuf ",
                      google::protobuf::internal::VersionString(GOOGLE_PROTOBUF_VERSION));
}

}  // namespace hawser::bench
