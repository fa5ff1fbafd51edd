// Tests the C interface with two nodes in one process.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iterator>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/c/hawser.h"
#include "adapters/c/options.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/support/loopback_address.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace {

using ::hawser::CreateNode;
using ::hawser::kTimeoutMs;
using ::hawser::RecordOfKind;
using ::testing::AllOf;
using ::testing::AnyOf;
using ::testing::HasSubstr;

struct Append {
  hawser_message message = {};
  hawser_entry entry = {};
  char data[8] = "1234567";

  Append(uint64_t node, uint64_t index) {
    message.record = {sizeof(Append), HAWSER_MESSAGE, 99, node, 5};
    message.type = 3;
    message.to = node;
    message.from = 1;
    message.term = 1;
    message.index = index - 1;
    message.entries = 1;
    entry = {1, index, 0, sizeof data};
  }
};

// Two connected nodes. Node 2 runs on a thread of its own, which collects its records.
class CApiTest : public ::testing::Test {
 protected:
  CApiTest() : a_(CreateNode(1)), b_(CreateNode(2)) {
    hawser_set_peer(b_, 1, "", nullptr, 0);
    EXPECT_EQ(hawser_set_peer(a_, 2, hawser_listen_address(b_), nullptr, 0), 0);
    thread_ = std::thread([this] {
      alignas(8) char buffer[512];
      for (;;) {
        const int64_t bytes = hawser_receive(b_, buffer, sizeof buffer, kTimeoutMs);
        if (bytes == HAWSER_END) return;
        ASSERT_GE(bytes, 0);
        for (int64_t at = 0; at < bytes;) {
          hawser_message message;
          std::memcpy(&message, buffer + at, sizeof(hawser_record));
          if (message.record.kind == HAWSER_MESSAGE) {
            std::memcpy(&message, buffer + at, sizeof message);
            received_.push_back(message.index + 1);
            ++received_count_;
          }
          at += message.record.bytes;
        }
      }
    });
  }
  ~CApiTest() override {
    StopB();
    hawser_destroy(a_);
    hawser_destroy(b_);
  }

  void StopB() {
    if (!thread_.joinable()) return;
    hawser_stop(b_, 0);
    thread_.join();
  }

  // Runs node 1 until it has a record of this kind, and returns the text of the record.
  std::string Await(int kind, int timeout_ms = kTimeoutMs) {
    const std::string record = RecordOfKind(a_, kind, timeout_ms);
    if (record.empty()) return "no record of this kind";
    hawser_event event;
    std::memcpy(&event, record.data(), sizeof event);
    return record.substr(sizeof event, event.text_bytes);
  }

  hawser_node* const a_;
  hawser_node* const b_;
  std::thread thread_;
  std::vector<uint64_t> received_;  // Indexes of the entries that node 2 has received.
  std::atomic<int> received_count_{0};
};

TEST_F(CApiTest, ManyMessagesInOneCallArriveInOrder) {
  EXPECT_EQ(Await(HAWSER_CONNECTED), "grpc");
  std::vector<Append> appends;
  for (uint64_t index = 1; index <= 1000; ++index) appends.emplace_back(2, index);
  EXPECT_EQ(hawser_send(a_, appends.data(), appends.size() * sizeof(Append)), 0);
  EXPECT_EQ(appends[0].message.record.result, HAWSER_ACCEPTED);
  hawser_stop(a_, kTimeoutMs);  // Returns when node 2 has acknowledged all messages.
  StopB();
  ASSERT_EQ(received_.size(), 1000u);
  for (uint64_t index = 1; index <= 1000; ++index) EXPECT_EQ(received_[index - 1], index);
}

TEST_F(CApiTest, MessageIsSentWithoutRunningTheEventLoop) {
  Await(HAWSER_CONNECTED);
  Append append(2, 1);
  EXPECT_EQ(hawser_send(a_, &append, sizeof append), 0);
  hawser::WaitUntil([&] { return received_count_ > 0; });
  EXPECT_EQ(received_count_, 1);
}

TEST_F(CApiTest, RefusedMessageHasTheReason) {
  Await(HAWSER_CONNECTED);
  Append appends[] = {Append(3, 1), Append(2, 1)};
  appends[1].message.type = 0;  // MsgHup is local.
  EXPECT_EQ(hawser_send(a_, appends, sizeof appends), 2);
  EXPECT_EQ(appends[0].message.record.result, HAWSER_UNKNOWN_PEER);
  EXPECT_EQ(appends[1].message.record.result, HAWSER_LOCAL_ONLY_TYPE);
  appends[0].message.entries = 1000;
  EXPECT_EQ(hawser_send(a_, appends, sizeof(Append)), 1);
  EXPECT_EQ(appends[0].message.record.result, HAWSER_MALFORMED);
  appends[0].message.record.bytes = 7;
  EXPECT_EQ(hawser_send(a_, appends, sizeof appends), -1);
}

