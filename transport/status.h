#ifndef HAWSER_TRANSPORT_STATUS_H_
#define HAWSER_TRANSPORT_STATUS_H_

// The state of a transport, as Transport::Describe returns it. All types are plain values.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "codec/message_view.h"
#include "transport/call.h"
#include "transport/close_reason.h"
#include "transport/election.h"
#include "transport/lane.h"
#include "transport/ledger.h"
#include "transport/link_reason.h"
#include "transport/send_result.h"
#include "transport/time_histogram.h"
#include "transport/types.h"

namespace hawser {

// The state of the stream to a peer.
enum class PeerState : uint8_t {
  kIdle,        // There is no link, and none is being opened.
  kConnecting,  // A link is being opened.
  kSettling,    // There is a link, but at least one direction cannot carry messages yet.
                // This normally lasts one round trip.
  kUp,          // Messages can be sent in both directions.
};

const char* PeerStateName(PeerState state);

// The progress of Transport::DrainPeer.
enum class DrainState : uint8_t {
  kNone,      // DrainPeer was not called, or UpdatePeer has ended the drain.
  kDraining,  // The accepted messages are being sent and acknowledged.
  kDrained,   // All links are closed. There will be no new ones until UpdatePeer.
};

// Returns "draining" or "drained", and "" for kNone.
const char* DrainStateName(DrainState state);

// Why messages to a connected peer wait. docs/operating/runbook.md says what to change for each.
enum class WaitReason : uint8_t {
  kNetwork,   // The socket is full.
  kWindow,    // This node holds them back, to keep a queue on the path or at the peer short.
  kCredit,    // The peer has no memory for more.
  kSendRing,  // All send slots of the RDMA link are in use.
  kMemory,    // They are refused because of Options::memory_bytes_max, while others are queued.
};

inline constexpr int kWaitReasonCount = 5;
const char* WaitReasonName(WaitReason reason);

// How the messages of one type were encoded, in one direction.
struct CodecTally {
  uint64_t predicted = 0;  // Messages in a short form.
  uint64_t missed = 0;     // Messages in a longer form.
  uint64_t bytes = 0;      // The encoded size of all messages.
  // The size that the messages would have as raftpb, estimated from one message in 64.
  uint64_t raftpb_bytes = 0;
};

// The result of Transport::MeasureLinks for one kind of link.
struct LinkMeasurement {
  enum class State : uint8_t {
    kNone,     // The link was not measured.
    kRunning,  // The measurement has started.
    kDone,
    kFailed,  // The link has ended during the measurement.
  };

