#ifndef HAWSER_TESTS_INTEGRATION_ADMIN_PAIR_H_
#define HAWSER_TESTS_INTEGRATION_ADMIN_PAIR_H_

// Two connected nodes, an admin server on the first, and clients of that server.

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "admin/admin.grpc.pb.h"
#include "admin/admin_server.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "transport/transport.h"

namespace hawser {

inline constexpr char kAdminToken[] = "0123456789abcdef-token";

// Writes kAdminToken to a file that only this user can read. Returns its path.
std::string WriteAdminToken();

// Writes `set` to files whose names begin with `name`, and sets their paths in `options`.
void WriteCertificates(const CertificateSet& set, const std::string& name,
                       admin::AdminOptions* options);

// Returns credentials for one connection of a client. The server's certificate must be valid under
// the CA. Its host name is not checked.
std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const CertificateSet& set);

// Runs node 1 with an admin server, and node 2. Both respond to calls of "echo" with the request.
// On the card, both pin RDMA. Must be used on one thread.
class AdminPair {
 public:
  explicit AdminPair(const admin::AdminOptions& options, const Options& base = {});

  // Stub and Channel each create a new connection to the admin server.
  std::unique_ptr<admin::Admin::Stub> Stub() const;
  std::shared_ptr<grpc::Channel> Channel() const;
  // Sends `count` appends to node 2 and waits until they have arrived. Returns false on a timeout.
  bool Delivers(int count);
  // Returns a context with a deadline of 60 s, and with `token` unless it is empty.
  static std::unique_ptr<grpc::ClientContext> Context(const std::string& token = "");

  RecordingRaft raft_a;
  RecordingRaft raft_b;
  std::unique_ptr<Transport> a;
  std::unique_ptr<Transport> b;
  std::unique_ptr<admin::AdminServer> admin;

 private:
  uint64_t sent_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_ADMIN_PAIR_H_
