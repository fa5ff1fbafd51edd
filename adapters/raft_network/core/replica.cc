#include "adapters/raft_network/core/replica.h"

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/base/optimization.h"

namespace hawser::raft_network_internal {

Replica::Replica(const Context* context, GroupId group, uint64_t id, int thread,
                 PlainCallbacks callbacks, std::unique_ptr<PortedRaft> raft)
    : group_(group),
      id_(id),
      raft_(std::move(raft)),
      thread_(thread),
      has_own_ids_(static_cast<bool>(context->settings.node_of)),
      context_(context),
      callbacks_(std::move(callbacks)) {}

// --- Members ---

NodeId Replica::LookUpNode(uint64_t replica) {
  if (const NodeId node = context_->settings.node_of(group_, replica); node != 0) return node;
  MutexLock lock(&mu_);
  for (const Contact& contact : contacts_) {
    if (contact.id == replica) return contact.node;
  }
  return 0;
}

std::vector<uint64_t> Replica::ReplicasOn(const std::set<NodeId>& nodes) {
  const std::set<uint64_t> ids =
      WithMembers([](MemberState& state) { return IdsOf(state.membership.lists()); });
  if (ids.empty() && !has_own_ids_) return {nodes.begin(), nodes.end()};
  std::vector<uint64_t> replicas;
  for (const uint64_t id : ids) {
    if (id != id_ && nodes.count(NodeOfReplica(id)) != 0) replicas.push_back(id);
  }
  return replicas;
}

bool Replica::IsOfMembers(NodeId node, uint64_t named) {
  const auto [is_known, is_lacking] = WithMembers([named](MemberState& state) {
    return std::pair(state.membership.IsKnown(), state.membership.Lacks(named));
  });
  if (!is_known) return true;
  if (named != 0 && is_lacking) return false;
  return (named != 0 && NodeOfReplica(named) == node) || !ReplicasOn({node}).empty();
}

void Replica::OnDeparted(const std::vector<uint64_t>& ids) {
  MutexLock lock(&mu_);
  for (Contact& contact : contacts_) {
    if (!absl::c_linear_search(ids, contact.id)) continue;
    contact.has_left = true;
    contact.unconfirmed.reset();
  }
}

// --- Messages ---

ABSL_ATTRIBUTE_ALWAYS_INLINE inline Replica::Contact& Replica::FindOrAdd(uint64_t id) {
  for (Contact& contact : contacts_) {
    if (contact.id == id) return contact;
  }
  return AddContact(id);
}

ABSL_ATTRIBUTE_NOINLINE Replica::Contact& Replica::AddContact(uint64_t id) {
  if (contacts_.size() >= kContactsMax) contacts_.erase(contacts_.begin());
  Contact& contact = contacts_.emplace_back();
  contact.id = id;
  contact.has_left = members_.membership.HasLeft(id);
  return contact;
}

bool Replica::OnMessage(NodeId node, const MessageView& view) {
  heard_.store(kForRemoval | kForStatus, std::memory_order_relaxed);
  MutexLock lock(&mu_);
  // The followers of a former leader confirm nothing, and must not keep their shares.
  if (ABSL_PREDICT_FALSE(view.term > counted_term_) && view.type != MessageType::kPreVote) {
    counted_term_ = kNoTerm;
    for (Contact& each : contacts_) each.unconfirmed.reset();
  }
  Contact& contact = FindOrAdd(view.from);
  contact.node = node;
  if (view.type == MessageType::kAppResp) {
    contact.flow.OnResponse(view);
    if (contact.unconfirmed != nullptr && view.term == contact.flow.term()) {
      view.reject ? contact.unconfirmed.reset() : contact.unconfirmed->OnConfirmed(view.index);
    }
  }
  return !contact.has_left;
}

std::optional<EntryRange> Replica::OnAppend(const MessageView& append, const FollowerNode& node) {
  MutexLock lock(&mu_);
  Contact& contact = FindOrAdd(append.to);
  if (ABSL_PREDICT_FALSE(contact.losses != node.losses || contact.flow.term() != append.term)) {
    contact.losses = node.losses;
    contact.flow = FollowerFlow();
    contact.unconfirmed.reset();
  }
  const EntryRange range = contact.flow.OnAppend(append, node.limits);
  size_t bytes = 0;
  for (size_t i = range.begin; i < range.end; ++i) bytes += append.entries[i].data.size();
  if (bytes < UnconfirmedBytes::kAppendBytesMin) return range;
  counted_term_ = append.term;
  if (contact.unconfirmed == nullptr) contact.unconfirmed = std::make_unique<UnconfirmedBytes>();
  // Until its probe has a response, the Raft itself sends no more.
  if (contact.flow.IsSettled() &&
      contact.unconfirmed->IsFull(node.admission->unconfirmed_bytes_max())) {
    std::vector<absl::string_view> responses;
    contact.flow.OnRefused(PartOf(append, range, &responses));
    return std::nullopt;
  }
  contact.unconfirmed->OnSent(append.index + range.end, bytes, node.admission->unconfirmed_share());
  return range;
}

void Replica::OnRefused(const MessageView& part) {
  MutexLock lock(&mu_);
  FindOrAdd(part.to).flow.OnRefused(part);
}

// --- Reports ---

bool Replica::BeginReport(uint64_t to) {
  MutexLock lock(&mu_);
  return unreachable_.insert(to).second;
}

void Replica::EndReport(uint64_t to) {
  MutexLock lock(&mu_);
  unreachable_.erase(to);
}

}  // namespace hawser::raft_network_internal
