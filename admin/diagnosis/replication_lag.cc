#include "admin/diagnosis/replication_lag.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/match.h"
#include "admin/diagnosis/health.h"

namespace hawser::admin {
namespace {

constexpr size_t kEndsMax = 128;
constexpr uint64_t kObjectBytesMin = 4096;
// A leader sends an append within this time to a follower that is behind and has connected.
constexpr int64_t kFirstAppendMs = 5000;
// A follower is catching up if it has connected, or confirmed more entries, within this time.
constexpr int64_t kAdvancesMs = 10000;

const LogStatus* FindLog(const PeerStatus& peer, GroupId group) {
  const auto found = std::find_if(peer.logs.begin(), peer.logs.end(),
                                  [group](const LogStatus& log) { return log.group == group; });
  return found == peer.logs.end() ? nullptr : &*found;
}

bool HasAppends(const PeerStatus& peer) {
  const int append = static_cast<int>(MessageType::kApp);
  return peer.codec_sent[append].bytes + peer.codec_received[append].bytes > 0;
}

}  // namespace

bool GetsSnapshot(const TransportStatus& status, NodeId peer) {
  bool has_transfers = false;
  for (const TransferStatus& each : status.transfers) {
    if (each.node != peer) continue;
    // The adapters for hashicorp/raft and openraft send snapshots as calls with content.
    const bool is_snapshot =
        each.name == "snapshot" || each.name == "install" || absl::EndsWith(each.name, ".install");
    if (each.call != 0 && is_snapshot) return true;
    has_transfers = true;
  }
  // NuRaft sends the objects of a snapshot as plain calls, in the bulk lane.
  const int bulk = static_cast<int>(hawser::Lane::kBulk);
  return !has_transfers &&
         std::any_of(status.peers.begin(), status.peers.end(), [&](const auto& each) {
           return each.node == peer &&
                  each.queued[bulk].bytes + each.in_flight[bulk].bytes >= kObjectBytesMin;
         });
}

void ReplicationLag::Update(const TransportStatus& status, int64_t now_ms) {
  now_ms_ = now_ms;
  UpdateEntryBytes(status);
  getting_snapshots_.clear();
  for (const PeerStatus& peer : status.peers) {
    if (GetsSnapshot(status, peer.node)) getting_snapshots_.insert(peer.node);
  }
  leads_others_ = status.other_groups_led > 0;
  has_appends_ = std::any_of(status.peers.begin(), status.peers.end(), &HasAppends);
  incomplete_ = std::any_of(status.peers.begin(), status.peers.end(),
                            [](const PeerStatus& peer) { return peer.other_logs.incomplete; });
  absl::flat_hash_map<GroupId, Log> logs;
  for (const GroupStatus& group : status.busiest_groups) {
    Log& log = logs[group.group];
    const auto before = logs_.find(group.group);
    if (before != logs_.end() && before->second.restarts == group.restarts) {
      log = std::move(before->second);
    }
    log.restarts = group.restarts;
    UpdateLeader(status, group.group, &log);
    UpdateLog(status, group.group, &log);
  }
  logs_ = std::move(logs);
}

void ReplicationLag::UpdateEntryBytes(const TransportStatus& status) {
  absl::flat_hash_map<NodeId, Sent> sent;
  uint64_t most = 0;
  for (const PeerStatus& peer : status.peers) {
    const Sent now = {peer.entries_acknowledged,
                      peer.codec_sent[static_cast<int>(MessageType::kApp)].bytes};
    const Sent before = sent_[peer.node];
    const bool more = now.entries > before.entries && now.bytes > before.bytes;
    const bool started_again = now.entries < before.entries;
    sent[peer.node] = more || started_again ? now : before;
    // The fastest follower has the newest entries.
    if (!more || now.entries - before.entries <= most) continue;
    most = now.entries - before.entries;
    entry_bytes_ = (now.bytes - before.bytes) / most;
  }
  sent_ = std::move(sent);
}

void ReplicationLag::UpdateLeader(const TransportStatus& status, GroupId group, Log* log) {
  const auto see_append = [log](NodeId sender, uint64_t term) {
    if (term <= log->leader_term) return;
    log->leader = sender;
    log->leader_term = term;
  };
  for (const PeerStatus& peer : status.peers) {
    const LogStatus* const each = FindLog(peer, group);
    if (each == nullptr) continue;
    see_append(status.node, each->sent_term);
    see_append(peer.node, each->led_term);
  }
}

void ReplicationLag::UpdateLog(const TransportStatus& status, GroupId group, Log* log) const {
  LogStatus newest = {group};
  for (const PeerStatus& peer : status.peers) {
    const LogStatus* const each = FindLog(peer, group);
    if (each == nullptr) continue;
    if (each->sent_term > newest.sent_term) newest.sent_index = 0;
    if (each->sent_term >= newest.sent_term) {
      newest.sent_term = each->sent_term;
      newest.sent_index = std::max(newest.sent_index, each->sent_index);
    }
    newest.received_term = std::max(newest.received_term, each->received_term);
    newest.received_index = std::max(newest.received_index, each->received_index);
    newest.confirmed_index = std::max(newest.confirmed_index, each->confirmed_index);
  }
  const uint64_t term = std::max({log->term, newest.sent_term, newest.received_term});
  // An idle leader may have sent no append since its connections were replaced.
  const bool leads =
      newest.sent_term == 0 ? log->leads && term == log->term : newest.sent_term == term;
  if (!leads || term != log->term) {
    log->ends.clear();
    // Another leader can have sent more entries to the followers.
    if (log->leads) log->followers.clear();
  }
  log->term = term;
  log->leads = leads;
  if (leads && newest.sent_index > log->last()) AddEnd(newest.sent_index, log);
  for (const PeerStatus& peer : status.peers) UpdatePosition(peer, newest, log);
}

void ReplicationLag::UpdatePosition(const PeerStatus& peer, const LogStatus& newest,
                                    Log* log) const {
  const LogStatus* const each = FindLog(peer, newest.group);
  const bool gets_snapshot = getting_snapshots_.contains(peer.node);
  if (each != nullptr && (each->not_member || (each->left && !gets_snapshot))) {
    log->followers.erase(peer.node);
    return;
  }
  const bool is_known = log->leads && each != nullptr;
  const bool has_responded = is_known && each->confirmed_term == log->term;
  const bool has_append = is_known && each->sent_term == log->term && each->sent_index != 0;
  if (has_responded && each->confirmed_index != 0) {
    Position& position = log->followers[peer.node];
    if (position.confirmed && each->confirmed_index > position.index) {
      position.advanced_ms = now_ms_;
    }
    position.index = each->confirmed_index;
    position.confirmed = true;
  } else if (is_known && gets_snapshot) {
    // It can have lost its log, so it lacks at least what it has lacked before.
    Position& position = log->followers.emplace(peer.node, Position{log->last()}).first->second;
    position = {position.index, /*confirmed=*/false, now_ms_};
  } else if (peer.state != PeerState::kUp) {
    log->followers.emplace(peer.node, Position{log->leads ? log->last() : newest.received_index});
  } else if (has_append && (peer.rejects_appends || newest.confirmed_index != 0)) {
    // It rejects appends, or other followers confirm them. It lacks at least the last one.
    Position& position =
        log->followers.emplace(peer.node, Position{each->sent_index}).first->second;
    if (peer.rejects_appends) position.confirmed = false;
    if (!position.confirmed) position.index = std::min(position.index, each->sent_index - 1);
  } else if (!log->leads || UsesNoMessages(peer, each, *log)) {
    log->followers.erase(peer.node);
  }
}

bool ReplicationLag::UsesNoMessages(const PeerStatus& peer, const LogStatus* seen, const Log& log) {
  // A peer that has received entries may never respond with messages of Raft.
  if (seen != nullptr && seen->sent_index != 0) return seen->received_term == 0;
  const auto found = log.followers.find(peer.node);
  if (found == log.followers.end() || peer.since_ms < kFirstAppendMs) return false;
  // A peer may get the entries that it has missed as calls, or over the stock transport.
  return !found->second.confirmed || (seen == nullptr && found->second.index < log.last());
}

void ReplicationLag::AddEnd(uint64_t index, Log* log) const {
  const uint64_t bytes =
      log->ends.empty() ? 0 : log->ends.back().bytes + (index - log->last()) * entry_bytes_;
  log->ends.push_back({index, now_ms_, bytes});
  if (log->ends.size() <= kEndsMax) return;
  // Keeps the newest one and every second one of the others.
  std::deque<End> fewer;
  for (size_t i = 0; i < log->ends.size(); i += 2) fewer.push_back(log->ends[i]);
  log->ends = std::move(fewer);
}

uint64_t ReplicationLag::BytesAfter(uint64_t index, const std::deque<End>::const_iterator& next,
                                    const Log& log) const {
  const uint64_t later = log.ends.back().bytes - next->bytes;
  const uint64_t entries = next->index - index;
  if (next == log.ends.begin()) return later + entries * entry_bytes_;
  const End& before = *std::prev(next);
  return later + (next->bytes - before.bytes) * entries / (next->index - before.index);
}

void ReplicationLag::Fill(const PeerStatus& peer, Behind* behind) const {
  const OtherLogs& others = peer.other_logs;
  behind->set_entries(others.entries);
  behind->set_bytes(others.entries * entry_bytes_);
  behind->set_age_ms(others.age_ms);
  GroupDistance furthest = others.furthest;
  bool known = others.groups > 0;
  behind->set_advances(peer.state == PeerState::kUp && peer.since_ms < kAdvancesMs);
  behind->set_gets_snapshot(getting_snapshots_.contains(peer.node));
  for (const auto& [group, log] : logs_) {
    const auto follower = log.followers.find(peer.node);
    if (!log.leads || follower == log.followers.end()) continue;
    const uint64_t index = follower->second.index;
    known = known || follower->second.confirmed || peer.state != PeerState::kUp;
    if (!follower->second.confirmed) behind->set_is_lower_limit(true);
    if (follower->second.advanced_ms > now_ms_ - kAdvancesMs) behind->set_advances(true);
    const auto missing = std::find_if(log.ends.begin(), log.ends.end(),
                                      [index](const End& end) { return end.index > index; });
    if (missing == log.ends.end()) continue;
    const GroupDistance distance = {group, log.last() - index, now_ms_ - missing->time_ms};
    behind->set_entries(behind->entries() + distance.entries);
    behind->set_bytes(behind->bytes() + BytesAfter(index, missing, log));
    behind->set_age_ms(std::max(behind->age_ms(), distance.age_ms));
    if (distance.IsFurtherThan(furthest)) furthest = distance;
  }
  behind->set_group(furthest.group);
  // A lower limit suffices to show that a follower is behind, and never that it is healthy.
  behind->set_unknown(!known && !IsBehind(*behind));
  if (known || behind->entries() > 0 || peer.entries_waiting == 0) return;
  // The peer does not respond with messages of Raft.
  const int append = static_cast<int>(hawser::Lane::kAppend);
  behind->set_entries(peer.entries_waiting);
  behind->set_age_ms(peer.append_waiting_ms);
  behind->set_bytes(peer.queued[append].bytes + peer.in_flight[append].bytes);
}

void ReplicationLag::FillLeaders(Node* node) const {
  node->set_leads(leads());
  node->set_leads_other_groups(leads_others_);
  for (const Group& group : node->groups()) {
    const auto found = logs_.find(group.group());
    if (found == logs_.end() || found->second.leader == 0) continue;
    // The leader of a later term need not have sent an append to this node.
    if (found->second.leader != node->node() && found->second.leader_term < found->second.term) {
      continue;
    }
    GroupLeader* const leader = node->add_leaders();
    leader->set_group(group.group());
    leader->set_term(found->second.leader_term);
    leader->set_node(found->second.leader);
  }
}

bool ReplicationLag::leads() const {
  return leads_others_ || std::any_of(logs_.begin(), logs_.end(),
                                      [](const auto& entry) { return entry.second.leads; });
}

std::string ReplicationLag::Note() const {
  const bool known = has_appends_ || std::any_of(logs_.begin(), logs_.end(), [](const auto& entry) {
                       return entry.second.term != 0;
                     });
  if (!known) {
    return "It is not known how far followers are behind: Raft has sent no appends as MsgApp.";
  }
  if (!incomplete_ || !leads()) return "";
  return "How far followers are behind may not cover all Raft groups; raise codec_groups_max.";
}

}  // namespace hawser::admin
