#include "admin/pages/metrics.h"

#include <prometheus/text_serializer.h>

#include <sstream>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/metric_histogram.h"
#include "transport/election.h"
#include "transport/ledger.h"
#include "transport/send_result.h"

namespace hawser::admin {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;

// Receives a value of a figure. `label` is the value of the figure's label, if it has one.
using Emit = absl::FunctionRef<void(const std::string& label, double value)>;

// A figure of a node (Subject is Node) or of each of its streams (Subject is Stream).
template <typename Subject>
struct FigureOf {
  const char* name;
  MetricType type;
  const char* label;  // Or nullptr.
  const char* help;
  void (*collect)(const Subject&, Emit emit);
};

constexpr MetricType kCounter = MetricType::Counter;
constexpr MetricType kGauge = MetricType::Gauge;

template <typename Number>
double D(Number number) {
  return static_cast<double>(number);
}

// Returns the elections of `node` for all evidence that can cause one, so that Prometheus has a
// value before the first election.
std::vector<ElectionCount> AllElections(const Node& node) {
  std::vector<ElectionCount> all;
  for (int i = static_cast<int>(Evidence::kSilent); i < kEvidenceCount; ++i) {
    all.emplace_back().set_evidence(EvidenceName(static_cast<Evidence>(i)));
    for (const ElectionCount& each : node.elections()) {
      if (each.evidence() == all.back().evidence()) all.back() = each;
    }
  }
  return all;
}

// Returns "no_leader" for GROUP_NO_LEADER.
std::string LabelOf(GroupCondition condition) {
  return absl::AsciiStrToLower(absl::StripPrefix(GroupCondition_Name(condition), "GROUP_"));
}

constexpr FigureOf<Node> kNodeFigures[] = {
    {"hawser_connections_refused_total", kCounter, "reason",
     "Connections that were refused, or closed before they belonged to a peer.",
     [](const Node& node, Emit emit) {
       for (const ReasonCount& refused : node.refused()) emit(refused.reason(), D(refused.count()));
     }},
    {"hawser_certificate_expiry_timestamp_seconds", kGauge, nullptr,
     "When the certificate of this node or its CA expires. Missing without TLS.",
     [](const Node& node, Emit emit) {
       if (node.certificate_expires_s() != 0) emit("", D(node.certificate_expires_s()));
     }},
    {"hawser_endpoint_calls_total", kCounter, "endpoint", "Calls to an endpoint of this node.",
     [](const Node& node, Emit emit) {
       for (const Endpoint& each : node.endpoints()) emit(each.name(), D(each.calls()));
     }},
    {"hawser_endpoint_calls_refused_total", kCounter, "endpoint",
     "Calls that were refused because the caller had no permission.",
     [](const Node& node, Emit emit) {
       for (const Endpoint& each : node.endpoints()) emit(each.name(), D(each.refused()));
     }},
    {"hawser_endpoint_calls_slow_total", kCounter, "endpoint",
     "Calls that blocked the event loop for more than 1 ms.",
     [](const Node& node, Emit emit) {
       for (const Endpoint& each : node.endpoints()) emit(each.name(), D(each.slow()));
     }},
    {"hawser_compression_cpu_seconds_total", kCounter, nullptr,
     "CPU time that compressing payloads has taken.",
     [](const Node& node, Emit emit) { emit("", D(node.compression_cpu_us()) / 1e6); }},
    {"hawser_alarm", kGauge, nullptr, "1 while the Raft has an alarm, such as etcd's NOSPACE.",
     [](const Node& node, Emit emit) { emit("", node.alarm().empty() ? 0 : 1); }},
    {"hawser_elections_total", kCounter, "evidence",
     "Fast elections in which this node has taken part, by its evidence about the old leader.",
     [](const Node& node, Emit emit) {
       for (const ElectionCount& each : AllElections(node)) emit(each.evidence(), D(each.count()));
     }},
    {"hawser_election_pause_seconds_total", kCounter, "evidence",
     "How long writes have paused for fast elections: from the loss of the old leader until this "
     "node knew the new one.",
     [](const Node& node, Emit emit) {
       for (const ElectionCount& each : AllElections(node)) {
         emit(each.evidence(), D(each.pause_us()) / 1e6);
       }
     }},
    {"hawser_application", kGauge, "name", "Metrics of the application (AdminServer::SetStatus).",
     [](const Node& node, Emit emit) {
       for (const Figure& each : node.application().figures()) emit(each.name(), each.value());
     }},
    {"hawser_transfers", kGauge, nullptr, "Running and waiting snapshots and streamed bodies.",
     [](const Node& node, Emit emit) {
       emit("", node.transfers_size() + D(node.transfers_unlisted()));
     }},
    {"hawser_replicas", kGauge, nullptr, "The Raft groups of this node that have members.",
     [](const Node& node, Emit emit) { emit("", D(node.replicas())); }},
    {"hawser_replicas_leading", kGauge, nullptr, "Those of these groups that this node leads.",
     [](const Node& node, Emit emit) { emit("", D(node.group_summary().leads())); }},
    {"hawser_thread_late_seconds", kGauge, "thread",
     "How long messages have waited for a thread's next Deliver, from 5 s on.",
     [](const Node& node, Emit emit) {
       for (const RaftThread& each : node.group_summary().threads()) {
         emit(absl::StrCat(each.thread()), D(each.late_ms()) / 1000);
       }
     }},
    {"hawser_group_messages_total", kCounter, "group",
     "Messages that a Raft group has sent since it has been among the busiest.",
     [](const Node& node, Emit emit) {
       for (const Group& each : node.groups()) emit(absl::StrCat(each.group()), D(each.messages()));
     }},
    {"hawser_group_bytes_total", kCounter, "group",
     "Payload bytes that a Raft group has sent since it has been among the busiest.",
     [](const Node& node, Emit emit) {
       for (const Group& each : node.groups()) emit(absl::StrCat(each.group()), D(each.bytes()));
     }},
};

constexpr FigureOf<StreamList> kRoleFigures[] = {
    {"hawser_leads", kGauge, nullptr,
     "1 if the node leads at least one Raft group. 0 once a member knows a leader of a later term, "
     "or the node has lost its quorum.",
     [](const StreamList& list, Emit emit) { emit("", LeadsQuorum(list) ? 1 : 0); }},
};

constexpr FigureOf<Cluster> kClusterFigures[] = {
    {"hawser_members", kGauge, nullptr,
     "The voters. With several groups, those of the group that is closest to the loss of its "
     "quorum. If the program has set no members, this node and its peers.",
     [](const Cluster& cluster, Emit emit) {
       emit("", cluster.voters() > 0 ? D(cluster.voters()) : D(cluster.members_size()));
     }},
    {"hawser_members_working", kGauge, nullptr,
     "Those of these members that respond and are not behind, as this node sees them.",
     [](const Cluster& cluster, Emit emit) { emit("", cluster.working()); }},
    {"hawser_members_needed", kGauge, nullptr, "The members that a quorum needs.",
     [](const Cluster& cluster, Emit emit) { emit("", cluster.needed()); }},
    {"hawser_groups", kGauge, nullptr, "The Raft groups of the whole cluster.",
     [](const Cluster& cluster, Emit emit) {
       if (cluster.groups().has_weakest()) emit("", D(cluster.groups().groups()));
     }},
    {"hawser_groups_listed", kGauge, "condition",
     "The groups or replicas of the whole cluster that have a condition, such as no_leader.",
     [](const Cluster& cluster, Emit emit) {
       for (int i = GROUP_FINE + 1; cluster.groups().has_weakest() && i <= GroupCondition_MAX;
            ++i) {
         const auto condition = static_cast<GroupCondition>(i);
         emit(LabelOf(condition), D(CountOf(cluster.groups(), condition)));
       }
     }},
};

constexpr FigureOf<Stream> kStreamFigures[] = {
    {"hawser_stream_up", kGauge, nullptr, "1 if messages can be sent in both directions.",
     [](const Stream& stream, Emit emit) { emit("", stream.state() == "up" ? 1 : 0); }},
    {"hawser_stream_link", kGauge, "link", "1 for the kind of link on which messages are sent.",
     [](const Stream& stream, Emit emit) {
       emit("grpc", stream.link() == LINK_GRPC ? 1 : 0);
       emit("rdma", stream.link() == LINK_RDMA ? 1 : 0);
     }},
    {"hawser_stream_fallen_back", kGauge, nullptr,
     "1 while the stream should be on RDMA, and uses gRPC.",
     [](const Stream& stream, Emit emit) { emit("", stream.fallen_back() ? 1 : 0); }},
    {"hawser_stream_lacks_grpc", kGauge, nullptr,
     "1 while the stream uses RDMA, and has no working gRPC link to fall back to.",
     [](const Stream& stream, Emit emit) { emit("", stream.lacks_grpc() ? 1 : 0); }},
    {"hawser_too_large_message_bytes", kGauge, nullptr,
     "The size of the last message of the past minute that has exceeded a limit, or 0.",
     [](const Stream& stream, Emit emit) { emit("", stream.too_large_bytes()); }},
    {"hawser_too_large_limit_bytes", kGauge, nullptr,
     "The lower limit of the two nodes when that message was refused, or 0.",
     [](const Stream& stream, Emit emit) { emit("", stream.too_large_bytes_max()); }},
    {"hawser_stream_stalled", kGauge, nullptr,
     "1 if frames of the peer arrive, but it has acknowledged nothing for 10 s.",
     [](const Stream& stream, Emit emit) { emit("", stream.stalled() ? 1 : 0); }},
    {"hawser_stream_drained", kGauge, nullptr,
     "1 while the stream is closed, or being closed, by an operator or the application.",
     [](const Stream& stream, Emit emit) {
       emit("", stream.drain().empty() && !stream.draining_there() ? 0 : 1);
     }},
    {"hawser_stream_drained_here", kGauge, nullptr,
     "1 while this node drains the stream or keeps it closed, until hawserctl resume.",
     [](const Stream& stream, Emit emit) { emit("", stream.drain().empty() ? 0 : 1); }},
    {"hawser_stream_connects_total", kCounter, nullptr,
     "Links that were opened, or resumed on a new connection.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.connects())); }},
    {"hawser_stream_disconnects_total", kCounter, nullptr,
     "Links that were closed, or have left their connection.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.disconnects())); }},
    {"hawser_stream_failures_total", kCounter, nullptr,
     "Connections that were lost although neither node had closed them on purpose.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.failures())); }},
    {"hawser_stream_fallbacks_total", kCounter, nullptr,
     "Failures of RDMA after which messages have continued on gRPC.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.fallbacks())); }},
    {"hawser_behind_entries", kGauge, nullptr,
     "Entries of the leader's log that the follower does not have, in all Raft groups. "
     "Missing if this node does not know the number.",
     [](const Stream& stream, Emit emit) {
       if (HasDistance(stream.behind())) emit("", D(stream.behind().entries()));
     }},
    {"hawser_behind_bytes", kGauge, nullptr, "The estimated size of these entries.",
     [](const Stream& stream, Emit emit) {
       if (HasDistance(stream.behind())) emit("", D(stream.behind().bytes()));
     }},
    {"hawser_behind_seconds", kGauge, nullptr,
     "How long the follower has lacked the first of these entries.",
     [](const Stream& stream, Emit emit) {
       if (HasDistance(stream.behind())) emit("", D(stream.behind().age_ms()) / 1000);
     }},
    {"hawser_append_seconds", kGauge, "until",
     "Median time from Send until the handler of the follower has returned, and until its Raft has "
     "responded.",
     [](const Stream& stream, Emit emit) {
       emit("handled", D(stream.delay().handled_us()) / 1e6);
       emit("response", D(stream.delay().response_us()) / 1e6);
     }},
    {"hawser_append_slow", kGauge, "cause",
     "1 for what takes most of the time if a response to an append takes 50 ms or more, or if a "
     "backlog waits for the network. packet_loss: retransmissions delay some messages by 50 ms.",
     [](const Stream& stream, Emit emit) {
       for (const char* cause : {"network", "handler", "disk", "packet_loss", "rejects_appends"}) {
         emit(cause, stream.delay().cause() == cause ? 1 : 0);
       }
     }},
    {"hawser_send_wait_seconds_total", kCounter, "reason",
     "How long messages have waited for: network, window, credit, send_ring or memory.",
     [](const Stream& stream, Emit emit) {
       for (const Wait& wait : stream.waits()) emit(wait.reason(), D(wait.total_us()) / 1e6);
     }},
    {"hawser_send_window_bytes", kGauge, nullptr, "How many bytes may be unacknowledged.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.window_bytes())); }},
    {"hawser_tcp_segments_total", kCounter, "kind",
     "TCP segments of the current connection: all with data, and those that repeat a lost one.",
     [](const Stream& stream, Emit emit) {
       if (stream.links().empty()) return;
       emit("sent", D(stream.links(0).segments_sent()));
       emit("retransmitted", D(stream.links(0).segments_retransmitted()));
     }},
    {"hawser_peer_lacks_fast_election", kGauge, nullptr,
     "1 if this node has the option fast_election, and the peer does not.",
     [](const Stream& stream, Emit emit) { emit("", stream.lacks_fast_election() ? 1 : 0); }},
    {"hawser_entries_acknowledged_total", kCounter, nullptr, "Entries that were acknowledged.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.entries_acknowledged())); }},
    {"hawser_messages_accepted_total", kCounter, nullptr, "Messages that Send has accepted.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.ledger().accepted().messages())); }},
    {"hawser_messages_acknowledged_total", kCounter, nullptr, "Messages that the peer has handled.",
     [](const Stream& stream, Emit emit) {
       emit("", D(stream.ledger().acknowledged().messages()));
     }},
    {"hawser_messages_lost_total", kCounter, "reason", "Accepted messages that were lost.",
     [](const Stream& stream, Emit emit) {
       // Prometheus sees the first loss only if there was a value before it.
       for (int i = 0; i < kLossReasonCount; ++i) {
         const char* const reason = LossReasonName(static_cast<LossReason>(i));
         uint64_t messages = 0;
         for (const ReasonTally& lost : stream.ledger().lost()) {
           if (lost.reason() == reason) messages = lost.tally().messages();
         }
         emit(reason, D(messages));
       }
     }},
    {"hawser_messages_refused_total", kCounter, "reason", "Messages that Send has refused.",
     [](const Stream& stream, Emit emit) {
       for (int i = 0; i < kSendRefusalCount; ++i) {
         const char* const reason = SendResultName(SendRefusal(i));
         uint64_t messages = 0;
         for (const ReasonCount& refused : stream.refused()) {
           if (refused.reason() == reason) messages = refused.count();
         }
         emit(reason, D(messages));
       }
     }},
    {"hawser_messages_received_total", kCounter, nullptr, "Messages of the peer.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.received().messages())); }},
    {"hawser_messages_waiting", kGauge, "lane", "Messages that are queued or in flight.",
     [](const Stream& stream, Emit emit) {
       for (const Lane& lane : stream.lanes()) {
         emit(lane.name(), D(lane.queued().messages() + lane.in_flight().messages()));
       }
     }},
    {"hawser_bytes_waiting", kGauge, "lane", "Payload bytes that are queued or in flight.",
     [](const Stream& stream, Emit emit) {
       for (const Lane& lane : stream.lanes()) {
         emit(lane.name(), D(lane.queued().bytes() + lane.in_flight().bytes()));
       }
     }},
    {"hawser_wire_bytes_total", kCounter, "direction", "The size of all frames with messages.",
     [](const Stream& stream, Emit emit) {
       emit("sent", D(stream.sent().frame_bytes()));
       emit("received", D(stream.received().frame_bytes()));
     }},
    {"hawser_frames_total", kCounter, "direction", "Frames with messages.",
     [](const Stream& stream, Emit emit) {
       emit("sent", D(stream.sent().frames()));
       emit("received", D(stream.received().frames()));
     }},
    {"hawser_codec_saved_bytes", kGauge, "direction",
     "Bytes that the codec has saved compared with raftpb, estimated from one message in 64.",
     [](const Stream& stream, Emit emit) {
       emit("sent", D(stream.sent().bytes_saved()));
       emit("received", D(stream.received().bytes_saved()));
     }},
    {"hawser_codec_appends_total", kCounter, "direction",
     "Appends that the codec has encoded or decoded.",
     [](const Stream& stream, Emit emit) {
       emit("sent", D(AppendsOf(stream.sent()).messages()));
       emit("received", D(AppendsOf(stream.received()).messages()));
     }},
    {"hawser_codec_predicted_appends_total", kCounter, "direction",
     "Appends that needed neither a term nor an index, because the receiver could predict them.",
     [](const Stream& stream, Emit emit) {
       emit("sent", D(AppendsOf(stream.sent()).predicted()));
       emit("received", D(AppendsOf(stream.received()).predicted()));
     }},
    {"hawser_compression_bytes_total", kCounter, "stage",
     "Payloads that were sent while the option compression was in effect, and what was sent for "
     "them.",
     [](const Stream& stream, Emit emit) {
       emit("payload", D(stream.compression().payload_bytes()));
       emit("sent", D(stream.compression().sent_bytes()));
     }},
    {"hawser_compression_messages_total", kCounter, "sent",
     "Messages with such a payload, by the form in which it was sent.",
     [](const Stream& stream, Emit emit) {
       const Compression& counts = stream.compression();
       emit("compressed", D(counts.messages() - counts.messages_plain()));
       emit("plain", D(counts.messages_plain()));
     }},
    {"hawser_compression_history_bytes", kGauge, nullptr,
     "Memory of the histories of compression=stream; 0 if no appends are compressed this way.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.compression().history_bytes())); }},
    {"hawser_leased_bytes", kGauge, nullptr, "Receive memory that the application holds.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.leased_bytes())); }},
    {"hawser_calls_waiting", kGauge, nullptr, "Calls to the peer without a response.",
     [](const Stream& stream, Emit emit) { emit("", D(stream.calls().waiting())); }},
    {"hawser_calls_total", kCounter, "status", "Calls to the peer that have ended.",
     [](const Stream& stream, Emit emit) {
       for (const ReasonCount& done : stream.calls().done()) emit(done.reason(), D(done.count()));
     }},
    {"hawser_snapshots_total", kCounter, "result",
     "Snapshots that were sent to the peer, and that it has handled or that have failed.",
     [](const Stream& stream, Emit emit) {
       emit("handled", D(stream.snapshots().handled()));
       emit("failed", D(stream.snapshots().failed()));
     }},
    {"hawser_peer_certificate_expiry_timestamp_seconds", kGauge, nullptr,
     "When the certificate of the peer or its CA expires. Missing without TLS.",
     [](const Stream& stream, Emit emit) {
       for (const Link& link : stream.links()) {
         if (link.certificate_expires_s() != 0) return emit("", D(link.certificate_expires_s()));
       }
     }},
};

struct DurationFigure {
  const char* name;
  const char* help;
  const Durations& (Link::*durations)() const;
};

constexpr DurationFigure kDurationFigures[] = {
    {"hawser_append_duration_seconds",
     "Time from Send until the acknowledgement, of one append per round trip.",
     &Link::append_times},
    {"hawser_round_trip_seconds", "Round-trip time of pings.", &Link::rtt},
};

// Adds the values of one figure for one subject.
template <typename Subject>
void Collect(const FigureOf<Subject>& figure, const Subject& subject,
             const std::vector<ClientMetric::Label>& labels, MetricFamily* family) {
  figure.collect(subject, [&](const std::string& label, double value) {
    ClientMetric metric;
    metric.label = labels;
    if (figure.label != nullptr) metric.label.push_back({figure.label, label});
    (figure.type == kCounter ? metric.counter.value : metric.gauge.value) = value;
    family->metric.push_back(std::move(metric));
  });
}

std::vector<ClientMetric::Label> PeerLabel(const Stream& stream) {
  return {{"peer", absl::StrCat(stream.node())}};
}

MetricFamily Family(const char* name, const char* help, MetricType type) {
  MetricFamily family;
  family.name = name;
  family.help = help;
  family.type = type;
  return family;
}

MetricFamily InfoOf(const Node& node) {
  MetricFamily family = Family("hawser_info", "Always 1. The labels describe the node.", kGauge);
  ClientMetric metric;
  metric.label = {{"node", absl::StrCat(node.node())},
                  {"cluster", node.cluster_id()},
                  {"listen_address", node.listen_address()}};
  metric.gauge.value = 1;
  family.metric.push_back(std::move(metric));
  return family;
}

MetricFamily BuildInfoOf(const Node& node) {
  MetricFamily family =
      Family("hawser_build_info", "Always 1. The label is the node's version of Hawser.", kGauge);
  ClientMetric& metric = family.metric.emplace_back();
  metric.label = {{"version", node.version()}};
  metric.gauge.value = 1;
  return family;
}

MetricFamily MemberInfoOf(const Node& node) {
  MetricFamily family = Family("hawser_member_info",
                               "Always 1, for each member that the program has set. A member "
                               "without a name has its node id as the name.",
                               kGauge);
  for (const ListedMember& member : node.members()) {
    ClientMetric& metric = family.metric.emplace_back();
    metric.label = {{"node", absl::StrCat(member.node())},
                    {"name", NameOrId(member.name(), member.node())},
                    {"votes", member.votes() ? "true" : "false"}};
    metric.gauge.value = 1;
  }
  return family;
}

MetricFamily GroupInfoOf(const Cluster& cluster) {
  MetricFamily family = Family("hawser_listed_group_info",
                               "Always 1, for the first group with each condition. The node is 0 "
                               "if it is the whole group's.",
                               kGauge);
  GroupCondition previous = GROUP_FINE;
  for (const GroupList& list : cluster.groups().lists()) {
    if (std::exchange(previous, list.condition()) == list.condition()) continue;
    ClientMetric& metric = family.metric.emplace_back();
    metric.label = {{"condition", LabelOf(list.condition())},
                    {"group", absl::StrCat(list.groups(0).group())},
                    {"node", absl::StrCat(list.node())}};
    metric.gauge.value = 1;
  }
  return family;
}

}  // namespace

std::vector<MetricFamily> MetricsOf(const StreamList& list) {
  std::vector<MetricFamily> families = {InfoOf(list.node()), BuildInfoOf(list.node()),
                                        MemberInfoOf(list.node()), GroupInfoOf(list.cluster())};
  for (const FigureOf<Node>& figure : kNodeFigures) {
    families.push_back(Family(figure.name, figure.help, figure.type));
    Collect(figure, list.node(), {}, &families.back());
  }
  for (const FigureOf<StreamList>& figure : kRoleFigures) {
    families.push_back(Family(figure.name, figure.help, figure.type));
    Collect(figure, list, {}, &families.back());
  }
  for (const FigureOf<Cluster>& figure : kClusterFigures) {
    families.push_back(Family(figure.name, figure.help, figure.type));
    if (list.has_cluster()) Collect(figure, list.cluster(), {}, &families.back());
  }
  for (const FigureOf<Stream>& figure : kStreamFigures) {
    families.push_back(Family(figure.name, figure.help, figure.type));
    for (const Stream& stream : list.streams()) {
      Collect(figure, stream, PeerLabel(stream), &families.back());
    }
  }
  for (const DurationFigure& figure : kDurationFigures) {
    families.push_back(Family(figure.name, figure.help, MetricType::Histogram));
    for (const Stream& stream : list.streams()) {
      for (const Link& link : stream.links()) {
        ClientMetric metric;
        metric.label = PeerLabel(stream);
        metric.label.push_back({"link", link.kind() == LINK_RDMA ? "rdma" : "grpc"});
        metric.histogram = HistogramOf((link.*figure.durations)());
        if (metric.histogram.sample_count > 0) families.back().metric.push_back(std::move(metric));
      }
    }
  }
  families.push_back(Family("hawser_response_duration_seconds",
                            "Time from Send until the Raft of the peer has responded to an append.",
                            MetricType::Histogram));
  for (const Stream& stream : list.streams()) {
    if (stream.response_times().count() == 0) continue;
    ClientMetric metric;
    metric.label = PeerLabel(stream);
    metric.histogram = HistogramOf(stream.response_times());
    families.back().metric.push_back(std::move(metric));
  }
  return families;
}

std::string MetricsText(const StreamList& list) {
  std::ostringstream text;
  prometheus::TextSerializer().Serialize(text, MetricsOf(list));
  return text.str();
}

}  // namespace hawser::admin