TEST_F(CApiTest, StoppedPeerIsReported) {
  Await(HAWSER_CONNECTED);
  StopB();
  // Node 1 has either read the farewell of node 2, or noticed that the connection is closed.
  EXPECT_THAT(Await(HAWSER_DISCONNECTED), AnyOf("peer_stop", "link_error"));
}

TEST_F(CApiTest, RemovedNodeIsRefused) {
  Await(HAWSER_CONNECTED);
  const uint64_t removed[] = {9, 2};
  hawser_set_removed(a_, removed, 2);
  EXPECT_EQ(hawser_remove_peer(a_, 2), 0);
  EXPECT_EQ(hawser_remove_peer(a_, 2), -1);
  // Node 2 is told why, and may try again with the same result.
  EXPECT_EQ(Await(HAWSER_CONNECTED, /*timeout_ms=*/100), "no record of this kind");
}

TEST_F(CApiTest, RecordThatDoesNotFitIsKept) {
  pollfd descriptor = {hawser_descriptor(a_), POLLIN, 0};
  alignas(8) char buffer[256];
  int64_t bytes = 0;
  do {
    bytes = hawser_receive(a_, buffer, 8, kTimeoutMs);
  } while (bytes == 0);
  ASSERT_LT(bytes, HAWSER_BUSY);
  EXPECT_EQ(poll(&descriptor, 1, 0), 1);
  EXPECT_EQ(hawser_receive(a_, buffer, static_cast<size_t>(-bytes), kTimeoutMs), -bytes);
  hawser_event event;
  std::memcpy(&event, buffer, sizeof event);
  EXPECT_EQ(event.record.kind, HAWSER_CONNECTED);
}

TEST_F(CApiTest, WakeEndsTheWait) {
  Await(HAWSER_CONNECTED);
  hawser_wake(a_);
  const void* records;
  EXPECT_EQ(hawser_borrow(a_, &records, -1), 0);
}

TEST_F(CApiTest, StateIsJson) {
  Await(HAWSER_CONNECTED);
  std::vector<char> text(hawser_describe(a_, nullptr, 0) + 1000);
  hawser_describe(a_, text.data(), text.size());
  EXPECT_THAT(text.data(), HasSubstr("\"cluster_id\":\"test\""));
  char small[8];
  EXPECT_GT(hawser_describe(a_, small, sizeof small), sizeof small);
  EXPECT_EQ(std::strlen(small), 7u);
}

TEST(CApiRemovalTest, RemovedNodeIsToldWhy) {
  hawser_node* const member = CreateNode(1);
  hawser_node* const removed = CreateNode(2);
  const uint64_t nodes[] = {9, 2};
  hawser_set_removed(member, nodes, 2);
  EXPECT_EQ(hawser_set_peer(removed, 1, hawser_listen_address(member), nullptr, 0), 0);
  std::thread loop([&] {
    const void* records = nullptr;
    while (hawser_borrow(member, &records, kTimeoutMs) >= 0) continue;
  });
  const std::string refusal = RecordOfKind(removed, HAWSER_REFUSED);
  EXPECT_THAT(refusal, HasSubstr("peer_removed: "));
  hawser_stop(member, 0);
  loop.join();
  hawser_destroy(member);
  hawser_destroy(removed);
}

TEST(CApiOptionsTest, InvalidOptionIsNamed) {
  char error[256];
  EXPECT_EQ(hawser_create("node_id=1\nspeed=9", error, sizeof error), nullptr);
  EXPECT_STREQ(error, "unknown option 'speed'");
  EXPECT_EQ(hawser_create("node_id=one", error, sizeof error), nullptr);
  EXPECT_STREQ(error, "option node_id cannot have the value 'one'; use a whole number");
  EXPECT_EQ(hawser_create("node_id=1", error, sizeof error), nullptr);
  EXPECT_THAT(error, HasSubstr("cluster_id"));
}

