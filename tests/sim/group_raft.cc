#include "tests/sim/group_raft.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "transport/lane.h"

namespace hawser {
namespace {

// The raftpb field 99 with the value 1.
constexpr absl::string_view kUnknownField = "\x98\x06\x01";

// Returns `size` bytes that stay valid, and that zstd can compress. REQUIRES: size <= 128 KiB.
absl::string_view DrawBytes(SimRandom* random, size_t size) {
  static const std::string* const kBytes = [] {
    auto* const bytes = new std::string(256 << 10, 'a');
    for (size_t i = 0; i < bytes->size(); ++i) {
      (*bytes)[i] = static_cast<char>('a' + MixBits(i / 4) % 16);
    }
    return bytes;
  }();
  return absl::string_view(*kBytes).substr(random->Below(kBytes->size() - size), size);
}

}  // namespace

GroupRaft::GroupRaft(GroupWorld* world, int group, NodeId node)
    : world_(world), group_(group), node_(node), followers_(world->scenario.nodes + 1) {
  BeginTerm();
}

uint64_t GroupRaft::TermAt(uint64_t index) const {
  const uint64_t first_index = world_->scenario.first_index;
  return index == first_index ? 1 : log_[index - first_index - 1].term;
}

bool GroupRaft::HasLaggard() const {
  for (NodeId to = 1; leads() && to < followers_.size(); ++to) {
    if (to != node_ && followers_[to].match < last_index()) return true;
  }
  return false;
}

bool GroupRaft::HasStaleResponse() const {
  for (NodeId to = 1; to < followers_.size(); ++to) {
    if (responded_[to] < followers_[to].match) return true;
  }
  return false;
}

// --- Making messages ---

GroupLetter& GroupRaft::Write(MessageType type, NodeId to) {
  GroupLetter& letter = ready_.emplace_back();
  letter.view.type = type;
  letter.view.from = world_->scenario.ReplicaOf(group_, node_);
  letter.view.to = world_->scenario.ReplicaOf(group_, to);
  letter.view.term = term_;
  AddRareFields(&letter.view);
  return letter;
}

void GroupRaft::AddRareFields(MessageView* view) {
  SimRandom* const random = &world_->random;
  if (!random->Percent(world_->scenario.irregular_percent)) return;
  if (random->Percent(50)) view->context = DrawBytes(random, random->Below(9));
  if (random->Percent(30)) view->unknown_fields = kUnknownField;
  // No record can represent a vote, so the message travels alone between two bundles.
  if (random->Percent(30)) view->vote = 7;
}

EntryView GroupRaft::DrawEntry(bool is_plain) {
  SimRandom* const random = &world_->random;
  size_t size = random->Size(random->Percent(90) ? 6 : 11);
  if (!is_plain && random->Percent(world_->scenario.large_percent)) {
    size = random->Percent(40) ? random->Between(8180, 8200) : random->Between(4000, 60000);
  }
  EntryView entry = {term_, last_index() + 1, EntryType::kNormal, 0, DrawBytes(random, size), {}};
  if (is_plain || !random->Percent(world_->scenario.irregular_percent)) return entry;
  if (random->Percent(25)) entry.data = {};
  if (random->Percent(25)) entry.unknown_fields = kUnknownField;
  if (random->Percent(50)) {
    entry.type = EntryType::kConfChangeV2;
  } else if (random->Percent(30)) {
    entry.zero_fields = 1 << 1;
  }
  return entry;
}

void GroupRaft::Chatter() {
  using Type = MessageType;
  constexpr Type kTypes[] = {Type::kProp,           Type::kVote,        Type::kVoteResp,
                             Type::kPreVote,        Type::kPreVoteResp, Type::kTimeoutNow,
                             Type::kTransferLeader, Type::kReadIndex,   Type::kReadIndexResp,
                             Type::kForgetLeader};
  SimRandom* const random = &world_->random;
  const NodeId nodes = world_->scenario.nodes;
  const NodeId to = 1 + (node_ + random->Below(nodes - 1)) % nodes;
  GroupLetter& letter = Write(kTypes[random->Below(std::size(kTypes))], to);
  MessageView& view = letter.view;
  if (view.type == Type::kProp || view.type == Type::kReadIndex ||
      view.type == Type::kReadIndexResp) {
    const bool is_long = view.type == Type::kProp && random->Percent(5);
    letter.entries.resize(is_long ? 16 : 1);
    for (EntryView& entry : letter.entries) entry.data = DrawBytes(random, random->Size(10));
  } else {
    view.index = random->Percent(50) ? 0 : random->Next();
    view.log_term = random->Below(3);
    view.reject = random->Percent(30);
  }
  if (!random->Percent(30)) return;
  // The message is then at the limit of the urgent lane.
  const auto bound = static_cast<int64_t>(MessageEncoder::SizeBound(view, /*payload_bytes=*/0));
  const int64_t room = static_cast<int64_t>(kUrgentMessageBytesMax) - bound;
  view.context = DrawBytes(random, random->Between(room - 4, room + 4));
}

// --- The leader ---

void GroupRaft::BeginTerm() {
  ready_.clear();
  if (!leads()) return;
  ++term_;
  for (Progress& follower : followers_) follower = {0, last_index() + 1, true, false, {}};
  Propose(1, /*are_plain=*/true);
}

size_t GroupRaft::Propose(int count, bool are_plain) {
  if (!leads()) return 0;
  size_t bytes = 0;
  const bool is_one_proposal = world_->random.Percent(50);
  for (int i = 1; i <= count; ++i) {
    log_.push_back(DrawEntry(are_plain));
    bytes += log_.back().data.size();
    if (is_one_proposal && i < count) continue;
    for (NodeId to = 1; to < followers_.size(); ++to) {
      if (to != node_) MaybeSendAppend(to, /*even_if_empty=*/true);
    }
  }
  return bytes;
}

void GroupRaft::SendHeartbeats() {
  for (NodeId to = 1; leads() && to < followers_.size(); ++to) {
    if (to != node_) Write(MessageType::kHeartbeat, to);
  }
}

bool GroupRaft::IsPaused(const Progress& follower) const {
  return follower.is_probing ? follower.has_sent_probe
                             : follower.inflight.size() >= world_->scenario.inflight_max;
}

bool GroupRaft::MaybeSendAppend(NodeId to, bool even_if_empty) {
  const GroupScenario& scenario = world_->scenario;
  Progress& follower = followers_[to];
  if (IsPaused(follower) || (follower.next > last_index() && !even_if_empty)) return false;
  GroupLetter& letter = Write(MessageType::kApp, to);
  letter.view.index = follower.next - 1;
  letter.view.log_term = TermAt(letter.view.index);
  size_t bytes = 0;
  for (size_t at = letter.view.index - scenario.first_index; at < log_.size(); ++at) {
    bytes += log_[at].data.size() + 8;
    if (bytes > scenario.append_bytes_max && !letter.entries.empty()) break;
    letter.entries.push_back(log_[at]);
  }
  if (letter.entries.empty()) return true;
  if (follower.is_probing) {
    follower.has_sent_probe = true;
  } else {
    follower.next += letter.entries.size();
    follower.inflight.push_back(follower.next - 1);
  }
  return true;
}

void GroupRaft::Probe(NodeId to, uint64_t next) {
  followers_[to] = {followers_[to].match, next, true, false, {}};
}

void GroupRaft::OnAppendResponse(NodeId from, const MessageView& response) {
  Progress& follower = followers_[from];
  responded_[from] = response.reject ? response.reject_hint : response.index;
  if (response.reject) {
    if (follower.is_probing ? response.index != follower.next - 1
                            : response.index <= follower.match) {
      return;
    }
    Probe(from, follower.is_probing ? std::min(response.index, response.reject_hint + 1)
                                    : follower.match + 1);
    MaybeSendAppend(from, /*even_if_empty=*/true);
    return;
  }
  follower.next = std::max(follower.next, response.index + 1);
  if (response.index <= follower.match) return;
  const bool was_paused = IsPaused(follower);
  follower.match = response.index;
  if (std::exchange(follower.is_probing, false)) follower.next = follower.match + 1;
  while (!follower.inflight.empty() && follower.inflight.front() <= follower.match) {
    follower.inflight.pop_front();
  }
  if (was_paused) MaybeSendAppend(from, /*even_if_empty=*/true);
  while (MaybeSendAppend(from, /*even_if_empty=*/false)) {
  }
}

void GroupRaft::OnHeartbeatResponse(NodeId from) {
  Progress& follower = followers_[from];
  follower.has_sent_probe = false;
  if (follower.inflight.size() >= world_->scenario.inflight_max) follower.inflight.pop_front();
  if (follower.match < last_index()) MaybeSendAppend(from, /*even_if_empty=*/true);
}

void GroupRaft::ReportUnreachable(NodeId node) {
  if (leads() && !followers_[node].is_probing) Probe(node, followers_[node].match + 1);
}

// --- Receiving ---

void GroupRaft::OnAppend(NodeId from, const MessageView& append) {
  const bool rejects = append.index > last_index() || TermAt(append.index) != append.log_term;
  for (const EntryView& entry : append.entries) {
    if (rejects || entry.index <= last_index()) continue;
    log_.push_back({entry.term, entry.index, entry.type, entry.zero_fields, {}, {}});
  }
  if (is_mute_) return;
  MessageView& response = Write(MessageType::kAppResp, from).view;
  response.index = append.index + (rejects ? 0 : append.entries.size());
  response.reject = rejects;
  if (rejects) response.reject_hint = last_index();
}

void GroupRaft::Step(const MessageView& view) {
  if (view.term < term_) return;
  term_ = view.term;
  const NodeId from = world_->scenario.NodeOf(view.from);
  switch (view.type) {
    case MessageType::kApp:
      return OnAppend(from, view);
    case MessageType::kAppResp:
      return OnAppendResponse(from, view);
    case MessageType::kHeartbeat:
      Write(MessageType::kHeartbeatResp, from);
      return;
    case MessageType::kHeartbeatResp:
      return OnHeartbeatResponse(from);
    default:
      return;
  }
}

}  // namespace hawser
