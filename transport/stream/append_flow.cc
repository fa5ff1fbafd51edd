#include "transport/stream/append_flow.h"

#include <algorithm>

namespace hawser {
namespace {

// Groups come and go, and a peer chooses those of its messages. A larger table is forgotten.
constexpr size_t kFlowKeysMax = size_t{1} << 18;

template <typename Table>
typename Table::mapped_type& FindOrAddKey(const typename Table::key_type& key, Table* table) {
  if (table->size() >= kFlowKeysMax && !table->contains(key)) table->clear();
  return (*table)[key];
}

}  // namespace

EntryRange AppendFlow::OnAppend(GroupId group, const MessageView& append,
                                const CodecLimits& limits) {
  if (append.entries.empty()) return {};
  const Key key = {group, append.to};
  if (const auto found = settled_.find(key); found != settled_.end()) {
    Settled& settled = found->second;
    if (settled.term == append.term && settled.end == append.index) {
      settled.end += append.entries.size();
      return {0, append.entries.size()};
    }
    Unsettle(key);
  }
  return FindOrAddKey(key, &followers_).OnAppend(append, limits);
}

void AppendFlow::OnRefused(GroupId group, const MessageView& part) {
  if (part.entries.empty()) return;
  const Key key = {group, part.to};
  Unsettle(key);
  if (const auto found = followers_.find(key); found != followers_.end()) {
    found->second.OnRefused(part);
  }
}

void AppendFlow::OnResponse(GroupId group, const MessageView& response) {
  const Key key = {group, response.from};
  if (response.reject) Unsettle(key);
  if (followers_.empty()) return;
  const auto found = followers_.find(key);
  if (found == followers_.end()) return;
  FollowerFlow& follower = found->second;
  follower.OnResponse(response);
  if (!follower.IsSettled()) return;
  FindOrAddKey(key, &settled_) = {follower.term(), follower.end()};
  followers_.erase(found);
}

void AppendFlow::OnReceived(GroupId group, const MessageView& message) {
  const bool is_append = message.type == MessageType::kApp;
  if (!is_append && message.type != MessageType::kHeartbeat) return;
  const uint64_t last = is_append ? message.index + message.entries.size() : message.commit;
  uint64_t& commit = FindOrAddKey({group, message.to}, &commits_);
  commit = std::max(commit, std::min(message.commit, last));
}

bool AppendFlow::MayBeginRun(GroupId group, const MessageView& append) const {
  const auto found = commits_.find(Key(group, append.to));
  return found == commits_.end() || append.index >= found->second;
}

void AppendFlow::Unsettle(Key key) {
  const auto node = settled_.extract(key);
  if (!node.empty()) FindOrAddKey(key, &followers_) = {node.mapped().term, node.mapped().end};
}

}  // namespace hawser
