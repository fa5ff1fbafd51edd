#include "tools/hawserctl/path_report.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/remote_text.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"
#include "tools/hawserctl/stream_text.h"
#include "transport/link_reason.h"

namespace hawser::ctl {
namespace {

constexpr char kOk[] = "ok";
constexpr char kNote[] = "note";
constexpr char kBad[] = "bad";

// The largest packet that RDMA supports, without headers.
constexpr uint32_t kRdmaMtuMax = 4096;
// A longer round trip is noted.
constexpr int64_t kFarNs = 1000000;
// A follower that has lacked entries for longer is behind.
constexpr int64_t kBehindMs = 1000;

// What to do if messages are not sent on RDMA. $0 is this node, and $1 is the peer.
struct ReasonAdvice {
  LinkReason reason;
  const char* kind;
  const char* advice;
};
constexpr ReasonAdvice kReasons[] = {
    {LinkReason::kGrpcOnly, kNote, "set link_policy to auto if RDMA may be used"},
    {LinkReason::kNoRdmaHere, kNote, "hawserctl doctor    # on the machine of node $0"},
    {LinkReason::kNoRdmaThere, kNote, "hawserctl doctor    # on the machine of node $1"},
    {LinkReason::kRdmaSlower, kNote, "nothing to do with soft-RoCE; it is slower than TCP"},
    {LinkReason::kPinned, kNote, "hawserctl release $1    # with the admin server of node $0"},
    {LinkReason::kPinUnmet, kBad, "hawserctl release $1    # with the admin server of node $0"},
    {LinkReason::kRdmaFailed, kBad, "hawserctl doctor    # on both machines"},
    {LinkReason::kRdmaFlapping, kBad, "hawserctl doctor    # on both machines"},
};

// The meaning of counters whose names contain one of `parts`.
struct CounterMeaning {
  std::vector<const char*> parts;
  const char* text;
  const char* advice;
};

const std::vector<CounterMeaning>& Meanings() {
  static const auto* const meanings = new std::vector<CounterMeaning>{
      {{"symbol_error", "port_rcv_errors", "link_error_recovery", "link_downed"},
       "the cable or the port has errors",
       "replace the cable or the transceiver"},
      {{"seq_err", "out_of_sequence", "ack_timeout", "retry_exceeded", "discard"},
       "RDMA packets were lost",
       "enable flow control (PFC) or ECN for RoCE on the switches and both nodes"},
      {{"pause", "xmit_wait", "cnp", "ecn"},
       "the network is congested, so the ports have to wait",
       "look for other traffic on the same switches"},
  };
  return *meanings;
}

const admin::Link* FindLink(const admin::Stream& stream, admin::LinkKind kind) {
  for (const admin::Link& link : stream.links()) {
    if (link.kind() == kind) return &link;
  }
  return nullptr;
}

// A short burst cannot measure a higher rate.
constexpr double kGbitPerSMax = 100;

std::string BandwidthText(int64_t bytes_per_s) {
  const double gbit_per_s = static_cast<double>(bytes_per_s) * 8 / 1e9;
  if (gbit_per_s >= kGbitPerSMax) return absl::StrCat("over ", kGbitPerSMax, " Gbit/s");
  return gbit_per_s < 0.1 ? absl::StrFormat("%.2g Mbit/s", 1000 * gbit_per_s)
                          : absl::StrFormat("%.2g Gbit/s", gbit_per_s);
}

std::string RoundTripText(int64_t ns) {
  return ns < 10000000 ? absl::StrFormat("%.1f us", static_cast<double>(ns) / 1000)
                       : DurationText(ns / 1000);
}

// `columns` is as for FittingName.
std::string Direction(const admin::Diagnosis& from, size_t columns = 0) {
  return absl::StrCat("node ", FittingName(admin::NameOf(from.node()), columns), " to node ",
                      FittingName(admin::NameOf(from.stream()), columns));
}

// Returns true if no node of `report` has RDMA, or may use it.
bool IsWithoutRdma(const admin::PathReport& report) {
  return absl::c_all_of(report.nodes(), [](const admin::Diagnosis& node) {
    return admin::IsGrpcOnly(node.stream());
  });
}

// Derives findings from what one node reports.
class PathExamination {
 public:
  PathExamination(const admin::Diagnosis& node, admin::PathReport* report)
      : node_(node), stream_(node.stream()), report_(report) {}

