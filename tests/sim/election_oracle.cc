#include "tests/sim/election_oracle.h"

#include "absl/strings/str_cat.h"

namespace hawser {

void ElectionOracle::Fail(const std::string& text) {
  if (!failure_.empty()) return;
  failure_ = text;
  trace_.Line("BROKEN: ", text);
}

void ElectionOracle::OnMessage(uint64_t receiver, uint64_t sender) {
  View& view = views_[{receiver, sender}];
  view.message_ns = network_->now_ns();
  if (view.heard || view.unwatched) return;
  Fail(absl::StrCat("process ", receiver, " gets a message of process ", sender,
                    " without the evidence that it is heard"));
}

void ElectionOracle::OnEvidence(uint64_t observer, uint64_t process, Evidence evidence,
                                int64_t silent_since_ns) {
  const std::string text =
      absl::StrCat("process ", observer, " finds process ", process, " ", EvidenceName(evidence));
  trace_.Line(text);
  View& view = views_[{observer, process}];
  view.heard = evidence == Evidence::kHeard;
  if (evidence == Evidence::kSilent) {
    if (view.message_ns > silent_since_ns) Fail(absl::StrCat(text, " too soon after a message"));
  } else if (!view.heard && lease_ends_ns_.count(process) != 0) {
    Fail(absl::StrCat(text, ", but it runs"));
  }
}

void ElectionOracle::OnHeard(uint64_t observer, NodeId node, uint64_t process) {
  const uint64_t last = std::exchange(last_heard_[{observer, node}], process);
  const View& view = views_[{observer, last}];
  if (last == process || !view.heard || view.unwatched) return;
  Fail(absl::StrCat("process ", observer, " hears process ", process, " without an end of process ",
                    last));
}

void ElectionOracle::OnCampaign(NodeId candidate, uint64_t term) {
  const size_t have_lost = have_lost_[term].size();
  const std::string text = absl::StrCat("node ", candidate, " campaigns after ", have_lost, " of ",
                                        voters_, " voters have lost the leader of term ", term);
  trace_.Line(text);
  if (2 * have_lost <= voters_) Fail(text);
}

void ElectionOracle::OnLease(uint64_t leader, int64_t end_ns) {
  if (end_ns < network_->now_ns()) return;
  for (const auto& [process, other_end_ns] : lease_ends_ns_) {
    if (process == leader || other_end_ns <= network_->now_ns()) continue;
    Fail(absl::StrCat("process ", leader, " leads while process ", process, " has a lease for ",
                      (other_end_ns - network_->now_ns()) / kMs, " ms"));
  }
  lease_ends_ns_[leader] = end_ns;
}

}  // namespace hawser
