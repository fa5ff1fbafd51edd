#ifndef HAWSER_TESTS_SIM_ELECTION_ORACLE_H_
#define HAWSER_TESTS_SIM_ELECTION_ORACLE_H_

// Checks evidence, campaigns and leases against what has really happened.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/sim_trace.h"
#include "tests/support/fake_link.h"
#include "transport/election.h"

namespace hawser {

// Processes are identified by their incarnations. Times are those of the network.
class ElectionOracle {
 public:
  ElectionOracle(const FakeNetwork* network, size_t voters, bool trace)
      : network_(network), voters_(voters), trace_(network, trace) {}

  void OnStart(uint64_t process) { lease_ends_ns_[process] = 0; }
  void OnEnd(uint64_t process) { lease_ends_ns_.erase(process); }
  // Checks that `receiver` has no evidence against `sender`.
  void OnMessage(uint64_t receiver, uint64_t sender);
  // Checks that a proof is about a process that has ended, and that a silent process has sent no
  // message after `silent_since_ns`.
  void OnEvidence(uint64_t observer, uint64_t process, Evidence evidence, int64_t silent_since_ns);
  // Checks that the last process of `node` has ended in evidence or in OnUnwatched.
  void OnHeard(uint64_t observer, NodeId node, uint64_t process);
  void OnUnwatched(uint64_t observer, uint64_t process) {
    views_[{observer, process}].unwatched = true;
  }
  void OnLostLeader(NodeId voter, uint64_t term) { have_lost_[term].insert(voter); }
  // Checks that a majority has lost the leader of `term`.
  void OnCampaign(NodeId candidate, uint64_t term);
  // Checks that no process other than `leader` has a lease.
  void OnLease(uint64_t leader, int64_t end_ns);
  void OnStepDown(uint64_t process) { lease_ends_ns_[process] = 0; }

  // Records the first failure.
  void Fail(const std::string& text);
  const std::string& failure() const { return failure_; }
  const SimTrace& trace() const { return trace_; }

 private:
  // What one process knows about another one.
  struct View {
    bool heard = false;
    bool unwatched = false;
    int64_t message_ns = 0;
  };

  const FakeNetwork* const network_;
  const size_t voters_;
  const SimTrace trace_;
  std::map<uint64_t, int64_t> lease_ends_ns_;                   // Of all processes that run.
  std::map<std::pair<uint64_t, uint64_t>, View> views_;         // By observer and process.
  std::map<uint64_t, std::set<NodeId>> have_lost_;              // By term.
  std::map<std::pair<uint64_t, NodeId>, uint64_t> last_heard_;  // By observer and node.
  std::string failure_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_ELECTION_ORACLE_H_
