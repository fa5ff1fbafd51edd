// Tests nodes of the C interface whose program makes the connections.

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "transport/options.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

TEST(CConnectionsTest, ProgramIsAskedAgainAfterAFailureAndItsSocketsCarryMessages) {
  hawser_node* const first = CreateNode(1, "listen_address=none");
  hawser_node* const second = CreateNode(2, "listen_address=none");
  EXPECT_STREQ(hawser_listen_address(first), "none");
  ASSERT_EQ(hawser_set_peer(first, 2, "app://the second", nullptr, 0), 0);
  const std::string failing = RecordOfKind(first, HAWSER_DIAL);
  ASSERT_FALSE(failing.empty());
  EXPECT_EQ(TextOf(failing), "the second");
  EXPECT_EQ(PartOf<hawser_event>(failing).record.group, Options().tuning.hello_timeout_ms * 5);
  // The record can also be read as an event.
  EXPECT_EQ(PartOf<hawser_event>(failing).record.node, 0u);
  EXPECT_EQ(PartOf<hawser_dial>(failing).timeout_ms, PartOf<hawser_event>(failing).record.group);
  EXPECT_EQ(PartOf<hawser_dial>(failing).id, PartOf<hawser_event>(failing).messages);
  hawser_fail_dial(first, PartOf<hawser_dial>(failing).id, nullptr, nullptr);

  const uint64_t dial = PartOf<hawser_event>(RecordOfKind(first, HAWSER_DIAL)).messages;
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  ASSERT_EQ(hawser_add_connection(first, dial, ends[0], -1, nullptr, nullptr, 0), 0);
  ASSERT_EQ(hawser_add_connection(second, 0, ends[1], -1, "127.0.0.1:1", nullptr, 0), 0);
  std::thread receiver([second] { EXPECT_FALSE(RecordOfKind(second, HAWSER_MESSAGE).empty()); });
  EXPECT_FALSE(RecordOfKind(first, HAWSER_CONNECTED).empty());
  std::string append = AppendRecord(2, 8);
  EXPECT_EQ(hawser_send(first, append.data(), append.size()), 0);
  receiver.join();
  hawser_destroy(first);
  hawser_destroy(second);
}

std::atomic<int> closed_layers{0};

int64_t LayerResult(ssize_t count) {
  return count > 0 ? count : count < 0 && errno == EAGAIN ? 0 : -1;
}

// Returns a layer over a socket that inverts all bytes, and passes only a few in each call.
hawser_layer InvertingLayer(int socket) {
  hawser_layer layer = {};
  layer.context = static_cast<uintptr_t>(dup(socket));
  layer.read = [](uintptr_t context, void* bytes, size_t room) {
    char* const begin = static_cast<char*>(bytes);
    const ssize_t count = recv(static_cast<int>(context), begin, std::min<size_t>(room, 999), 0);
    for (ssize_t i = 0; i < count; ++i) begin[i] = static_cast<char>(~begin[i]);
    return LayerResult(count);
  };
  layer.write = [](uintptr_t context, const iovec* segments, size_t /*count*/) {
    std::string bytes(static_cast<char*>(segments->iov_base),
                      std::min<size_t>(segments->iov_len, 7777));
    for (char& byte : bytes) byte = static_cast<char>(~byte);
    return LayerResult(send(static_cast<int>(context), bytes.data(), bytes.size(), MSG_NOSIGNAL));
  };
  layer.close = [](uintptr_t context) {
    close(static_cast<int>(context));
    ++closed_layers;
  };
  return layer;
}

