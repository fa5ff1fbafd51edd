#include "bench/check/node_pair.h"

#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/check/check_node.h"
#include "bench/check/check_report.h"
#include "bench/replication/peer_text.h"
#include "bench/support/clock.h"
#include "bench/support/network.h"
#include "bench/support/tls_files.h"
#include "bench/support/workload.h"

namespace hawser::bench::check {
namespace {

constexpr int kResponseMs = 30'000;
constexpr absl::Duration kUpdatePause = absl::Milliseconds(20);
constexpr absl::Duration kConnectPatience = absl::Seconds(15);
constexpr absl::Duration kDrainPatience = absl::Seconds(60);
// By default, repeated cuts would keep a stream away from RDMA for minutes.
constexpr const char* kQuickReturn[] = {"rdma_retry_ms_max=100", "rdma_quarantine_ms=100"};

std::string NodeText(int node) { return absl::StrCat("the node of machine ", node + 1); }

}  // namespace

absl::Status NodePair::Start(const CheckPlan& plan) {
  const std::vector<Credentials> credentials = IssueCredentials(/*followers=*/1);
  // The first node needs the address of the second.
  for (const int node : {1, 0}) {
    if (absl::Status s = StartNode(plan, node, credentials[node]); !s.ok()) return s;
  }
  absl::Status status = WaitUntil(kConnectPatience, [this] { return on_rdma(); });
  if (!absl::IsDeadlineExceeded(status)) return status;
  if (!states_[0].connected()) {
    return NotReady(
        "the nodes cannot connect with TLS\nTo solve this: let the firewall pass the TCP ports of "
        "net.ipv4.ip_local_port_range, and set the clocks of both machines");
  }
  return NotReady(absl::StrCat("TCP works, but RDMA does not connect: ", RdmaText(),
                               "\nTo solve this: check the cable and the switch, and for RoCE, let "
                               "the firewall pass UDP port 4791"));
}

absl::Status NodePair::StartNode(const CheckPlan& plan, int node, const Credentials& credentials) {
  const std::string& host = node == 0 ? plan.hosts.front() : plan.hosts.back();
  absl::StatusOr<std::unique_ptr<MemberProcess>> process =
      host == plan.hosts.front() ? MemberProcess::Start(kNodeName, {})
                                 : MemberProcess::StartOn(host, plan.hosts.front(), kNodeName);
  if (!process.ok()) return NotReady(process.status().message());
  processes_[node] = *std::move(process);
  Setup setup;
  setup.set_node(node == 0 ? kLeaderNode : FollowerNode(0));
  setup.set_host(host);
  if (node == 0) setup.add_followers(HostPort(plan.hosts.back(), states_[1].port()));
  *setup.mutable_tls() = credentials;
  for (const char* option : kQuickReturn) setup.mutable_workload()->add_options(option);
  setup.mutable_workload()->MergeFrom(plan.workload);
  return Exchange(node, setup.SerializeAsString());
}

absl::Status NodePair::Exchange(int node, const std::string& request) {
  ControlChannel& control = processes_[node]->control();
  control.Send(request).IgnoreError();  // The response is then missing.
  const absl::StatusOr<std::string> response = control.ReceiveWithin(kResponseMs);
  NodeState& state = states_[node];
  // A node can hang in the driver of a card that has failed.
  if (absl::IsDeadlineExceeded(response.status())) {
    return Symptom(absl::StrCat(NodeText(node), " hangs"));
  }
  if (!response.ok() || !ParsePrintable(*response, LineBreaks::kReplaced, &state)) {
    return Fault(absl::StrCat(NodeText(node), " has crashed"));
  }
  if (!state.error().empty()) {
    return NotReady(absl::StrCat(NodeText(node), " cannot start: ", state.error()));
  }
  if (!state.wrong().empty()) {
    return Fault(absl::StrCat("at ", NodeText(node), ", ", state.wrong()));
  }
  if (state.cut_error() != 0) {
    return NotReady(absl::StrCat(NodeText(node), " cannot cut its queue pair: ibv_modify_qp: ",
                                 std::strerror(state.cut_error()),
                                 "\nTo solve this: look for errors of the card in dmesg"));
  }
  return absl::OkStatus();
}

absl::Status NodePair::Ask(int node, const NodeRequest& request) {
  return Exchange(node, request.SerializeAsString());
}

absl::Status NodePair::AskBoth(const NodeRequest& request) {
  if (absl::Status status = Ask(0, request); !status.ok()) return status;
  return Ask(1, request);
}

absl::Status NodePair::WaitUntil(absl::Duration patience, const std::function<bool()>& done) {
  const int64_t deadline_ns = NowNs() + absl::ToInt64Nanoseconds(patience);
  for (;; absl::SleepFor(kUpdatePause)) {
    if (absl::Status status = AskBoth(NodeRequest()); !status.ok() || done()) return status;
    if (NowNs() > deadline_ns) return absl::DeadlineExceededError("");
  }
}

absl::Status NodePair::Watch(absl::Duration time) {
  const absl::Status status = WaitUntil(time, [] { return false; });
  return absl::IsDeadlineExceeded(status) ? absl::OkStatus() : status;
}

absl::Status NodePair::Drain() {
  absl::Status status = WaitUntil(
      kDrainPatience, [this] { return states_[0].outstanding() + states_[1].outstanding() == 0; });
  if (absl::IsDeadlineExceeded(status)) {
    if (!states_[0].connected()) return NotReady("the nodes have lost their connection over TCP");
    return Symptom("messages have neither arrived nor been reported as lost");
  }
  // One state can be older than the last arrival that the other one confirms.
  if (status.ok()) status = AskBoth(NodeRequest());
  for (int node = 0; node < 2 && status.ok(); ++node) {
    const NodeState& sender = states_[node];
    const uint64_t known = states_[1 - node].received() + sender.lost();
    if (known >= sender.sent()) continue;
    return Fault(absl::StrCat(sender.sent() - known, " of ", sender.sent(), " entries from ",
                              NodeText(node), " have neither arrived nor been reported as lost"));
  }
  return status;
}

std::string NodePair::RdmaText() const {
  return states_[states_[0].rdma_text().empty() ? 1 : 0].rdma_text();
}

}  // namespace hawser::bench::check
