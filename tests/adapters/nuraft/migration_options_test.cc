// Tests that NuRaftMigration keeps what the options of asio_service do, or refuses them.
//
// The tests with SSL need the certificates that nuraft_test.py creates.

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <system_error>

#include "absl/strings/match.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

using Metadata = nuraft::asio_service::meta_cb_params;

class NuRaftMigrationOptionsTest : public testing::Test {
 protected:
  Server* Leader() {
    for (Server& server : servers_) {
      const ptr<nuraft::raft_server> raft = server.raft();
      if (raft != nullptr && raft->is_leader()) return &server;
    }
    return nullptr;
  }

  // Returns true when `count` more numbers are committed.
  bool Write(int count) {
    return Until([&] {
      Server* const leader = Leader();
      if (leader == nullptr) return false;
      const ptr<nuraft::buffer> data = nuraft::buffer::alloc(sizeof(int));
      data->put(count);
      const auto result = leader->raft()->append_entries({data});
      const bool ok = result->get_accepted() && result->get_result_code() == nuraft::OK;
      return ok && --count == 0;
    });
  }

  bool LeaderGetsHawserPeers(int count) {
    return Until([&] {
      Server* const leader = Leader();
      return leader != nullptr && leader->HawserPeers() == count;
    });
  }

  void StartAll(Kind kind) {
    for (Server& server : servers_) ASSERT_EQ(absl::OkStatus(), server.Start(kind));
  }

  // Gives each request a secret, which is wrong on server 3.
  void UseRequestSecrets() {
    for (Server& server : servers_) {
      const char* const secret = &server == &servers_[2] ? "wrong" : "right";
      server.asio_options.write_req_meta_ = [secret](const Metadata&) { return secret; };
      server.asio_options.read_req_meta_ = [this, secret](const Metadata&, const std::string& got) {
        ++checks_;
        return got == secret;
      };
    }
  }

  void UseResponseSecret() {
    for (Server& server : servers_) {
      server.asio_options.write_resp_meta_ = [](const Metadata&) { return "right"; };
      server.asio_options.read_resp_meta_ = [this](const Metadata&, const std::string& got) {
        ++checks_;
        return got == "right";
      };
    }
  }

  // Lets NuRaft's transport use SSL, and Hawser TLS if `tls` is true.
  void UseSsl(bool tls) {
    for (int id = 1; id <= kServers; ++id) {
      Server& server = servers_[id - 1];
      server.asio_options.enable_ssl_ = true;
      server.asio_options.server_cert_file_ = absl::StrCat("hawser", id, ".crt");
      server.asio_options.server_key_file_ = absl::StrCat("hawser", id, ".key");
      server.asio_options.root_cert_file_ = "hawser_ca.crt";
      if (!tls) continue;
      server.options.cluster_id = "nuraft";
      server.options.listen_address = absl::StrCat("127.0.0.1:", kPort + id + 1000);
      server.options.tls_certificate_file = server.asio_options.server_cert_file_;
      server.options.tls_key_file = server.asio_options.server_key_file_;
      server.options.tls_ca_file = server.asio_options.root_cert_file_;
    }
  }

  // Expects that the callbacks check each of 20 writes.
  void ExpectCheckedWrites() {
    ASSERT_TRUE(Write(20));
    checks_ = 0;
    ASSERT_TRUE(Write(20));
    EXPECT_GE(checks_, 20);
  }

  static void ExpectRefusal(const absl::Status& status, const char* text) {
    EXPECT_EQ(absl::StatusCode::kInvalidArgument, status.code());
    EXPECT_TRUE(absl::StrContains(status.message(), text)) << status;
  }

  std::atomic<int> checks_{0};
  std::array<Server, kServers> servers_{Server(1), Server(2), Server(3)};
};

TEST_F(NuRaftMigrationOptionsTest, LeaderHasNoLease) {
  ASSERT_NO_FATAL_FAILURE(StartAll(Kind::kMigration));
  ASSERT_TRUE(LeaderGetsHawserPeers(2));
  for (Server& server : servers_) {
    nuraft::raft_params params = server.raft()->get_current_params();
    params.leadership_expiry_ = params.election_timeout_lower_bound_;
    server.raft()->update_params(params);
  }
  ASSERT_TRUE(Write(5));
  for (Server& server : servers_) EXPECT_FALSE(server.HasLease());
}

TEST_F(NuRaftMigrationOptionsTest, OnlyFollowersAfterTheLastStepRenewALease) {
  const auto start = [](Server* server, Kind kind, int election_ms) {
    ASSERT_EQ(absl::OkStatus(), server->Start(kind));
    nuraft::raft_params params = server->raft()->get_current_params();
    params.leadership_expiry_ = params.election_timeout_lower_bound_ = election_ms;
    params.election_timeout_upper_bound_ = election_ms + 100;
    server->raft()->update_params(params);
  };
  // Server 3 stays away, so the lease depends on server 2.
  Server& leader = servers_[0];
  start(&leader, Kind::kFinished, /*election_ms=*/1000);
  start(&servers_[1], Kind::kMigration, /*election_ms=*/1000);
  const auto make_leader = [&] {
    return Until([&] {
      if (servers_[1].raft()->is_leader()) leader.raft()->request_leadership();
      return leader.raft()->is_leader();
    });
  };
  ASSERT_TRUE(Write(1) && make_leader() && Write(5));
  EXPECT_FALSE(leader.HasLease());

  servers_[1].Stop();
  start(&servers_[1], Kind::kFinished, /*election_ms=*/1000);
  EXPECT_TRUE(Until([&] { return leader.HasLease() || servers_[1].HasLease(); }));
}