  State state = State::kNone;
  int64_t rtt_ns = 0;            // The shortest round trip; 0 if unknown.
  int64_t bytes_per_s = 0;       // The highest rate of a short burst; 0 if unknown.
  uint32_t mtu = 0;              // The size of the largest packet on the path; 0 if unknown.
  uint64_t retransmissions = 0;  // TCP segments that were sent again since the link was opened.
};

// The state of one kind of link to a peer. Both kinds can be up at the same time.
struct LinkStatus {
  LinkKind kind = LinkKind::kNone;
  bool up = false;
  std::string remote_address;  // Empty if the link is not up.
  int64_t rtt_us = 0;          // Round trip of the last PING; 0 if unknown.
  TimeHistogram rtt;           // Round trips of all PINGs on links of this kind.
  // The time from Send until the acknowledgement, of one append per round trip.
  TimeHistogram append_times;
  uint64_t frames_unacknowledged = 0;
  uint32_t credit_units_left = 0;  // Credit for further frames.
  // When the peer's certificate or its CA expires, in seconds since 1970; 0 without TLS.
  int64_t certificate_expires_s = 0;
  LinkMeasurement measured;
  // How long sent bytes were on their way through the network since the link was opened. Does not
  // include the time in which the peer had no room for more. 0 for RDMA.
  int64_t busy_us = 0;
  // The TCP segments with data that were sent since the link was opened, and those of them that
  // have repeated a lost one. 0 for RDMA.
  uint64_t segments_sent = 0;
  uint64_t segments_retransmitted = 0;
  // TCP's average round trip to the machine of the peer, which responds even while the process is
  // paused. 0 for RDMA, and if it is unknown.
  int64_t tcp_rtt_us = 0;
};

inline constexpr int kLinkStatusCount = 2;

// Two addresses between which an RDMA link can be made.
struct RdmaPathStatus {
  std::string local_address;   // The IP address of this node.
  std::string remote_address;  // The address of the peer, with its port.
  bool in_use = false;         // The RDMA link uses this path.
  std::string failure;         // Why the path has failed; empty if it has not.
  int64_t failed_ms = 0;       // How long ago it has failed.
};

// The snapshots that this node has sent to a peer with SendSnapshot.
struct SnapshotCounts {
  uint64_t handled = 0;  // The peer has the whole content.
  uint64_t failed = 0;
};

// What the messages between this node and a peer say about the log of a Raft group. Everything is 0
// until there was such a message, and again after the peer's process was replaced.
struct LogStatus {
  GroupId group = 0;
  // The last entry that this node has sent to the peer, and its term.
  uint64_t sent_term = 0;
  uint64_t sent_index = 0;
  // The last entry that the peer has sent to this node, and the highest term of its messages.
  uint64_t received_term = 0;
  uint64_t received_index = 0;
  // The last entry that the peer has, according to its last response (MsgAppResp).
  uint64_t confirmed_index = 0;
  // True if the group has no list of members, and the peer lacks entries, but Raft no longer sends
  // it messages of this group: its replica was moved or deleted.
  bool left = false;
  // True if the group has a list of members that lacks the peer or this node.
  bool not_member = false;
  uint64_t led_term = 0;        // The last term in which the peer has sent an append to this node.
  uint64_t confirmed_term = 0;  // The term of the response that has `confirmed_index`.
};

// How far a follower is behind in one Raft group.
struct GroupDistance {
  GroupId group = 0;
  uint64_t entries = 0;
  int64_t age_ms = 0;  // How long the follower has lacked one of these entries.

  // Returns true if this distance has more entries. One that has lasted for 2 s is greater than any
  // that has not, because a busy group always has many entries on their way.
  bool IsFurtherThan(const GroupDistance& other) const {
    const bool lasts = age_ms >= 2000;
    return lasts != (other.age_ms >= 2000) ? lasts : entries > other.entries;
  }
};

// How far a peer is behind in the groups that this node leads, except for those in
// TransportStatus::busiest_groups. Describe starts to compare them, which takes seconds with
// 100,000 groups, and returns the last result.
struct OtherLogs {
  uint64_t groups = 0;   // The groups in which the distance is known.
  uint64_t entries = 0;  // The sum of the distances.
  int64_t age_ms = 0;    // The longest GroupDistance::age_ms.
  GroupDistance furthest;
  bool incomplete = false;  // True if groups may be missing, because of codec_groups_max.
};

// The payloads that were sent while Options::compression was in effect. With Compression::kStream,
// the sizes include the few other bytes of the messages.
struct CompressionCounts {
  uint64_t payload_bytes = 0;
  uint64_t sent_bytes = 0;      // What was sent for these payloads.
  uint64_t messages = 0;        // Messages with a payload.
  uint64_t messages_plain = 0;  // Those of them that were sent as they are.
  // The memory of the histories of Compression::kStream in both directions; 0 if there is none.
  uint64_t history_bytes = 0;
};

// A failure of RDMA after which messages have continued on gRPC.
struct FallbackStatus {
  uint64_t number = 0;  // PeerStatus::fallbacks at that time; 0 if there was no such failure.
  LinkKind link = LinkKind::kNone;  // The link on which messages have continued.
  int64_t age_ms = 0;               // How long ago they have continued.
  // How long messages have paused, including the time to notice the failure. Unless an append was
  // waiting, keepalives determine the beginning, to about 100 ms.
  int64_t pause_us = 0;
  uint64_t messages_lost = 0;  // Messages of this node.
  std::string cause;
};

// A message that was refused as SendResult::kTooLarge.
struct TooLargeMessage {
  uint64_t bytes = 0;      // Its size as Options::message_bytes_max counts it; 0 if there is none.
  uint64_t bytes_max = 0;  // The lower limit of the two nodes.
  std::string text;        // Names the message, the limit and the remedy.
};

struct PeerStatus {
  NodeId node = 0;
  // True if the node is connected but not a peer. Such a node stays connected while it sends
  // messages.
  bool provisional = false;
  std::vector<std::string> addresses;

