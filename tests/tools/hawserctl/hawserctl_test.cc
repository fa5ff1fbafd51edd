// Runs hawserctl with a running admin server and checks its output and exit codes.

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/integration/admin_pair.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

admin::AdminOptions WithToken() {
  admin::AdminOptions options;
  options.change_token_file = WriteAdminToken();
  options.interval_ms = 10;  // hawserctl needs longer to start.
  return options;
}

struct Outcome {
  int exit_code;
  std::string output;  // Of stdout and stderr.
};

class HawserctlTest : public ::testing::Test {
 protected:
  // Runs hawserctl with `words` as arguments and the address of the test's server.
  Outcome Run(const std::string& words) {
    return RunAt(absl::StrCat("--address=", pair_.admin->listen_address(), " ", words));
  }
  static Outcome RunAt(const std::string& words) {
    const std::string command = absl::StrCat("2>&1 tools/hawserctl/hawserctl ", words);
    FILE* const pipe = popen(command.c_str(), "r");
    Outcome outcome;
    char bytes[4096];
    for (size_t count; (count = fread(bytes, 1, sizeof(bytes), pipe)) > 0;) {
      outcome.output.append(bytes, count);
    }
    const int status = pclose(pipe);
    outcome.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    return outcome;
  }
  std::string Token() const {
    return absl::StrCat("--token_file=", testing::TempDir(), "/admin.token");
  }
  static void Expect(const Outcome& outcome, int exit_code, const std::string& text) {
    EXPECT_EQ(outcome.exit_code, exit_code) << outcome.output;
    EXPECT_TRUE(absl::StrContains(outcome.output, text)) << outcome.output;
  }

  AdminPair pair_{WithToken()};
};

TEST_F(HawserctlTest, StreamsPrintsTableAndJson) {
  ASSERT_TRUE(pair_.Delivers(10));
  Expect(Run("streams"), 0, "node 1 of test, listening on 127.0.0.1:");
  Expect(Run("streams"), 0, "grpc");
  Expect(Run("streams --wide"), 0, "\necho");
  const Outcome json = Run("streams --json");
  EXPECT_EQ(json.exit_code, 0);
  admin::StreamList list;
  ASSERT_TRUE(google::protobuf::util::JsonStringToMessage(json.output, &list).ok()) << json.output;
  EXPECT_EQ(list.streams(0).node(), 2u);
}

TEST_F(HawserctlTest, StreamPrintsOnePeer) {
  ASSERT_TRUE(pair_.Delivers(10));
  Expect(Run("stream 2"), 0, "MsgApp  10 ");
  Expect(Run("stream 2 --json"), 0, "\"link_reason\"");
  Expect(Run("stream 9"), 1, "node 9 is not a peer");
}

TEST_F(HawserctlTest, WatchExitsAfterGivenNumberOfUpdates) {
  Expect(Run("watch --counters --updates=3"), 0, "node 2  grpc");
  Expect(Run("watch 2 --updates=1 --json"), 0, "{\"number\":");
}

TEST_F(HawserctlTest, AllCommandsPrintJson) {
  ASSERT_TRUE(pair_.Delivers(10));
  const std::pair<const char*, const char*> commands[] = {
      {"health", "\"healthy\": true"},      {"cluster", "\"working\": 2"},
      {"top --updates=1", "\"streams\":["}, {"events", "\"time_ms\""},
      {"events 2", "\"time_ms\""},          {"metrics", "\"text\": \"# HELP"}};
  for (const auto& [command, text] : commands) {
    const Outcome outcome = Run(absl::StrCat(command, " --json"));
    Expect(outcome, 0, text);
    google::protobuf::Struct json;
    EXPECT_TRUE(google::protobuf::util::JsonStringToMessage(outcome.output, &json).ok());
  }
}

TEST_F(HawserctlTest, ClusterRefusesAddressesOfSeveralClusters) {
  RecordingRaft raft;
  Options options;
  options.node_id = 1;
  options.cluster_id = "other";
  const auto transport = *Transport::Create(options, &raft);
  ASSERT_TRUE(transport->Start().ok());
  const auto other = admin::AdminServer::Start(transport.get(), WithToken());
  ASSERT_TRUE(other.ok()) << other.status();
  Expect(RunAt(absl::StrCat("--address=", pair_.admin->listen_address(), ",",
                            (*other)->listen_address(), " cluster")),
         2, "several clusters: other, test");
}

