#include <cstdio>
#include <string>

#include "absl/status/statusor.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/doctor.h"

namespace hawser::ctl {
namespace {

constexpr Command kCommands[] = {
    {"streams", "", "lists all streams of the node",
     "Each line shows a peer, the state of its stream, the link and its age, the median round\n"
     "trip, and the messages that are queued and lost. WHY explains what is unusual. Endpoints\n"
     "are listed if calls to them were refused or have expired.\n"
     "--wide prints all columns and all endpoints. SAVED compares the encoded messages with\n"
     "raftpb. UP/FALL counts the switches from gRPC to RDMA, and the fallbacks after a failure.\n"
     "LOST counts all losses, including heartbeats that expired before the first connection.\n"
     "A narrow terminal gets fewer columns and shorter names. A stream that is shown as down or\n"
     "drained has the state idle in JSON.\n",
     &RunStreams},
    {"stream", "NODE", "shows all details of the stream to one peer",
     "For each direction and type of message, SHORT FORM counts the messages that were encoded\n"
     "without their predictable fields. SAVED compares the ENCODED size, before compression, with\n"
     "AS RAFTPB, which estimates the size of etcd's protobuf messages.\n",
     &RunStream},
    {"top", "", "shows rates, latencies and the busiest groups every 2 seconds",
     "Latencies are those of the last 2 seconds. --updates=N exits after N updates.\n", &RunTop},
    {"events", "[NODE]", "prints what has happened in the last hour, with times in UTC",
     "Connections, disconnections, moves between gRPC and RDMA, lost messages, refused messages,\n"
     "refused connections, and fast elections. Equal events within a minute are printed once,\n"
     "with their number.\n",
     &RunEvents},
    {"health", "", "reports the problems of the node; exits with 1 if there are any",
     "A peer that is not connected or slow, a stream that should be on RDMA and uses gRPC,\n"
     "and a certificate that expires within a week are problems. Those that only other nodes\n"
     "can see are printed to stderr, and do not change the exit code.\n",
     &RunHealth},
    {"cluster", "", "says which nodes are down, behind or slow; exits with 1 on a problem",
     "Works at any member. Asks the servers in --address, which can be a list with commas, and\n"
     "then those of the other members. With --strict, also exits with 1 if there is no verdict,\n"
     "if two voters have no link, if a node still waits for RDMA or looks at its groups, or if\n"
     "a voter's lag is unknown. Without TLS, only the servers in --address get the token.\n",
     &RunCluster},
    {"groups", "[ID]", "lists the Raft groups with a problem, or shows one group",
     "Asks all admin servers, as cluster does. Lists the groups without a quorum or a leader, the\n"
     "replicas that are stuck, orphaned or catching up, and the groups of late threads. Each list\n"
     "has the first 100 groups and the number of all. With an id, shows the members, the leader,\n"
     "the term, and each replica's position, thread and snapshot. Exits with 1 if a group has a\n"
     "problem, or if no node has such a group. A learner that catches up is no problem.\n",
     &RunGroups},
    {"metrics", "", "prints all metrics in the text format of Prometheus", "", &RunMetrics},
    {"watch", "[NODE...]", "prints changes of the streams until it is interrupted",
     "Prints all streams first, then a line for each change of link, state, reason, epoch or\n"
     "losses. --counters prints all streams at each interval; --updates=N exits after N updates.\n"
     "A line has the link in use and the reason for it, the state of the stream, the epoch of\n"
     "each direction, and the messages that this node has lost.\n",
     &RunWatch},
    {"pin", "NODE grpc|rdma", "sends messages to a peer on one kind of link (needs permission)",
     "Messages to the peer use this link whenever it is up, until the stream is released.\n"
     "`pin NODE --release` is the same as `release NODE`.\n",
     &RunPin},
    {"release", "NODE", "lets the transport choose the link again (needs permission)", "",
     &RunRelease},
    {"drain", "NODE", "closes the stream to a peer without losing messages (needs permission)",
     "New messages to the peer are refused. The links close when all accepted messages are\n"
     "acknowledged, which `watch NODE` shows. The stream stays closed until `resume NODE`.\n",
     &RunDrain},
    {"resume", "NODE", "ends a drain and connects to the peer again (needs permission)", "",
     &RunResume},
    {"doctor", "[NODE]", "finds out why there is no RDMA, or why the path to a peer is slow",
     "With a node, asks the admin servers of the node and of this peer to measure the links\n"
     "between them: addresses, round trips, bandwidth, MTU, and the error counters of the "
     "devices.\n"
     "Sends at most 640 KiB on each link. --address can contain both admin servers, with a comma.\n"
     "By default, the one of the peer is expected on the same port. Exits with 1 if anything is "
     "bad.\n"
     "It reports the best of 8 pings and 8 short bursts on each link, so it underestimates the\n"
     "bandwidth of TCP over long distances.\n"
     "\n"
     "Without a node, reports which links this machine can use, and how to enable RDMA.\n"
     "Tries each IP address as a node does, and explains failures from devices, ports, kernel\n"
     "modules, permissions, libraries and the limit of locked memory. Measures round trips over\n"
     "gRPC and RDMA between two nodes in this process. Does not need an admin server. Exits with\n"
     "0 if RDMA can be used, and with 1 otherwise.\n",
     &RunDoctor},
    {"completion", "", "prints a script that completes commands and flags in bash",
     "Add this line to ~/.bashrc: source <(hawserctl completion)\n", &RunCompletion},
};

}  // namespace

int RunDoctor(const ToolFlags& flags, Arguments arguments) {
  if (arguments.size() > 1) return Complain(kExitUsage, "doctor takes one node, or no arguments");
  if (!arguments.empty()) return RunPathDoctor(flags, arguments[0]);
  bool rdma = false;
  const absl::StatusOr<std::string> text = Doctor(flags.json, &rdma);
  if (!text.ok()) return Complain(kExitFailed, text.status().message());
  std::fwrite(text->data(), 1, text->size(), stdout);
  return rdma ? kExitOk : kExitFailed;
}

absl::Span<const Command> Commands() { return kCommands; }

}  // namespace hawser::ctl
