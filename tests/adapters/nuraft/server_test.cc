// Tests what NuRaftTransport passes to and from a nuraft::raft_server.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"

namespace hawser {
namespace {

using nuraft::log_entry;
using nuraft::ptr;
using nuraft::ulong;
using Metadata = nuraft::asio_service::meta_cb_params;

// A state machine without state.
class Machine final : public nuraft::state_machine {
 public:
  ulong last_commit_index() override { return 0; }
  bool apply_snapshot(nuraft::snapshot&) override { return false; }
  ptr<nuraft::snapshot> last_snapshot() override { return nullptr; }
  void create_snapshot(nuraft::snapshot&, nuraft::async_result<bool>::handler_type&) override {}
};

// A log that is always empty.
class EmptyLog final : public nuraft::log_store {
 public:
  ulong next_slot() const override { return 1; }
  ulong start_index() const override { return 1; }
  ptr<log_entry> last_entry() const override { return std::make_shared<log_entry>(0, nullptr); }
  ulong append(ptr<log_entry>&) override { return 1; }
  void write_at(ulong, ptr<log_entry>&) override {}
  ptr<std::vector<ptr<log_entry>>> log_entries(ulong, ulong) override { return nullptr; }
  ptr<log_entry> entry_at(ulong) override { return last_entry(); }
  ulong term_at(ulong) override { return 0; }
  ptr<nuraft::buffer> pack(ulong, nuraft::int32) override { return nullptr; }
  void apply_pack(ulong, nuraft::buffer&) override {}
  bool compact(ulong) override { return true; }
  bool flush() override { return true; }
};

// Server `id` of a cluster of two.
class State final : public nuraft::state_mgr {
 public:
  explicit State(int id) : id_(id) {
    for (int server : {1, 2}) {
      config_->get_servers().push_back(
          std::make_shared<nuraft::srv_config>(server, Address(server)));
    }
  }
  static std::string Address(int id) { return "127.0.0.1:" + std::to_string(7160 + id); }

  ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state&) override {
    if (disk_is_full) throw std::runtime_error("the disk is full");
  }
  ptr<nuraft::srv_state> read_state() override { return nullptr; }
  ptr<nuraft::log_store> load_log_store() override { return std::make_shared<EmptyLog>(); }
  int server_id() override { return id_; }
  void system_exit(int code) override { ADD_FAILURE() << "NuRaft gives up with code " << code; }

  std::atomic<bool> disk_is_full{false};

 private:
  const int id_;
  const ptr<nuraft::cluster_config> config_ = std::make_shared<nuraft::cluster_config>();
};

// Server 2 runs NuRaft. The tests send requests in the name of server 1.
class NuRaftServerTest : public testing::Test {
 protected:
  ~NuRaftServerTest() override {
    if (client_ != nullptr) client_->shutdown();
    if (raft_ != nullptr) raft_->shutdown();
    if (server_ != nullptr) server_->shutdown();
  }

  static ptr<NuRaftTransport> MakeTransport(int id, const nuraft::asio_service::options& asio,
                                            Options options = {}) {
    options.cluster_id = "test";
    auto made = NuRaftTransport::Create(options, std::make_shared<State>(id), asio);
    EXPECT_TRUE(made.ok()) << made.status();
    return made.ok() ? *made : nullptr;
  }

  void Start(const nuraft::asio_service::options& client,
             const nuraft::asio_service::options& server) {
    client_ = MakeTransport(1, client);
    ASSERT_NE(nullptr, client_);
    StartServer(
        server,
        nuraft::raft_params().with_election_timeout_lower(100000).with_election_timeout_upper(
            100000));
  }

  void StartServer(const nuraft::asio_service::options& server, const nuraft::raft_params& params) {
    server_ = MakeTransport(2, server, server_options_);
    ASSERT_NE(nullptr, server_);
    nuraft::raft_server::init_options options;
    options.raft_callback_ = [this](nuraft::cb_func::Type type, nuraft::cb_func::Param* param) {
      using nuraft::cb_func;
      if (type == cb_func::ConnectionOpened || type == cb_func::NewSessionFromLeader ||
          type == cb_func::ConnectionClosed) {
        const auto* session = static_cast<cb_func::ConnectionArgs*>(param->ctx);
        EXPECT_EQ(1, session->srvId);
        EXPECT_EQ("127.0.0.1", session->address);
        EXPECT_EQ(7161u, session->port);
        const std::lock_guard<std::mutex> lock(mu_);
        events_.push_back(type);
        changed_.notify_one();
      }
      return nuraft::cb_func::Ok;
    };
    auto* context = NewNuRaftContext(state_, std::make_shared<Machine>(), server_, nullptr, params);
    raft_ = std::make_shared<nuraft::raft_server>(context, options);
    server_->listen(raft_);
  }

  ptr<nuraft::rpc_client> NewClient() { return client_->create_client(State::Address(2)); }

