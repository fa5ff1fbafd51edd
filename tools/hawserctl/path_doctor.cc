// The command doctor with a node, which tests the path to a peer from both sides.

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "admin/diagnosis/remote_text.h"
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
  std::unique_ptr<Client> client;
  uint64_t peer = 0;
  admin::Diagnosis before;
  admin::Diagnosis after;

  // Starts a measurement or reads its result. Prints nothing.
  grpc::Status Diagnose(bool measure, admin::Diagnosis* diagnosis) const {
    admin::DiagnoseStreamRequest request;
    request.set_node(peer);
    request.set_measure(measure);
    grpc::Status status = (*client)->DiagnoseStream(client->Context().get(), request, diagnosis);
    admin::CleanTexts(diagnosis);
    return status;
  }

  bool running() const {
    return std::any_of(
        after.stream().links().begin(), after.stream().links().end(),
        [](const admin::Link& link) { return link.measured().state() == "running"; });
  }
};

// Returns the addresses at which the admin server of the peer may listen. `list` is the response of
// the first server in --address.
std::vector<std::string> PeerServers(const ToolFlags& flags, const admin::StreamList& list,
                                     const admin::Stream& stream) {
  const std::vector<std::string> given = absl::StrSplit(flags.address, ',');
  std::vector<std::string> servers(given.begin() + 1, given.end());
  for (const admin::Member& member : list.cluster().members()) {
    const std::string& reported = member.report().admin_address();
    if (member.node() == stream.node() && admin::IsHostPort(reported)) servers.push_back(reported);
  }
  if (given.size() > 1) return servers;
  for (const std::string& address : stream.addresses()) {
    std::string server = PeerServerAt(address, given[0]);
    if (!server.empty()) servers.push_back(std::move(server));
  }
  return servers;
}

// Starts the measurement of the peer, and returns its side. Returns nothing if its admin server is
// not found. Sets `refusal` if a server has refused the call because it has not got the token.
std::optional<Side> FindPeer(const ToolFlags& flags, const admin::StreamList& list,
                             const Side& near, std::string* refusal) {
  for (const std::string& address : PeerServers(flags, list, near.before.stream())) {
    absl::StatusOr<std::unique_ptr<Client>> client = Client::CreateAt(flags, address, near.peer);
    if (!client.ok()) continue;
    Side far{*std::move(client), near.before.node().node(), {}, {}};
    const grpc::Status status = far.Diagnose(/*measure=*/true, &far.before);
    if (status.ok() && far.before.node().node() == near.peer &&
        far.before.node().cluster_id() == near.before.node().cluster_id()) {
      return far;
    }
    if (far.client->WasTokenWithheld(status)) *refusal = far.client->Cause(status);
  }
  return std::nullopt;
}

}  // namespace

int RunPathDoctor(const ToolFlags& flags, const std::string& argument) {
  admin::StreamList list;
  uint64_t node = 0;
  if (const int error = LookUpNode(flags, argument, &list, &node); error != 0) return error;
  absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(flags);
  if (!client.ok()) return Complain(kExitUsage, client.status().message());
  std::vector<Side> sides;
  sides.push_back({*std::move(client), node, {}, {}});
  const grpc::Status status = sides[0].Diagnose(/*measure=*/true, &sides[0].before);
  if (!status.ok()) return sides[0].client->Report(status);
  std::string refusal;
  if (std::optional<Side> far = FindPeer(flags, list, sides[0], &refusal)) {
    sides.push_back(*std::move(far));
  }

  admin::PathReport report;
  absl::SleepFor(kWait);
  for (Side& side : sides) {
    for (int reads = 1;; ++reads) {
      const grpc::Status read = side.Diagnose(/*measure=*/false, &side.after);
      if (!read.ok()) return side.client->Report(read);
      if (!side.running() || reads == kReadsMax) break;
      absl::SleepFor(kWait);
    }
    SetIncreases(side.before, &side.after);
    *report.add_nodes() = side.after;
  }
  AddFindings(&report, refusal);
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
