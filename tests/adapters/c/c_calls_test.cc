// Tests calls and log lines of the C interface with two nodes in one process.

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstring>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"

namespace {

using ::hawser::CallRecord;
using ::hawser::CreateNode;
using ::hawser::DataOf;
using ::hawser::PartOf;
using ::hawser::RecordOfKind;
using ::testing::HasSubstr;

// Node 1 calls node 2, which has the endpoints "echo", "fail" and "silence" on a thread of its own.
class CCallsTest : public ::testing::Test {
 protected:
  CCallsTest() {
    hawser_set_peer(b_, 1, "", nullptr, 0);
    EXPECT_EQ(hawser_set_peer(a_, 2, hawser_listen_address(b_), nullptr, 0), 0);
    thread_ = std::thread([this] {
      const void* records;
      int64_t bytes;
      while ((bytes = hawser_borrow(b_, &records, -1)) != HAWSER_END) {
        hawser::ForEachRecord(records, bytes, [&](const char* at, const hawser_record& record) {
          if (record.kind == HAWSER_CALL) Respond({at, record.bytes});
        });
      }
    });
  }
  ~CCallsTest() override {
    hawser_stop(b_, 0);
    thread_.join();
    hawser_destroy(a_);
    hawser_destroy(b_);
  }

  void Respond(const std::string& record) {
    const auto call = PartOf<hawser_call>(record);
    const std::string endpoint = record.substr(sizeof call, call.endpoint_bytes);
    if (endpoint == "silence") return;
    hawser_call fields = {};
    fields.id = call.id;
    fields.status = endpoint == "echo" ? uint32_t{HAWSER_CALL_OK} : failure_.load();
    std::string response = CallRecord(HAWSER_RESPONSE, fields, "", DataOf(record));
    EXPECT_EQ(hawser_send(b_, &response[0], response.size()), 0);
    // There can be only one response.
    EXPECT_EQ(hawser_send(b_, &response[0], response.size()), 1);
    EXPECT_EQ(PartOf<hawser_record>(response).result, HAWSER_UNKNOWN_CALL);
  }

  // Makes a call to node 2, and returns its id.
  uint64_t Call(const std::string& endpoint, const std::string& request, uint64_t tag,
                uint32_t timeout_ms = 0) {
    hawser_call fields = {};
    fields.record.node = 2;
    fields.tag = tag;
    fields.timeout_ms = timeout_ms;
    std::string record = CallRecord(HAWSER_CALL, fields, endpoint, request);
    EXPECT_EQ(hawser_send(a_, &record[0], record.size()), 0);
    return PartOf<hawser_call>(record).id;
  }
  // Returns the next response. Its tag must be `tag` and its status `status`.
  std::string Response(uint64_t tag, uint32_t status) {
    const std::string record = RecordOfKind(a_, HAWSER_RESPONSE);
    const auto response = PartOf<hawser_call>(record);
    EXPECT_EQ(response.tag, tag);
    EXPECT_EQ(response.status, status);
    EXPECT_EQ(response.record.node, 2u);
    return DataOf(record);
  }