  void Run() {
    if (stream_.state() != "up") {
      NotConnected();
    } else {
      Choice();
      Receiver();
    }
    if (stream_.lacks_grpc()) Add(kBad, "RDMA works, but gRPC does not", TcpAdvice());
    // With one path, rdma_text contains the failure.
    if (stream_.rdma_paths_size() > 1) Paths();
    for (const admin::Link& link : stream_.links()) {
      if (link.up()) Link(link);
    }
    for (const CounterMeaning& meaning : Meanings()) Counters(meaning);
  }

 private:
  void Add(const char* kind, const std::string& text, const std::string& advice) {
    admin::Finding* const finding = report_->add_findings();
    finding->set_kind(kind);
    finding->set_text(absl::StrCat(Direction(node_), ": ", text));
    finding->set_advice(advice);
  }

  // Returns how to find out whether TCP reaches the peer.
  std::string TcpAdvice() const {
    if (stream_.addresses().empty()) return "add an address of the peer";
    const std::string address = admin::HostPortOf(stream_.addresses(0));
    if (!admin::IsHostPort(address)) return "check the address of the peer";
    const size_t colon = address.rfind(':');
    return absl::StrCat("nc -vz ", address.substr(0, colon), " ", address.substr(colon + 1),
                        "    # on the machine of node ", admin::ArgumentFor(node_.node()));
  }

  void NotConnected() {
    Add(kBad,
        absl::StrCat("there is no connection: ", stream_.state_reason(), ": ",
                     stream_.state_text()),
        TcpAdvice());
  }

  void Choice() {
    if (stream_.rdma_emulated()) Add(kNote, "RDMA is emulated, so its times are not a NIC's", "");
    if (stream_.link() == admin::LINK_RDMA) {
      if (stream_.rdma_text().empty()) return Add(kOk, "RDMA is used", "");
      return Add(kNote, absl::StrCat("RDMA is used, but ", stream_.rdma_text()), "");
    }
    if (stream_.fallen_back()) {
      return Add(kBad, absl::StrCat("gRPC is used instead of RDMA: ", stream_.rdma_text()),
                 "hawserctl doctor    # on both machines");
    }
    if (IsWithoutRdma(*report_)) return Add(kOk, "gRPC is used", "");
    const std::string& reason = stream_.link_reason();
    std::string text = absl::StrCat("gRPC is used: ", reason);
    const auto* known = std::find_if(
        std::begin(kReasons), std::end(kReasons),
        [&](const ReasonAdvice& each) { return reason == LinkReasonText(each.reason); });
    if (known == std::end(kReasons)) return Add(kNote, text, "");
    const bool has_cause =
        known->kind == absl::string_view(kBad) || known->reason == LinkReason::kNoRdmaThere;
    if (has_cause && !stream_.rdma_text().empty()) {
      absl::StrAppend(&text, " (", stream_.rdma_text(), ")");
    }
    Add(known->kind, text,
        absl::Substitute(known->advice, admin::ArgumentFor(node_.node()),
                         admin::ArgumentFor(stream_)));
  }

  void Paths() {
    for (const admin::RdmaPath& path : stream_.rdma_paths()) {
      if (path.failure().empty()) continue;
      Add(kNote,
          absl::StrCat("RDMA from ", path.local_address(), " to ", path.remote_address(),
                       " has failed ", AgeText(path.failed_age_ms()), " ago: ", path.failure()),
          "rdma link show    # on both machines: the state of the ports");
    }
  }

