#ifndef HAWSER_ADAPTERS_NURAFT_MIGRATION_H_
#define HAWSER_ADAPTERS_NURAFT_MIGRATION_H_

// Lets the servers of a running NuRaft cluster change to Hawser one after the other, and back.
// Two servers use Hawser as soon as both have it, and the stock transport until then.
//
// Hawser listens at the port of the server's endpoint plus 1000. Set listen_address to an address
// with that port in both steps below, or a server cannot restart while it joins.
//
// Step 1: Restart one server after the other with the context below, and wait each time until it
// has caught up. If it leads, first call yield_leadership.
//
//   options.listen_address = "127.0.0.1:8001";  // NuRaft's port is 7001.
//   auto asio = std::make_shared<nuraft::asio_service>(asio_options, logger);
//   auto transport =
//       hawser::NuRaftMigration::Create(options, state_manager, asio, asio_options, logger);
//   if (!transport.ok()) ...
//   auto* context =
//       hawser::NewNuRaftContext(state_manager, state_machine, *transport, logger, params);
//   auto server = nuraft::cs_new<nuraft::raft_server>(context);
//   (*transport)->listen(server);
//   ...
//   server->shutdown();
//   (*transport)->shutdown();
//   asio->stop();
//
// Create returns an error rather than let Hawser run without the protection of asio_options: if
// they use SSL and Hawser has no TLS, or if they have callbacks for SSL (asio_options.h).
//
// Step 2: Restart each server once more with the code below, which closes NuRaft's port. The
// endpoints and Hawser's port stay the same.
//
//   options.fast_election = hawser::FastElection::kOn;
//   auto transport = hawser::NuRaftMigration::Finish(options, state_manager, asio_options);
//   if (!transport.ok()) ...
//   auto* context =
//       hawser::NewNuRaftContext(state_manager, state_machine, *transport, logger, params);
//
// Only the second step allows fast elections and leases, because Hawser does not see the votes on
// the stock transport. A write that is forwarded over the stock transport still waits for its
// timeout. The tools show a follower without Hawser as `unknown` unless the leader has Hawser.
//
// To go back, stop reading from the lease, and take the steps in reverse order.

#include <atomic>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/asio_options.h"
#include "adapters/nuraft/internal/listening.h"
#include "adapters/nuraft/internal/stock_view.h"
#include "adapters/nuraft/nuraft.h"

namespace hawser {

// Connects one nuraft::raft_server to servers with a NuRaftMigration through Hawser, and to all
// others through NuRaft's own transport.
//
// Both transports listen: NuRaft's at the port of the server's endpoint, and Hawser at a port with
// a fixed distance. A request uses Hawser if its server is connected, and the other transport
// otherwise. The timers are Hawser's. The application must call shutdown before it releases its
// last pointer.
//
// Threads: every method can be called on any thread.
class NuRaftMigration final : public ::nuraft::rpc_client_factory,
                              public ::nuraft::rpc_listener,
                              public ::nuraft::delayed_task_scheduler {
 public:
  // The default distance between the two ports of a server.
  static constexpr int kPortDistance = 1000;

  // Opens both ports. `asio_options` are the options with which `asio` was created; Hawser uses
  // them as NuRaftTransport does. All servers need the same `port_distance`. Errors are those of
  // NuRaftTransport::Create, InvalidArgument if fast_election is set, and Unavailable if NuRaft's
  // port is used. The port of listen_address is NuRaft's port plus `port_distance`.
  static absl::StatusOr<std::shared_ptr<NuRaftMigration>> Create(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      ::nuraft::ptr<::nuraft::asio_service> asio,
      const ::nuraft::asio_service::options& asio_options, ::nuraft::ptr<::nuraft::logger> logger,
      int port_distance = kPortDistance) {
    if (options.fast_election != FastElection::kOff) {
      return absl::InvalidArgumentError(
          "fast_election is set, but with NuRaftMigration a leader that Hawser has lost can "
          "continue over NuRaft's transport; set it with NuRaftMigration::Finish");
    }
    if (absl::Status status = NuRaftCheckOptions(options, asio_options); !status.ok()) {
      return status;
    }
    const absl::StatusOr<uint16_t> port = ChoosePorts(
        state_manager.get(), asio_options.custom_resolver_ != nullptr, port_distance, &options);
    if (!port.ok()) return port.status();
    auto transport = OpenHawser(std::move(options), state_manager, asio_options, port_distance);
    if (!transport.ok()) return transport.status();
    (*transport)->migrates_ = true;  // Votes on NuRaft's transport would ignore a lease.
    ::nuraft::ptr<::nuraft::rpc_listener> listener = asio->create_rpc_listener(*port, logger);
    if (listener == nullptr) {
      return absl::UnavailableError(absl::StrCat("port ", *port, " cannot be opened"));
    }
    return std::shared_ptr<NuRaftMigration>(
        new NuRaftMigration(*std::move(transport), std::move(asio), std::move(listener)));
  }

  // The last step, when all servers have a NuRaftMigration: returns a NuRaftTransport at Hawser's
  // port of the migration, so the endpoints stay as they are. NuRaft's port stays closed, and
  // fast_election can be set. Servers can change to it one after the other, and back. There is a
  // lease when the leader and a majority have changed. Arguments and errors are those of Create.
  static absl::StatusOr<std::shared_ptr<NuRaftTransport>> Finish(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      const ::nuraft::asio_service::options& asio_options, int port_distance = kPortDistance) {
    if (absl::Status status = NuRaftCheckOptions(options, asio_options); !status.ok()) {
      return status;
    }
    const bool own_resolver = asio_options.custom_resolver_ != nullptr;
    if (own_resolver || NuRaftOwnAddress(state_manager.get()).has_value()) {
      const auto port = ChoosePorts(state_manager.get(), own_resolver, port_distance, &options);
      if (!port.ok()) return port.status();
    }
    auto transport = OpenHawser(std::move(options), state_manager, asio_options, port_distance);
    if (!transport.ok()) return transport.status();
    if (absl::Status status = (*transport)->FinishMigration(); !status.ok()) return status;
    return transport;
  }

  // Hawser's part, for Describe or an admin server.
  NuRaftTransport* hawser() { return hawser_.get(); }

  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override {
    listener_->listen(server);
    hawser_->listen(server);
    if (server != nullptr) view_->Report(server, hawser_->transport(), hawser_.get());
  }
  void stop() override {
    listener_->stop();
    hawser_->stop();
  }
  void shutdown() override {
    listener_->stop();  // Otherwise, it would accept connections without a server, and crash.
    listener_->shutdown();
    hawser_->shutdown();
  }

  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    return std::make_shared<Client>(hawser_, view_, asio_, endpoint);
  }