TEST_F(HawserctlTest, ClusterDoesNotShowANodeWithTheAddressOfAnotherOne) {
  // Node 2 has no admin server, and its host is that of node 1.
  const std::string own = pair_.admin->listen_address();
  const std::string text = RunAt(absl::StrCat("--address=127.0.0.1:1,", own, " cluster")).output;
  EXPECT_TRUE(absl::StrContains(text, "\nnode 2: up")) << text;
  EXPECT_TRUE(absl::StrContains(text, "\nno response from an admin server at 127.0.0.1:1: "))
      << text;
}

TEST_F(HawserctlTest, NodeOfAnotherClusterIsNotTakenForThePeer) {
  RecordingRaft raft;
  Options options;
  options.node_id = 2;
  options.cluster_id = "other";
  const auto transport = *Transport::Create(options, &raft);
  ASSERT_TRUE(transport->AddPeer(1, {}).ok());
  ASSERT_TRUE(transport->Start().ok());
  // The server listens where hawserctl expects that of node 2.
  ASSERT_TRUE(pair_.a->UpdatePeer(2, {pair_.b->listen_address(), "127.0.0.2:1"}).ok());
  const std::string own = pair_.admin->listen_address();
  admin::AdminOptions admin_options = WithToken();
  admin_options.listen_address = absl::StrCat("127.0.0.2", own.substr(own.rfind(':')));
  const auto other = admin::AdminServer::Start(transport.get(), admin_options);
  ASSERT_TRUE(other.ok()) << other.status();
  for (const auto& [command, text] : {std::pair{"cluster", "\nnode 2: up"},
                                      {"doctor 2", "the admin server of the peer was not found"}}) {
    const std::string output = Run(command).output;
    EXPECT_TRUE(absl::StrContains(output, text)) << output;
  }
}

TEST_F(HawserctlTest, OnlyServersInAddressGetTheTokenWithoutTls) {
  admin::AdminOptions options = WithToken();
  options.read_token_file = options.change_token_file;
  const auto other = admin::AdminServer::Start(pair_.b.get(), options);
  ASSERT_TRUE(other.ok()) << other.status();
  const std::string address = (*other)->listen_address();
  ASSERT_TRUE(WaitUntil([&] { return absl::StrContains(Run("streams --json").output, address); }));
  const std::string advice = absl::StrCat("if ", address, " is your server, add it to --address");
  for (const auto& [command, text] :
       {std::pair{" cluster", "\nnode 2 ("}, {" doctor 2", "  node 2 to node 1\n"}}) {
    const std::string found = Run(Token() + command).output;
    EXPECT_TRUE(absl::StrContains(found, advice)) << found;
    const std::string given = RunAt(absl::StrCat("--address=", pair_.admin->listen_address(), ",",
                                                 address, " ", Token(), command))
                                  .output;
    EXPECT_TRUE(absl::StrContains(given, text)) << given;
    EXPECT_FALSE(absl::StrContains(given, "token")) << given;
  }
}

TEST_F(HawserctlTest, PeerThatDoesNotExistIsAnError) {
  Expect(Run("watch 2 9 --updates=1"), 1, "node 9 is not a peer");
  Expect(Run("events 9"), 1, "node 9 is not a peer");
}

TEST_F(HawserctlTest, FlagsAreReadFromFile) {
  const std::string path = absl::StrCat(testing::TempDir(), "/hawserctl.conf");
  std::ofstream(path) << "--address=" << pair_.admin->listen_address() << "\r\n";
  ASSERT_EQ(setenv("HAWSERCTL_FLAGFILE", path.c_str(), 1), 0);
  Expect(RunAt("health"), 0, "healthy");
  Expect(RunAt("--address=127.0.0.1:1 health"), 3, "127.0.0.1:1: Connection refused");
  ASSERT_EQ(setenv("HAWSERCTL_FLAGFILE", "/nowhere", 1), 0);
  Expect(RunAt("health"), 2, "cannot read /nowhere");
  unsetenv("HAWSERCTL_FLAGFILE");
}

