// Takes the place of bench/baselines/library_contestants.cc in builds without gRPC and C-Raft.

#include "bench/baselines/library_contestants.h"

#include "google/protobuf/stubs/common.h"

namespace hawser::bench {

std::vector<Contestant> LibraryContestants() { return {}; }

std::string BaselineLibraryVersions() {
  return "protobuf " + google::protobuf::internal::VersionString(GOOGLE_PROTOBUF_VERSION);
}

}  // namespace hawser::bench
