#include "transport/election.h"

#include "absl/strings/str_cat.h"

namespace hawser {

std::string ElectionText(const Election& election) {
  return absl::StrCat("node ", election.new_leader, " is the new leader of group ", election.group,
                      " in term ", election.term, "; evidence about node ", election.old_leader,
                      ": ", EvidenceName(election.evidence), "; writes have paused for ",
                      (election.pause_us + 999) / 1000, " ms");
}

}  // namespace hawser
