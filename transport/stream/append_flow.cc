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

AppendFlow::Range AppendFlow::NewEntries(const Replica& replica, const MessageView& append) {
  const size_t count = append.entries.size();
  if (replica.missing.has_value() && append.index >= *replica.missing) return {0, 0};
  // A repeated probe keeps its index, because the Raft ignores the rejection of any other one.
  if (replica.probe == append.index) return {0, 0};
  if (replica.probe.has_value() || append.index >= replica.end) return {0, count};
  return {static_cast<size_t>(std::min<uint64_t>(replica.end - append.index, count)), count};
}

AppendFlow::Range AppendFlow::OnAppend(GroupId group, const MessageView& append,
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
  Replica& replica = FindOrAddKey(key, &replicas_);
  if (replica.term != append.term) replica = {append.term, 0, std::nullopt, 0, std::nullopt};
  Range range = NewEntries(replica, append);
  if (range.begin == range.end) return range;
  // The Raft has gone back, and waits for one response. Further parts could be rejected too, and
  // etcd's server sends only the last of several rejections.
  if (replica.missing.has_value()) range.end = EndOfPart(append, range, limits);
  replica.missing.reset();
  if (replica.end == 0 || append.index + range.begin != replica.end) {
    replica.probe = append.index;
    replica.probe_end = append.index + EndOfPart(append, range, limits);
  }
  replica.end = append.index + range.end;
  return range;
}

void AppendFlow::OnRefused(GroupId group, const MessageView& part) {
  if (part.entries.empty()) return;
  Unsettle({group, part.to});
  Replica* const replica = Find({group, part.to}, part.term);
  if (replica == nullptr) return;
  replica->missing = part.index + 1;
  replica->end = part.index;
  if (replica->probe != part.index) return;
  replica->probe.reset();
  replica->end = 0;
}

void AppendFlow::OnResponse(GroupId group, const MessageView& response) {
  const Key key = {group, response.from};
  if (response.reject) Unsettle(key);
  Replica* const replica = Find(key, response.term);
  if (replica == nullptr) return;
  const uint64_t index = response.index;
  const uint64_t missing = replica->missing.value_or(UINT64_MAX);
  // Responses to the appends before the probe say nothing about it.
  if (replica->probe.has_value() &&
      (response.reject ? index != *replica->probe : index < *replica->probe)) {
    return;
  }
  // A follower discards a probe that begins below its commit index, and responds with that index.
  if (replica->probe.has_value() && index > *replica->probe && index < replica->probe_end) {
    replica->end = index;
  }
  replica->probe.reset();
  if (response.reject) {
    replica->end = 0;
    replica->missing = std::min(missing, index);
  } else {
    replica->end = std::max(replica->end, index);
    // If the follower has the entries from elsewhere, such as a snapshot, the Raft never goes back.
    if (index >= missing) replica->missing.reset();
  }
  if (replica->missing.has_value()) return;
  FindOrAddKey(key, &settled_) = {replica->term, replica->end};
  replicas_.erase(key);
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
  if (node.empty()) return;
  Replica& replica = FindOrAddKey(key, &replicas_);
  replica.term = node.mapped().term;
  replica.end = node.mapped().end;
}

AppendFlow::Replica* AppendFlow::Find(Key key, uint64_t term) {
  if (replicas_.empty()) return nullptr;
  const auto found = replicas_.find(key);
  return found == replicas_.end() || found->second.term != term ? nullptr : &found->second;
}

size_t EndOfPart(const MessageView& append, AppendFlow::Range range, const CodecLimits& limits) {
  std::vector<absl::string_view> responses;
  while (range.end - range.begin > 1 && !limits.Allow(PartOf(append, range, &responses))) {
    range.end -= (range.end - range.begin) / 2;
  }
  return range.end;
}

MessageView PartOf(const MessageView& append, AppendFlow::Range range,
                   std::vector<absl::string_view>* responses) {
  MessageView part = append;
  const size_t count = range.end - range.begin;
  if (count == append.entries.size()) return part;
  part.entries = append.entries.subspan(range.begin, count);
  if (range.begin > 0) {
    part.index += range.begin;
    part.log_term = append.entries[range.begin - 1].term;
  }
  // etcd-raft commits only up to the end of an append, but a port might trust the commit index.
  part.commit = std::min(part.commit, part.index + count);
  if (append.responses.size() == 1 + append.entries.size()) {
    const auto first = append.responses.begin() + range.begin;
    responses->assign(first, first + 1 + count);
    responses->front() = append.responses.front();
    part.responses = *responses;
  }
  return part;
}

}  // namespace hawser
