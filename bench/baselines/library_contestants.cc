#include "bench/baselines/library_contestants.h"

#include "absl/strings/str_cat.h"
#include "bench/baselines/batch_stream.h"
#include "bench/c_interface/contestant.h"
#include "google/protobuf/stubs/common.h"
#include "grpcpp/grpcpp.h"

namespace hawser::bench {

std::vector<Contestant> LibraryContestants() {
  return {
#ifndef HAWSER_BENCH_ONLY_GRPC
      {"hawser_c", "hawser_poll through the C interface", true, false, true, false,
       MakeCInterfaceLeader, MakeCInterfaceFollower},
#endif
      {"grpc_batch", "gRPC stream with all ready raftpb messages in each write", false, false,
       false, false, MakeBatchLeader, MakeBatchFollower},
      {"grpc_batch_network", "the Ready loop of hawser_network over the streams of grpc_batch",
       false, true, true, false, MakeReadyLeader<MakeBatchNetwork>,
       MakeReadyFollower<MakeBatchNetwork>},
  };
}

std::string BaselineLibraryVersions() {
  return absl::StrCat("gRPC ", grpc::Version(), ", protobuf ",
                      google::protobuf::internal::VersionString(GOOGLE_PROTOBUF_VERSION));
}

}  // namespace hawser::bench
