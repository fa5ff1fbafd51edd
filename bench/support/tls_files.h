#ifndef HAWSER_BENCH_SUPPORT_TLS_FILES_H_
#define HAWSER_BENCH_SUPPORT_TLS_FILES_H_

// The certificates of a run with TLS, which the coordinator creates and sends to the members.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// The cluster id in the certificates.
inline constexpr char kClusterId[] = "bench";
// The host name in all certificates, which gRPC's library checks.
inline constexpr char kMemberHostName[] = "member.invalid";

// Returns the credentials of a leader and its followers, signed by a CA that is created for this
// purpose. The leader's credentials come first.
std::vector<Credentials> IssueCredentials(int followers);

// The paths of PEM files.
struct TlsFiles {
  std::string certificate;
  std::string key;
  std::string ca;
};

// Makes files with the content of `credentials`, for libraries that expect files. The files are in
// memory, can be opened only by this process, and exist until it exits.
absl::StatusOr<TlsFiles> MakeTlsFiles(const Credentials& credentials);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_TLS_FILES_H_