TEST(CConnectionsTest, LayersCarryALargeMessageAndAreClosedOnce) {
  closed_layers = 0;
  hawser_node* const first = CreateNode(1, "listen_address=none");
  hawser_node* const second = CreateNode(2, "listen_address=none");
  ASSERT_EQ(hawser_set_peer(first, 2, "app://the second", nullptr, 0), 0);
  const uint64_t dial = PartOf<hawser_event>(RecordOfKind(first, HAWSER_DIAL)).messages;
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
  const hawser_layer near = InvertingLayer(ends[0]);
  const hawser_layer far = InvertingLayer(ends[1]);
  ASSERT_EQ(hawser_add_layered_connection(first, dial, ends[0], -1, nullptr, &near, nullptr, 0), 0);
  ASSERT_EQ(hawser_add_layered_connection(second, 0, ends[1], -1, nullptr, &far, nullptr, 0), 0);
  std::string append = AppendRecord(2, 2000000);
  std::thread receiver([second, bytes = append.size()] {
    EXPECT_EQ(RecordOfKind(second, HAWSER_MESSAGE).size(), bytes);
    hawser_destroy(second);
  });
  EXPECT_FALSE(RecordOfKind(first, HAWSER_CONNECTED).empty());
  EXPECT_EQ(hawser_send(first, append.data(), append.size()), 0);
  EXPECT_FALSE(RecordOfKind(first, HAWSER_DISCONNECTED).empty());
  receiver.join();
  hawser_destroy(first);
  EXPECT_EQ(closed_layers, 2);
}

TEST(CConnectionsTest, LayerReadsAfterEachEventAndCanSendWhenItIsClosed) {
  static std::atomic<int> reads{0};
  hawser_node* const node = CreateNode(1, "listen_address=none");
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
  hawser_layer layer = InvertingLayer(ends[0]);
  layer.read = [](uintptr_t, void* bytes, size_t) -> int64_t {
    *static_cast<char*>(bytes) = 'P';
    return reads++ == 0 ? 1 : 0;
  };
  layer.write = [](uintptr_t, const iovec* segments, size_t) {
    return static_cast<int64_t>(segments->iov_len);
  };
  layer.close = [](uintptr_t context) {
    send(static_cast<int>(context), "z", 1, MSG_NOSIGNAL);
    close(static_cast<int>(context));
  };
  const auto await_reads = [node](int count) {
    const void* records = nullptr;
    for (int i = 0; i < 1000 && reads < count; ++i) hawser_borrow(node, &records, 10);
    return reads >= count;
  };
  char byte = 0;
  ASSERT_EQ(send(ends[0], "a", 1, 0), 1);
  ASSERT_EQ(hawser_add_layered_connection(node, 0, ends[0], -1, nullptr, &layer, nullptr, 0), 0);
  ASSERT_TRUE(await_reads(2));
  // The socket reports that it has room again.
  const int before = reads;
  ASSERT_EQ(recv(ends[1], &byte, 1, 0), 1);
  EXPECT_TRUE(await_reads(before + 1));
  hawser_destroy(node);
  EXPECT_EQ(recv(ends[1], &byte, 1, 0), 1);
  EXPECT_EQ(byte, 'z');
  close(ends[1]);
}

TEST(CConnectionsTest, LayerIsClosedAfterEachError) {
  closed_layers = 0;
  hawser_node* const node = CreateNode(1, "listen_address=none");
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  hawser_layer layer = InvertingLayer(ends[0]);
  EXPECT_EQ(hawser_add_layered_connection(nullptr, 0, -1, -1, nullptr, &layer, nullptr, 0), -1);
  layer = InvertingLayer(ends[0]);
  EXPECT_EQ(hawser_add_layered_connection(node, 0, -1, -1, nullptr, &layer, nullptr, 0), -1);
  layer = InvertingLayer(ends[0]);
  layer.write = nullptr;
  EXPECT_EQ(hawser_add_layered_connection(node, 0, ends[0], -1, nullptr, &layer, nullptr, 0), -1);
  EXPECT_EQ(hawser_add_layered_connection(node, 0, ends[1], -1, nullptr, nullptr, nullptr, 0), -1);
  EXPECT_EQ(closed_layers, 3);
  EXPECT_TRUE(fcntl(ends[0], F_GETFD) < 0 && fcntl(ends[1], F_GETFD) < 0);
  hawser_destroy(node);
}