  void Receiver() {
    const std::string node =
        absl::StrCat("    # on the machine of node ", admin::ArgumentFor(stream_));
    if (stream_.stalled()) {
      Add(kBad, "frames of the peer arrive, but it acknowledges nothing",
          absl::StrCat("gdb -p PID -batch -ex 'thread apply all backtrace'", node));
    }
    const std::string& cause = stream_.delay().cause();
    std::string slow = admin::SlowText(stream_.behind(), stream_.delay());
    const int64_t age_ms = stream_.behind().age_ms();
    if (slow.empty() && age_ms >= kBehindMs) {
      slow = absl::StrCat("has lacked entries for ", AgeText(age_ms),
                          cause.empty() ? "" : absl::StrCat(", and the cause is: ", cause));
    }
    if (slow.empty()) return;
    Add(kBad, absl::StrCat("the peer ", slow),
        cause == "network"           ? "compare the bandwidth above with SENT/S in: hawserctl top"
        : cause == "packet_loss"     ? "ip -s link    # on both machines; then look at the switches"
        : cause == "disk"            ? absl::StrCat("iostat -x 1", node)
        : cause == "rejects_appends" ? "read the log messages of both Rafts"
        : cause == "handler"         ? absl::StrCat("top -H -p PID", node)
                                     : "hawserctl health    # names the cause if this lasts");
  }

  // Explains why the peer has not responded to the large frames of a measurement.
  void Incomplete(admin::LinkKind kind) {
    const std::string text =
        absl::StrCat("the measurement on ", LinkText(kind), " was not completed");
    const std::string address =
        stream_.addresses().empty() ? "" : admin::HostPortOf(stream_.addresses(0));
    if (kind != admin::LINK_GRPC || address.empty()) {
      return Add(kBad, text, "hawserctl events    # shows whether the link has failed");
    }
    Add(kBad, absl::StrCat(text, "; the network may drop large packets"),
        absl::StrCat("ping -M do -s 1472 ", address.substr(0, address.rfind(':')),
                     "    # on the machine of node ", admin::ArgumentFor(node_.node()),
                     "; without a response, lower the MTU of the interface"));
  }

  void Link(const admin::Link& link) {
    const admin::LinkMeasurement& measured = link.measured();
    if (measured.state() != "done") return Incomplete(link.kind());
    if (link.kind() == admin::LINK_RDMA) {
      if (measured.mtu() == 0 || measured.mtu() >= kRdmaMtuMax) return;
      return Add(kNote,
                 absl::StrCat("RDMA packets have only ", measured.mtu(),
                              " bytes, which reduces the bandwidth"),
                 "ip link set DEVICE mtu 4200    # on both nodes, if all switches support it");
    }
    if (measured.rtt_ns() >= kFarNs) {
      Add(kNote, absl::StrCat("the round trip takes ", RoundTripText(measured.rtt_ns())),
          "normal over long distances; otherwise look for a busy event loop: top -H -p PID");
    }
    if (measured.retransmissions() * 1000 > stream_.sent().frames()) {
      Add(kNote,
          absl::StrCat("TCP has sent ", admin::Counted(measured.retransmissions(), "segment"),
                       " again after losses"),
          "look for drops on the switches and interfaces: ip -s link");
    }
  }

  void Counters(const CounterMeaning& meaning) {
    std::vector<std::string> found;
    bool increases = false;
    for (const admin::DeviceCounter& counter : node_.counters()) {
      if (std::none_of(meaning.parts.begin(), meaning.parts.end(),
                       [&](const char* part) { return absl::StrContains(counter.name(), part); })) {
        continue;
      }
      increases = increases || counter.increase() > 0;
      found.push_back(absl::StrCat(counter.device(), " ", counter.name(), " ", counter.value(),
                                   " (+", counter.increase(), ")"));
    }
    if (found.empty()) return;
    Add(increases ? kBad : kNote,
        absl::StrCat(meaning.text, increases ? " during this test: " : " in the past: ",
                     absl::StrJoin(found, ", ")),
        meaning.advice);
  }

