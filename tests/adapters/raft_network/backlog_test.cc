#include "adapters/raft_network/internal/backlog.h"

#include <gtest/gtest.h>

namespace hawser::raft_network_internal {
namespace {

size_t Flood(Backlog* backlog, GroupId group, MessageType type) {
  size_t admitted = 0;
  while (backlog->Admit(group, type)) ++admitted;
  return admitted;
}

TEST(BacklogTest, RequestsLeaveRoomForWhatACommitNeeds) {
  for (const MessageType request :
       {MessageType::kProp, MessageType::kReadIndex, MessageType::kReadIndexResp}) {
    Backlog backlog;
    EXPECT_EQ(Flood(&backlog, 0, request), Backlog::kOpenPlaces + Backlog::kOwnPlaces);
    EXPECT_EQ(Flood(&backlog, 0, MessageType::kAppResp), Backlog::kGroupPlaces);
    backlog.Clear();
    EXPECT_EQ(Flood(&backlog, 0, request), Backlog::kOpenPlaces + Backlog::kOwnPlaces);
  }
}

TEST(BacklogTest, ThousandsOfGroupsHavePlacesBesideFloodsAndTheSumIsLimited) {
  Backlog backlog;
  size_t total = 0;
  for (GroupId group = 0; group < 10000; ++group) {
    const size_t admitted = Flood(&backlog, group, MessageType::kApp);
    if (group < 5000) {
      ASSERT_GE(admitted, Backlog::kOwnPlaces) << group;
    }
    total += admitted;
  }
  EXPECT_EQ(total, Backlog::kPlacesMax);
}

}  // namespace
}  // namespace hawser::raft_network_internal
