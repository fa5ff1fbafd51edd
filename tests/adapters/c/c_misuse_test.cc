// Tests that no arguments of the C interface crash the process.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "adapters/c/hawser.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"

namespace {

using ::hawser::CreateNode;
using ::testing::HasSubstr;
using ::testing::StartsWith;

hawser_message Heartbeat(uint64_t node) {
  hawser_message message = {};
  message.record = {sizeof message, HAWSER_MESSAGE, 99, node, 0};
  message.type = 8;
  return message;
}

// Returns the result of hawser_start_content.
int StartContent(hawser_node* node, void* record, int fd) {
  uint64_t id = 0;
  return hawser_start_content(node, record, fd, /*stall_ms=*/0, &id);
}

// Calls every function with a handle that is not valid.
void ExpectStopped(hawser_node* node) {
  const void* records = nullptr;
  uint64_t buffer[8];
  char text[64];
  hawser_message messages[] = {Heartbeat(1), Heartbeat(2)};
  EXPECT_EQ(hawser_borrow(node, &records, -1), HAWSER_END);
  EXPECT_EQ(hawser_receive(node, buffer, sizeof buffer, -1), HAWSER_END);
  EXPECT_EQ(hawser_send(node, messages, sizeof messages), 2);
  EXPECT_EQ(messages[1].record.result, HAWSER_STOPPED);
  EXPECT_EQ(hawser_set_peer(node, 2, "127.0.0.1:1", text, sizeof text), -1);
  EXPECT_STREQ(text, "the node was destroyed or never created");
  EXPECT_EQ(hawser_remove_peer(node, 2), -1);
  EXPECT_EQ(StartContent(node, messages, open("/dev/null", O_RDONLY | O_CLOEXEC)), HAWSER_STOPPED);
  EXPECT_EQ(hawser_descriptor(node), -1);
  EXPECT_STREQ(hawser_listen_address(node), "");
  EXPECT_EQ(hawser_describe(node, text, sizeof text), 0u);
  hawser_set_removed(node, buffer, 1);
  hawser_wake(node);
  hawser_stop(node, 0);
  hawser_destroy(node);
}

TEST(CMisuseTest, ListenAddressCanBeReadAfterDestroy) {
  hawser_node* const node = CreateNode(1, "listen_address=127.0.0.1:0");
  const char* const address = hawser_listen_address(node);
  hawser_destroy(node);
  EXPECT_THAT(address, StartsWith("127.0.0.1:"));
}

TEST(CMisuseTest, InvalidHandlesBehaveLikeStoppedNodes) {
  hawser_node* const node = CreateNode(1);
  ExpectStopped(nullptr);
  std::array<uint64_t, 100> foreign = {};
  ExpectStopped(reinterpret_cast<hawser_node*>(foreign.data()));
  ExpectStopped(reinterpret_cast<hawser_node*>(reinterpret_cast<char*>(node) + 8));
  hawser_destroy(node);
  ExpectStopped(node);
}

TEST(CMisuseTest, ChargeEndsOnlyOnceAndCanOutlastItsNode) {
  hawser_node* const node = CreateNode(1, "message_bytes_max=1048576");
  EXPECT_EQ(hawser_payload_bytes_max(node, 2, 1), (1 << 20) - 224 - 42);
  EXPECT_EQ(hawser_payload_bytes_max(node, 2, SIZE_MAX), -1);
  const uint64_t all = hawser_memory_bytes_max(node);
  const uint64_t first = hawser_charge(node, 2, 7, all);
  EXPECT_NE(first, 0u);
  EXPECT_EQ(hawser_charge(node, 2, 7, all), 0u);
  hawser_uncharge(node, first);
  const uint64_t second = hawser_charge(node, 2, 7, all);
  EXPECT_NE(second, 0u);
  hawser_uncharge(node, first);
  hawser_uncharge(node, 0);
  EXPECT_EQ(hawser_charge(node, 2, 7, all), 0u);
  hawser_destroy(node);
  hawser_uncharge(node, second);
  EXPECT_EQ(hawser_charge(node, 2, 7, 1), 0u);
  EXPECT_EQ(hawser_payload_bytes_max(node, 2, 1), -1);
}

TEST(CMisuseTest, NullArgumentsAreErrors) {
  EXPECT_EQ(hawser_create(nullptr, nullptr, 100), nullptr);
  hawser_node* const node = CreateNode(1);
  EXPECT_EQ(hawser_send(node, nullptr, 0), 0);
  EXPECT_EQ(hawser_send(node, nullptr, 100), -1);
  EXPECT_EQ(hawser_borrow(node, nullptr, -1), HAWSER_INVALID);
  EXPECT_EQ(hawser_receive(node, nullptr, 100, 0), 0);
  EXPECT_EQ(hawser_set_peer(node, 2, nullptr, nullptr, 100), 0);
  EXPECT_EQ(StartContent(node, nullptr, -1), HAWSER_MALFORMED);
  EXPECT_EQ(hawser_id_of(nullptr), 0u);
  hawser_set_removed(node, nullptr, 3);
  hawser_set_removed(node, nullptr, 0);
  hawser_destroy(node);
}

TEST(CMisuseTest, RecordsNeedNoAlignment) {
  hawser_node* const node = CreateNode(1);
  const hawser_message message = Heartbeat(5);
  std::vector<char> bytes(sizeof message + 1);
  std::memcpy(&bytes[1], &message, sizeof message);
  EXPECT_EQ(hawser_send(node, &bytes[1], sizeof message), 1);
  hawser_record record;
  std::memcpy(&record, &bytes[1], sizeof record);
  EXPECT_EQ(record.result, HAWSER_UNKNOWN_PEER);
  hawser_destroy(node);
}

TEST(CMisuseTest, SnapshotOfAnotherTypeIsRefused) {
  hawser_node* const node = CreateNode(1);
  hawser_message message = Heartbeat(2);
  EXPECT_EQ(StartContent(node, &message, open("/dev/null", O_RDONLY | O_CLOEXEC)),
            HAWSER_MALFORMED);
  message.type = 7;
  EXPECT_EQ(StartContent(node, &message, -1), HAWSER_MALFORMED);
  hawser_destroy(node);
}

TEST(CMisuseTest, ErrorIsReadableText) {
  char error[100];
  EXPECT_EQ(hawser_create("node_id=1\n\xff\xfe=2", error, sizeof error), nullptr);
  EXPECT_THAT(error, StartsWith("unknown option '?"));
  // A long value does not hide the reason.
  hawser_node* const node = CreateNode(1);
  const std::string address(100'000, 'a');
  EXPECT_EQ(hawser_set_peer(node, 2, address.c_str(), error, sizeof error), -1);
  EXPECT_THAT(error, HasSubstr("..."));
  EXPECT_THAT(error, HasSubstr("host:port"));
  hawser_destroy(node);
}

TEST(CMisuseTest, NodeIsDestroyedWhileOtherThreadsUseIt) {
  for (int round = 0; round < 5; ++round) {
    hawser_node* const node = CreateNode(1);
    std::vector<std::thread> threads;
    threads.emplace_back([node] {
      const void* records;
      while (hawser_borrow(node, &records, -1) != HAWSER_END) {
      }
    });
    threads.emplace_back([node] {
      hawser_message message = Heartbeat(2);
      do {
        hawser_send(node, &message, sizeof message);
      } while (message.record.result != HAWSER_STOPPED);
    });
    threads.emplace_back([node] {
      while (hawser_set_peer(node, 2, "127.0.0.1:1", nullptr, 0) == 0) hawser_remove_peer(node, 2);
    });
    threads.emplace_back([node] { hawser_destroy(node); });
    for (std::thread& thread : threads) thread.join();
  }
}

TEST(CMisuseTest, ErrorUsesTheWholeBufferAndEndsWithZero) {
  const std::string expected = "unknown option 'speed'";
  std::string error(expected.size() + 1, '#');
  EXPECT_EQ(hawser_create("speed=9", &error[0], error.size()), nullptr);
  EXPECT_EQ(error, expected + '\0');
  error.assign(20, '#');
  EXPECT_EQ(hawser_create("speed=9", &error[0], error.size()), nullptr);
  EXPECT_EQ(error, std::string("unknown ... 'speed'") + '\0');
}

TEST(CMisuseTest, SnapshotForInvalidHandleIsClosed) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
  hawser_message message = Heartbeat(2);
  EXPECT_EQ(StartContent(nullptr, &message, ends[1]), HAWSER_STOPPED);
  char byte = 0;
  EXPECT_EQ(read(ends[0], &byte, 1), 0) << "the pipe still has a writer";
  close(ends[0]);
}

}  // namespace
