#include "tests/sim/group_checks.h"

#include <cstdint>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

std::string CheckLog(const GroupScenario& scenario, int group, const GroupRaft& raft,
                     const PeerStatus& peer) {
  const auto log = absl::c_find_if(
      peer.logs, [&](const LogStatus& each) { return each.group == scenario.IdOf(group); });
  if (!raft.leads() && scenario.LeaderOf(group) != peer.node) return "";
  if (log == peer.logs.end()) return absl::StrCat("group ", group, " is missing");
  const uint64_t last = raft.last_index();
  const uint64_t term = raft.log().back().term;
  const bool is_right = raft.leads() ? log->sent_index == last && log->sent_term == term &&
                                           log->confirmed_index == raft.match(peer.node)
                                     : log->received_index == last && log->led_term == term;
  if (is_right && !log->left && !log->not_member) return "";
  return absl::StrCat("group ", group, " ends at ", last, " in term ", term, ", and ",
                      raft.match(peer.node), " is confirmed, but the status has sent ",
                      log->sent_index, " in term ", log->sent_term, ", confirmed ",
                      log->confirmed_index, ", received ", log->received_index, " in term ",
                      log->led_term);
}

std::string CheckLogsOfPeer(const GroupScenario& scenario, const TransportStatus& status,
                            const PeerStatus& peer, const std::vector<GroupRaft>& rafts) {
  OtherLogs expected;
  for (int group = 0; group < scenario.groups; ++group) {
    const GroupRaft& raft = rafts[group];
    const auto is_it = [&](const GroupStatus& each) { return each.group == scenario.IdOf(group); };
    if (absl::c_any_of(status.busiest_groups, is_it)) {
      if (std::string text = CheckLog(scenario, group, raft, peer); !text.empty()) return text;
    } else if (raft.leads()) {
      ++expected.groups;
      expected.entries += raft.last_index() - raft.match(peer.node);
    }
  }
  const OtherLogs& found = peer.other_logs;
  if (found.groups == expected.groups && found.entries == expected.entries) return "";
  return absl::StrCat(expected.groups, " other groups lack ", expected.entries,
                      " entries, but the status has ", found.groups, " and ", found.entries);
}

}  // namespace

std::string CheckGroupLedger(const GroupScenario& scenario, const GroupProcess& from,
                             const GroupProcess& to) {
  const Ledger ledger = from.node().Describe(to.id()).ledger;
  const Tally lost = ledger.lost_total();
  const Tally received = to.node().Describe(from.id()).received;
  const GroupProcess::Received& got = to.received(from.id());
  const Tally most = ledger.acknowledged + lost;
  if (ledger.Balanced() && (!scenario.is_lossless || lost.messages == 0) &&
      received.messages >= ledger.acknowledged.messages && received.messages <= most.messages &&
      received.bytes >= ledger.acknowledged.bytes && received.bytes <= most.bytes &&
      (got.is_exact ? got.stepped == received : got.stepped.messages <= received.messages)) {
    return "";
  }
  const auto text = [](Tally tally) {
    return absl::StrCat(tally.messages, " (", tally.bytes, ")");
  };
  return absl::StrCat("node ", from.id(), " counts ", text(ledger.acknowledged),
                      " as acknowledged and ", text(lost), " as lost, but node ", to.id(),
                      " counts ", text(received), ", and its replicas ", text(got.stepped));
}

std::string CheckGroupPositions(const GroupScenario& scenario, const TransportStatus& status,
                                const std::vector<GroupRaft>& rafts) {
  for (const PeerStatus& peer : status.peers) {
    const std::string text = CheckLogsOfPeer(scenario, status, peer, rafts);
    if (!text.empty()) return absl::StrCat("node ", status.node, ", peer ", peer.node, ": ", text);
  }
  return "";
}

}  // namespace hawser