TEST(CConnectionsTest, DescriptorsAreClosedWithoutANode) {
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  char error[100] = "";
  EXPECT_EQ(hawser_add_connection(nullptr, 0, ends[0], ends[1], nullptr, error, sizeof error), -1);
  EXPECT_STRNE(error, "");
  EXPECT_TRUE(fcntl(ends[0], F_GETFD) < 0 && fcntl(ends[1], F_GETFD) < 0);
  hawser_fail_dial(nullptr, 1, "", "");
}

TEST(CConnectionsTest, ProgramMakesNoConnectionsWhileListenAddressIsNotSet) {
  closed_layers = 0;
  const TurningNode node(1);
  char error[256] = "";
  const auto expect_refused = [&error](int result) {
    EXPECT_EQ(result, -1);
    EXPECT_THAT(error, HasSubstr("set listen_address to \"none\""));
    error[0] = '\0';
  };
  expect_refused(hawser_set_peer(node.get(), 2, "app://second", error, sizeof error));
  expect_refused(hawser_set_peer_on_demand(node.get(), 2, "app://second", error, sizeof error));
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const hawser_layer layer = InvertingLayer(ends[0]);
  expect_refused(
      hawser_add_connection(node.get(), 0, dup(ends[0]), -1, nullptr, error, sizeof error));
  expect_refused(hawser_add_layered_connection(node.get(), 0, dup(ends[0]), -1, nullptr, &layer,
                                               error, sizeof error));
  expect_refused(hawser_add_proven_connection(node.get(), 2, ends[0], -1, nullptr, nullptr, error,
                                              sizeof error));
  EXPECT_EQ(closed_layers, 1);
  char byte = 0;
  EXPECT_EQ(recv(ends[1], &byte, 1, MSG_DONTWAIT), 0) << "a descriptor is still open";
  close(ends[1]);
}

TEST(CConnectionsTest, ProgramThatNamesAnAddressCanHaveBothAPortAndOwnConnections) {
  const TurningNode node(1, "listen_address=127.0.0.1:0");
  EXPECT_EQ(hawser_set_peer(node.get(), 2, "app://second", nullptr, 0), 0);
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  EXPECT_EQ(hawser_add_connection(node.get(), 0, ends[0], -1, nullptr, nullptr, 0), 0);
  close(ends[1]);
}

// Two nodes without ports. Node 1 dials node 2.
class CHandedPairTest : public ::testing::Test {
 protected:
  CHandedPairTest() {
    closed_layers = 0;
    EXPECT_EQ(hawser_set_peer(second_.get(), 1, "", nullptr, 0), 0);
    EXPECT_EQ(hawser_set_peer(first_.get(), 2, "app://second", nullptr, 0), 0);
  }

  // Responds to the next dial of `node` with a socket, and returns the other end.
  static int Dial(TurningNode* node, bool layered) {
    const uint64_t dial = PartOf<hawser_dial>(node->Take(HAWSER_DIAL)).id;
    EXPECT_NE(dial, 0u);
    int ends[2] = {};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    const hawser_layer layer = layered ? InvertingLayer(ends[0]) : hawser_layer{};
    EXPECT_EQ(layered ? hawser_add_layered_connection(node->get(), dial, ends[0], -1, nullptr,
                                                      &layer, nullptr, 0)
                      : hawser_add_connection(node->get(), dial, ends[0], -1, nullptr, nullptr, 0),
              0);
    return ends[1];
  }
  // Connects node 1 to node 2, for which it has proven the id `proven`. Returns the result.
  int ConnectAs(uint64_t proven, bool layered) {
    const int fd = Dial(&first_, layered);
    const hawser_layer layer = layered ? InvertingLayer(fd) : hawser_layer{};
    return hawser_add_proven_connection(second_.get(), proven, fd, -1, nullptr,
                                        layered ? &layer : nullptr, error_, sizeof error_);
  }
  // Returns `messages` of the next HAWSER_CONNECTED of `node`.
  static uint64_t DialedByPeer(TurningNode* node) {
    const std::string event = node->Take(HAWSER_CONNECTED);
    EXPECT_NE(event, "");
    return PartOf<hawser_event>(event).messages;
  }

  char error_[256] = "";
  TurningNode first_{1, "listen_address=none"};
  TurningNode second_{2, "listen_address=none"};
};

