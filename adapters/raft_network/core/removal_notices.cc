#include "adapters/raft_network/core/removal_notices.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace hawser::raft_network_internal {
namespace {

constexpr char kQuestionEndpoint[] = "raft_groups/question";
constexpr char kNoticeEndpoint[] = "raft_groups/notice";
constexpr char kAbsenceEndpoint[] = "raft_groups/absence";
constexpr int64_t kQuestionPauseNs = 500 * kMs;
// Leaves most of Options::calls_max to the application.
constexpr size_t kAskingMax = 256;
constexpr size_t kNoticeBytesMax = 1 << 16;

// Returns nothing if `request` is malformed.
std::vector<uint64_t> NumbersIn(absl::string_view request) {
  if (request.size() > kNoticeBytesMax) return {};
  std::vector<uint64_t> numbers;
  for (const absl::string_view word : absl::StrSplit(request, ' ')) {
    if (!absl::SimpleAtoi(word, &numbers.emplace_back())) return {};
  }
  return numbers;
}

}  // namespace

absl::Status RemovalNotices::Serve() {
  is_serving_ = true;
  absl::Status status = Register(kQuestionEndpoint, &RemovalNotices::OnQuestion);
  status.Update(Register(kNoticeEndpoint, &RemovalNotices::OnNotice));
  status.Update(Register(kAbsenceEndpoint, &RemovalNotices::OnAbsence));
  return status;
}

// A request is "GROUP TO FROM". A notice goes on with the voters, and an absence with the index and
// the voters.
absl::Status RemovalNotices::Register(absl::string_view endpoint, Handler handler) {
  EndpointOptions options;
  options.provisional = true;  // The node of a removed replica need not know the present voters.
  options.log_slow_calls = false;
  EndpointHandler handle = [this, handler](const Caller& caller, absl::string_view request, Lease,
                                           CallResponder responder) {
    const Ids numbers = NumbersIn(request);
    if (numbers.size() < 3) {
      return std::move(responder).Fail(CallStatus::kRequestError, "the request is malformed");
    }
    const SharedReplica replica = inboxes_->Find(numbers[0]);
    if (replica != nullptr && replica->id() == numbers[1]) {
      (this->*handler)(replica, caller.node, numbers[2], {numbers.begin() + 3, numbers.end()});
    }
    std::move(responder).Reply("");
  };
  return context_->node->RegisterEndpoint(endpoint, std::move(handle), std::move(options));
}

void RemovalNotices::Call(absl::string_view endpoint, Replica* from, uint64_t to, NodeId node,
                          Ids numbers) {
  if (!is_serving_ || node == 0) return;
  numbers.insert(numbers.begin(), {from->group(), to, from->id()});
  context_->node->Call(
      node, endpoint, absl::StrJoin(numbers, " "), context_->clock->NowNs() + 4 * kQuestionPauseNs,
      [](const CallResult&) {}, Lane::kAppend);
}

void RemovalNotices::Notify(Replica* replica, uint64_t other, NodeId node) {
  Ids numbers;
  const char* const endpoint = replica->WithMembers([&](MemberState& state) -> const char* {
    const Membership& members = state.membership;
    if (!members.Lacks(other)) return nullptr;
    numbers = members.lists().voters;
    if (members.HasLeft(other)) return kNoticeEndpoint;
    numbers.insert(numbers.begin(), members.index());
    return kAbsenceEndpoint;
  });
  if (endpoint != nullptr) Call(endpoint, replica, other, node, std::move(numbers));
}

void RemovalNotices::Watch(const SharedReplica& replica) {
  const auto begins = [](MemberState& state) {
    return state.removal.MayAsk() && !std::exchange(state.is_watched, true);
  };
  if (!is_serving_ || !replica->WithMembers(begins)) return;
  MutexLock lock(&mu_);
  watched_.push_back(replica);
  has_watched_ = true;
}

ABSL_ATTRIBUTE_NOINLINE void RemovalNotices::Ask() {
  for (const SharedReplica& replica : TakeDue()) {
    const Ids voters = replica->WithMembers(
        [](MemberState& state) { return state.removal.VotersToAsk(state.membership); });
    for (const uint64_t voter : voters) {
      Call(kQuestionEndpoint, replica.get(), voter, replica->NodeOfReplica(voter), {});
    }
  }
}

std::vector<SharedReplica> RemovalNotices::TakeDue() {
  std::vector<SharedReplica> due;
  const int64_t now_ns = context_->clock->NowNs();
  MutexLock lock(&mu_);
  if (now_ns < next_ns_) return due;
  next_ns_ = now_ns + kQuestionPauseNs;
  for (size_t left = watched_.size(); left > 0 && due.size() < kAskingMax; --left) {
    const SharedReplica replica = watched_.front().lock();
    watched_.pop_front();
    if (replica == nullptr) continue;
    const bool stays = replica->WithMembers([&](MemberState& state) {
      state.is_watched = state.removal.MayAsk();
      if (state.is_watched && state.removal.OnPause(replica->TakeHeard(Replica::kForRemoval))) {
        due.push_back(replica);
      }
      return state.is_watched;
    });
    if (stays) watched_.push_back(replica);
  }
  has_watched_ = !watched_.empty();
  return due;
}

void RemovalNotices::OnQuestion(const SharedReplica& replica, NodeId node, uint64_t sender,
                                const Ids&) {
  Notify(replica.get(), sender, node);
}

// A voter that replays its log can lack this replica because that has not been added yet.
void RemovalNotices::OnAbsence(const SharedReplica& replica, NodeId node, uint64_t sender,
                               const Ids& rest) {
  const auto is_proof = [&](MemberState& state) { return state.membership.IsRemovedAt(rest[0]); };
  if (rest.empty() || !replica->WithMembers(is_proof)) return;
  OnNotice(replica, node, sender, {rest.begin() + 1, rest.end()});
}

void RemovalNotices::OnNotice(const SharedReplica& replica, NodeId node, uint64_t sender,
                              const Ids& voters) {
  const NodeId home = replica->NodeOfReplica(sender);
  if (!absl::c_linear_search(voters, sender) || (home != 0 && home != node)) return;
  const bool is_known = replica->WithMembers(
      [&](MemberState& state) { return state.removal.OnNotice(sender, voters); });
  is_known ? inboxes_->PostRemoval(replica.get()) : Watch(replica);
}

}  // namespace hawser::raft_network_internal
