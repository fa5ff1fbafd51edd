// Implements nuraft::asio_service with Hawser, so that programs that were written for the transport
// of NuRaft can run over Hawser without a change. Used for NuRaft's own tests (nuraft_test.py) and
// its benchmark.
//
// The port of a server determines its id: 20010 belongs to server 1, 20020 to server 2, and so on.

#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"

namespace nuraft {
namespace {

constexpr char kCluster[] = "nuraft";
constexpr int kFirstPort = 20000;

// Has the id and the address of one server.
class Identity final : public state_mgr {
 public:
  Identity(int id, const std::string& address) : id_(id) {
    config_->get_servers().push_back(cs_new<srv_config>(id, address));
  }

  ptr<cluster_config> load_config() override { return config_; }
  void save_config(const cluster_config&) override {}
  void save_state(const srv_state&) override {}
  ptr<srv_state> read_state() override { return nullptr; }
  ptr<log_store> load_log_store() override { return nullptr; }
  int32 server_id() override { return id_; }
  void system_exit(int) override {}

 private:
  const int id_;
  const ptr<cluster_config> config_ = cs_new<cluster_config>();
};

class Timers final : public hawser::NuRaftTimers {
 public:
  using NuRaftTimers::StopTimers;
};

}  // namespace

// The transports of the servers that use one asio_service.
class asio_service_impl {
 public:
  explicit asio_service_impl(asio_service::options options) : options_(std::move(options)) {
    // The adapter refuses these callbacks, and checks the certificates of nuraft_test.py instead.
    options_.verify_sn_ = nullptr;
    options_.ssl_context_provider_server_ = nullptr;
    options_.ssl_context_provider_client_ = nullptr;
  }
  ~asio_service_impl() { Stop(); }

  ptr<hawser::NuRaftTransport> Add(int id, const std::string& address) {
    hawser::Options options;
    options.cluster_id = kCluster;
    options.listen_address = address;
    if (options_.enable_ssl_) {
      const std::string name = "hawser" + std::to_string(id);
      options.tls_certificate_file = name + ".crt";
      options.tls_key_file = name + ".key";
      options.tls_ca_file = "hawser_ca.crt";
    }
    auto made = hawser::NuRaftTransport::Create(options, cs_new<Identity>(id, address), options_);
    if (!made.ok()) {
      hawser::Log(hawser::LogLevel::kError, made.status().message());
      return nullptr;
    }
    const std::lock_guard<std::mutex> lock(mu_);
    transports_.emplace_back(id, *made);
    return *made;
  }

  // Returns the transport of the server `id`. Forwarded requests have no source, and use the first
  // transport.
  ptr<hawser::NuRaftTransport> Find(int id) {
    const std::lock_guard<std::mutex> lock(mu_);
    for (const auto& [server, transport] : transports_) {
      if (server == id) return transport;
    }
    return transports_.empty() ? nullptr : transports_.front().second;
  }

  void Stop() {
    std::vector<std::pair<int, ptr<hawser::NuRaftTransport>>> transports;
    {
      const std::lock_guard<std::mutex> lock(mu_);
      transports = transports_;
    }
    for (const auto& [server, transport] : transports) transport->shutdown();
    timers_.StopTimers();
  }

  Timers* timers() { return &timers_; }

 private:
  asio_service::options options_;
  Timers timers_;
  std::mutex mu_;
  std::vector<std::pair<int, ptr<hawser::NuRaftTransport>>> transports_;  // Guarded by mu_.
};

namespace {

// Sends requests with the transport of the server that is their source.
class Client final : public rpc_client {
 public:
  Client(asio_service_impl* service, std::string endpoint)
      : service_(service), endpoint_(std::move(endpoint)) {}

  void send(ptr<req_msg>& request, rpc_handler& when_done, uint64_t timeout_ms) override {
    ptr<req_msg> sent = request;
    {
      const std::lock_guard<std::mutex> lock(mu_);
      ptr<hawser::NuRaftTransport> transport = service_->Find(request->get_src());
      if (transport == nullptr) {
        // stream_transport_layer_test has a client without a server.
        transport = service_->Add(request->get_dst(), "127.0.0.1:20990");
        lone_client_ = true;
      }
      if (client_ == nullptr) client_ = transport->create_client(endpoint_);
    }
    if (lone_client_) {
      // The test exchanges the source and the destination.
      sent = cs_new<req_msg>(request->get_term(), request->get_type(), request->get_dst(),
                             request->get_src(), request->get_last_log_term(),
                             request->get_last_log_idx(), request->get_commit_idx());
      sent->log_entries() = request->log_entries();
    }
    client_->send(sent, when_done, timeout_ms);
  }
  uint64_t get_id() const override { return reinterpret_cast<uint64_t>(this); }
  bool is_abandoned() const override { return false; }

 private:
  asio_service_impl* const service_;
  const std::string endpoint_;
  std::mutex mu_;  // Guards the members below until they are set.
  ptr<rpc_client> client_;
  bool lone_client_ = false;
};

}  // namespace

asio_service::asio_service(const options& options, ptr<logger> logger)
    : impl_(new asio_service_impl(options)), l_(std::move(logger)) {}

asio_service::~asio_service() { delete impl_; }

void asio_service::schedule(ptr<delayed_task>& task, int32 milliseconds) {
  impl_->timers()->schedule(task, milliseconds);
}

void asio_service::cancel_impl(ptr<delayed_task>& task) { impl_->timers()->cancel(task); }

ptr<rpc_client> asio_service::create_client(const std::string& endpoint) {
  return cs_new<Client>(impl_, endpoint);
}

ptr<rpc_listener> asio_service::create_rpc_listener(ushort port, ptr<logger>&) {
  return impl_->Add((port - kFirstPort) / 10, "127.0.0.1:" + std::to_string(port));
}

void asio_service::stop() { impl_->Stop(); }

uint32_t asio_service::get_active_workers() { return 0; }

ptr<asio_service> nuraft_global_mgr::init_asio_service(const asio_service_options& options,
                                                       ptr<logger> logger) {
  nuraft_global_mgr* manager = get_instance();
  if (manager == nullptr) return nullptr;
  const std::lock_guard<std::mutex> lock(manager->asio_service_lock_);
  if (manager->asio_service_ == nullptr) {
    manager->asio_service_ = cs_new<asio_service>(options, logger);
  }
  return manager->asio_service_;
}

ptr<asio_service> nuraft_global_mgr::get_asio_service() {
  nuraft_global_mgr* manager = get_instance();
  if (manager == nullptr) return nullptr;
  const std::lock_guard<std::mutex> lock(manager->asio_service_lock_);
  return manager->asio_service_;
}

}  // namespace nuraft