// The parameter is true if the connection has a layer.
class CProvenConnectionTest : public CHandedPairTest, public ::testing::WithParamInterface<bool> {};

TEST_P(CProvenConnectionTest, NodeWithTheProvenIdSendsMessages) {
  ASSERT_EQ(ConnectAs(1, GetParam()), 0) << error_;
  ASSERT_NE(first_.Take(HAWSER_CONNECTED), "");
  EXPECT_EQ(first_.Send(AppendRecord(2, 8)), HAWSER_ACCEPTED);
  EXPECT_EQ(PartOf<hawser_record>(second_.Take(HAWSER_MESSAGE)).node, 1u);
}

TEST_P(CProvenConnectionTest, NodeThatClaimsAnotherIdIsRefused) {
  ASSERT_EQ(ConnectAs(3, GetParam()), 0) << error_;
  const std::string refusal = first_.Take(HAWSER_REFUSED);
  ASSERT_NE(refusal, "");
  EXPECT_THAT(TextOf(refusal), HasSubstr("unauthenticated"));
  EXPECT_THAT(TextOf(refusal), HasSubstr("the connection is of node 3, not of node 1"));
  EXPECT_EQ(second_.Take(HAWSER_CONNECTED, 0), "");
}

TEST_P(CProvenConnectionTest, IdZeroIsAnErrorThatClosesTheConnection) {
  int ends[2] = {};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const hawser_layer layer = GetParam() ? InvertingLayer(ends[0]) : hawser_layer{};
  EXPECT_EQ(hawser_add_proven_connection(second_.get(), 0, ends[0], -1, nullptr,
                                         GetParam() ? &layer : nullptr, error_, sizeof error_),
            -1);
  EXPECT_STREQ(error_, "the proven id is 0");
  EXPECT_EQ(closed_layers, GetParam() ? 1 : 0);
  char byte = 0;
  EXPECT_EQ(recv(ends[1], &byte, 1, MSG_DONTWAIT), 0) << "a descriptor is still open";
  close(ends[1]);
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutLayer, CProvenConnectionTest, ::testing::Bool());

TEST_F(CHandedPairTest, ConnectedSaysWhoHasDialedAndIsRepeatedWhenThatChanges) {
  static std::atomic<bool> drops;
  drops = false;
  const int old_end = Dial(&first_, /*layered=*/true);
  hawser_layer layer = InvertingLayer(old_end);
  static const auto pass = layer.read;
  layer.read = [](uintptr_t context, void* bytes, size_t room) {
    int64_t count = pass(context, bytes, room);
    while (count > 0 && drops) count = pass(context, bytes, room);
    return count;
  };
  ASSERT_EQ(
      hawser_add_layered_connection(second_.get(), 0, old_end, -1, nullptr, &layer, nullptr, 0), 0);
  EXPECT_EQ(DialedByPeer(&first_), 0u);
  EXPECT_EQ(DialedByPeer(&second_), 1u);

  // Nothing arrives at node 2 any more, and only that node can make another connection.
  ASSERT_EQ(hawser_set_peer(first_.get(), 2, "", nullptr, 0), 0);
  ASSERT_EQ(hawser_set_peer(second_.get(), 1, "app://first", nullptr, 0), 0);
  drops = true;
  EXPECT_EQ(first_.Send(AppendRecord(2, 8)), HAWSER_ACCEPTED);
  const int new_end = Dial(&second_, /*layered=*/false);
  ASSERT_EQ(hawser_add_connection(first_.get(), 0, new_end, -1, nullptr, nullptr, 0), 0);
  EXPECT_EQ(DialedByPeer(&first_), 1u);
  EXPECT_EQ(DialedByPeer(&second_), 0u);
  EXPECT_NE(second_.Take(HAWSER_MESSAGE), "");
  for (TurningNode* node : {&first_, &second_}) {
    EXPECT_EQ(node->Take(HAWSER_DISCONNECTED, 0), "");
    EXPECT_EQ(node->Take(HAWSER_CONNECTED, 0), "");
  }
}

}  // namespace
}  // namespace hawser
