#ifndef HAWSER_BENCH_BASELINES_GRPC_SERVER_H_
#define HAWSER_BENCH_BASELINES_GRPC_SERVER_H_

// A gRPC server and gRPC channels without TLS, for the gRPC baselines.

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "grpcpp/channel.h"
#include "grpcpp/impl/codegen/service_type.h"
#include "grpcpp/server.h"
#include "grpcpp/support/channel_arguments.h"

namespace hawser::bench {

// A GrpcServer is a gRPC server with one service. The kernel chooses its port.
//
// There is one per follower process. It does not own the service.
//
// Threads: WaitUntilStopped() blocks its thread. Any other thread may call Stop().
class GrpcServer {
 public:
  explicit GrpcServer(grpc::Service* service) : service_(service) {}

  // Starts the server at the IP address `host` and returns its port.
  absl::StatusOr<int> Start(const std::string& host);
  void WaitUntilStopped() { server_->Wait(); }
  // Stops the server and cancels its streams.
  void Stop();

 private:
  grpc::Service* const service_;
  std::unique_ptr<grpc::Server> server_;
};

// Returns a connected channel to the follower at `address`, or an error.
absl::StatusOr<std::shared_ptr<grpc::Channel>> ConnectChannel(
    const std::string& address, const grpc::ChannelArguments& arguments = {});

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_GRPC_SERVER_H_
