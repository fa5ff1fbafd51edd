#ifndef HAWSER_TOOLS_HAWSERCTL_CLIENT_H_
#define HAWSER_TOOLS_HAWSERCTL_CLIENT_H_

// hawserctl's connection to an admin server.

#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "admin/admin.grpc.pb.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/node_argument.h"

namespace hawser::ctl {

using Stub = admin::Admin::Stub;

// A stub of the admin service with the credentials from the flags. Not thread-safe.
class Client {
 public:
  // Returns a client of the first server in --address, or InvalidArgument if a flag or a file is
  // invalid. Does not connect.
  static absl::StatusOr<std::unique_ptr<Client>> Create(const ToolFlags& flags);
  // Returns a client of the server at `address`, which must be that of `node` unless `node` is 0.
  // Without TLS, nothing shows who listens there, so only a server in --address gets the token.
  static absl::StatusOr<std::unique_ptr<Client>> CreateAt(const ToolFlags& flags,
                                                          const std::string& address,
                                                          uint64_t node);

  Stub* operator->() { return stub_.get(); }

  // Returns a context with the token and a deadline of --timeout_seconds.
  std::unique_ptr<grpc::ClientContext> Context() const;
  // Returns a context with the token and no deadline.
  std::unique_ptr<grpc::ClientContext> EndlessContext() const;

  // True if a call has failed with `status` because the server has not got the token of the flags.
  bool WasTokenWithheld(const grpc::Status& status) const;

  // Returns why a call has failed with `status`, for an operator.
  std::string Cause(const grpc::Status& status) const;

  // Prints an error to stderr unless `status` is OK. Returns the exit code of the program.
  int Report(const grpc::Status& status) const;

 private:
  explicit Client(const ToolFlags& flags) : flags_(flags) {}

  ToolFlags flags_;
  std::string other_addresses_;  // Those in --address after the first one.
  std::string token_;
  bool withholds_token_ = false;
  std::string certificate_problem_;  // Why a server may refuse the certificate, or empty.
  std::unique_ptr<Stub> stub_;
};

template <typename Request, typename Response>
using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Request&, Response*);

// Calls `method` of the admin server. Returns 0, or prints an error to stderr and returns the exit
// code of the program.
template <typename Request, typename Response>
int Call(const ToolFlags& flags, Method<Request, Response> method, const Request& request,
         Response* response) {
  const absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(flags);
  if (!client.ok()) return Complain(kExitUsage, client.status().message());
  Stub* const stub = (*client)->operator->();
  return (*client)->Report((stub->*method)((*client)->Context().get(), request, response));
}

// Prints `message` as JSON, on one line if `compact` is true. Returns 0, or prints an error to
// stderr and returns the exit code of the program.
[[nodiscard]] int PrintJson(const google::protobuf::Message& message, bool compact);

// Returns where the admin server of a peer is expected: at the host of `address`, with the port of
// the admin server `known`. Returns "" if that gives no host:port.
std::string PeerServerAt(const std::string& address, const std::string& known);

// Reads `list` from the admin server, and calls FindNode with its nodes.
int LookUpNode(const ToolFlags& flags, const std::string& argument, admin::StreamList* list,
               uint64_t* node);

// Sets `node` to the one of `known` that `argument` names. Returns 0, or prints an error and
// returns the exit code.
int FindNode(const KnownNodes& known, const std::string& argument, uint64_t* node);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_CLIENT_H_
