#include "transport/election.h"

#include "absl/strings/str_cat.h"

namespace hawser {

std::string ElectionText(const Election& election) {
  const auto name_of = [](NodeId node, const std::string& name) {
    return name.empty() ? absl::StrCat(node) : name;
  };
  return absl::StrCat("node ", name_of(election.new_leader, election.new_leader_name),
                      " is the new leader of group ", election.group, " in term ", election.term,
                      "; evidence about node ",
                      name_of(election.old_leader, election.old_leader_name), ": ",
                      EvidenceName(election.evidence), "; writes have paused for ",
                      (election.pause_us + 999) / 1000, " ms");
}

}  // namespace hawser