  PeerState state = PeerState::kIdle;
  // Why the last link has ended. kNone if the stream is up.
  CloseReason reason = CloseReason::kNone;
  std::string reason_text;
  int64_t since_ms = 0;  // How long the state has lasted.
  int64_t down_ms = 0;   // How long there has been no link for messages; 0 if there is one.
  // Why the last link for messages has ended. Later failures to connect do not change this.
  CloseReason down_reason = CloseReason::kNone;
  std::string down_text;
  DrainState drain = DrainState::kNone;
  bool draining_there = false;  // The peer drains its stream to this node.

  LinkKind link = LinkKind::kNone;
  LinkKind pinned = LinkKind::kNone;  // The kind set by PinLink.
  // The gRPC link and the RDMA link, in this order.
  std::array<LinkStatus, kLinkStatusCount> links;
  // The state of the choice between the links, its reason (see LinkReasonText) and its age.
  SelectorState selector_state = SelectorState::kConnecting;
  LinkReason link_reason = LinkReason::kNoLink;
  std::string rdma_text;  // Why there is no RDMA link, or why it is smaller; empty if unknown.
  // The paths for RDMA links, in the order in which they are tried. Only the node with the lower id
  // makes RDMA links and knows which paths have failed.
  std::vector<RdmaPathStatus> rdma_paths;
  int64_t selector_since_ms = 0;
  bool checksums = false;    // Frames on the current link have checksums.
  uint64_t incarnation = 0;  // Identifies the peer's process; 0 if unknown.
  uint32_t send_epoch = 0;
  uint32_t receive_epoch = 0;

  Ledger ledger;
  // Messages that other threads have sent and the event loop has not seen yet.
  Tally handed_over;
  std::array<Tally, kLaneCount> queued;     // By lane.
  std::array<Tally, kLaneCount> in_flight;  // By lane.
  uint64_t frames_unacknowledged = 0;
  uint32_t credit_units_left = 0;  // Credit for further frames on `link`.
  uint64_t leased_bytes = 0;       // Received data that the application keeps with leases.
  uint64_t frames_held = 0;        // Received frames that wait for the end of a switch.
  std::array<uint64_t, kLaneCount> unacknowledged_frame_bytes{};  // By lane, before compression.
  int64_t rtt_us = 0;  // Round trip of the last PING on `link`; 0 if unknown.
  // True if frames of the peer arrive, but it has sent no new acknowledgement or PONG for 10 s.
  bool stalled = false;
  // How long an append that was sent has waited for its acknowledgement; 0 if there is none.
  int64_t append_waiting_ms = 0;
  uint64_t entries_waiting = 0;  // Entries of appends that are queued or in flight.
  // The logs of TransportStatus::busiest_groups.
  std::vector<LogStatus> logs;
  // The time from Send until the Raft of the peer has responded, of one append at a time.
  TimeHistogram response_times;
  // How long the append that is being measured has waited for its response; 0 if there is none.
  int64_t response_waiting_ms = 0;