  // Sends an append. The result is the text of the error, or "" after a response.
  static std::future<std::string> BeginAppend(nuraft::rpc_client* client, int entries = 0) {
    const auto result = std::make_shared<std::promise<std::string>>();
    auto request =
        std::make_shared<nuraft::req_msg>(1, nuraft::append_entries_request, 1, 2, 0, 0, 0);
    for (int i = 0; i < entries; ++i) {
      request->log_entries().push_back(std::make_shared<log_entry>(1, nuraft::buffer::alloc(8)));
    }
    nuraft::rpc_handler done = [=](ptr<nuraft::resp_msg>&, ptr<nuraft::rpc_exception>& error) {
      result->set_value(error == nullptr ? "" : error->what());
    };
    client->send(request, done, /*send_timeout_ms=*/20000);
    return result->get_future();
  }
  static std::string ResultOf(std::future<std::string> text) {
    const bool ended = text.wait_for(std::chrono::seconds(25)) == std::future_status::ready;
    return ended ? text.get() : "the request has not ended";
  }
  std::string Append(int entries = 0) { return ResultOf(BeginAppend(NewClient().get(), entries)); }
  // Sends appends until one has a response.
  bool AppendSucceedsSoon() {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (std::chrono::steady_clock::now() < end) {
      if (Append().empty()) return true;
    }
    return false;
  }