TEST(CApiOptionsTest, TextMayComeFromAnyEditor) {
  for (const char* const end : {"\n", "\r\n", " \r\n\r\n", "\r", "\n \t\n  # indented\n"}) {
    const std::string options = absl::StrCat("\xef\xbb\xbf# Our node", end, "node_id = 1", end,
                                             "cluster_id=test", end, "listen_address=127.0.0.1:0");
    char error[256] = "";
    hawser_node* const node = hawser_create(options.c_str(), error, sizeof error);
    EXPECT_NE(node, nullptr) << error;
    hawser_destroy(node);
  }
}

TEST(CApiOptionsTest, UnusableSnapshotDirectoryIsAnError) {
  const hawser::TestDirectory directory;
  directory.Write("file", "");
  for (const char* const name : {"file/below", "file"}) {
    char error[512];
    const std::string options =
        "node_id=1\ncluster_id=test\nsnapshot_directory=" + directory.Path(name);
    EXPECT_EQ(hawser_create(options.c_str(), error, sizeof error), nullptr);
    EXPECT_THAT(error, AllOf(HasSubstr("snapshot_directory must be a directory"),
                             HasSubstr(directory.Path(name))));
  }
}

TEST(CApiOptionsTest, OptionsOfAllTypesAreAccepted) {
  hawser_node* const node =
      CreateNode(1,
                 "listen_address=127.0.0.1:0\nlink_policy=grpc\nrdma_security=trust_fabric\n"
                 "checksums=true\npeer_silent_ms=900\nmessage_bytes_max=1000000\n"
                 "advertised_addresses=127.0.0.1:1,127.0.0.1:2\nadmin_address=127.0.0.1:0\n");
  ASSERT_NE(node, nullptr);
  hawser_stop(node, 0);
  const void* records;
  EXPECT_EQ(hawser_borrow(node, &records, -1), HAWSER_END);
  hawser_destroy(node);
}

TEST(CApiOptionsTest, IdentitiesAndCompressionAreParsed) {
  hawser::NodeOptions options;
  ASSERT_TRUE(ParseNodeOptions("tls_identities=one:1,spiffe://a:8/two:2", &options).ok());
  ASSERT_EQ(options.transport.tls_identities.size(), 2u);
  EXPECT_EQ(options.transport.tls_identities[1].name, "spiffe://a:8/two");
  EXPECT_EQ(options.transport.tls_identities[1].node, 2u);
  ASSERT_TRUE(ParseNodeOptions("compression=auto", &options).ok());
  EXPECT_EQ(options.transport.compression, hawser::Compression::kAuto);
  ASSERT_TRUE(ParseNodeOptions("compression=stream", &options).ok());
  EXPECT_EQ(options.transport.compression, hawser::Compression::kStream);
  for (const char* const text : {"tls_identities=one", "tls_identities=a:b", "compression=yes"}) {
    EXPECT_FALSE(ParseNodeOptions(text, &options).ok()) << text;
  }
}

TEST(CApiOptionsTest, AdminServerGetsTlsFilesOfTheNodeUnlessItIsOnLoopback) {
  const std::string tls = "tls_certificate_file=c\ntls_key_file=k\ntls_ca_file=a\n";
  hawser::NodeOptions local;
  ASSERT_TRUE(ParseNodeOptions(tls + "admin_address=127.0.0.1:7101", &local).ok());
  EXPECT_FALSE(local.admin.tls());
  for (const char* const name : {"admin_address", "admin_http_address"}) {
    hawser::NodeOptions options;
    ASSERT_TRUE(ParseNodeOptions(tls + name + "=192.0.2.1:7101", &options).ok());
    EXPECT_EQ(options.admin.tls_key_file, "k");
    EXPECT_TRUE(options.admin.Validate().ok()) << name;
  }
}

TEST(CApiOptionsTest, AdminServerGetsPermissionsAndTheTlsThatTheyNeed) {
  hawser::NodeOptions options;
  ASSERT_TRUE(ParseNodeOptions("tls_certificate_file=c\ntls_key_file=k\ntls_ca_file=a\n"
                               "admin_address=127.0.0.1:7101\nchangers=x,y\nreaders=z\n"
                               "change_token_file=change\nread_token_file=read",
                               &options)
                  .ok());
  EXPECT_TRUE(options.admin.tls());
  EXPECT_THAT(options.admin.changers, ::testing::ElementsAre("x", "y"));
  EXPECT_THAT(options.admin.readers, ::testing::ElementsAre("z"));
  EXPECT_EQ(options.admin.change_token_file, "change");
  EXPECT_EQ(options.admin.read_token_file, "read");
}

