#ifndef HAWSER_ADAPTERS_NURAFT_MIGRATION_H_
#define HAWSER_ADAPTERS_NURAFT_MIGRATION_H_

// Lets the servers of a running NuRaft cluster change to Hawser one after the other, and back.
// docs/nuraft.md describes the steps.
//
//   auto asio = std::make_shared<nuraft::asio_service>(asio_options, logger);
//   auto transport = hawser::NuRaftMigration::Create(options, state_manager, asio, logger);
//   if (!transport.ok()) ...
//   auto* context = new nuraft::context(state_manager, state_machine, *transport, logger,
//                                       *transport, asio, params);
//   auto server = nuraft::cs_new<nuraft::raft_server>(context);
//   (*transport)->listen(server);

#include <cstdint>
#include <cstdlib>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/nuraft.h"

namespace hawser {

// Connects one nuraft::raft_server to servers with a NuRaftMigration through Hawser, and to all
// others through NuRaft's own transport.
//
// Both transports listen: NuRaft's at the port of the server's endpoint, and Hawser at a port with
// a fixed distance. A request uses Hawser if its server is connected, and the other transport
// otherwise. Threads: every method can be called on any thread.
class NuRaftMigration final : public ::nuraft::rpc_client_factory, public ::nuraft::rpc_listener {
 public:
  // The default distance between the two ports of a server.
  static constexpr int kPortDistance = 1000;

  // Opens both ports. All servers need the same `port_distance`. Errors are those of
  // NuRaftTransport::Create, InvalidArgument if `state_manager` has no endpoint of this server, and
  // Unavailable if the port of the endpoint is used.
  static absl::StatusOr<std::shared_ptr<NuRaftMigration>> Create(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      ::nuraft::ptr<::nuraft::asio_service> asio, ::nuraft::ptr<::nuraft::logger> logger,
      int port_distance = kPortDistance) {
    const auto config = state_manager->load_config();
    const auto self = config == nullptr ? nullptr : config->get_server(state_manager->server_id());
    if (self == nullptr) {
      return absl::InvalidArgumentError("the configuration does not contain this server");
    }
    const NuRaftEndpoint endpoint(NuRaftAddress(self->get_endpoint()));
    const auto port = static_cast<uint16_t>(std::atoi(endpoint.port.c_str()));
    const std::string address = absl::StrCat(endpoint.host, ":", port + port_distance);
    if (options.listen_address == Options().listen_address) options.listen_address = address;
    if (options.advertised_addresses.empty()) options.advertised_addresses = {address};

    ::nuraft::asio_service::options ports;
    ports.custom_resolver_ = [port_distance](const std::string& host, const std::string& service,
                                             const auto& done) {
      done(host, std::to_string(std::atoi(service.c_str()) + port_distance), std::error_code());
    };
    auto transport = NuRaftTransport::Create(std::move(options), state_manager, ports);
    if (!transport.ok()) return transport.status();
    ::nuraft::ptr<::nuraft::rpc_listener> listener = asio->create_rpc_listener(port, logger);
    if (listener == nullptr) {
      return absl::UnavailableError(absl::StrCat("port ", port, " cannot be opened"));
    }
    return std::shared_ptr<NuRaftMigration>(
        new NuRaftMigration(*std::move(transport), std::move(asio), std::move(listener)));
  }

  // Hawser's part, for Describe or an admin server.
  NuRaftTransport* hawser() { return hawser_.get(); }

  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override {
    listener_->listen(server);
    hawser_->listen(server);
  }
  void stop() override {
    listener_->stop();
    hawser_->stop();
  }
  void shutdown() override {
    listener_->shutdown();
    hawser_->shutdown();
  }

  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    return std::make_shared<Client>(hawser_, asio_, endpoint);
  }

 private:
  // Sends each request to one server with the transport that is connected.
  class Client final : public ::nuraft::rpc_client {
   public:
    Client(std::shared_ptr<NuRaftTransport> hawser, ::nuraft::ptr<::nuraft::asio_service> asio,
           std::string endpoint)
        : hawser_(std::move(hawser)),
          asio_(std::move(asio)),
          endpoint_(std::move(endpoint)),
          hawser_client_(hawser_->create_client(endpoint_)) {}

    void send(::nuraft::ptr<::nuraft::req_msg>& request, ::nuraft::rpc_handler& when_done,
              uint64_t timeout_ms) override {
      const bool connected = hawser_->Connect(request->get_dst(), endpoint_);
      (connected ? hawser_client_ : AsioClient())->send(request, when_done, timeout_ms);
    }
    uint64_t get_id() const override { return hawser_client_->get_id(); }
    bool is_abandoned() const override { return false; }

   private:
    // Connections of NuRaft's transport end after an error.
    ::nuraft::ptr<::nuraft::rpc_client> AsioClient() {
      const std::lock_guard<std::mutex> lock(mu_);
      if (asio_client_ == nullptr || asio_client_->is_abandoned()) {
        asio_client_ = asio_->create_client(endpoint_);
      }
      return asio_client_;
    }

    const std::shared_ptr<NuRaftTransport> hawser_;
    const ::nuraft::ptr<::nuraft::asio_service> asio_;
    const std::string endpoint_;
    const ::nuraft::ptr<::nuraft::rpc_client> hawser_client_;
    std::mutex mu_;
    ::nuraft::ptr<::nuraft::rpc_client> asio_client_;  // Guarded by mu_.
  };

  NuRaftMigration(std::shared_ptr<NuRaftTransport> hawser,
                  ::nuraft::ptr<::nuraft::asio_service> asio,
                  ::nuraft::ptr<::nuraft::rpc_listener> listener)
      : hawser_(std::move(hawser)), asio_(std::move(asio)), listener_(std::move(listener)) {}

  const std::shared_ptr<NuRaftTransport> hawser_;
  const ::nuraft::ptr<::nuraft::asio_service> asio_;
  const ::nuraft::ptr<::nuraft::rpc_listener> listener_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_MIGRATION_H_