  const ptr<State> state_ = std::make_shared<State>(2);
  Options server_options_;
  ptr<NuRaftTransport> client_;
  ptr<NuRaftTransport> server_;
  ptr<nuraft::raft_server> raft_;
  std::mutex mu_;
  std::condition_variable changed_;
  std::vector<nuraft::cb_func::Type> events_;  // Guarded by mu_.
};

TEST_F(NuRaftServerTest, MetadataTravelsWithRequestsAndResponses) {
  nuraft::asio_service::options client;
  client.write_req_meta_ = [](const Metadata& about) {
    EXPECT_EQ(nuraft::append_entries_request, about.msg_type_);
    EXPECT_EQ(nullptr, about.resp_);
    return "from " + std::to_string(about.src_id_);
  };
  client.read_resp_meta_ = [](const Metadata& about, const std::string& metadata) {
    EXPECT_EQ("to 1", metadata);
    EXPECT_TRUE(about.req_ != nullptr && about.resp_ != nullptr);
    return true;
  };
  nuraft::asio_service::options server;
  server.read_req_meta_ = [](const Metadata& about, const std::string& metadata) {
    EXPECT_EQ("from 1", metadata);
    EXPECT_EQ(nullptr, about.resp_);
    return true;
  };
  server.write_resp_meta_ = [](const Metadata& about) {
    EXPECT_TRUE(about.req_ != nullptr && about.resp_ != nullptr);
    return "to " + std::to_string(about.src_id_);
  };
  Start(client, server);
  EXPECT_EQ("", Append());
}

TEST_F(NuRaftServerTest, AppendWithMoreEntriesThanTheReceiversLimitArrives) {
  server_options_.message_entries_max = 2;
  Start({}, {});
  // The first appends can leave before the sender knows the limits of the receiver.
  for (const int entries : {0, 0, 2, 3}) EXPECT_EQ("", Append(entries)) << entries;
}

TEST_F(NuRaftServerTest, RefusedRequestIsNotHandled) {
  nuraft::asio_service::options server;
  server.read_req_meta_ = [](const Metadata&, const std::string& metadata) {
    return !metadata.empty();
  };
  Start({}, server);
  EXPECT_EQ("permission_denied: read_req_meta_ has refused the request", Append());
  EXPECT_EQ(-1, raft_->get_leader());
}

template <typename T>
using FullConsensus = decltype(&T::is_part_of_full_consensus);

// Returns nothing with NuRaft 3.0.0, whose followers accept late appends.
template <typename Server>
std::optional<bool> IsPartOfFullConsensus(Server* server) {
  if constexpr (kNuRaftHas<FullConsensus, Server>) return server->is_part_of_full_consensus();
  return std::nullopt;
}

// The leader may have excluded a follower whose appends were delayed.
TEST_F(NuRaftServerTest, AppendsBehindALateOneDoNotRestoreFullConsensus) {
  std::mutex network;
  nuraft::asio_service::options server;
  server.read_req_meta_ = [&](const Metadata&, const std::string&) {
    const std::lock_guard<std::mutex> lock(network);
    return true;
  };
  nuraft::raft_params params;
  params.with_hb_interval(100).with_election_timeout_lower(100000);
  params.with_election_timeout_upper(100000).use_full_consensus_among_healthy_members_ = true;
  client_ = MakeTransport(1, {});
  StartServer(server, params);
  if (!IsPartOfFullConsensus(raft_.get()).has_value()) {
    GTEST_SKIP() << "NuRaft refuses no late append";
  }
  ASSERT_TRUE(AppendSucceedsSoon());
  const ptr<nuraft::rpc_client> client = NewClient();
  std::vector<std::future<std::string>> results(3);
  {
    const std::lock_guard<std::mutex> lock(network);
    for (auto& result : results) result = BeginAppend(client.get());
    // NuRaft's limit for the time between two appends is two heartbeats.
    std::this_thread::sleep_for(std::chrono::milliseconds(3 * params.heart_beat_interval_));
  }
  for (auto& result : results) EXPECT_NE("", ResultOf(std::move(result)));
  EXPECT_EQ(false, IsPartOfFullConsensus(raft_.get()));
  EXPECT_TRUE(AppendSucceedsSoon());
}

// A leader forgets how far the log of a follower matched only after an error.
TEST_F(NuRaftServerTest, RestartBetweenTwoAppendsIsReportedOnce) {
  Start({}, {});
  ASSERT_TRUE(AppendSucceedsSoon());
  const ptr<nuraft::rpc_client> client = NewClient();
  EXPECT_EQ("", ResultOf(BeginAppend(client.get())));
  const nuraft::raft_params params = raft_->get_current_params();
  raft_->shutdown();
  server_->shutdown();
  StartServer({}, params);
  ASSERT_TRUE(AppendSucceedsSoon());
  EXPECT_EQ("not_sent: the connection was lost after the last append",
            ResultOf(BeginAppend(client.get())));
  EXPECT_EQ("", ResultOf(BeginAppend(client.get())));
}

TEST_F(NuRaftServerTest, ExceptionIsReportedToTheSender) {
  Start({}, {});
  state_->disk_is_full = true;
  EXPECT_EQ("server_error: the disk is full", Append());
  state_->disk_is_full = false;
  EXPECT_EQ("", Append());
}

TEST_F(NuRaftServerTest, RefusedResponseIsAnError) {
  nuraft::asio_service::options client;
  client.read_resp_meta_ = [](const Metadata&, const std::string&) { return false; };
  Start(client, {});
  EXPECT_EQ("read_resp_meta_ has refused the response", Append());
}

TEST_F(NuRaftServerTest, ExceptionOfReadRespMetaEndsTheRequest) {
  nuraft::asio_service::options client;
  client.read_resp_meta_ = [](const Metadata&, const std::string&) -> bool {
    throw std::runtime_error("no key");
  };
  Start(client, {});
  EXPECT_EQ("the response cannot be read: no key", Append());
}

TEST_F(NuRaftServerTest, CrcOptionsOfAsioTurnOnChecksums) {
  nuraft::asio_service::options client, server;
  client.crc_on_entire_message_ = true;
  server.crc_on_payload_ = true;
  Start(client, server);
  EXPECT_EQ("", Append());
  EXPECT_TRUE(client_->transport()->Describe().peers.at(0).checksums);
}

TEST_F(NuRaftServerTest, EmptyMetadataIsNotReadIfTheApplicationSaysSo) {
  nuraft::asio_service::options options;
  options.read_req_meta_ =
      options.read_resp_meta_ = [](const Metadata&, const std::string&) { return false; };
  options.invoke_req_cb_on_empty_meta_ = options.invoke_resp_cb_on_empty_meta_ = false;
  Start(options, options);
  EXPECT_EQ("", Append());
}

TEST_F(NuRaftServerTest, ConnectionsAreReported) {
  Start({}, {});
  EXPECT_EQ("", Append());
  EXPECT_EQ("", Append());
  client_->shutdown();
  using nuraft::cb_func;
  const std::vector<cb_func::Type> expected = {
      cb_func::ConnectionOpened, cb_func::NewSessionFromLeader, cb_func::ConnectionClosed};
  std::unique_lock<std::mutex> lock(mu_);
  changed_.wait_for(lock, std::chrono::seconds(20), [&] { return events_ == expected; });
  EXPECT_EQ(expected, events_);
}

// NuRaft calls system_exit if the requests of 20 elections could not be sent.
TEST_F(NuRaftServerTest, VotesToAnUnreachableServerEndBeforeTheNextElection) {
  nuraft::asio_service::options server;
  int votes = 0;  // Guarded by mu_.
  server.write_req_meta_ = [&](const Metadata&) {
    const std::lock_guard<std::mutex> lock(mu_);
    ++votes;
    changed_.notify_one();
    return "";
  };
  StartServer(server, nuraft::raft_params()
                          .with_hb_interval(20)
                          .with_election_timeout_lower(40)
                          .with_election_timeout_upper(80));
  {
    std::unique_lock<std::mutex> lock(mu_);
    EXPECT_TRUE(changed_.wait_for(lock, std::chrono::seconds(20), [&] { return votes > 25; }));
  }
  raft_->shutdown();
  server_->shutdown();
}

}  // namespace
}  // namespace hawser
