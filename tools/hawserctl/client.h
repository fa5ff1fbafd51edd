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
  // Returns InvalidArgument if a flag or a file is invalid. Does not connect.
  static absl::StatusOr<std::unique_ptr<Client>> Create(const ToolFlags& flags);

  Stub* operator->() { return stub_.get(); }

  // Returns a context with the token and a deadline of --timeout_seconds.
  std::unique_ptr<grpc::ClientContext> Context() const;
  // Returns a context with the token and no deadline.
  std::unique_ptr<grpc::ClientContext> EndlessContext() const;

  // Returns why a call has failed with `status`, for an operator.
  std::string Cause(const grpc::Status& status) const;

  // Prints an error to stderr unless `status` is OK. Returns the exit code of the program.
  int Report(const grpc::Status& status) const;

 private:
  explicit Client(const ToolFlags& flags) : flags_(flags) {}

  ToolFlags flags_;
  std::string other_addresses_;  // Those in --address after the first one.
  std::string token_;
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

// Returns the name that the certificate of `node` has if `name` is that of another node.
std::string ServerNameOf(const std::string& name, uint64_t node);

// Returns where the admin server of a peer is expected: at the host of `address`, with the port of
// the admin server `known`. Both have the form host:port.
std::string PeerServerAt(const std::string& address, const std::string& known);

// Reads `list` from the admin server, and calls FindNode with its nodes.
int LookUpNode(const ToolFlags& flags, const std::string& argument, admin::StreamList* list,
               uint64_t* node);

// Sets `node` to the one of `known` that `argument` names. Returns 0, or prints an error and
// returns the exit code.
int FindNode(const KnownNodes& known, const std::string& argument, uint64_t* node);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_CLIENT_H_
