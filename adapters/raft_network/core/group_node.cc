// Implements GroupNode, which runs a Groups on a Transport.

#include "adapters/raft_network/internal/group_node.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/groups.h"
#include "transport/internal/adapter_api.h"

namespace hawser::raft_network_internal {

GroupNode::GroupNode(GroupSettings settings)
    : groups_(std::make_unique<Groups>(std::move(settings))) {}

GroupNode::~GroupNode() {
  groups_->Close();
  if (transport_ != nullptr) transport_->Stop(absl::ZeroDuration());
}

void GroupNode::SetDialer(std::function<void(const DialRequest&)> dial) {
  groups_->set_dialer(std::move(dial));
}

absl::Status GroupNode::Create(Options options) {
  if (transport_ != nullptr) return absl::FailedPreconditionError("the transport exists already");
  const int threads = groups_->context().settings.threads;
  if (threads < 1) return absl::InvalidArgumentError("threads must be at least 1");
  auto transport = Transport::Create(groups_->Configure(std::move(options)), groups_.get());
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  if (threads == 1) {
    transport_->SetExecutor([this](Work work) { groups_->PostForCall(std::move(work)); });
  }
  return groups_->Attach(AdapterApi(transport_.get()).node());
}

absl::Status GroupNode::Start(const std::map<NodeId, std::string>& addresses,
                              const std::set<NodeId>& removed) {
  if (transport_ == nullptr) return absl::FailedPreconditionError("call Create first");
  RemoveNodes(removed);
  for (const auto& [node, address] : addresses) {
    if (absl::Status status = SetPeer(node, address); !status.ok()) return status;
  }
  return transport_->Start();
}

absl::Status GroupNode::SetPeer(NodeId node, const std::string& address) {
  if (node == groups_->context().options.node_id || address.empty()) return absl::OkStatus();
  if (groups_->removed().Contains(node)) return absl::OkStatus();
  if (absl::StartsWith(address, kAppAddressPrefix) && !groups_->has_dialer()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the address of node ", node, " begins with app://, so call SetDialer before Start"));
  }
  return transport_->SetPeerOnDemand(node, {address});
}

void GroupNode::SetAddress(NodeId node, const std::string& address) {
  groups_->context().warnings.WriteError(SetPeer(node, address));
}

void GroupNode::RemoveNodes(const std::set<NodeId>& nodes) { groups_->RemoveNodes(nodes); }

std::set<NodeId> GroupNode::removed() const { return groups_->removed().All(); }

absl::Status GroupNode::AddGroup(GroupId group, int thread, PlainCallbacks callbacks,
                                 std::unique_ptr<PortedRaft> raft) {
  if (transport_ == nullptr) return absl::FailedPreconditionError("call Start or Create first");
  return groups_->AddGroup(group, thread, std::move(callbacks), std::move(raft));
}

void GroupNode::RemoveGroup(GroupId group) { groups_->RemoveGroup(group); }

absl::Status GroupNode::MoveGroup(GroupId group, int thread) {
  return groups_->MoveGroup(group, thread);
}

void GroupNode::SetMembers(GroupId group, const Configuration& lists, uint64_t index) {
  groups_->SetMembers(group, lists, index);
}

[[gnu::flatten]] void GroupNode::Deliver(int thread, std::chrono::nanoseconds patience) {
  groups_->Deliver(thread, patience.count());
}

void GroupNode::Wake(int thread) { groups_->inboxes().PostToThread(thread, nullptr); }

}  // namespace hawser::raft_network_internal