  // Counters of messages, frames and links. They start when the peer is added.
  Tally received;
  uint64_t entries_acknowledged = 0;
  std::array<uint64_t, kSendRefusalCount> refused{};      // Refused messages, in the order of
                                                          // SendRefusal().
  std::array<CodecTally, kWireTypeCount> codec_sent;      // By MessageType.
  std::array<CodecTally, kWireTypeCount> codec_received;  // By MessageType.
  uint64_t frames_sent = 0;
  uint64_t frames_received = 0;
  uint64_t frame_bytes_sent = 0;
  uint64_t frame_bytes_received = 0;
  uint64_t ack_frames_sent = 0;
  uint64_t connects = 0;
  uint64_t disconnects = 0;
  uint64_t outages = 0;    // How often the last link for messages has ended.
  uint64_t switches = 0;   // Moves to another link without losses.
  uint64_t upgrades = 0;   // Switches from gRPC to RDMA.
  uint64_t fallbacks = 0;  // Failures of RDMA after which messages have continued on gRPC.
  // Received messages that were copied to separate memory, usually because leases use over half of
  // leased_bytes_max.
  uint64_t messages_copied_out = 0;

  // Calls to the peer, and calls of the peer, that have no response yet.
  uint64_t calls_waiting = 0;
  uint64_t calls_served = 0;
  // Counters of calls that have ended, of calls that were received, and of responses that were too
  // late. They start when the peer is added.
  std::array<uint64_t, kCallStatusCount> calls_done{};  // By CallStatus.
  uint64_t calls_received = 0;
  uint64_t answers_late = 0;

  SnapshotCounts snapshots;  // Starts when the transport is created.

  // How long nothing has arrived from the peer on any link; 0 without a link.
  int64_t silent_ms = 0;

  CompressionCounts compression;

  OtherLogs other_logs;
  // True if this node has Options::fast_election, and the peer does not. No group in which the peer
  // votes has fast elections.
  bool lacks_fast_election = false;

  // How long messages have waited since the peer was added, by WaitReason.
  std::array<int64_t, kWaitReasonCount> waited_us{};
  // How many bytes may be unacknowledged on `link`, and a word for operators that says how this
  // window is chosen. 0 and empty without a link.
  uint64_t window_bytes = 0;
  std::string window_mode;

  // How long messages have used `link`, or have had no link. Attempts to make a link do not restart
  // this time.
  int64_t link_since_ms = 0;
  FallbackStatus last_fallback;
  // True if the last response in the group of `response_waiting_ms` was a rejection.
  bool rejects_appends = false;
  bool rdma_emulated = false;  // True if this node's RDMA device is Hawser's emulated card.
  // True if the stream should be on RDMA, and uses gRPC. `rdma_text` has the cause. See "When gRPC
  // is a problem" in docs/failover.md.
  bool fallen_back = false;
  // True if the stream uses gRPC, and `fallen_back` will be set unless it reaches RDMA soon.
  bool awaits_rdma = false;
  // True if messages use RDMA, and there has been no working gRPC link to fall back to for 5 s.
  bool lacks_grpc = false;
  // The last such message of the past minute, unless the peer has raised its limit since.
  TooLargeMessage too_large;
  // True if `rdma_text` is a cause that the peer has reported. It then begins with the peer's name.
  bool rdma_text_is_reported = false;
};

// The state of one endpoint. The counters start when the transport is created.
struct EndpointStatus {
  std::string name;
  uint64_t calls = 0;      // Calls that were passed to the handler or the executor.
  uint64_t refused = 0;    // Calls of nodes that are not allowed to call.
  uint64_t expired = 0;    // Calls whose deadline passed before the executor ran them.
  uint64_t slow = 0;       // Calls that took over 1 ms on the event loop's thread.
  int64_t slowest_us = 0;  // The longest time of a slow call.
};

// A call or snapshot with content that is not complete.
struct TransferStatus {
  NodeId node = 0;   // The other node.
  CallId call = 0;   // 0 if the other node has started the transfer.
  std::string name;  // The endpoint, or "snapshot".
  int64_t since_ms = 0;
  uint64_t bytes_sent = 0;      // The part of this node's content that the other node has accepted.
  uint64_t bytes_received = 0;  // The part of the other node's content that has arrived.
  uint64_t bytes_total = 0;     // The size of this node's content; 0 if unknown.
  GroupId group = 0;            // The group of a snapshot.
};

// The messages of a Raft group that this node has sent to all peers since the group has been among
// TransportStatus::busiest_groups.
struct GroupStatus {
  GroupId group = 0;
  uint64_t messages = 0;
  uint64_t bytes = 0;
  // How often this node has left the group and joined it again meanwhile. Its log can then be new.
  uint32_t restarts = 0;
};

// Nodes of which a quorum needs a majority.
struct VoterSet {
  std::vector<NodeId> voters;  // In ascending order.
  uint64_t groups = 1;         // The number of groups that have these voters.
};

// What a Raft knows of a member from its stock transport. The C interface has the same numbers.
enum class StockContact : uint8_t {
  kUnused = 0,   // Hawser's stream shows the state of the member.
  kUnknown = 1,  // The member may use the stock transport, but exchanges nothing with this node.
  kReached = 2,  // The member responds over the stock transport.
  kLost = 3,     // The member does not respond there.
};

// The C interface has the same numbers. A candidate counts as a follower.
enum class RaftRole : uint8_t { kUnknown = 0, kFollower = 1, kLeader = 2 };

// What a Raft knows, and Hawser's streams do not show (Transport::SetRaftView).
struct RaftView {
  struct Member {
    GroupMember member;
    StockContact contact = StockContact::kUnused;
  };

