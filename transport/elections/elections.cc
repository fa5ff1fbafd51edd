#include "transport/elections/elections.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"

namespace hawser {
namespace {

// After this time, a new leader does not count as the result of the evidence.
constexpr int64_t kVacantNsMax = 60000 * kMs;
// The maximum number of groups that advance in one turn, and of frames with reports to one peer.
constexpr int kAdvancesMax = 1024;
constexpr int kReportFramesMax = 64;
// How soon reports are tried again if there was no credit for them.
constexpr int64_t kReportRetryNs = 5 * kMs;

}  // namespace

// --- Events ---

ABSL_ATTRIBUTE_NOINLINE void Elections::OnFinding(NodeId node, const Finding& finding) {
  // A Raft can resume its term in a new process, whose messages must not overtake the losses.
  if (finding.evidence == Evidence::kHeard && voter_.IsAbsent(node) &&
      voter_.AbsenceOf(node, finding.incarnation) == nullptr) {
    PassLosses(voter_.TakeAllLosses(now_ns()));
  }
  voter_.OnFinding(node, finding);
  WakeForVoter();
  NoteChange(node, /*relinked=*/false);
  turn_->NoteCallback();
  handler_->OnEvidence(node, finding.evidence, finding.incarnation);
}

void Elections::PassLosses(const std::vector<LeaderLoss>& losses) const {
  for (const LeaderLoss& loss : losses) {
    turn_->NoteCallback();
    if (turn_->members().Votes(loss.group)) handler_->OnLeaderLost(loss);
  }
}

void Elections::OnProcessChange(NodeId node, const ProcessChange& change) {
  for (const ProcessChange::Outcome& outcome : {change.earlier, change.later}) {
    if (outcome.finding.has_value()) OnFinding(node, *outcome.finding);
    if (outcome.unwatched != 0) OnUnwatched(node, outcome.unwatched);
  }
}

void Elections::OnUnwatched(NodeId node, uint64_t incarnation) {
  // The application must not go on to treat the node as absent.
  if (voter_.IsAbsent(node)) OnFinding(node, {Evidence::kHeard, incarnation, now_ns()});
  turn_->NoteCallback();
  handler_->OnUnwatched(node, incarnation);
}

void Elections::OnReport(NodeId from, const VoterReport& report) {
  const auto found = vacancies_.find(report.group);
  if (found == vacancies_.end() || !found->second.is_open()) return;
  Vacancy& vacancy = found->second;
  // Another node would never get the withdrawal of a response.
  if (!absl::c_linear_search(vacancy.succession.lost().voters, from)) return;
  vacancy.succession.OnReport(from, report);
  if (report.asks && !report.withdrawn && report.term == vacancy.succession.lost().term) {
    Enqueue(vacancy, from);
  }
  Schedule(&vacancy, now_ns());
}

void Elections::OnLinksChanged(NodeId node) { NoteChange(node, /*relinked=*/true); }

void Elections::OnVotersChanged(GroupId group) {
  const auto found = vacancies_.find(group);
  if (found != vacancies_.end()) Withdraw(&found->second);
  voter_.Reconsider(group);
  WakeForVoter();
}

// --- Commands of the application ---

void Elections::ConfirmLoss(const LeaderLoss& loss, const VoterState& state) {
  std::shared_ptr<Absence> absence = voter_.AbsenceOf(loss);
  if (absence == nullptr) return;
  const int64_t wait_ns = LocalVoter::LeaseLeftNs(turn_->options(), loss.evidence, state);
  if (wait_ns > 0) {
    voter_.Repeat(loss.group, now_ns() + wait_ns);
    return WakeForVoter();
  }
  const absl::Span<const NodeId> voters = turn_->members().VotersOf(loss.group);
  LostLeader lost = {loss.group,          loss.leader,          loss.term,
                     state.last_log_term, state.last_log_index, {voters.begin(), voters.end()}};
  Open(std::move(lost), std::move(absence));
}

void Elections::ReportLeader(GroupId group, NodeId leader, uint64_t term) {
  if (turn_->options().fast_election == FastElection::kOff) return;
  voter_.OnLeader(group, leader, term);
  WakeForVoter();
  const auto found = vacancies_.find(group);
  if (found == vacancies_.end()) return;
  Vacancy& vacancy = found->second;
  Withdraw(&vacancy);
  if (leader == 0) return;
  // A voter that was cut off alone knows neither the cause of an election nor the pause.
  if (term > vacancy.succession.lost().term && vacancy.succession.had_majority() &&
      now_ns() < vacancy.since_ns + kVacantNsMax) {
    Count(vacancy, leader, term);
  }
  Erase(group);
}

// --- Vacancies ---

bool Elections::AllVotersTakePart(const LostLeader& lost, Absence* absence) const {
  for (const NodeId voter : lost.voters) {
    if (!find_voter_(voter).lacks_option) continue;
    if (!std::exchange(absence->logged, true)) {
      Log(LogLevel::kWarning,
          absl::StrCat("group ", lost.group, " has no fast election, because node ",
                       turn_->NameOf(voter), " lacks the option fast_election"));
    }
    return false;
  }
  return true;
}

void Elections::Open(LostLeader lost, std::shared_ptr<Absence> absence) {
  const NodeId self = turn_->options().node_id;
  if (!absl::c_linear_search(lost.voters, self)) return;
  if (turn_->HasBug(PlantedBug::kOneVoterSuffices)) lost.voters = {self};
  const GroupId group = lost.group;
  auto found = vacancies_.find(group);
  if (found != vacancies_.end() && found->second.is_open() && found->second.absence == absence &&
      found->second.succession.lost().term == lost.term) {
    // Only the log can differ, because a change of the voters withdraws the vacancy.
    found->second.succession.Update(std::move(lost));
  } else {
    const Finding finding = absence->finding;
    const bool held = !AllVotersTakePart(lost, absence.get());
    const bool logs = !std::exchange(absence->logged, true);
    if (logs) {
      Log(LogLevel::kWarning,
          absl::StrCat("group ", group, " has lost its leader, node ", turn_->NameOf(lost.leader),
                       ", in term ", lost.term, "; evidence: ", EvidenceName(finding.evidence)));
    }
    if (found != vacancies_.end()) Withdraw(&found->second);
    Erase(group);
    ++absence->groups;
    Vacancy vacancy = {
        Succession(self, std::move(lost)), finding, std::move(absence), logs, now_ns(), held};
    found = vacancies_.emplace(group, std::move(vacancy)).first;
  }
  Broadcast(found->second);
  Schedule(&found->second, now_ns());
}

void Elections::Count(const Vacancy& vacancy, NodeId leader, uint64_t term) {
  const LostLeader& lost = vacancy.succession.lost();
  const Evidence evidence = vacancy.finding.evidence;
  const int64_t pause_us = (now_ns() - vacancy.finding.since_ns) / 1000;
  const MemberTable& members = turn_->members();
  status_.last = {lost.group,
                  lost.leader,
                  leader,
                  term,
                  evidence,
                  pause_us,
                  members.NameOf(lost.leader),
                  members.NameOf(leader)};
  ++status_.count[static_cast<int>(evidence)];
  status_.pause_us[static_cast<int>(evidence)] += pause_us;
  if (vacancy.logs) Log(LogLevel::kInfo, ElectionText(status_.last));
}

void Elections::Tick() {
  // The commands of the handler run later, so they cannot change anything during a Tick.
  PassLosses(voter_.TakeLosses(now_ns()));
  WakeForVoter();
  Sweep();
  for (int i = 0; i < kAdvancesMax && !due_.empty() && due_.begin()->first <= now_ns(); ++i) {
    Vacancy& vacancy = vacancies_.at(due_.begin()->second);
    due_.erase(due_.begin());
    vacancy.due_ns = kNever;
    Advance(&vacancy);
  }
  if (!due_.empty()) turn_->WakeAt(due_.begin()->first);
  SendReports();
}

void Elections::Advance(Vacancy* vacancy) {
  Succession& succession = vacancy->succession;
  if (!vacancy->is_open()) {
    Withdraw(vacancy);
    if (now_ns() >= vacancy->since_ns + kVacantNsMax) Erase(succession.lost().group);
    return;
  }
  const bool held = !AllVotersTakePart(succession.lost(), vacancy->absence.get());
  if (std::exchange(vacancy->held, held) != held) Broadcast(*vacancy);
  if (held) return;
  const bool had_campaigned = succession.campaigned();
  const int64_t campaign_ns =
      succession.CampaignNs(now_ns(), vacancy->absence->groups,
                            [this](NodeId voter) { return find_voter_(voter).round_trip_ns; });
  if (succession.campaigned() != had_campaigned) Broadcast(*vacancy);
  if (now_ns() < campaign_ns) return Schedule(vacancy, campaign_ns);
  Campaign(vacancy);
}

void Elections::Campaign(Vacancy* vacancy) {
  const LostLeader& lost = vacancy->succession.lost();
  vacancy->succession.OnCampaign();
  Broadcast(*vacancy);
  if (vacancy->logs) {
    Log(LogLevel::kInfo, absl::StrCat("this node campaigns in group ", lost.group,
                                      ": a majority has lost the leader of term ", lost.term));
  }
  turn_->NoteCallback();
  handler_->OnCampaign(lost.group, lost.term);
}

void Elections::Withdraw(Vacancy* vacancy) {
  if (!std::exchange(vacancy->withdrawn, true)) Broadcast(*vacancy);
  Schedule(vacancy, vacancy->since_ns + kVacantNsMax);
}

void Elections::NoteChange(NodeId node, bool relinked) {
  if (vacancies_.empty()) return;
  changes_[node] |= relinked;
  turn_->WakeAt(now_ns());
}

void Elections::Sweep() {
  if (swept_changes_.empty()) {
    if (changes_.empty()) return;
    swept_changes_.swap(changes_);
    next_swept_ = 0;
  }
  auto next = vacancies_.lower_bound(next_swept_);
  for (int i = 0; i < kAdvancesMax && next != vacancies_.end(); ++i, ++next) {
    if (!next->second.withdrawn) ApplyChanges(&next->second);
  }
  if (next == vacancies_.end()) {
    swept_changes_.clear();
  } else {
    next_swept_ = next->first;
  }
  if (!swept_changes_.empty() || !changes_.empty()) turn_->WakeAt(now_ns());
}

void Elections::ApplyChanges(Vacancy* vacancy) {
  if (!vacancy->is_open()) return Withdraw(vacancy);
  for (const NodeId voter : vacancy->succession.lost().voters) {
    const auto change = swept_changes_.find(voter);
    if (change == swept_changes_.end()) continue;
    Schedule(vacancy, now_ns());
    if (!change->second) continue;
    vacancy->succession.ForgetReport(voter);
    Enqueue(*vacancy, voter);
  }
}

void Elections::Schedule(Vacancy* vacancy, int64_t due_ns) {
  // A vacancy that is due keeps its place, however many reports arrive.
  if (due_ns >= vacancy->due_ns) return;
  const GroupId group = vacancy->succession.lost().group;
  due_.erase({vacancy->due_ns, group});
  vacancy->due_ns = due_ns;
  due_.insert({due_ns, group});
  turn_->WakeAt(due_ns);
}

void Elections::Erase(GroupId group) {
  const auto found = vacancies_.find(group);
  if (found == vacancies_.end()) return;
  due_.erase({found->second.due_ns, group});
  vacancies_.erase(found);
}

// --- Reports to the other voters ---

void Elections::Broadcast(const Vacancy& vacancy) {
  for (const NodeId voter : vacancy.succession.lost().voters) Enqueue(vacancy, voter);
}

void Elections::Enqueue(const Vacancy& vacancy, NodeId voter) {
  const LostLeader& lost = vacancy.succession.lost();
  if (voter == lost.leader || voter == turn_->options().node_id) return;
  VoterReport& report = unsent_[voter][lost.group] = vacancy.succession.ReportFor(voter);
  report.withdrawn = !vacancy.is_open() || vacancy.held;
  turn_->WakeAt(now_ns());
}

void Elections::SendReports() {
  std::vector<VoterReport> batch;
  for (auto entry = unsent_.begin(); entry != unsent_.end();) {
    auto& reports = entry->second;
    // The next link exchanges all reports again.
    if (!find_voter_(entry->first).takes_reports) reports.clear();
    bool has_credit = true;
    for (int i = 0; i < kReportFramesMax && has_credit && !reports.empty(); ++i) {
      batch.clear();
      auto end = reports.begin();
      for (; end != reports.end() && batch.size() < kVoterReportsMax; ++end) {
        batch.push_back(end->second);
      }
      has_credit = send_to_voter_(entry->first, batch);
      if (has_credit) reports.erase(reports.begin(), end);
    }
    if (!reports.empty()) turn_->WakeAt(now_ns() + (has_credit ? 0 : kReportRetryNs));
    entry = reports.empty() ? unsent_.erase(entry) : std::next(entry);
  }
}

}  // namespace hawser
