#include "admin/server/stream_proto.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "transport/wire/clean_text.h"

namespace hawser::admin {
namespace {

void FillTally(const hawser::Tally& from, Tally* to) {
  to->set_messages(from.messages);
  to->set_bytes(from.bytes);
}

// Copies the counts that are not 0. `name_of` returns the name of a count from its index.
template <typename Counts, typename NameOf>
void FillCounts(const Counts& from, NameOf name_of,
                google::protobuf::RepeatedPtrField<ReasonCount>* to) {
  for (int i = 0; i < static_cast<int>(from.size()); ++i) {
    if (from[i] == 0) continue;
    ReasonCount* const count = to->Add();
    count->set_reason(name_of(i));
    count->set_count(from[i]);
  }
}

}  // namespace

LinkKind ProtoKind(hawser::LinkKind kind) {
  switch (kind) {
    case hawser::LinkKind::kGrpc:
      return LINK_GRPC;
    case hawser::LinkKind::kRdma:
      return LINK_RDMA;
    case hawser::LinkKind::kNone:
      return LINK_NONE;
  }
  return LINK_NONE;
}

namespace {

void FillDurations(const TimeHistogram& from, Durations* to) {
  to->set_count(from.count());
  to->set_min_us(from.min_us());
  to->set_p50_us(from.QuantileUs(0.5));
  to->set_p99_us(from.QuantileUs(0.99));
  to->set_max_us(from.max_us());
  to->set_sum_us(from.sum_us());
  for (int i = 0; i < TimeHistogram::kBuckets; ++i) {
    if (from.CountIn(i) == 0) continue;
    DurationBucket* const bucket = to->add_buckets();
    bucket->set_upper_us(TimeHistogram::UpperUs(i));
    bucket->set_count(from.CountIn(i));
  }
}

void FillLink(const LinkStatus& from, Link* to) {
  to->set_kind(ProtoKind(from.kind));
  to->set_up(from.up);
  to->set_remote_address(from.remote_address);
  to->set_frames_unacknowledged(from.frames_unacknowledged);
  to->set_credit_units_left(from.credit_units_left);
  to->set_certificate_expires_s(from.certificate_expires_s);
  to->set_segments_sent(from.segments_sent);
  to->set_segments_retransmitted(from.segments_retransmitted);
  FillDurations(from.rtt, to->mutable_rtt());
  to->mutable_rtt()->set_last_us(from.rtt_us);
  FillDurations(from.append_times, to->mutable_append_times());
  if (from.measured.state == hawser::LinkMeasurement::State::kNone) return;
  constexpr const char* kStates[] = {"", "running", "done", "failed"};
  LinkMeasurement* const measured = to->mutable_measured();
  measured->set_state(kStates[static_cast<int>(from.measured.state)]);
  measured->set_rtt_ns(from.measured.rtt_ns);
  measured->set_bytes_per_s(from.measured.bytes_per_s);
  measured->set_mtu(from.measured.mtu);
  measured->set_retransmissions(from.measured.retransmissions);
}

void FillLedger(const hawser::Ledger& from, Ledger* to) {
  FillTally(from.accepted, to->mutable_accepted());
  FillTally(from.queued, to->mutable_queued());
  FillTally(from.in_flight, to->mutable_in_flight());
  FillTally(from.acknowledged, to->mutable_acknowledged());
  FillTally(from.superseded, to->mutable_superseded());
  FillTally(from.lost_total(), to->mutable_lost_total());
  for (int i = 0; i < kLossReasonCount; ++i) {
    if (from.lost[i].messages == 0) continue;
    ReasonTally* const lost = to->add_lost();
    lost->set_reason(LossReasonName(static_cast<LossReason>(i)));
    FillTally(from.lost[i], lost->mutable_tally());
  }
}

void FillKinds(const std::array<CodecTally, kWireTypeCount>& tallies, Traffic* traffic) {
  uint64_t messages = 0;
  uint64_t encoded_bytes = 0;
  uint64_t raftpb_bytes = 0;
  for (int i = 0; i < kWireTypeCount; ++i) {
    const CodecTally& tally = tallies[i];
    const uint64_t count = tally.predicted + tally.missed;
    if (count == 0) continue;
    MessageKind* const kind = traffic->add_kinds();
    kind->set_type(MessageTypeName(static_cast<MessageType>(i)));
    kind->set_messages(count);
    kind->set_predicted(tally.predicted);
    kind->set_encoded_bytes(tally.bytes);
    kind->set_raftpb_bytes(tally.raftpb_bytes);
    if (i != static_cast<int>(kBundleType)) messages += count;  // Its records count already.
    encoded_bytes += tally.bytes;
    raftpb_bytes += tally.raftpb_bytes;
  }
  traffic->set_messages(messages);
  traffic->set_encoded_bytes(encoded_bytes);
  traffic->set_raftpb_bytes(raftpb_bytes);
  traffic->set_bytes_saved(static_cast<int64_t>(raftpb_bytes - encoded_bytes));
}

void FillTraffic(const PeerStatus& peer, Stream* stream) {
  Traffic* const sent = stream->mutable_sent();
  sent->set_frames(peer.frames_sent);
  sent->set_frame_bytes(peer.frame_bytes_sent);
  sent->set_ack_frames(peer.ack_frames_sent);
  FillKinds(peer.codec_sent, sent);
  Traffic* const received = stream->mutable_received();
  received->set_frames(peer.frames_received);
  received->set_frame_bytes(peer.frame_bytes_received);
  FillKinds(peer.codec_received, received);
}

void FillQueues(const PeerStatus& peer, Stream* stream) {
  for (int i = 0; i < kLaneCount; ++i) {
    Lane* const lane = stream->add_lanes();
    lane->set_name(LaneName(static_cast<hawser::Lane>(i)));
    FillTally(peer.queued[i], lane->mutable_queued());
    FillTally(peer.in_flight[i], lane->mutable_in_flight());
    lane->set_unacknowledged_frame_bytes(peer.unacknowledged_frame_bytes[i]);
  }
  FillTally(peer.handed_over, stream->mutable_handed_over());
  stream->set_frames_unacknowledged(peer.frames_unacknowledged);
  stream->set_credit_units_left(peer.credit_units_left);
  stream->set_window_bytes(peer.window_bytes);
  stream->set_window_mode(peer.window_mode);
  for (int i = 0; i < kWaitReasonCount; ++i) {
    Wait* const wait = stream->add_waits();
    wait->set_reason(WaitReasonName(static_cast<WaitReason>(i)));
    wait->set_total_us(peer.waited_us[i]);
  }
  stream->set_frames_held(peer.frames_held);
  stream->set_leased_bytes(peer.leased_bytes);
  FillCounts(
      peer.refused, [](int i) { return SendResultName(SendRefusal(i)); },
      stream->mutable_refused());
}

void FillCalls(const PeerStatus& peer, Calls* calls) {
  calls->set_waiting(peer.calls_waiting);
  calls->set_served(peer.calls_served);
  FillCounts(
      peer.calls_done, [](int i) { return CallStatusName(static_cast<CallStatus>(i)); },
      calls->mutable_done());
  calls->set_received(peer.calls_received);
  calls->set_answers_late(peer.answers_late);
}

void FillSnapshots(const SnapshotCounts& from, Snapshots* to) {
  to->set_handled(from.handled);
  to->set_failed(from.failed);
}

void FillFallback(const FallbackStatus& from, Fallback* to) {
  to->set_age_ms(from.age_ms);
  to->set_pause_us(from.pause_us);
  to->set_messages_lost(from.messages_lost);
  to->set_cause(from.cause);
}

void FillEndpoint(const EndpointStatus& from, Endpoint* to) {
  to->set_name(CleanText(from.name));
  to->set_calls(from.calls);
  to->set_refused(from.refused);
  to->set_expired(from.expired);
  to->set_slow(from.slow);
  to->set_slowest_us(from.slowest_us);
}

void FillTransfer(const TransferStatus& from, Transfer* to) {
  to->set_node(from.node);
  to->set_name(from.name);
  to->set_call(from.call);
  to->set_age_ms(from.since_ms);
  to->set_bytes_sent(from.bytes_sent);
  to->set_bytes_received(from.bytes_received);
  to->set_bytes_total(from.bytes_total);
  to->set_group(from.group);
}

void FillMembers(const TransportStatus& status, Node* node) {
  for (const GroupMember& from : status.members) {
    ListedMember* const member = node->add_members();
    member->set_node(from.node);
    member->set_name(from.name);
    member->set_votes(from.votes);
  }
  for (const hawser::VoterSet& from : status.voter_sets) {
    VoterSet* const set = node->add_voter_sets();
    set->mutable_voters()->Add(from.voters.begin(), from.voters.end());
  }
  node->set_replicas(status.replicas);
}

}  // namespace

void FillNode(const TransportStatus& status, Node* node) {
  node->set_node(status.node);
  node->set_version(HAWSER_VERSION);  // The BUILD file defines it.
  node->set_cluster_id(status.cluster_id);
  node->set_incarnation(status.incarnation);
  node->set_listen_address(status.listen_address);
  node->set_certificate_expires_s(status.certificate_expires_s);
  node->set_accepts_plain_text(status.accepts_plain_text);
  node->set_compression_cpu_us(status.compression_cpu_us);
  node->mutable_polling()->set_spin_us(status.spin_us);
  node->mutable_polling()->set_rdma_spin_us_max(status.rdma_spin_us_max);
  FillMembers(status, node);
  FillCounts(
      status.refused, [](int i) { return CloseReasonName(static_cast<CloseReason>(i)); },
      node->mutable_refused());
  for (const EndpointStatus& endpoint : status.endpoints) {
    FillEndpoint(endpoint, node->add_endpoints());
  }
  for (const TransferStatus& transfer : status.transfers) {
    FillTransfer(transfer, node->add_transfers());
  }
  node->set_transfers_unlisted(status.transfers_unlisted);
  for (int i = 0; i < kEvidenceCount; ++i) {
    if (status.elections.count[i] == 0) continue;
    ElectionCount* const elections = node->add_elections();
    elections->set_evidence(EvidenceName(static_cast<Evidence>(i)));
    elections->set_count(status.elections.count[i]);
    elections->set_pause_us(status.elections.pause_us[i]);
  }
  for (const GroupStatus& from : status.busiest_groups) {
    Group* const group = node->add_groups();
    group->set_group(from.group);
    group->set_messages(from.messages);
    group->set_bytes(from.bytes);
  }
}

void FillStream(const PeerStatus& peer, Stream* stream) {
  stream->set_node(peer.node);
  stream->set_provisional(peer.provisional);
  for (const std::string& address : peer.addresses) stream->add_addresses(address);
  stream->set_state(PeerStateName(peer.state));
  stream->set_state_age_ms(peer.since_ms);
  stream->set_state_reason(CloseReasonName(peer.reason));
  stream->set_state_text(peer.reason_text);
  stream->set_link(ProtoKind(peer.link));
  stream->set_link_state(SelectorStateName(peer.selector_state));
  stream->set_link_reason(LinkReasonText(peer.link_reason));
  stream->set_link_age_ms(peer.link_since_ms);
  stream->set_rdma_emulated(peer.rdma_emulated);
  if (peer.last_fallback.number != 0) {
    FillFallback(peer.last_fallback, stream->mutable_last_fallback());
  }
  stream->set_pinned(ProtoKind(peer.pinned));
  stream->set_rdma_text(peer.rdma_text);
  stream->set_rdma_text_is_reported(peer.rdma_text_is_reported);
  for (const RdmaPathStatus& path : peer.rdma_paths) {
    RdmaPath* const out = stream->add_rdma_paths();
    out->set_local_address(path.local_address);
    out->set_remote_address(path.remote_address);
    out->set_in_use(path.in_use);
    out->set_failure(path.failure);
    out->set_failed_age_ms(path.failed_ms);
  }
  for (const LinkStatus& link : peer.links) FillLink(link, stream->add_links());
  stream->set_incarnation(peer.incarnation);
  stream->set_send_epoch(peer.send_epoch);
  stream->set_receive_epoch(peer.receive_epoch);
  stream->set_checksums(peer.checksums);
  FillQueues(peer, stream);
  FillLedger(peer.ledger, stream->mutable_ledger());
  FillTraffic(peer, stream);
  stream->set_connects(peer.connects);
  stream->set_disconnects(peer.disconnects);
  stream->set_switches(peer.switches);
  stream->set_upgrades(peer.upgrades);
  stream->set_fallbacks(peer.fallbacks);
  stream->set_drain(DrainStateName(peer.drain));
  // The peer announces a drain, and closes the connection at the end.
  stream->set_draining_there(peer.draining_there || (peer.state != PeerState::kUp &&
                                                     peer.down_reason == CloseReason::kDrained));
  FillSnapshots(peer.snapshots, stream->mutable_snapshots());
  FillCalls(peer, stream->mutable_calls());
  stream->set_messages_copied_out(peer.messages_copied_out);
  stream->set_stalled(peer.stalled);
  stream->set_lacks_fast_election(peer.lacks_fast_election);
  stream->set_fallen_back(peer.fallen_back);
  stream->set_awaits_rdma(peer.awaits_rdma);
  stream->set_lacks_grpc(peer.lacks_grpc);
  stream->set_too_large_bytes(peer.too_large.bytes);
  stream->set_too_large_bytes_max(peer.too_large.bytes_max);
  stream->set_too_large_text(peer.too_large.text);
  stream->set_entries_acknowledged(peer.entries_acknowledged);
  stream->set_down_ms(peer.down_ms);
  stream->set_silent_ms(peer.silent_ms);
  stream->set_down_reason(CloseReasonName(peer.down_reason));
  stream->set_down_text(peer.down_text);
  FillDurations(peer.response_times, stream->mutable_response_times());
  Compression* const compression = stream->mutable_compression();
  compression->set_payload_bytes(peer.compression.payload_bytes);
  compression->set_sent_bytes(peer.compression.sent_bytes);
  compression->set_messages(peer.compression.messages);
  compression->set_messages_plain(peer.compression.messages_plain);
  compression->set_history_bytes(peer.compression.history_bytes);
}

void ApplyMembers(StreamList* list) {
  std::map<uint64_t, std::string> names;
  bool has_voters = false;
  for (const ListedMember& member : list->node().members()) {
    names[member.node()] = member.name();
    has_voters = has_voters || member.votes();
  }
  for (Stream& stream : *list->mutable_streams()) {
    const auto found = names.find(stream.node());
    if (found != names.end()) stream.set_name(found->second);
    stream.set_not_member(found == names.end() && has_voters);
  }
  list->mutable_node()->set_name(names[list->node().node()]);
}

std::string StateKey(const PeerStatus& peer) {
  std::string key = absl::StrCat(
      peer.node, peer.provisional ? " provisional " : " ", absl::StrJoin(peer.addresses, ","), " ",
      PeerStateName(peer.state), " ", CloseReasonName(peer.reason), " ", peer.reason_text, " ",
      LinkKindName(peer.link), " ", SelectorStateName(peer.selector_state), " ");
  absl::StrAppend(&key, static_cast<int>(peer.link_reason), " ", LinkKindName(peer.pinned), " ",
                  peer.rdma_text, " ", peer.incarnation, " ", peer.send_epoch, " ",
                  peer.receive_epoch, " ");
  for (const LinkStatus& link : peer.links) {
    absl::StrAppend(&key, link.up, link.remote_address, " ");
  }
  absl::StrAppend(&key, peer.ledger.lost_total().messages, " ", peer.connects, " ",
                  peer.disconnects, " ", peer.switches, " ", peer.fallbacks, " ",
                  DrainStateName(peer.drain), " ", peer.draining_there, " ", peer.stalled, " ",
                  peer.fallen_back, " ", peer.lacks_grpc, " ", peer.too_large.bytes != 0);
  return key;
}

absl::optional<hawser::LinkKind> PinnableLink(LinkKind link) {
  switch (link) {
    case LINK_GRPC:
      return hawser::LinkKind::kGrpc;
    case LINK_RDMA:
      return hawser::LinkKind::kRdma;
    default:
      return absl::nullopt;
  }
}

}  // namespace hawser::admin
