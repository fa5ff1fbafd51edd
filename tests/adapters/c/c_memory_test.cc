// Tests the C interface with records for which there is little memory. The other node is a child
// process, so that the limit and the measurement concern only one node.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/c/hawser.h"
#include "tests/adapters/c/c_node.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

constexpr size_t kMiB = 1 << 20;
constexpr uint32_t kLargeBytes = 64 * kMiB;

// Returns the address space and the resident memory of a process.
std::pair<size_t, size_t> MemoryOf(pid_t process) {
  size_t pages = 0;
  size_t resident = 0;
  std::ifstream(absl::StrCat("/proc/", process, "/statm")) >> pages >> resident;
  const auto page_bytes = static_cast<size_t>(getpagesize());
  return {pages * page_bytes, resident * page_bytes};
}

// Runs node 2, which drops messages and responds to each call with nothing.
[[noreturn]] void RunReceiver(const std::string& sender_address) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  hawser_node* const node = CreateNode(2, "endpoints=drop");
  hawser_set_peer(node, 1, sender_address.c_str(), nullptr, 0);
  while (true) {
    const void* records = nullptr;
    const int64_t bytes = hawser_borrow(node, &records, -1);
    ForEachRecord(records, bytes, [node](const char* at, const hawser_record& record) {
      if (record.kind != HAWSER_CALL) return;
      hawser_call response = {};
      response.record = {sizeof response, HAWSER_RESPONSE, 0, 0, 0};
      response.id = reinterpret_cast<const hawser_call*>(at)->id;
      hawser_send(node, &response, sizeof response);
    });
  }
}

class CMemoryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string address = hawser_listen_address(node_);
    hawser_set_peer(node_, 2, "", nullptr, 0);
    receiver_ = fork();
    if (receiver_ == 0) RunReceiver(address);
    ASSERT_NE(RecordOfKind(node_, HAWSER_CONNECTED), "");
  }
  ~CMemoryTest() override {
    kill(receiver_, SIGKILL);
    waitpid(receiver_, nullptr, 0);
    hawser_destroy(node_);
  }

  // Leaves the receiver enough memory for one copy of a large record, but not for two.
  void LimitReceiver() const {
    const rlim_t bytes = MemoryOf(receiver_).first + kLargeBytes * 3 / 2;
    const rlimit limit = {bytes, bytes};
    ASSERT_EQ(prlimit(receiver_, RLIMIT_AS, &limit, nullptr), 0);
  }
  void SendLargeAppend() {
    std::string record = AppendRecord(2, kLargeBytes);
    ASSERT_EQ(hawser_send(node_, &record[0], record.size()), 0);
  }
  // Returns the response to a request of `bytes` bytes.
  std::string Call(uint32_t bytes) {
    std::string record(sizeof(hawser_call) + 8 + bytes, '\0');
    hawser_call call = {};
    call.record = {static_cast<uint32_t>(record.size()), HAWSER_CALL, 0, 2, 0};
    call.endpoint_bytes = 4;
    call.data_bytes = bytes;
    std::memcpy(&record[0], &call, sizeof call);
    record.replace(sizeof call, 4, "drop");
    EXPECT_EQ(hawser_send(node_, &record[0], record.size()), 0);
    return RecordOfKind(node_, HAWSER_RESPONSE);
  }
  void ExpectReceiverWorks() {
    const std::string response = Call(8);
    ASSERT_NE(response, "");
    EXPECT_EQ(PartOf<hawser_call>(response).status, HAWSER_CALL_OK);
  }

  hawser_node* const node_ = CreateNode(1, "link_policy=grpc");
  pid_t receiver_ = 0;
};

TEST_F(CMemoryTest, MessageThatFitsOnlyOnceIsReportedAsLost) {
  LimitReceiver();
  SendLargeAppend();
  EXPECT_EQ(TextOf(RecordOfKind(node_, HAWSER_DISCONNECTED)), "resource_exhausted");
  const auto first = PartOf<hawser_event>(RecordOfKind(node_, HAWSER_UNREACHABLE));
  EXPECT_EQ(first.messages, 1u);
  EXPECT_EQ(first.record.result, HAWSER_LOSS_LINK_LOST);
  ExpectReceiverWorks();
  std::string again = AppendRecord(2, kLargeBytes);
  EXPECT_EQ(hawser_send(node_, &again[0], again.size()), 1);
  EXPECT_EQ(PartOf<hawser_record>(again).result, HAWSER_TOO_LARGE);
  ExpectReceiverWorks();
}

TEST_F(CMemoryTest, RequestThatFitsOnlyOnceFails) {
  LimitReceiver();
  EXPECT_EQ(PartOf<hawser_call>(Call(kLargeBytes)).status, HAWSER_CALL_UNAVAILABLE);
  ExpectReceiverWorks();
  const std::string response = Call(kLargeBytes);
  EXPECT_EQ(PartOf<hawser_call>(response).status, HAWSER_CALL_NOT_SENT);
  EXPECT_THAT(response, HasSubstr("too_large"));
}

TEST_F(CMemoryTest, MemoryOfLargeRecordsIsReturned) {
  const size_t before = MemoryOf(receiver_).second;
  SendLargeAppend();
  ExpectReceiverWorks();
  EXPECT_GT(MemoryOf(receiver_).second, before + kLargeBytes);
  EXPECT_TRUE(WaitUntil([&] {
    const void* records = nullptr;
    hawser_borrow(node_, &records, 10);
    return MemoryOf(receiver_).second < before + kLargeBytes / 2;
  }));
}

TEST(CDestroyTest, MemoryOfLargeRecordsIsReturned) {
  std::string record = AppendRecord(2, kLargeBytes);
  const size_t before = MemoryOf(getpid()).second;
  hawser_node* const sender = CreateNode(1);
  hawser_node* const receiver = CreateNode(2);
  hawser_set_peer(sender, 2, hawser_listen_address(receiver), nullptr, 0);
  std::thread loop([&] {
    RecordOfKind(sender, HAWSER_CONNECTED);
    EXPECT_EQ(hawser_send(sender, &record[0], record.size()), 0);
    RecordOfKind(sender, HAWSER_DISCONNECTED);
  });
  EXPECT_EQ(RecordOfKind(receiver, HAWSER_MESSAGE).size(), record.size());
  hawser_stop(sender, 0);
  loop.join();
  hawser_destroy(sender);
  hawser_destroy(receiver);
  EXPECT_LT(MemoryOf(getpid()).second, before + kLargeBytes / 2);
}

}  // namespace
}  // namespace hawser
