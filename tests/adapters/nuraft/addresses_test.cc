// Tests that an address stands neither for a server nor for its admission.

#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/fast_cluster.h"

namespace hawser {
namespace {

// No machine has this address, like the one that an outdated name gives.
constexpr char kForeignEndpoint[] = "192.0.2.1:7191";

class NuRaftAddressesTest : public NuRaftFastElectionTest {
 protected:
  // Returns the state of server 1, which is the only member.
  static ptr<MemoryState> StateAt(const std::string& endpoint) {
    auto state = std::make_shared<MemoryState>(1, /*servers=*/0, kFirstPort);
    state->load_config()->get_servers().push_back(
        std::make_shared<nuraft::srv_config>(1, endpoint));
    return state;
  }

  // Returns the error of a ping, or "" after a response.
  std::string Ping(nuraft::rpc_client_factory* clients, int from, int to) {
    std::promise<std::string> result;
    nuraft::rpc_handler done = [&](auto&, const ptr<nuraft::rpc_exception>& error) {
      result.set_value(error == nullptr ? "" : error->what());
    };
    auto ping = std::make_shared<nuraft::req_msg>(1, nuraft::ping_request, from, to, 0, 0, 0);
    clients->create_client(AddressOf(to))->send(ping, done, /*send_timeout_ms=*/20000);
    return result.get_future().get();
  }

  std::string AddressOf(int id) { return process(id).transport->transport()->listen_address(); }
};

TEST_F(NuRaftAddressesTest, ChosenListenAddressIsNotWidened) {
  options_.allow_insecure_network = true;
  options_.listen_address = kForeignEndpoint;
  EXPECT_TRUE(
      absl::IsUnavailable(NuRaftTransport::Create(options_, StateAt(kForeignEndpoint)).status()));
}

TEST_F(NuRaftAddressesTest, NodeThatIsNoMemberReachesOnlyWhatAJoiningServerNeeds) {
  ASSERT_NO_FATAL_FAILURE(Start());
  options_.listen_address = "127.0.0.1:7199";
  const auto stranger = NuRaftTransport::Create(options_, NewState(9)).value();
  ASSERT_TRUE(Until([&] { return stranger->Connect(1, AddressOf(1)); }));
  const auto call = [&](const char* endpoint) {
    std::promise<CallStatus> status;
    stranger->transport()->Call(1, endpoint, "", absl::Now() + absl::Seconds(20),
                                [&](const CallResult& result) { status.set_value(result.status); });
    return status.get_future().get();
  };
  EXPECT_EQ(CallStatus::kOk, call(kNuRaftAppendsEndpoint));
  EXPECT_EQ(CallStatus::kPermissionDenied, call(kNuRaftTermEndpoint));
  stranger->shutdown();
}

TEST_F(NuRaftAddressesTest, WriteIsForwardedToLeaderThatHasTheAddressOfAFailedServer) {
  params_.auto_forwarding_ = true;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(3).Stop();
  nuraft::raft_server& follower = *process(2).rafts[0];
  // NuRaft has no public method that changes an endpoint.
  struct Access : nuraft::raft_server {
    using raft_server::set_config;
  };
  const auto config = nuraft::cluster_config::deserialize(*follower.get_config()->serialize());
  config->get_servers().back() = std::make_shared<nuraft::srv_config>(3, AddressOf(1));
  (follower.*&Access::set_config)(config);
  const ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
  entry->put(7);
  EXPECT_EQ(nuraft::OK, follower.append_entries({entry})->get_result_code());
}

TEST_F(NuRaftAddressesTest, ServerWithAnotherIdThanItsNodeDoesNotRespond) {
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).groups.push_back(process(1).transport->ForGroup(1));
  process(2).groups.push_back(process(2).transport->ForGroup(1));
  process(2).rafts.push_back(NewServer(3, process(2).groups[0]));
  EXPECT_EQ("server_error: the id of the server differs between its groups",
            Ping(process(1).groups[0].get(), 1, 2));
}

TEST_F(NuRaftAddressesTest, CallbackRefusesRequestsInBothDirectionsOfAConnection) {
  asio_.read_req_meta_ = [](const auto& about, const std::string&) {
    return about.msg_type_ != nuraft::ping_request;
  };
  ASSERT_NO_FATAL_FAILURE(Start());
  EXPECT_TRUE(absl::StrContains(Ping(process(1).transport.get(), 1, 2), "read_req_meta_"));
  EXPECT_TRUE(absl::StrContains(Ping(process(2).transport.get(), 2, 1), "read_req_meta_"));
}

}  // namespace
}  // namespace hawser