  hawser_node* const a_ = CreateNode(1, "log_records=true");
  hawser_node* const b_ = CreateNode(2, "endpoints=echo,fail,silence");
  std::atomic<uint32_t> failure_{HAWSER_CALL_SERVER_ERROR};  // The status of "fail".
  std::thread thread_;
};

TEST_F(CCallsTest, CallGetsItsResponse) {
  Call("echo", "hello", /*tag=*/77);
  EXPECT_EQ(Response(77, HAWSER_CALL_OK), "hello");
  const std::string large(3'000'000, 'x');
  Call("echo", large, /*tag=*/78);
  EXPECT_TRUE(Response(78, HAWSER_CALL_OK) == large);
  Call("fail", "the disk is full", /*tag=*/79);
  EXPECT_EQ(Response(79, HAWSER_CALL_SERVER_ERROR), "the disk is full");
  Call("nothing", "", /*tag=*/80);
  Response(80, HAWSER_CALL_UNKNOWN_ENDPOINT);
}

TEST_F(CCallsTest, StatusThatOnlyTheTransportReportsArrivesAsServerError) {
  for (uint32_t status = HAWSER_CALL_UNAVAILABLE; status <= HAWSER_CALL_NOT_SENT; ++status) {
    failure_ = status;
    Call("fail", "try later", /*tag=*/status);
    EXPECT_EQ(Response(status, HAWSER_CALL_SERVER_ERROR), "try later");
  }
}

TEST_F(CCallsTest, CallWithoutResponseEnds) {
  Call("silence", "", /*tag=*/1, /*timeout_ms=*/50);
  Response(1, HAWSER_CALL_DEADLINE_EXCEEDED);
  hawser_call fields = {};
  fields.id = Call("silence", "", /*tag=*/2);
  std::string cancel = CallRecord(HAWSER_CANCEL, fields, "", "");
  EXPECT_EQ(hawser_send(a_, &cancel[0], cancel.size()), 0);
  Response(2, HAWSER_CALL_CANCELLED);
}

TEST_F(CCallsTest, CallsOfAllLanesGetResponses) {
  for (const uint32_t lane : {HAWSER_LANE_NORMAL, HAWSER_LANE_URGENT, HAWSER_LANE_BULK}) {
    hawser_call fields = {};
    fields.record.node = 2;
    fields.tag = fields.lane = lane;
    std::string record = CallRecord(HAWSER_CALL, fields, "echo", "hello");
    ASSERT_EQ(hawser_send(a_, &record[0], record.size()), 0);
    EXPECT_EQ(Response(lane, HAWSER_CALL_OK), "hello");
  }
}

TEST_F(CCallsTest, CallToUnknownNodeEndsAsNotSent) {
  ASSERT_EQ(hawser_remove_peer(a_, 2), 0);
  Call("echo", "hello", /*tag=*/5);
  EXPECT_NE(Response(5, HAWSER_CALL_NOT_SENT), "");
}

// A node that joins a cluster calls a member before it is a peer of the member.
TEST_F(CCallsTest, NodeThatIsNoPeerCanCallAndIsNamed) {
  hawser_node* const member = CreateNode(3, "endpoints=join\njoining_endpoints=join");
  EXPECT_EQ(hawser_set_peer(b_, 3, hawser_listen_address(member), nullptr, 0), 0);
  hawser_call fields = {};
  fields.record.node = 3;
  std::string record = CallRecord(HAWSER_CALL, fields, "join", "hello");
  EXPECT_EQ(hawser_send(b_, &record[0], record.size()), 0);
  const std::string call = RecordOfKind(member, HAWSER_CALL);
  EXPECT_EQ(PartOf<hawser_record>(call).node, 2u);
  hawser_destroy(member);
}

TEST_F(CCallsTest, MalformedCallIsRefused) {
  hawser_call fields = {};
  fields.record.node = 2;
  fields.lane = 3;
  std::string wrong_lane = CallRecord(HAWSER_CALL, fields, "echo", "");
  EXPECT_EQ(hawser_send(a_, &wrong_lane[0], wrong_lane.size()), 1);
  EXPECT_EQ(PartOf<hawser_record>(wrong_lane).result, HAWSER_MALFORMED);
  fields = {};
  fields.status = HAWSER_CALL_NOT_SENT + 1;
  std::string wrong_status = CallRecord(HAWSER_RESPONSE, fields, "", "");
  EXPECT_EQ(hawser_send(a_, &wrong_status[0], wrong_status.size()), 1);
  EXPECT_EQ(PartOf<hawser_record>(wrong_status).result, HAWSER_MALFORMED);
}

TEST_F(CCallsTest, CancelledSnapshotIsReported) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
  hawser_message snapshot = hawser::SnapshotMessage(2);
  const uint64_t id = hawser::SendContent(a_, &snapshot, ends[0], /*bytes=*/0);
  hawser_call fields = {};
  fields.record.node = 2;
  fields.record.group = 5;
  std::string cancel = CallRecord(HAWSER_CANCEL, fields, "", "");
  EXPECT_EQ(hawser_send(a_, &cancel[0], cancel.size()), 0);
  close(ends[1]);
  const auto response = PartOf<hawser_call>(RecordOfKind(a_, HAWSER_RESPONSE));
  EXPECT_EQ(response.id, id);
  EXPECT_EQ(response.status, HAWSER_CALL_CANCELLED);
  EXPECT_EQ(response.record.result, HAWSER_CONTENT_LOST);
}

TEST_F(CCallsTest, LogLinesAreRecords) {
  Call("echo", "", /*tag=*/1);
  Response(1, HAWSER_CALL_OK);
  hawser_stop(b_, 0);
  const std::string line = RecordOfKind(a_, HAWSER_LOG);
  ASSERT_FALSE(line.empty());
  EXPECT_EQ(PartOf<hawser_record>(line).node, 1u);
  EXPECT_LE(PartOf<hawser_event>(line).messages, 2u);
  EXPECT_THAT(hawser::TextOf(line), HasSubstr("peer 2"));
}

TEST(CIdTest, NamesHaveStableIds) {
  EXPECT_EQ(hawser_id_of("10.0.0.1:7001"), hawser_id_of("10.0.0.1:7001"));
  EXPECT_NE(hawser_id_of("10.0.0.1:7001"), hawser_id_of("10.0.0.1:7002"));
  // The ids are part of the interface, because nodes of different versions must agree on them.
  EXPECT_EQ(hawser_id_of("a"), 0xaf63dc4c8601ec8cu);
}

}  // namespace