  void schedule(::nuraft::ptr<::nuraft::delayed_task>& task, int32_t milliseconds) override {
    hawser_->schedule(task, milliseconds);
  }

 private:
  // Sends each request to one server with the transport that is connected.
  class Client final : public ::nuraft::rpc_client {
   public:
    Client(std::shared_ptr<NuRaftTransport> hawser, std::shared_ptr<NuRaftStockView> view,
           ::nuraft::ptr<::nuraft::asio_service> asio, std::string endpoint)
        : hawser_(std::move(hawser)),
          view_(std::move(view)),
          asio_(std::move(asio)),
          endpoint_(std::move(endpoint)),
          hawser_client_(hawser_->create_client(endpoint_)) {}

    void send(::nuraft::ptr<::nuraft::req_msg>& request, ::nuraft::rpc_handler& when_done,
              uint64_t timeout_ms) override {
      const bool connected = hawser_->Connect(request->get_dst(), endpoint_);
      // A snapshot must not overtake the appends of a stream (sender.h).
      const bool stays = request->get_type() == ::nuraft::install_snapshot_request && *open_ > 0;
      // Hawser's client refuses such a request, also without a connection.
      const bool is_refused = hawser_->servers_.ElectsLearner(/*group=*/0, *request);
      if (is_refused || (connected && !stays)) {
        return hawser_client_->send(request, when_done, timeout_ms);
      }
      ::nuraft::rpc_handler guarded = hawser_->servers_.Guard(/*group=*/0, *request, when_done);
      if (const ::nuraft::ptr<::nuraft::rpc_client> client = AsioClient()) {
        ::nuraft::rpc_handler watched = view_->Watch(request->get_dst(), Count(std::move(guarded)));
        return client->send(request, watched, timeout_ms);
      }
      ::nuraft::ptr<::nuraft::resp_msg> no_response;
      auto error = std::make_shared<::nuraft::rpc_exception>(
          absl::StrCat("the endpoint \"", absl::CHexEscape(endpoint_), "\" is not host:port"),
          request);
      guarded(no_response, error);
    }
    uint64_t get_id() const override { return hawser_client_->get_id(); }
    bool is_abandoned() const override { return false; }

   private:
    // Returns a handler that calls `when_done`. Its request counts in open_ until then.
    ::nuraft::rpc_handler Count(::nuraft::rpc_handler when_done) {
      ++*open_;
      return [open = open_, when_done = std::move(when_done)](auto& response, auto& error) {
        --*open;
        when_done(response, error);
      };
    }