  // All members, including this node and those without Hawser, or none if they are not known.
  std::vector<Member> members;
  RaftRole role = RaftRole::kUnknown;
  // Why the application refuses requests even with a quorum, or empty. 256 bytes are used.
  std::string alarm;
};

struct TransportStatus {
  NodeId node = 0;
  std::string cluster_id;
  uint64_t incarnation = 0;
  std::string listen_address;
  // When the certificate of this node or its CA expires, in seconds since 1970; 0 without TLS.
  int64_t certificate_expires_s = 0;
  // Connections that were refused or closed before they belonged to a peer, by CloseReason.
  std::array<uint64_t, kCloseReasonCount> refused{};
  std::vector<PeerStatus> peers;
  std::vector<EndpointStatus> endpoints;
  // Has only the first 64 of the transfers that wait to be sent to a node.
  std::vector<TransferStatus> transfers;
  uint64_t transfers_unlisted = 0;
  // Up to 32 groups, the busiest first. If there have been more, only groups that have had about
  // 1/256 of the messages or more, so none if many groups have the same load. Omits the groups that
  // this node has left (Transport::SetMembers).
  std::vector<GroupStatus> busiest_groups;
  // The processor time that compressing payloads has taken, for all peers together. Does not
  // include the work of the event loop for Compression::kStream.
  int64_t compression_cpu_us = 0;
  ElectionStatus elections;
  // The groups that this node leads and that are not among busiest_groups. See OtherLogs.
  uint64_t other_groups_led = 0;
  // The members of all groups together (Transport::SetMembers), in ascending order. A node votes if
  // it does so in any group.
  std::vector<GroupMember> members;
  uint64_t replicas = 0;  // The number of groups that have members.
  // The voters of the only group, and its outgoing voters. Empty unless `replicas` is 1.
  std::vector<VoterSet> voter_sets;
  // True if the node has TLS, and accepts plain text as well (Options::tls_optional).
  bool accepts_plain_text = false;
  RaftView raft_view;  // The last argument of Transport::SetRaftView.
  // The options that let the event loop poll. The second one is 0 without an RDMA device.
  uint32_t spin_us = 0;
  uint32_t rdma_spin_us_max = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STATUS_H_
