// The command doctor with a node, which tests the path to a peer from both sides.

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/path_report.h"
#include "tools/hawserctl/table.h"

namespace hawser::ctl {
namespace {

// How long to wait before a result is read, and how often it is read if the measurement is still
// running. Most measurements take some milliseconds.
constexpr absl::Duration kWait = absl::Seconds(1);
constexpr int kReadsMax = 5;

// One of the two nodes, and what it reports about its stream to the other.
struct Side {
  ToolFlags flags;  // With the address of its admin server.
  uint64_t peer = 0;
  admin::Diagnosis before;
  admin::Diagnosis after;

  // Starts a measurement or reads its result. Prints nothing.
  grpc::Status Diagnose(bool measure, admin::Diagnosis* diagnosis) const {
    absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(flags);
    if (!client.ok()) {
      return {grpc::StatusCode::INVALID_ARGUMENT, std::string(client.status().message())};
    }
    admin::DiagnoseStreamRequest request;
    request.set_node(peer);
    request.set_measure(measure);
    return (**client)->DiagnoseStream((*client)->Context().get(), request, diagnosis);
  }

  bool running() const {
    return std::any_of(
        after.stream().links().begin(), after.stream().links().end(),
        [](const admin::Link& link) { return link.measured().state() == "running"; });
  }
};

// Returns the addresses at which the admin server of the peer may listen. `given` are those in
// --address, and `list` is the response of the first one.
std::vector<std::string> PeerServers(const std::vector<std::string>& given,
                                     const admin::StreamList& list, const admin::Stream& stream) {
  std::vector<std::string> servers(given.begin() + 1, given.end());
  for (const admin::Member& member : list.cluster().members()) {
    const std::string& reported = member.report().admin_address();
    if (member.node() == stream.node() && !reported.empty()) servers.push_back(reported);
  }
  if (given.size() > 1) return servers;
  for (const std::string& address : stream.addresses()) {
    servers.push_back(PeerServerAt(address, given[0]));
  }
  return servers;
}

// Gives `to` the names that `from`, the other side, has. A node of an earlier version has none.
void ShareNames(const admin::Diagnosis& from, admin::Diagnosis* to) {
  if (to->node().name().empty()) to->mutable_node()->set_name(from.stream().name());
  if (to->stream().name().empty()) to->mutable_stream()->set_name(from.node().name());
}

// Starts the measurement of the peer. Returns false if its admin server is not found.
bool FindPeer(const std::vector<std::string>& servers, const Side& near, Side* far) {
  far->peer = near.before.node().node();
  far->flags = near.flags;
  far->flags.tls_server_name = ServerNameOf(near.flags.tls_server_name, near.peer);
  for (const std::string& address : servers) {
    far->flags.address = address;
    if (far->Diagnose(/*measure=*/true, &far->before).ok() &&
        far->before.node().node() == near.peer &&
        far->before.node().cluster_id() == near.before.node().cluster_id()) {
      return true;
    }
  }
  return false;
}

}  // namespace

int RunPathDoctor(const ToolFlags& flags, const std::string& argument) {
  admin::StreamList list;
  uint64_t node = 0;
  if (const int error = LookUpNode(flags, argument, &list, &node); error != 0) return error;
  const std::vector<std::string> given = absl::StrSplit(flags.address, ',');
  std::vector<Side> sides(1);
  sides[0].flags = flags;
  sides[0].flags.address = given[0];
  sides[0].peer = node;
  const absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(sides[0].flags);
  if (!client.ok()) return Complain(kExitUsage, client.status().message());
  const grpc::Status status = sides[0].Diagnose(/*measure=*/true, &sides[0].before);
  if (!status.ok()) return (*client)->Report(status);
  Side far;
  if (FindPeer(PeerServers(given, list, sides[0].before.stream()), sides[0], &far)) {
    sides.push_back(far);
  }

  admin::PathReport report;
  absl::SleepFor(kWait);
  for (Side& side : sides) {
    for (int reads = 1;; ++reads) {
      const grpc::Status read = side.Diagnose(/*measure=*/false, &side.after);
      if (!read.ok()) return (*client)->Report(read);
      if (!side.running() || reads == kReadsMax) break;
      absl::SleepFor(kWait);
    }
    SetIncreases(side.before, &side.after);
    *report.add_nodes() = side.after;
  }
  if (report.nodes_size() == 2) {
    ShareNames(report.nodes(0), report.mutable_nodes(1));
    ShareNames(report.nodes(1), report.mutable_nodes(0));
  }
  AddFindings(&report);
  if (flags.json) {
    if (const int error = PrintJson(report, /*compact=*/false); error != 0) return error;
  } else {
    std::fputs(PathText(report, TerminalColumns()).c_str(), stdout);
  }
  const bool bad = std::any_of(report.findings().begin(), report.findings().end(),
                               [](const admin::Finding& each) { return each.kind() == "bad"; });
  return bad ? kExitFailed : kExitOk;
}

}  // namespace hawser::ctl
