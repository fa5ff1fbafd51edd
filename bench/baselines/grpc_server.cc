#include "bench/baselines/grpc_server.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "bench/support/network.h"
#include "grpcpp/create_channel.h"
#include "grpcpp/grpcpp.h"
#include "grpcpp/security/credentials.h"
#include "grpcpp/security/server_credentials.h"
#include "grpcpp/server_builder.h"

namespace hawser::bench {
namespace {

constexpr std::chrono::seconds kConnectTimeout{10};

}  // namespace

absl::StatusOr<int> GrpcServer::Start(const std::string& host) {
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(HostPort(host, 0), grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(service_);
  server_ = builder.BuildAndStart();
  if (server_ == nullptr || port == 0) {
    return absl::UnavailableError(absl::StrCat("gRPC cannot listen on ", host));
  }
  return port;
}

void GrpcServer::Stop() { server_->Shutdown(std::chrono::system_clock::now()); }

absl::StatusOr<std::shared_ptr<grpc::Channel>> ConnectChannel(
    const std::string& address, const grpc::ChannelArguments& arguments) {
  std::shared_ptr<grpc::Channel> channel =
      grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
  if (!channel->WaitForConnected(std::chrono::system_clock::now() + kConnectTimeout)) {
    return absl::UnavailableError(absl::StrCat("gRPC cannot connect to ", address));
  }
  return channel;
}

}  // namespace hawser::bench
