// Tests nodes of the C interface whose program makes the connections.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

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
