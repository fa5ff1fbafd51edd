// Tests nodes of the C interface whose program makes the connections.

#include <fcntl.h>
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
#include "transport/options.h"

namespace hawser {
namespace {

TEST(CConnectionsTest, ProgramIsAskedAgainAfterAFailureAndItsSocketsCarryMessages) {
  hawser_node* const first = CreateNode(1, "listen_address=none");
  hawser_node* const second = CreateNode(2, "listen_address=none");
  EXPECT_STREQ(hawser_listen_address(first), "none");
  ASSERT_EQ(hawser_set_peer(first, 2, "app://the second", nullptr, 0), 0);
  const std::string failing = RecordOfKind(first, HAWSER_DIAL);
  ASSERT_FALSE(failing.empty());
  EXPECT_EQ(TextOf(failing), "the second");
  EXPECT_EQ(PartOf<hawser_event>(failing).record.group, Options().tuning.hello_timeout_ms * 5);
  // Released programs read the record as an event.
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

}  // namespace
}  // namespace hawser
