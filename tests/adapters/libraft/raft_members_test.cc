#include "adapters/libraft/raft_members.h"

#include <string>

#include "gtest/gtest.h"

namespace hawser::libraft {
namespace {

// Owns a configuration whose servers have the given ids and the addresses "host<id>".
class Configuration {
 public:
  explicit Configuration(const std::vector<raft_id>& ids) {
    raft_configuration_init(&configuration_);
    for (const raft_id id : ids) Add(id, "host" + std::to_string(id));
  }
  ~Configuration() { raft_configuration_close(&configuration_); }
  Configuration(const Configuration&) = delete;
  Configuration& operator=(const Configuration&) = delete;

  void Add(raft_id id, const std::string& address) {
    EXPECT_EQ(raft_configuration_add(&configuration_, id, address.c_str(), RAFT_VOTER), 0);
  }
  const raft_configuration& get() const { return configuration_; }

 private:
  raft_configuration configuration_{};
};

// Formats `changes` as "+2@host2 " (add), "-2@host2 " (remove) and "~2@host2 " (move).
std::string Text(const std::vector<MemberChange>& changes) {
  std::string text;
  for (const MemberChange& change : changes) {
    text += change.kind == MemberChange::Kind::kAdd      ? "+"
            : change.kind == MemberChange::Kind::kRemove ? "-"
                                                         : "~";
    text += std::to_string(change.node) + "@" + change.address + " ";
  }
  return text;
}

TEST(RaftMembersTest, ServersInConfigurationBecomePeers) {
  RaftMembers members;
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2, 3}).get(), true)), "+2@host2 +3@host3 ");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2, 3}).get(), true)), "");
  EXPECT_STREQ(members.AddressOf(3), "host3");
  EXPECT_STREQ(members.AddressOf(4), "");
}

// A configuration that is not committed may be rolled back, so its removed servers stay peers.
TEST(RaftMembersTest, OnlyCommittedConfigurationRemovesPeers) {
  RaftMembers members;
  members.Update(1, Configuration({1, 2, 3}).get(), true);
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2}).get(), false)), "");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2}).get(), true)), "-3@host3 ");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2, 3}).get(), false)), "+3@host3 ");
}

TEST(RaftMembersTest, RemovedServerIsRememberedUntilConfiguredAgain) {
  RaftMembers members;
  members.Update(1, Configuration({1, 2, 3}).get(), true);
  members.Update(1, Configuration({1, 2}).get(), false);
  EXPECT_FALSE(members.IsRemoved(3));
  members.Update(1, Configuration({1, 2}).get(), true);
  EXPECT_TRUE(members.IsRemoved(3));
  EXPECT_FALSE(members.IsRemoved(2));
  members.Update(1, Configuration({1, 2, 3}).get(), false);
  EXPECT_FALSE(members.IsRemoved(3));
}

TEST(RaftMembersTest, MessageToRemovedServerDoesNotMakeItAPeerAgain) {
  RaftMembers members;
  members.Update(1, Configuration({1, 2, 3}).get(), true);
  members.Update(1, Configuration({1, 2}).get(), true);
  EXPECT_FALSE(members.Learn(3, "host3"));
  EXPECT_STREQ(members.AddressOf(3), "host3");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2, 3}).get(), false)), "+3@host3 ");
}

// A server that joins a cluster has an empty configuration and must respond to all servers.
TEST(RaftMembersTest, EmptyConfigurationRemovesNoPeer) {
  RaftMembers members;
  EXPECT_TRUE(members.Learn(2, "there"));
  EXPECT_FALSE(members.Learn(2, "elsewhere"));
  EXPECT_EQ(Text(members.Update(1, Configuration({}).get(), true)), "");
  EXPECT_STREQ(members.AddressOf(2), "there");
}

// A server that is known only because it has connected is added when a configuration contains it.
TEST(RaftMembersTest, LearnedServerIsAddedWhenConfigured) {
  RaftMembers members;
  members.Learn(2, "host2");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2}).get(), true)), "+2@host2 ");
  members.Learn(3, "host3");
  EXPECT_EQ(Text(members.Update(1, Configuration({1, 2}).get(), true)), "");
}

TEST(RaftMembersTest, NewAddressMovesPeer) {
  RaftMembers members;
  members.Update(1, Configuration({1, 2}).get(), true);
  Configuration moved({1});
  moved.Add(2, "other");
  EXPECT_EQ(Text(members.Update(1, moved.get(), true)), "~2@other ");
}

}  // namespace
}  // namespace hawser::libraft
