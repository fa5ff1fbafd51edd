#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <system_error>

#include "hawser/adapters/nuraft/nuraft.h"

namespace hawser {
namespace {

using nuraft::ptr;

constexpr std::chrono::seconds kTimeout(20);

// Has the id of a server, and a configuration with this server and the next one.
class State final : public nuraft::state_mgr {
 public:
  explicit State(int id) : id_(id) {
    for (int server : {id, id + 1}) {
      config_->get_servers().push_back(
          std::make_shared<nuraft::srv_config>(server, "tcp://" + Address(server)));
    }
  }
  static std::string Address(int id) { return "127.0.0.1:" + std::to_string(7150 + id); }

  ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state&) override {}
  ptr<nuraft::srv_state> read_state() override { return nullptr; }
  ptr<nuraft::log_store> load_log_store() override { return nullptr; }
  int server_id() override { return id_; }
  void system_exit(int) override {}

 private:
  const int id_;
  const ptr<nuraft::cluster_config> config_ = std::make_shared<nuraft::cluster_config>();
};

ptr<NuRaftTransport> MakeTransport(int id) {
  Options options;
  options.cluster_id = "test";
  auto made = NuRaftTransport::Create(options, std::make_shared<State>(id));
  EXPECT_TRUE(made.ok()) << made.status();
  return made.ok() ? *made : nullptr;
}

// Sends a vote from server 1. The result is the text of the exception, or "" for a response.
std::future<std::string> SendVote(nuraft::rpc_client* client, int to, uint64_t timeout_ms = 0) {
  auto result = std::make_shared<std::promise<std::string>>();
  auto request = std::make_shared<nuraft::req_msg>(1, nuraft::request_vote_request, 1, to, 0, 0, 0);
  nuraft::rpc_handler done = [result](ptr<nuraft::resp_msg>& response,
                                      ptr<nuraft::rpc_exception>& error) {
    EXPECT_NE(response == nullptr, error == nullptr);
    result->set_value(error == nullptr ? "" : error->what());  // Throws if called twice.
  };
  client->send(request, done, timeout_ms);
  return result->get_future();
}

// Lets `transport` accept connections, which it does after its first request.
void Start(const ptr<NuRaftTransport>& transport) {
  SendVote(transport->create_client(State::Address(3)).get(), 3);
}

std::string ResultOf(std::future<std::string> result) {
  return result.wait_for(kTimeout) == std::future_status::ready ? result.get() : "nothing";
}

TEST(NuRaftTransportTest, AddressAndNodeComeFromTheStateManager) {
  const ptr<NuRaftTransport> transport = MakeTransport(1);
  ASSERT_NE(nullptr, transport);
  EXPECT_EQ(State::Address(1), transport->transport()->listen_address());
  EXPECT_EQ(1u, transport->transport()->Describe().node);
}

TEST(NuRaftTransportTest, RequestToUnreachableServerFails) {
  const ptr<NuRaftTransport> transport = MakeTransport(1);
  ASSERT_NE(nullptr, transport);
  const ptr<nuraft::rpc_client> client = transport->create_client(State::Address(2));
  EXPECT_EQ("the server cannot be reached", ResultOf(SendVote(client.get(), 2)));
  // A server does not refuse requests before NuRaft can handle them.
  const ptr<NuRaftTransport> other = MakeTransport(2);
  ASSERT_NE(nullptr, other);
  EXPECT_EQ("the server cannot be reached", ResultOf(SendVote(client.get(), 2)));
  // The client can be used again when the server runs.
  Start(other);
  std::string result;
  for (int i = 0; i < 10 && result.find("listen") == std::string::npos; ++i) {
    result = ResultOf(SendVote(client.get(), 2));
  }
  EXPECT_EQ("server_error: the server does not listen yet", result);
}

TEST(NuRaftTransportTest, RequestEndsAfterItsTimeout) {
  const ptr<NuRaftTransport> transport = MakeTransport(1);
  ASSERT_NE(nullptr, transport);
  const ptr<nuraft::rpc_client> client = transport->create_client(State::Address(2));
  const std::string result = ResultOf(SendVote(client.get(), 2, /*timeout_ms=*/1));
  EXPECT_EQ(0u, result.find("deadline_exceeded: no response before the deadline")) << result;
}

TEST(NuRaftTransportTest, RequestWithoutDestinationNeedsAKnownAddress) {
  const ptr<NuRaftTransport> transport = MakeTransport(1);
  ASSERT_NE(nullptr, transport);
  const ptr<nuraft::rpc_client> client = transport->create_client(State::Address(9));
  EXPECT_EQ("not_sent: no server has this address", ResultOf(SendVote(client.get(), 0)));
}

TEST(NuRaftTransportTest, ShutdownEndsRequests) {
  const ptr<NuRaftTransport> transport = MakeTransport(1);
  ASSERT_NE(nullptr, transport);
  const ptr<nuraft::rpc_client> client = transport->create_client(State::Address(2));
  std::future<std::string> before = SendVote(client.get(), 2);
  transport->shutdown();
  EXPECT_EQ(std::future_status::ready, before.wait_for(std::chrono::seconds(0)));
  EXPECT_NE("", before.get());
  std::future<std::string> after = SendVote(client.get(), 2);
  EXPECT_EQ(std::future_status::ready, after.wait_for(std::chrono::seconds(0)));
  EXPECT_NE("", after.get());
}

TEST(NuRaftTransportTest, CustomResolverDeterminesTheAddress) {
  const ptr<NuRaftTransport> other = MakeTransport(2);
  ASSERT_NE(nullptr, other);
  Start(other);
  nuraft::asio_service::options asio;
  std::atomic<int> calls{0};
  asio.custom_resolver_ = [&](const std::string& host, const std::string& port,
                              const nuraft::asio_service_custom_resolver_response& respond) {
    EXPECT_EQ("second", host);
    EXPECT_EQ("1234", port);
    const bool found = ++calls > 1;  // The first attempt fails.
    respond("127.0.0.1", "7152",
            found ? std::error_code() : std::make_error_code(std::errc::io_error));
  };
  Options options;
  options.cluster_id = "test";
  EXPECT_EQ(absl::StatusCode::kInvalidArgument,
            NuRaftTransport::Create(options, std::make_shared<State>(1), asio).status().code());
  options.listen_address = State::Address(1);
  const auto transport = NuRaftTransport::Create(options, std::make_shared<State>(1), asio);
  ASSERT_TRUE(transport.ok()) << transport.status();
  const ptr<nuraft::rpc_client> client = (*transport)->create_client("tcp://second:1234");
  std::string result;
  for (int i = 0; i < 10 && result.find("listen") == std::string::npos; ++i) {
    result = ResultOf(SendVote(client.get(), 2));
  }
  EXPECT_EQ("server_error: the server does not listen yet", result);
  (*transport)->shutdown();
}

TEST(NuRaftTransportTest, ResolverThatDoesNotRespondIsAskedAgain) {
  const ptr<NuRaftTransport> other = MakeTransport(2);
  ASSERT_NE(nullptr, other);
  Start(other);
  nuraft::asio_service::options asio;
  std::atomic<int> calls{0};
  asio.custom_resolver_ = [&](const std::string& host, const std::string& port,
                              const nuraft::asio_service_custom_resolver_response& respond) {
    if (++calls > 1) respond(host, port, std::error_code());
  };
  Options options;
  options.cluster_id = "test";
  options.listen_address = State::Address(1);
  const auto transport = NuRaftTransport::Create(options, std::make_shared<State>(1), asio);
  ASSERT_TRUE(transport.ok()) << transport.status();
  const ptr<nuraft::rpc_client> client = (*transport)->create_client(State::Address(2));
  std::string result;
  for (int i = 0; i < 20 && result.find("listen") == std::string::npos; ++i) {
    result = ResultOf(SendVote(client.get(), 2));
  }
  EXPECT_EQ("server_error: the server does not listen yet", result);
  (*transport)->shutdown();
}

TEST(NuRaftTransportTest, UnusedCallbacksOfAsioAreLogged) {
  nuraft::asio_service::options asio;
  asio.worker_start_ = asio.worker_stop_ = [](uint32_t) {};
  asio.corrupted_msg_handler_ = [](const auto&, const auto&) {};
  std::string log;
  Options options;
  options.cluster_id = "test";
  options.log_sink = [&](const LogLine& line) { absl::StrAppend(&log, line.text, "\n"); };
  ASSERT_TRUE(NuRaftTransport::Create(options, std::make_shared<State>(1), asio).ok());
  for (const std::string name : {"worker_start_", "worker_stop_", "corrupted_msg_handler_"}) {
    EXPECT_NE(std::string::npos, log.find("Hawser does not use " + name)) << log;
  }
}

TEST(NuRaftTransportTest, SslOfAsioNeedsCertificates) {
  nuraft::asio_service::options asio;
  asio.enable_ssl_ = true;
  Options options;
  options.cluster_id = "test";
  EXPECT_EQ(absl::StatusCode::kInvalidArgument,
            NuRaftTransport::Create(options, std::make_shared<State>(1), asio).status().code());
}

}  // namespace
}  // namespace hawser
