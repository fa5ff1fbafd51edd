#include "adapters/libraft/large_entry_sender.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/large_entry.h"
#include "base/log.h"
#include "transport/content_io.h"

namespace hawser::libraft {
namespace {

// The time between a failed transfer and the next one.
constexpr raft_time kRetryMsMin = 100;
constexpr raft_time kRetryMsMax = 10000;
// The minimum time between two reports about failures for one server.
constexpr raft_time kFailureLogIntervalMs = 60000;

}  // namespace

bool LargeEntrySender::MustSend(NodeId node, const raft_append_entries& append,
                                raft_append_entries* heartbeat) const {
  const auto found = followers_.find(node);
  if (found == followers_.end() || found->second.leader_term != append.term) return true;
  const Follower& follower = found->second;
  const raft_index index = append.prev_log_index + 1;
  if (index <= follower.received.index) {
    heartbeat->prev_log_index = follower.received.index;
    heartbeat->prev_log_term = follower.received.term;
    return false;
  }
  // Without an earlier entry, the server would reject the one that is on its way.
  if (follower.request != nullptr) return index < follower.sent.index;
  return io_->time(io_) >= follower.retry_ms;
}

void LargeEntrySender::Send(Transport* transport, GroupId group, const MessageView& append,
                            SendRequest* request) {
  Follower& follower = followers_[request->node];
  if (std::exchange(follower.request, nullptr) != nullptr) transport->Cancel(follower.call);
  if (follower.leader_term != append.term) follower = Follower();
  const EntryView& entry = append.entries[0];
  follower.leader_term = append.term;
  follower.request = request;
  follower.sent = {entry.index, entry.term};
  request->transfer = true;
  CallContent content;
  content.sent = ReadMemory(entry.data, requests_->HoldOf(request));
  follower.call = transport->CallWithContent(
      request->node, kLargeEntryEndpoint, LargeEntryRequest(group, append), std::move(content),
      absl::InfiniteFuture(),
      [this, request](const CallResult& result) { OnEnded(request, result); });
}

void LargeEntrySender::OnEnded(SendRequest* request, const CallResult& result) {
  const auto found = followers_.find(request->node);
  if (found == followers_.end() || found->second.request != request) {
    return requests_->OnTransferEnded(request, 0);
  }
  Follower& follower = found->second;
  follower.request = nullptr;
  if (result.status == CallStatus::kOk) {
    follower.received = follower.sent;
    follower.delay_ms = 0;
    return requests_->OnTransferEnded(request, request->status);
  }
  follower.delay_ms = std::clamp(2 * follower.delay_ms, kRetryMsMin, kRetryMsMax);
  follower.retry_ms = io_->time(io_) + follower.delay_ms;
  LogFailure(request->node, follower, result);
  requests_->OnTransferEnded(request, RAFT_NOCONNECTION);
}

void LargeEntrySender::LogFailure(NodeId node, const Follower& follower, const CallResult& result) {
  const raft_time now_ms = io_->time(io_);
  const auto [last_ms, first] = logged_ms_.try_emplace(node, now_ms);
  if (!first && now_ms - last_ms->second < kFailureLogIntervalMs) return;
  last_ms->second = now_ms;
  Log(LogLevel::kWarning, absl::StrCat("libraft: cannot send the large entry ", follower.sent.index,
                                       " to server ", node, ": ", result.text));
}

void LargeEntrySender::OnRejection(NodeId node, raft_index index) {
  const auto found = followers_.find(node);
  if (found != followers_.end() && index <= found->second.received.index) {
    found->second.received = EntryId();
  }
}

void LargeEntrySender::Cancel(Transport* transport, NodeId node) {
  const auto found = followers_.find(node);
  if (found == followers_.end()) return;
  const Follower follower = found->second;
  followers_.erase(found);
  if (follower.request != nullptr) transport->Cancel(follower.call);
}

void LargeEntrySender::CancelOutdated(Transport* transport) {
  for (auto next = followers_.begin(); next != followers_.end();) {
    const auto each = next++;
    if (server().state != RAFT_LEADER || server().current_term != each->second.leader_term) {
      Cancel(transport, each->first);
    }
  }
}

}  // namespace hawser::libraft
