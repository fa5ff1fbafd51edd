// Tests evidence and fast elections through the C interface, with real sockets.

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"

namespace hawser {
namespace {

class CElectionTest : public ::testing::Test {
 protected:
  void TearDown() override {
    for (const auto& [id, node] : nodes_) hawser_destroy(node);
  }

  // Runs all nodes until node `id` has had `count` events of this kind. Returns the last of them.
  hawser_event Await(int id, uint16_t kind, size_t count) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kTimeoutMs);
    const std::vector<hawser_event>& events = events_[id][kind];
    while (events.size() < count && std::chrono::steady_clock::now() < end) {
      for (const auto& [other, node] : nodes_) Turn(other);
    }
    EXPECT_GE(events.size(), count) << "node " << id << ", kind " << kind;
    return events.size() < count ? hawser_event{} : events[count - 1];
  }
  void OpenThree() {
    for (int id = 1; id <= 3; ++id) {
      nodes_[id] = CreateNode(id, "fast_election=on\npeer_suspect_ms=60000");
      for (int peer = 1; peer < id; ++peer) {
        ASSERT_EQ(
            hawser_set_peer(nodes_[id], peer, hawser_listen_address(nodes_[peer]), nullptr, 0), 0);
      }
    }
    for (int id = 1; id <= 3; ++id) Await(id, HAWSER_CONNECTED, 2);
  }
  void Turn(int id) {
    const void* records = nullptr;
    const int64_t bytes = hawser_borrow(nodes_[id], &records, 1);
    if (bytes <= 0) return;
    ForEachRecord(records, bytes, [&](const char* at, const hawser_record& record) {
      events_[id][record.kind].push_back(PartOf<hawser_event>(std::string(at, record.bytes)));
    });
  }

  std::map<int, hawser_node*> nodes_;
  std::map<int, std::map<uint16_t, std::vector<hawser_event>>> events_;  // By node and kind.
};

TEST_F(CElectionTest, EvidenceNamesTheLeaderThatHasResigned) {
  OpenThree();
  hawser_resign(nodes_[1]);
  hawser_stop(nodes_[1], 0);
  for (int id = 2; id <= 3; ++id) {
    EXPECT_EQ(Await(id, HAWSER_EVIDENCE, 2).record.result, HAWSER_EVIDENCE_HEARD);
    const hawser_event evidence = Await(id, HAWSER_EVIDENCE, 3);
    EXPECT_EQ(evidence.record.node, 1u);
    EXPECT_EQ(evidence.record.result, HAWSER_EVIDENCE_STOPPED);
    EXPECT_NE(evidence.messages, 0u) << "the incarnation";
  }
  EXPECT_EQ(Await(2, HAWSER_EVIDENCE, 3).messages, Await(3, HAWSER_EVIDENCE, 3).messages);
}

TEST_F(CElectionTest, BestVoterCampaignsAfterTheLossIsConfirmed) {
  OpenThree();
  const hawser_member members[] = {{1, "one", 1}, {2, nullptr, 1}, {3, "three", 1}};
  for (int id = 2; id <= 3; ++id) {
    ASSERT_EQ(hawser_set_members(nodes_[id], 9, members, 3, nullptr, 0), 0);
    hawser_report_leader(nodes_[id], 9, 1, 4);
  }
  hawser_resign(nodes_[1]);
  hawser_stop(nodes_[1], 0);
  for (int id = 2; id <= 3; ++id) {
    const hawser_event loss = Await(id, HAWSER_LEADER_LOST, 1);
    EXPECT_EQ(loss.record.node, 1u);
    EXPECT_EQ(loss.record.result, HAWSER_EVIDENCE_STOPPED);
    EXPECT_EQ(hawser_confirm_loss(nodes_[id], &loss, 4, id == 3 ? 11 : 10, 0), 1);
  }
  const hawser_event campaign = Await(3, HAWSER_CAMPAIGN, 1);
  EXPECT_EQ(campaign.record.group, 9u);
  EXPECT_EQ(campaign.messages, 4u);
  hawser_report_leader(nodes_[3], 9, 3, 5);
  Turn(3);
  std::string json(1 << 16, '\0');
  hawser_describe(nodes_[3], json.data(), json.size());
  EXPECT_NE(json.find("\"stopped\""), std::string::npos) << json.c_str();
}

TEST_F(CElectionTest, WrongMembersAreRefusedWithTheReason) {
  nodes_[1] = CreateNode(1);
  const hawser_member members[] = {{2, nullptr, 1}, {2, nullptr, 0}};
  char error[256] = "";
  EXPECT_EQ(hawser_set_members(nodes_[1], 9, members, 2, error, sizeof error), -1);
  EXPECT_STREQ(error, "node 2 is twice among the members of group 9");
  EXPECT_EQ(hawser_set_members(nodes_[1], 9, nullptr, 1, nullptr, 0), -1);
  EXPECT_EQ(hawser_set_members(nullptr, 9, members, 1, nullptr, 0), -1);
  EXPECT_EQ(hawser_set_members(nodes_[1], 9, nullptr, 0, nullptr, 0), 0);
}

TEST_F(CElectionTest, LeaseThatOutlastsTheSilenceIsRefused) {
  nodes_[1] = CreateNode(1, "fast_election=direct");
  nodes_[2] = CreateNode(2);
  char error[256] = "";
  EXPECT_EQ(hawser_check_fast_election(nodes_[2], 5000, error, sizeof error), 0);
  EXPECT_EQ(hawser_check_fast_election(nodes_[1], 500, error, sizeof error), 1);
  EXPECT_EQ(hawser_check_fast_election(nodes_[1], UINT64_MAX, error, sizeof error), -1);
  EXPECT_EQ(hawser_check_fast_election(nodes_[1], 501, error, sizeof error), -1);
  EXPECT_NE(std::string(error).find("peer_suspect_ms is 600 ms"), std::string::npos) << error;
}

TEST_F(CElectionTest, WrongArgumentsAreRefusedOrIgnored) {
  EXPECT_EQ(hawser_create("node_id=1\ncluster_id=test\nfast_election=true", nullptr, 0), nullptr);
  EXPECT_EQ(hawser_create("node_id=1\ncluster_id=test\npeer_suspect_ms=299", nullptr, 0), nullptr);
  EXPECT_EQ(hawser_check_fast_election(nullptr, 0, nullptr, 0), -1);
  nodes_[1] = CreateNode(1, "fast_election=on");
  const hawser_event event = {};
  for (hawser_node* const node : {nodes_[1], static_cast<hawser_node*>(nullptr)}) {
    hawser_report_leader(node, 5, 2, 3);
    EXPECT_EQ(hawser_confirm_loss(node, nullptr, 1, 1, 0), 0);
    EXPECT_EQ(hawser_confirm_loss(node, &event, 1, 1, UINT64_MAX), 0);
    hawser_resign(node);
  }
  Turn(1);
  EXPECT_TRUE(events_.empty());
}

}  // namespace
}  // namespace hawser