TEST_F(NuRaftMigrationOptionsTest, ServerWithAWrongSecretGetsNoEntry) {
  UseRequestSecrets();
  StartAll(Kind::kMigration);
  ASSERT_TRUE(LeaderGetsHawserPeers(2));
  ExpectCheckedWrites();
  EXPECT_EQ(0u, servers_[2].machine()->numbers().size());
}

TEST_F(NuRaftMigrationOptionsTest, ResponsesOverHawserAreChecked) {
  UseResponseSecret();
  StartAll(Kind::kMigration);
  ASSERT_TRUE(LeaderGetsHawserPeers(2));
  ExpectCheckedWrites();
}

TEST_F(NuRaftMigrationOptionsTest, EndpointForAppendsRespondsInBothSteps) {
  ASSERT_EQ(absl::OkStatus(), servers_[0].Start(Kind::kMigration));
  ASSERT_EQ(absl::OkStatus(), servers_[1].Start(Kind::kFinished));
  for (const int id : {1, 2}) {
    Server& caller = servers_[2 - id];
    ASSERT_TRUE(Until([&] { return caller.HawserPeers() == 1; }));
    std::promise<CallStatus> status;
    caller.transport()->Call(id, "nuraft/appends", "", absl::Now() + absl::Seconds(20),
                             [&](const CallResult& result) { status.set_value(result.status); });
    EXPECT_EQ(CallStatus::kOk, status.get_future().get());
  }
}

TEST_F(NuRaftMigrationOptionsTest, ResolverDeterminesBothPorts) {
  for (int id = 1; id <= kServers; ++id) {
    Server& server = servers_[id - 1];
    server.asio_options.custom_resolver_ = [](const auto& host, const auto& port, auto done) {
      done(host, std::to_string(std::stoi(port) + 20), std::error_code());
    };
    ExpectRefusal(server.Start(Kind::kMigration), "listen_address");
    server.options.listen_address = absl::StrCat("127.0.0.1:", kPort + id + 20 + 1000);
  }
  StartAll(Kind::kMigration);
  EXPECT_TRUE(LeaderGetsHawserPeers(2));
  EXPECT_TRUE(Write(20));
}

TEST_F(NuRaftMigrationOptionsTest, SslWithoutTlsIsRefused) {
  UseSsl(/*tls=*/false);
  ExpectRefusal(servers_[0].Start(Kind::kMigration), "enable_ssl_");
  ExpectRefusal(servers_[1].Start(Kind::kFinished), "enable_ssl_");
}

TEST_F(NuRaftMigrationOptionsTest, SslWithTlsUsesHawser) {
  UseSsl(/*tls=*/true);
  StartAll(Kind::kMigration);
  EXPECT_TRUE(LeaderGetsHawserPeers(2));
  EXPECT_TRUE(Write(20));
}

TEST_F(NuRaftMigrationOptionsTest, CallbacksThatCheckCertificatesAreRefused) {
  UseSsl(/*tls=*/true);
  servers_[0].asio_options.verify_sn_ = [](const std::string&) { return false; };
  servers_[1].asio_options.ssl_context_provider_server_ = [] { return nullptr; };
  servers_[2].asio_options.ssl_context_provider_client_ = [] { return nullptr; };
  const auto asio = std::make_shared<nuraft::asio_service>();
  const auto state = std::make_shared<MemoryState>(1, kServers, kPort);
  Options options = servers_[0].options;
  // A certificate with a URI needs no entry, so this list refuses nobody.
  options.tls_identities = {{"2", 2}, {"3", 3}};
  for (const Server& server : servers_) {
    const nuraft::asio_service::options& checks = server.asio_options;
    ExpectRefusal(NuRaftTransport::Create(options, state, checks).status(), "verify_sn_");
    ExpectRefusal(NuRaftMigration::Create(options, state, asio, checks, nullptr).status(),
                  "verify_sn_");
    ExpectRefusal(NuRaftMigration::Finish(options, state, checks).status(), "verify_sn_");
  }
}

TEST_F(NuRaftMigrationOptionsTest, ErrorNamesAnEndpointWithoutItsControlCharacters) {
  ASSERT_EQ(absl::OkStatus(), servers_[0].Start(Kind::kMigration));
  const auto clients = NuRaftInternals::ContextOf(servers_[0].raft().get()).rpc_cli_factory_;
  auto request = std::make_shared<nuraft::req_msg>(0, nuraft::client_request, 0, 0, 0, 0, 0);
  std::string text;
  nuraft::rpc_handler done = [&](auto&, auto& error) { text = error->what(); };
  clients->create_client("\x1b[2J")->send(request, done);
  EXPECT_EQ("the endpoint \"\\x1b[2J\" is not host:port", text);
}

TEST_F(NuRaftMigrationOptionsTest, PortOutOfRangeIsRefused) {
  const auto asio = std::make_shared<nuraft::asio_service>();
  Options options;
  options.cluster_id = "migration";
  options.listen_address = "127.0.0.1:8181";
  for (const int port : {65536 + kPort, 65000}) {
    const auto state = std::make_shared<MemoryState>(1, kServers, port);
    ExpectRefusal(NuRaftMigration::Create(options, state, asio, {}, nullptr).status(), "65535");
  }
}

}  // namespace
}  // namespace hawser