TEST_F(HawserctlTest, PinAndReleaseChangeTheStream) {
  Expect(Run(absl::StrCat("pin 2 grpc ", Token())), 0, "node 2 is pinned to grpc\n");
  Expect(Run("watch --counters --updates=2"), 0, "[pinned to grpc]");
  Expect(Run(absl::StrCat("pin 2 --release ", Token())), 0, "node 2 is released");
  Expect(Run(absl::StrCat("release 2 ", Token())), 0, "node 2 is released");
  Expect(Run(absl::StrCat("pin 9 grpc ", Token())), 1, "node 9 is not a peer");
}

TEST_F(HawserctlTest, DoctorTestsPathFromBothSides) {
  ASSERT_TRUE(pair_.Delivers(10));
  const Outcome near = Run("doctor 2");
  EXPECT_TRUE(absl::StrContains(near.output, "the admin server of the peer was not found"))
      << near.output;
  auto other = admin::AdminServer::Start(pair_.b.get(), WithToken());
  ASSERT_TRUE(other.ok()) << other.status();
  const std::string both = absl::StrCat("--address=", pair_.admin->listen_address(), ",",
                                        (*other)->listen_address(), " doctor 2");
  Expect(RunAt(both), near.exit_code, "  node 2 to node 1\n");
  const Outcome json = RunAt(both + " --json");
  admin::PathReport report;
  ASSERT_TRUE(google::protobuf::util::JsonStringToMessage(json.output, &report).ok())
      << json.output;
  ASSERT_EQ(report.nodes_size(), 2);
  for (const admin::Diagnosis& node : report.nodes()) {
    const admin::LinkMeasurement& measured = node.stream().links(0).measured();
    EXPECT_EQ(measured.state(), "done");
    EXPECT_GT(measured.rtt_ns(), 0);
    EXPECT_GT(measured.bytes_per_s(), 0);
    EXPECT_GE(measured.mtu(), 1280u);
  }
  Expect(Run("doctor 9"), 1, "node 9 is not a peer");
  Expect(Run("doctor x"), 2, "'x' is not a node id, and the server knows no names");
}

TEST_F(HawserctlTest, DrainAndResumeChangeTheStream) {
  Expect(Run(absl::StrCat("drain 2 ", Token())), 0, "node 2 is being drained");
  ASSERT_TRUE(pair_.raft_a.WaitFor([&](const Recorded& seen) { return !seen.downs.empty(); }));
  Expect(Run("watch --counters --updates=2"), 0, "[drained]");
  Expect(Run(absl::StrCat("pin 2 grpc ", Token())), 0, "pinned to grpc, which is not up");
  Expect(Run(absl::StrCat("resume 2 ", Token())), 0, "node 2 is resumed");
  EXPECT_TRUE(pair_.raft_a.WaitFor([&](const Recorded& seen) { return seen.up.size() == 2; }));
  Expect(Run("drain"), 2, "drain takes one node");
  Expect(Run("drain 2"), 4, "set --token_file");
}

TEST_F(HawserctlTest, CommandsAcceptAndShowNames) {
  ASSERT_TRUE(pair_.a->SetMembers(0, {{1, true, "one"}, {2, true, "two"}}).ok());
  ASSERT_TRUE(WaitUntil([&] { return Run("stream two").exit_code == 0; }));
  Expect(Run("streams"), 0, "node one of test");
  Expect(Run("streams"), 0, "\ntwo  ");
  Expect(Run("top --updates=1"), 0, "\ntwo  ");
  Expect(Run("stream two"), 0, "stream to node two (id 2)");
  Expect(Run("watch two --updates=1"), 0, "node two  grpc");
  Expect(Run("events two"), 0, "  two  ");
  Expect(Run(absl::StrCat("pin two grpc ", Token())), 0, "node two is pinned to grpc");
  Expect(Run(absl::StrCat("release 2 ", Token())), 0, "node two is released");
  Expect(Run(absl::StrCat("drain one ", Token())), 1, "node one is not a peer");
  Expect(Run("stream three"), 2, "'three' is not a node id, and none of the names one, two");
  Expect(Run(absl::StrCat("drain two ", Token())), 0, "node two is being drained");
  EXPECT_TRUE(WaitUntil(
      [&] { return absl::StrContains(Run("cluster").output, "\"hawserctl resume two\""); }));
  Expect(Run(absl::StrCat("resume two ", Token())), 0, "node two is resumed");
}

