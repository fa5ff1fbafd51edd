#include "tests/integration/etcd_raft/history.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>

#include "absl/strings/str_cat.h"
#include "tests/integration/etcd_raft/commands.h"
#include "tests/integration/etcd_raft/conf_changes.h"

namespace hawser::etcd_raft {
namespace {

std::string Describe(ReplicaName replica) {
  return absl::StrCat("replica ", replica.id, " of group ", replica.group);
}

std::string TypeAndData(raftpb::EntryType type, const std::string& data) {
  return absl::StrCat(static_cast<int>(type), " ", data);
}

// Returns the size and the hash of each value.
std::string SummaryOf(const example::ShardState& state) {
  std::string summary;
  for (const char letter : std::string(kKeys)) {
    const std::string key = {letter};
    const std::optional<std::string> value = state.Get(key);
    if (!value.has_value()) continue;
    absl::StrAppend(&summary, key, ": ", value->size(), " bytes, hash ",
                    std::hash<std::string>()(*value), "; ");
  }
  return summary;
}

}  // namespace

bool History::HasCommitted(GroupId group, const std::string& command, uint64_t after) {
  const std::vector<std::string>& entries = Of(group).entries;
  const std::string wanted = TypeAndData(raftpb::EntryNormal, command);
  return std::find(entries.begin() + after, entries.end(), wanted) != entries.end();
}

void History::OnRemoved(ReplicaName replica) {
  Group& group = groups_[replica.group];
  EXPECT_FALSE(Lists(group.members, replica.id)) << Describe(replica) << " is still a member";
  group.removed.insert(replica.id);
}

void History::OnEntry(ReplicaName replica, const raftpb::Entry& entry,
                      const raftpb::ConfState& members) {
  Group& group = groups_[replica.group];
  const std::string content = TypeAndData(entry.type(), entry.data());
  if (entry.index() <= group.entries.size()) {
    EXPECT_TRUE(content == group.entries[entry.index() - 1])
        << Describe(replica) << " has another entry at index " << entry.index();
    return;
  }
  ASSERT_EQ(entry.index(), group.entries.size() + 1) << Describe(replica);
  group.entries.push_back(content);
  group.members = members;
  Model& model = models_[replica.group];
  const bool is_command = entry.type() == raftpb::EntryNormal;
  model.state.Apply(entry.index(), ChangesOf(is_command ? entry.data() : "", model.state));
  model.summaries.push_back(SummaryOf(model.state));
}

void History::OnState(ReplicaName replica, const example::ShardState& state) {
  const std::vector<std::string>& summaries = models_[replica.group].summaries;
  const uint64_t index = state.applied_index();
  ASSERT_LT(index, summaries.size()) << Describe(replica);
  EXPECT_EQ(SummaryOf(state), summaries[index]) << Describe(replica) << " at index " << index;
}

}  // namespace hawser::etcd_raft
