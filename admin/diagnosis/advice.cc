#include "admin/diagnosis/advice.h"

#include <utility>

#include "absl/algorithm/container.h"

namespace hawser::admin {
namespace {

constexpr std::pair<ProblemKind, Advice> kAdvice[] = {
    {PROBLEM_DOWN,
     {"HawserPeerDown",
      "Restart its process if that has ended, and otherwise look up the reason in "
      "troubleshooting.md."}},
    {PROBLEM_SILENT,
     {"HawserPeerDown",
      "Check whether its process is paused, blocked or gone, or whether its machine or its network "
      "has failed."}},
    {PROBLEM_CUT,
     {"HawserPeerDown", "Both nodes run, so check the network and the firewalls between them."}},
    {PROBLEM_UNKNOWN_VOTER,
     {"HawserVoterMissing",
      "Check that it runs, and open the status page of the leader, which talks to every voter."}},
    {PROBLEM_BEHIND,
     {"HawserFollowerBehind",
      "Read the log of its Raft to learn why it confirms no entries, and replace the replica if "
      "its data is lost."}},
    {PROBLEM_CATCHING_UP,
     {"HawserFollowerBehind",
      "Wait until it has caught up, and restart no other voter meanwhile."}},
    {PROBLEM_NO_QUORUM,
     {"HawserGroupWithoutQuorum",
      "Bring back the voters that are down or behind, because these groups commit nothing until a "
      "majority works."}},
    {PROBLEM_NO_LEADER,
     {"HawserGroupWithoutLeader",
      "Read the log of the voters' Rafts to learn why their elections fail, and look for a late "
      "thread or a cut between them."}},
    {PROBLEM_LATE_THREAD,
     {"HawserThreadLate",
      "Find what blocks that thread in a stack trace of the process, and restart the node if it "
      "does "
      "not go on."}},
    {PROBLEM_STUCK_REPLICA,
     {"HawserReplicaStuck",
      "Read that node's log for these groups, and replace each replica that is missing or cannot "
      "store its entries."}},
    {PROBLEM_ORPHAN,
     {"HawserOrphanReplica",
      "Look at each group's members, and delete the replica only if the group has a leader that "
      "does "
      "not list it."}},
    {PROBLEM_SLOW_NETWORK,
     {"HawserFollowerSlow", "Measure the path with \"hawserctl doctor NODE\" at the leader."}},
    {PROBLEM_SLOW_HANDLER,
     {"HawserFollowerSlow", "Find its busy or paused thread with \"top -H\" on its machine."}},
    {PROBLEM_SLOW_DISK,
     {"HawserFollowerSlow", "Check its disk with \"iostat -x 1\" on its machine."}},
    {PROBLEM_REJECTS_APPENDS,
     {"HawserFollowerSlow",
      "If this lasts, read the log of its Raft, and check its disk for errors and free space."}},
    {PROBLEM_PACKET_LOSS,
     {"HawserPacketLoss",
      "Look for errors and drops with \"ip -s link\" on both machines, and along the path with "
      "\"mtr\"."}},
    {PROBLEM_SLOW_LEADER,
     {"HawserLeaderSlow", "Transfer the leadership, and check its disk with \"iostat -x 1\"."}},
    {PROBLEM_DRAINED,
     {"HawserDrainForgotten",
      "If its maintenance is over, end the drain with \"hawserctl resume\" at the node that has "
      "begun it."}},
    {PROBLEM_STALLED,
     {"HawserPeerStalled",
      "Check whether the peer's application blocks its event loop, or the path to it drops large "
      "packets."}},
    {PROBLEM_TOO_LARGE,
     {"HawserMessageTooLarge", "Raise the limit on the node that has it, and restart that node."}},
    {PROBLEM_GRPC_LOST,
     {"HawserGrpcLost", "Check the proxies, firewalls and certificates on the TCP path to it."}},
    {PROBLEM_RDMA_LOST,
     {"HawserRdmaLost",
      "Messages continue on gRPC; repair the card, the path or the setting that the cause names, "
      "and RDMA returns by itself."}},
    {PROBLEM_ALARM,
     {"HawserAlarm",
      "Remove the cause that the alarm names, and then clear the alarm in the Raft."}},
    {PROBLEM_CERTIFICATE,
     {"HawserCertificateExpires",
      "Replace its certificate, or the CA that its log names, which needs no restart."}},
    {PROBLEM_PLAIN_TEXT,
     {"A node accepts plain text",
      "When all members have TLS, restart them one at a time without that option."}},
    {PROBLEM_BLOCKED,
     {"The event loop is blocked",
      "Find the handler that does not return in a stack trace of the process, and then restart "
      "it."}},
};

}  // namespace

Advice AdviceFor(ProblemKind kind) {
  for (const auto& [each, advice] : kAdvice) {
    if (each == kind) return advice;
  }
  return {"Runbook", "Open the status page of that node, which has a later version."};
}

bool HasLateThread(const Cluster& cluster, uint64_t node) {
  return absl::c_any_of(cluster.groups().lists(), [node](const GroupList& list) {
    return list.condition() == GROUP_LATE_THREAD && list.node() == node;
  });
}

void Advise(const Cluster& cluster, Problem* problem) {
  Advice advice = AdviceFor(problem->kind());
  const bool is_stuck =
      problem->kind() == PROBLEM_STUCK_REPLICA || problem->kind() == PROBLEM_BEHIND;
  if (is_stuck && HasLateThread(cluster, problem->node())) {
    advice = {"HawserThreadLate",
              "Begin with that node's late thread, whose replicas confirm nothing."};
  }
  problem->set_advice(advice.text);
  problem->set_runbook(advice.runbook);
}

bool SharesAdviceWithNext(const Cluster& cluster, int index) {
  return index + 1 < cluster.problems_size() &&
         cluster.problems(index + 1).advice() == cluster.problems(index).advice();
}

bool IsWarning(ProblemKind kind) {
  return kind == PROBLEM_RDMA_LOST || kind == PROBLEM_PLAIN_TEXT || kind == PROBLEM_UNKNOWN_VOTER ||
         kind == PROBLEM_CATCHING_UP || kind == PROBLEM_ORPHAN;
}

}  // namespace hawser::admin