TEST_F(HawserctlTest, ClusterWithoutMembersFailsOnlyWithStrict) {
  Expect(Run("cluster"), 0, "There is no verdict");
  Expect(Run("cluster --strict"), 1, "There is no verdict");
}

// Three members, of which only the leader, node 1, has peers.
class HawserctlFollowerTest : public HawserctlTest {
 protected:
  struct Server {
    RecordingRaft raft;
    std::unique_ptr<Transport> transport;
    std::unique_ptr<admin::AdminServer> admin;
  };

  void SetUp() override {
    for (const NodeId node : {1, 2, 3}) {
      Server& server = servers_[node - 1];
      server.raft.unknown_peer = UnknownPeerVerdict::kProvisional;
      Options options;
      options.node_id = node;
      options.cluster_id = "names";
      options.peer_silent_ms = 5000;
      server.transport = *Transport::Create(options, &server.raft);
      ASSERT_TRUE(server.transport->SetMembers(0, members_).ok());
      ASSERT_TRUE(server.transport->Start().ok());
      server.admin = *admin::AdminServer::Start(server.transport.get(), WithToken());
      if (node == 1) continue;
      ASSERT_TRUE(leader().AddPeer(node, {server.transport->listen_address()}).ok());
      Replicate(node);
    }
  }
  Transport& leader() { return *servers_[0].transport; }
  // Sends an append to `node`, which confirms it.
  void Replicate(NodeId node) {
    const TestAppend test_append(1);
    const MessageView& append = test_append.view();
    MessageView response;
    response.type = MessageType::kAppResp;
    response.term = append.term;
    response.index = append.index + append.entries.size();
    Server& follower = servers_[node - 1];
    ASSERT_TRUE(follower.raft.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
    ASSERT_TRUE(WaitUntil([&] { return leader().Send(node, 0, append) == SendResult::kAccepted; }));
    ASSERT_TRUE(follower.raft.WaitFor([](const Recorded& seen) { return !seen.messages.empty(); }));
    ASSERT_EQ(follower.transport->Send(1, 0, response), SendResult::kAccepted);
  }
  Outcome RunOn(NodeId node, const std::string& words) {
    return RunAt(
        absl::StrCat("--address=", servers_[node - 1].admin->listen_address(), " ", words));
  }
  // Waits until the admin server of `node` itself has `verdict`.
  testing::AssertionResult Judges(NodeId node, const std::string& verdict) {
    std::string json;
    const bool found = WaitUntil([&] {
      // A group stops counting for a follower that gets no messages.
      for (const NodeId follower : {2, 3}) Heartbeat(follower);
      json = RunOn(node, "streams --json").output;
      return absl::StrContains(json, absl::StrCat("\"summary\": \"", verdict));
    });
    return found ? testing::AssertionSuccess() : testing::AssertionFailure() << json;
  }
  void Heartbeat(NodeId node) {
    MessageView heartbeat;
    heartbeat.type = MessageType::kHeartbeat;
    static_cast<void>(leader().Send(node, 0, heartbeat));
  }

  std::vector<GroupMember> members_ = {{1, true, "a:1"}, {2, true, "b:2"}, {3, true, "c:3"}};
  Server servers_[3];
};

TEST_F(HawserctlFollowerTest, FollowerHasTheVerdictOfItsLeader) {
  for (const NodeId node : {1, 2, 3}) ASSERT_TRUE(Judges(node, "3 of 3 voters are healthy;"));
  Expect(RunOn(2, "cluster --strict"), 0, "\nnode c:3 (");
  Expect(RunOn(2, "metrics"), 0, "\nhawser_members 3");
  servers_[2].admin.reset();
  servers_[2].transport.reset();
  ASSERT_TRUE(Judges(2, "2 of 3 voters are healthy;"));
  Expect(RunOn(2, "health"), 1, "node c:3 is not connected to node a:1");
  members_.pop_back();
  for (const NodeId node : {1, 2}) {
    ASSERT_TRUE(servers_[node - 1].transport->SetMembers(0, members_).ok());
    ASSERT_TRUE(Judges(node, "2 of 2 voters are healthy;"));
    Expect(RunOn(node, "health"), 0, "healthy");
  }
}

TEST_F(HawserctlFollowerTest, StrictCheckFailsAsSoonAsAMemberHasStopped) {
  // With the default interval, the next command can get the same status as the last one.
  servers_[0].admin = *admin::AdminServer::Start(&leader(), {});
  ASSERT_TRUE(Judges(1, "3 of 3 voters are healthy;"));
  Expect(RunOn(1, "cluster --strict"), 0, "3 of 3");
  servers_[2].admin.reset();
  servers_[2].transport.reset();
  Expect(RunOn(1, "cluster --strict"), 1, "2 of 3");
}

TEST_F(HawserctlFollowerTest, DoctorFindsTheServerOfAFollowerAtWhichTheNodeIsProvisional) {
  std::string all = "--address=";
  for (const Server& server : servers_) absl::StrAppend(&all, server.admin->listen_address(), ",");
  all.pop_back();
  ASSERT_TRUE(Judges(2, "3 of 3 voters are healthy;"));
  for (const std::string& output :
       {RunAt(all + " doctor c:3").output, RunOn(2, "doctor a:1").output}) {
    EXPECT_TRUE(absl::StrContains(output, "  node a:1 to node ")) << output;
    EXPECT_TRUE(absl::StrContains(output, " to node a:1")) << output;
  }
}

TEST_F(HawserctlTest, ChangeWithoutPermissionIsRefused) {
  Expect(Run("pin 2 grpc"), 4, "set --token_file");
  Expect(Run("pin 2 grpc --token_file=/etc/hostname"), 4, "permits");
  EXPECT_EQ(pair_.a->Describe().peers[0].pinned, LinkKind::kNone);
}

TEST_F(HawserctlTest, InvalidCommandLineIsRefused) {
  Expect(Run(""), 2, "no command given");
  Expect(Run("strems"), 2, "unknown command 'strems'");
  Expect(Run("stream"), 2, "one node");
  Expect(Run("stream x"), 2, "not a node id");
  Expect(Run("pin 2 tcp"), 2, "grpc or rdma");
  Expect(Run("watch 0"), 2, "not a node id");
  Expect(Run("streams --token_file=/nowhere"), 2, "cannot read /nowhere");
  Expect(Run("streams --token_file=/etc"), 2, "cannot read /etc: Is a directory");
  Expect(Run("streams --tls_ca_file=/nowhere"), 2, "TLS needs");
  Expect(Run("streams --token_file=/dev/null"), 2, "/dev/null is empty");
  Expect(Run("health --tls_ca_file=/bin/sh --tls_certificate_file=/bin/sh --tls_key_file=/dev/null "
             "--tls_server_name=x"),
         2, "/dev/null is empty");
  Expect(Run("health --addres=1"), 2, "Unknown command line flag 'addres'");
  Expect(Run("top --updates=x"), 2, "Illegal value 'x'");
  Expect(RunAt("--address=http://localhost health"), 2, "not of the form HOST:PORT");
  Expect(Run("events x"), 2, "not a node id");
}

TEST_F(HawserctlTest, OutputThatCannotBeWrittenIsAnError) {
  for (const char* command : {"streams", "metrics", "completion", "help"}) {
    Expect(Run(absl::StrCat(command, " >/dev/full")), 1, "cannot write the output");
  }
}

TEST_F(HawserctlTest, MissingServerIsReported) {
  Expect(RunAt("--address=127.0.0.1:1 --timeout_seconds=2 streams"), 3,
         "no response from an admin server");
  Expect(RunAt("--address=127.0.0.1:1,127.0.0.1:2 --timeout_seconds=2 streams"), 3,
         "only the first server, so try --address=127.0.0.1:2\n");
  // The transport's port for peers does not serve the admin service.
  const Outcome peers =
      RunAt(absl::StrCat("--address=", pair_.b->listen_address(), " --timeout_seconds=5 streams"));
  EXPECT_NE(peers.exit_code, 0) << peers.output;
}

TEST_F(HawserctlTest, HelpExplainsCommandsAndFlags) {
  Expect(Run("help"), 0, "streams");
  Expect(Run("help pin"), 0, "until the stream is released");
  Expect(Run("help nothing"), 2, "unknown command");
  Expect(Run("--help"), 0, "--token_file");
}

TEST_F(HawserctlTest, VersionIsPrinted) {
  const Outcome outcome = RunAt("--version");
  EXPECT_EQ(outcome.exit_code, 0);
  EXPECT_EQ(outcome.output, "hawserctl " HAWSER_VERSION "\n");
}

}  // namespace
}  // namespace hawser
