#include "adapters/libraft/snapshot_sender.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "adapters/libraft/follower_progress.h"
#include "base/log.h"
#include "transport/content_io.h"

namespace hawser::libraft {
namespace {

// The minimum time between two reports about snapshots for one server.
constexpr raft_time kLogIntervalMs = 60000;

double MiB(uint64_t bytes) { return static_cast<double>(bytes) / (1 << 20); }

}  // namespace

bool SnapshotSender::MayLog(NodeId node) {
  const raft_time now_ms = io_->time(io_);
  const auto [last_ms, first] = logged_ms_.try_emplace(node, now_ms);
  if (!first && now_ms - last_ms->second < kLogIntervalMs) return false;
  last_ms->second = now_ms;
  return true;
}

void SnapshotSender::LogProgress(NodeId node, Transfer* transfer) {
  if (!MayLog(node)) return;
  transfer->logged = true;
  Log(LogLevel::kInfo,
      absl::StrFormat("libraft: server %d has received %.1f of %.1f MiB of snapshot %d", node,
                      MiB(transfer->arrived), MiB(transfer->bytes), transfer->last_index));
}

bool SnapshotSender::MakesProgress(Transport* transport, Transfer* transfer) const {
  const raft_time now_ms = io_->time(io_);
  for (const TransferStatus& status : transport->Describe().transfers) {
    if (status.call != transfer->call) continue;
    const bool installing = status.bytes_sent == transfer->bytes;
    if (installing || status.bytes_sent != transfer->arrived) transfer->advanced_ms = now_ms;
    transfer->arrived = status.bytes_sent;
  }
  return now_ms - transfer->advanced_ms < server().install_snapshot_timeout;
}

void SnapshotSender::Send(Transport* transport, GroupId group, const MessageView& message,
                          absl::string_view data, SendRequest* request) {
  const NodeId node = request->node;
  Transfer& last = transfers_[node];
#ifdef HAWSER_LIBRAFT_0_22
  const bool same = last.leader_term == message.term;
#else
  const bool same = last.last_index == message.index && last.last_term == message.log_term;
#endif
  if (last.request != nullptr && same && MakesProgress(transport, &last)) {
    LogProgress(node, &last);
    // libraft can free its second copy of the snapshot.
    return requests_->Finish(request, 0);
  }
  const CallId replaced = last.request == nullptr ? 0 : last.call;
  last = Transfer();
  last.request = request;
  last.leader_term = message.term;
  last.last_index = message.index;
  last.last_term = message.log_term;
  last.bytes = data.size();
  last.begun_ms = last.advanced_ms = io_->time(io_);
  last.logged = MayLog(node);
  if (last.logged) {
    Log(LogLevel::kInfo, absl::StrFormat("libraft: sending snapshot %d (%.1f MiB) to server %d%s",
                                         message.index, MiB(data.size()), node,
                                         replaced == 0 ? "" : "; this ends an earlier transfer"));
  }
  request->transfer = true;
  requests_->Held(request);
  const CallId call = transport->SendSnapshot(
      node, group, message, ReadMemory(data, requests_->HoldOf(request)), absl::InfiniteFuture(),
      [this, request](const CallResult& result) { OnEnded(request, result); });
  transfers_[node].call = call;
  // The receiver continues with the new transfer where the earlier one was, so the earlier one must
  // end after the new one has begun.
  if (replaced != 0) transport->Cancel(replaced);
}

void SnapshotSender::OnEnded(SendRequest* request, const CallResult& result) {
  const NodeId node = request->node;
  Transfer& transfer = transfers_[node];
  // After an error libraft would abort the newer snapshot that has replaced this one.
  if (transfer.request != request) return requests_->OnTransferEnded(request, 0);
  transfer.request = nullptr;
  // The transport logs why a snapshot has failed.
  if (result.status == CallStatus::kOk && transfer.logged) {
    const auto duration_ms = static_cast<double>(io_->time(io_) - transfer.begun_ms);
    Log(LogLevel::kInfo,
        absl::StrFormat("libraft: server %d has installed snapshot %d after %.1f s", node,
                        transfer.last_index, duration_ms / 1000));
  }
  // After an error libraft reads the snapshot from its disk and sends it again at once. If the
  // server has refused the snapshot, this must wait until install_snapshot_timeout has passed.
  const bool disconnected = result.status == CallStatus::kUnavailable;
  requests_->OnTransferEnded(request, disconnected ? RAFT_NOCONNECTION : 0);
}

void SnapshotSender::RestartTimeLimits(Transport* transport) {
#ifndef HAWSER_LIBRAFT_0_22
  for (auto& [node, transfer] : transfers_) {
    raft_progress* const progress = ProgressOf(server(), node);
    if (transfer.request == nullptr || progress == nullptr || progress->state != kSnapshotState) {
      continue;
    }
    const raft_time waited_ms = io_->time(io_) - progress->snapshot_last_send;
    if (waited_ms < server().install_snapshot_timeout / 2) continue;
    if (!MakesProgress(transport, &transfer)) continue;
    LogProgress(node, &transfer);
    progress->snapshot_last_send = std::max(progress->snapshot_last_send, transfer.advanced_ms);
  }
#endif
}

}  // namespace hawser::libraft