TEST(CApiOptionsTest, AdminServerUsesPlainTextOnNetworkOnlyIfAllowedAndWithoutTlsFiles) {
  const auto admin_of = [](const std::string& more) {
    hawser::NodeOptions options;
    EXPECT_TRUE(ParseNodeOptions("admin_address=192.0.2.1:7101\n" + more, &options).ok());
    return options.admin;
  };
  const std::string allowed = "allow_insecure_network=true\n";
  EXPECT_FALSE(admin_of("").Validate().ok());
  EXPECT_TRUE(admin_of(allowed).Validate().ok());
  EXPECT_TRUE(admin_of(allowed + "tls_certificate_file=c\ntls_key_file=k\ntls_ca_file=a").tls());
}

TEST(CApiOptionsTest, InvalidAdminAddressIsAnError) {
  char error[256] = "";
  EXPECT_EQ(hawser_create("node_id=1\ncluster_id=test\nadmin_address=127.0.0.1:99999", error,
                          sizeof error),
            nullptr);
  EXPECT_THAT(error, HasSubstr("admin server: admin_address: "));
  EXPECT_EQ(hawser_create("node_id=1\ncluster_id=test\nadmin_http_address=127.0.0.1:99999", error,
                          sizeof error),
            nullptr);
  EXPECT_THAT(error, HasSubstr("admin server: admin_http_address: "));
}

TEST(CApiPeerTest, SecondCallChangesTheAddresses) {
  hawser_node* const node = CreateNode(1);
  EXPECT_EQ(hawser_set_peer(node, 2, "127.0.0.1:1", nullptr, 0), 0);
  EXPECT_EQ(hawser_set_peer(node, 2, "127.0.0.2:1", nullptr, 0), 0);
  const void* records = nullptr;
  hawser_borrow(node, &records, 0);
  std::vector<char> text(hawser_describe(node, nullptr, 0) + 1000);
  hawser_describe(node, text.data(), text.size());
  EXPECT_THAT(text.data(), HasSubstr("127.0.0.2:1"));
  hawser_destroy(node);
}

// Returns the response of the HTTP server at `address`, or "" if there is no server.
std::string HttpGet(const std::string& address, const std::string& path) {
  const size_t colon = address.find(':');
  sockaddr_in server = {};
  server.sin_family = AF_INET;
  server.sin_port = htons(static_cast<uint16_t>(std::stoi(address.substr(colon + 1))));
  inet_pton(AF_INET, address.substr(0, colon).c_str(), &server.sin_addr);
  const std::string request =
      absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: ", address, "\r\nConnection: close\r\n\r\n");
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string response;
  if (connect(fd, reinterpret_cast<sockaddr*>(&server), sizeof server) == 0 &&
      send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    char part[1024];
    for (ssize_t bytes; (bytes = read(fd, part, sizeof part)) > 0;) response.append(part, bytes);
  }
  close(fd);
  return response;
}

TEST(CApiStatusTest, ValidRaftViewDecidesAboutHealth) {
  const std::string address = hawser::NewLoopbackAddress();
  hawser_node* const node = CreateNode(1, "admin_http_address=" + address);
  const hawser_member members[] = {{1, nullptr, 1}, {2, "b", 1}};
  int contacts[] = {HAWSER_STOCK_UNUSED, HAWSER_STOCK_LOST};
  EXPECT_EQ(hawser_set_raft_view(node, members, contacts, 2, HAWSER_ROLE_LEADER, "full"), 0);
  EXPECT_EQ(hawser_set_raft_view(node, members, nullptr, 2, HAWSER_ROLE_LEADER, nullptr), -1);
  EXPECT_EQ(hawser_set_raft_view(node, members, contacts, 2, HAWSER_ROLE_LEADER + 1, nullptr), -1);
  ++contacts[1];
  EXPECT_EQ(hawser_set_raft_view(node, members, contacts, 2, HAWSER_ROLE_LEADER, nullptr), -1);
  EXPECT_TRUE(hawser::WaitUntil([&] {
    return HttpGet(address, "/health").find("alarm: full\nnode b is not") != std::string::npos;
  }));
  hawser_destroy(node);
}

TEST(CApiStatusTest, StatusOfApplicationDecidesAboutReadiness) {
  const std::string address = hawser::NewLoopbackAddress();
  hawser_node* const node = CreateNode(1, "admin_http_address=" + address);
  hawser_set_status(node, "ready=0");
  hawser_set_status(node, nullptr);
  EXPECT_TRUE(hawser::WaitUntil([&] {
    return HttpGet(address, "/ready").find("the application is not ready") != std::string::npos;
  }));
  hawser_destroy(node);
}

}  // namespace