    // Returns null if the endpoint is invalid. Connections of NuRaft's transport end after an
    // error.
    ::nuraft::ptr<::nuraft::rpc_client> AsioClient() {
      const std::lock_guard<std::mutex> lock(mu_);
      if (asio_client_ == nullptr || asio_client_->is_abandoned()) {
        asio_client_ = asio_->create_client(endpoint_);
      }
      return asio_client_;
    }

    const std::shared_ptr<NuRaftTransport> hawser_;
    const std::shared_ptr<NuRaftStockView> view_;
    const ::nuraft::ptr<::nuraft::asio_service> asio_;
    const std::string endpoint_;
    const ::nuraft::ptr<::nuraft::rpc_client> hawser_client_;
    // The requests on NuRaft's transport that have no result yet.
    const std::shared_ptr<std::atomic<int>> open_ = std::make_shared<std::atomic<int>>(0);
    std::mutex mu_;
    ::nuraft::ptr<::nuraft::rpc_client> asio_client_;  // Guarded by mu_.
  };

  using Resolver = decltype(::nuraft::asio_service::options::custom_resolver_);

  NuRaftMigration(std::shared_ptr<NuRaftTransport> hawser,
                  ::nuraft::ptr<::nuraft::asio_service> asio,
                  ::nuraft::ptr<::nuraft::rpc_listener> listener)
      : hawser_(std::move(hawser)), asio_(std::move(asio)), listener_(std::move(listener)) {}

  void cancel_impl(::nuraft::ptr<::nuraft::delayed_task>& task) override { hawser_->cancel(task); }

  // Opens Hawser's port, for options that ChoosePorts has completed.
  static absl::StatusOr<std::shared_ptr<NuRaftTransport>> OpenHawser(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      ::nuraft::asio_service::options asio_options, int port_distance) {
    asio_options.custom_resolver_ = ShiftPorts(asio_options.custom_resolver_, port_distance);
    return NuRaftTransport::Open(std::move(options), state_manager, asio_options);
  }

  // Returns the port that is `distance` above `port`, or 0 if one of the two is not a port.
  static uint16_t Shifted(const std::string& port, int64_t distance) {
    const auto valid = [](int64_t number) { return number >= 1 && number <= UINT16_MAX; };
    int32_t number = 0;
    if (!absl::SimpleAtoi(port, &number) || !valid(number) || !valid(number + distance)) return 0;
    return static_cast<uint16_t>(number + distance);
  }

  // Completes the addresses in `options`, and returns the port of NuRaft's transport. With
  // `own_resolver`, endpoints are only names. Then, and for a server without an endpoint,
  // listen_address determines both ports.
  static absl::StatusOr<uint16_t> ChoosePorts(::nuraft::state_mgr* state_manager, bool own_resolver,
                                              int64_t distance, Options* options) {
    const auto no_port = [distance](const std::string& address) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", address, "\" and port_distance ", distance, " do not give ports from 1 to 65535"));
    };
    const std::optional<std::string> own = NuRaftOwnAddress(state_manager);
    if (own_resolver || !own.has_value()) {
      if (NuRaftListensAtEndpoint(*options)) {
        return absl::InvalidArgumentError(absl::StrCat(
            kNuRaftNoEndpoint, "; set listen_address, with NuRaft's port plus ", distance));
      }
      const uint16_t port = Shifted(NuRaftEndpoint(options->listen_address).port, -distance);
      if (port == 0) return no_port(options->listen_address);
      return port;
    }
    const NuRaftEndpoint endpoint(*own);
    const uint16_t hawser_port = Shifted(endpoint.port, distance);
    if (hawser_port == 0) return no_port(*own);
    NuRaftUseOwnAddress(absl::StrCat(endpoint.host, ":", hawser_port), options);
    return Shifted(endpoint.port, 0);
  }

  // Returns a resolver that finds Hawser's port. It first asks `resolver`, unless that is null.
  static Resolver ShiftPorts(Resolver resolver, int distance) {
    return [resolver = std::move(resolver), distance](
               const std::string& name, const std::string& service,
               const ::nuraft::asio_service_custom_resolver_response& done) {
      const auto shift = [done, distance](const std::string& host, const std::string& port,
                                          std::error_code error) {
        const uint16_t shifted = Shifted(port, distance);
        if (!error && shifted == 0) error = std::make_error_code(std::errc::invalid_argument);
        done(host, std::to_string(shifted), error);
      };
      if (resolver) return resolver(name, service, shift);
      shift(name, service, std::error_code());
    };
  }

  const std::shared_ptr<NuRaftTransport> hawser_;
  const ::nuraft::ptr<::nuraft::asio_service> asio_;
  const ::nuraft::ptr<::nuraft::rpc_listener> listener_;
  const std::shared_ptr<NuRaftStockView> view_ = std::make_shared<NuRaftStockView>();
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_MIGRATION_H_