  const admin::Diagnosis& node_;
  const admin::Stream& stream_;
  admin::PathReport* const report_;
};

// Returns the cells of one direction, in the order of kRows.
std::vector<std::string> Cells(const admin::Diagnosis& node, size_t columns) {
  const admin::Stream& stream = node.stream();
  std::vector<std::string> cells = {Direction(node, columns), StateName(stream),
                                    LinkText(stream.link()), stream.link_reason()};
  for (const admin::LinkKind kind : {admin::LINK_GRPC, admin::LINK_RDMA}) {
    const admin::Link* const link = FindLink(stream, kind);
    if (link == nullptr || !link->up()) {
      cells.insert(cells.end(), {"not connected", "-", "-", "-"});
      continue;
    }
    const admin::LinkMeasurement& measured = link->measured();
    const auto known = [](int64_t value, const std::string& text) {
      return value == 0 ? std::string("-") : text;
    };
    cells.push_back(link->remote_address());
    cells.push_back(known(measured.rtt_ns(), RoundTripText(measured.rtt_ns())));
    cells.push_back(known(measured.bytes_per_s(), BandwidthText(measured.bytes_per_s())));
    cells.push_back(known(measured.mtu(), absl::StrCat(measured.mtu(), " bytes")));
  }
  return cells;
}

constexpr const char* kRows[] = {"",
                                 "stream",
                                 "messages use",
                                 "because",
                                 "gRPC: connected to",
                                 "      round trip",
                                 "      bandwidth",
                                 "      largest packet",
                                 "RDMA: connected to",
                                 "      round trip",
                                 "      bandwidth",
                                 "      largest packet"};
constexpr size_t kRdmaRows = 4;  // The last ones.

}  // namespace

void SetIncreases(const admin::Diagnosis& before, admin::Diagnosis* after) {
  for (admin::DeviceCounter& counter : *after->mutable_counters()) {
    uint64_t old = 0;
    for (const admin::DeviceCounter& each : before.counters()) {
      if (each.device() == counter.device() && each.name() == counter.name()) old = each.value();
    }
    counter.set_increase(counter.value() - std::min(old, counter.value()));
  }
}

void AddFindings(admin::PathReport* report, const std::string& refusal) {
  for (const admin::Diagnosis& node : report->nodes()) PathExamination(node, report).Run();
  if (report->nodes_size() == 2) return;
  admin::Finding* const finding = report->add_findings();
  finding->set_kind(kNote);
  finding->set_text(
      refusal.empty()
          ? "the admin server of the peer was not found, so only one direction was tested"
          : absl::StrCat("only one direction was tested, because the admin server of the peer ",
                         "has refused the call: ", refusal));
  finding->set_advice("--address=ADDRESS,ADDRESS_OF_THE_PEER    # host:port of both admin servers");
}

std::string PathText(const admin::PathReport& report, size_t columns) {
  std::vector<std::vector<std::string>> rows;
  for (const char* const name : kRows) rows.push_back({name});
  for (const admin::Diagnosis& node : report.nodes()) {
    const std::vector<std::string> cells = Cells(node, columns);
    for (size_t i = 0; i < rows.size(); ++i) rows[i].push_back(cells[i]);
  }
  if (IsWithoutRdma(report)) rows.resize(rows.size() - kRdmaRows);
  std::string text = Table(rows) + "\n";
  for (const admin::Finding& finding : report.findings()) {
    absl::StrAppend(&text, absl::StrFormat("  %-4s  %s\n", finding.kind(), finding.text()));
    if (!finding.advice().empty()) absl::StrAppend(&text, "        ", finding.advice(), "\n");
  }
  return text;
}

}  // namespace hawser::ctl
