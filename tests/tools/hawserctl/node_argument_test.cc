#include "tools/hawserctl/node_argument.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/strings/str_cat.h"

namespace hawser::ctl {
namespace {

admin::StreamList ListWithNames(const std::map<uint64_t, std::string>& names) {
  admin::StreamList list;
  for (const auto& [node, name] : names) {
    admin::ListedMember* const member = list.mutable_node()->add_members();
    member->set_node(node);
    member->set_name(name);
  }
  return list;
}

// Returns the id of the node, or the error.
std::string Found(const KnownNodes& known, const std::string& argument) {
  const absl::StatusOr<uint64_t> node = known.Find(argument);
  return node.ok() ? absl::StrCat(*node) : std::string(node.status().message());
}

TEST(NodeArgumentTest, NameOrIdIsAccepted) {
  const KnownNodes known(ListWithNames({{10, "a"}, {20, "2"}, {30, "30"}, {40, ""}}));
  EXPECT_EQ(Found(known, "a"), "10");
  EXPECT_EQ(Found(known, "10"), "10");
  EXPECT_EQ(Found(known, "2"), "20");
  EXPECT_EQ(Found(known, "id:2"), "2");
  EXPECT_EQ(Found(known, "30"), "30");
  EXPECT_EQ(Found(known, "99"), "99");
  EXPECT_EQ(Found(known, ""), "'' is not a node id, and none of the names a, 2, 30");
}

TEST(NodeArgumentTest, AmbiguousArgumentIsRefused) {
  const KnownNodes known(ListWithNames({{1, "a"}, {2, "a"}, {3, "1"}}));
  EXPECT_EQ(Found(known, "a"), "'a' fits several nodes; write id:1 (node a) or id:2 (node a)");
  EXPECT_EQ(Found(known, "1"), "'1' fits several nodes; write id:1 (node a) or id:3 (node 1)");
  EXPECT_EQ(Found(known, "id:1"), "1");
}

TEST(NodeArgumentTest, FormerMemberHasItsNameUntilAnotherOneTakesIt) {
  admin::History history;
  history.add_events()->set_node(1);
  history.mutable_events(0)->set_name("a");
  EXPECT_EQ(Found(KnownNodes(ListWithNames({{2, "b"}}), history), "a"), "1");
  EXPECT_EQ(Found(KnownNodes(ListWithNames({{2, "a"}}), history), "a"), "2");
}

}  // namespace
}  // namespace hawser::ctl
