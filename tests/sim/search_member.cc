#include "tests/sim/search_member.h"

#include <algorithm>
#include <limits>
#include <string>

#include "base/check.h"
#include "tests/sim/sim_random.h"
#include "tests/support/test_messages.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

constexpr GroupId kGroupOfCalls = 2;
constexpr GroupId kGroupOfUrgentMessages = 3;

Options MemberOptions(const SearchSetup& setup, NodeId id) {
  Options options = FakeOptions(id);
  options.compression = setup.compression;
  options.link_policy = setup.link_policy;
  if (setup.little_credit) {
    options.tuning.grpc_frame_bytes_max = 16 << 10;
    options.receive_window_bytes = 256 << 10;
    options.rdma_receive_slots = 64;
    options.leased_bytes_max = 64 << 10;
  }
  return options;
}

}  // namespace

// --- Commands ---

void SearchMember::Start() {
  const SearchSetup& setup = shared_->setup;
  FakeNodeParts parts;
  parts.rdma_ports = 1;
  parts.handler = this;
  parts.poll_every_ns = std::max<int64_t>(1, setup.poll_us * 1000);
  const uint64_t incarnation = MixBits(shared_->promises.OpenAccount()) | 1;
  node_ =
      std::make_unique<FakeNode>(&shared_->network, MemberOptions(setup, id_), incarnation, parts);
  if (setup.poll_us != 0) node_->links().events_max = std::numeric_limits<int>::max();
  node_->links().reads_first = setup.reads_first;
  RegisterEndpoints();
  AddPeer();
  node_->Start();
}

void SearchMember::RegisterEndpoints() {
  const auto echo = [this](const Caller&, absl::string_view request, Lease,
                           CallResponder responder) {
    shared_->promises.OnDelivered(std::stoul(std::string(request)), "");
    std::move(responder).Reply(request);
  };
  HAWSER_CHECK(node_->RegisterEndpoint("echo", echo).ok());
  const auto content = [this](const Caller&, absl::string_view request) {
    ++awaited_contents_;
    std::shared_ptr<void> token(nullptr, [this](void*) { --awaited_contents_; });
    return CallContent{nullptr, MakeWriter(std::stoul(std::string(request)), std::move(token))};
  };
  HAWSER_CHECK(node_->node()->RegisterEndpoint("content", ContentHandler(content), {}).ok());
}

void SearchMember::ForgetPeer() {
  shared_->promises.ExcuseLosses();
  shared_->promises.CloseAccount(account_);
  has_peer_ = up_ = false;
  in_callback = nullptr;
}

void SearchMember::Stop() {
  ForgetPeer();
  node_->Stop();
}

void SearchMember::End(bool kill) {
  ForgetPeer();
  if (!kill) node_->Stop();
  node_.reset();
}

void SearchMember::AddPeer() {
  account_ = shared_->promises.OpenAccount();
  has_peer_ = true;
  node_->AddPeer(other());
  if (shared_->setup.pinned) PinToGrpc(false);
}

void SearchMember::RemovePeer() {
  ForgetPeer();
  node_->RemovePeer(other());
}

void SearchMember::PinToGrpc(bool pin) {
  const LinkKind usual = shared_->setup.pinned ? LinkKind::kRdma : LinkKind::kNone;
  node_->PinLink(other(), pin ? LinkKind::kGrpc : usual).IgnoreError();
}

// --- Sending ---

uint64_t SearchMember::Add(Type type, GroupId group, size_t bytes) {
  return shared_->promises.Add(account_, type, group, bytes, node_->clock().NowNs());
}

MessageView SearchMember::MakeAppend(uint64_t id, GroupId group, EntryView* entry) {
  MessageView message = TestMessage(MessageType::kApp, next_index_[group]++);
  entry->term = message.log_term = 7;
  entry->index = message.index + 1;
  entry->data = shared_->promises.PayloadOf(id);
  message.commit = id;
  message.entries = {entry, 1};
  return message;
}

void SearchMember::SendAppend(GroupId group, size_t bytes, bool lends) {
  if (!CanSend()) return;
  const uint64_t id = Add(Type::kAppend, group, bytes);
  EntryView entry;
  const MessageView message = MakeAppend(id, group, &entry);
  Hold hold;
  if (lends) entry.data = shared_->promises.Lend(id, &hold);
  if (node_->Send(other(), group, message, hold) != SendResult::kAccepted) {
    shared_->promises.OnRefused(id);
  }
}

void SearchMember::SendUrgent(MessageType type) {
  if (!CanSend()) return;
  const uint64_t id = Add(Type::kUrgent, kGroupOfUrgentMessages, 0);
  MessageView message = TestMessage(type);
  (type == MessageType::kHeartbeat ? message.commit : message.index) = id;
  if (node_->Send(other(), kGroupOfUrgentMessages, message) != SendResult::kAccepted) {
    shared_->promises.OnRefused(id);
  }
}

void SearchMember::Call() {
  if (!CanSend()) return;
  const uint64_t id = Add(Type::kCall, 0, 0);
  node_->Call(other(), "echo", std::to_string(id), 0, shared_->promises.DoneOf(id));
}

void SearchMember::SendRound() {
  SendAppend(0, 100);
  SendAppend(1, 100);
  SendAppend(0, 20000, /*lends=*/true);
  SendUrgent(MessageType::kHeartbeat);
  if (!CanSend()) return;
  const uint64_t id = Add(Type::kCall, kGroupOfCalls, 100);
  EntryView entry;
  node_->CallAppend(other(), kGroupOfCalls, MakeAppend(id, kGroupOfCalls, &entry), Hold(), 0,
                    shared_->promises.DoneOf(id));
}

void SearchMember::SendBurst() {
  for (GroupId i = 0; i < 10; ++i) SendAppend(i % 2, 9000);
  SendAppend(0, 400000, /*lends=*/true);
}

void SearchMember::SendTransfers() {
  if (!CanSend()) return;
  SearchPromises& promises = shared_->promises;
  uint64_t id = Add(Type::kTransfer, 0, 20000);
  MessageView message = TestMessage(MessageType::kSnap, id);
  const SnapshotView snapshot;
  message.snapshot = &snapshot;
  Hold hold;
  absl::string_view content = promises.Lend(id, &hold);
  // A snapshot would replace an earlier one of its group.
  node_->node()->SendSnapshot(other(), /*group=*/100 + id, message, ReadMemory(content, hold),
                              kNever, promises.DoneOf(id));
  id = Add(Type::kTransfer, 0, 2000);
  content = promises.Lend(id, &hold);
  node_->node()->CallWithContent(other(), "content", std::to_string(id),
                                 {ReadMemory(content, hold), nullptr}, kNever, promises.DoneOf(id));
}

// --- Callbacks ---

void SearchMember::EndCallback() {
  if (in_callback) std::exchange(in_callback, nullptr)();
}

void SearchMember::OnMessage(NodeId, GroupId, const MessageView& message, Lease lease) {
  const bool append = message.type == MessageType::kApp;
  const bool heartbeat = message.type == MessageType::kHeartbeat;
  shared_->promises.OnDelivered(append || heartbeat ? message.commit : message.index,
                                message.entries.empty() ? "" : message.entries[0].data);
  if (slow_messages_ > 0) {
    --slow_messages_;
    node_->Spend(10 * kMs);
    ahead_until_ns_ = node_->clock().NowNs();
  }
  if (keeps_leases_) leases_.push_back(std::move(lease));
  if (append) SendUrgent(MessageType::kAppResp);
  if (heartbeat) SendUrgent(MessageType::kHeartbeatResp);
  EndCallback();
}

void SearchMember::OnCallAppend(NodeId, GroupId, const MessageView& message, Lease,
                                CallResponder responder) {
  shared_->promises.OnDelivered(message.commit, message.entries.at(0).data);
  shared_->After(kMs / 5, [kept = std::make_shared<CallResponder>(std::move(responder))] {
    std::move(*kept).Reply(TestMessage(MessageType::kAppResp));
  });
}

void SearchMember::OnUnreachable(NodeId, const LossReport& report) {
  shared_->trace.Line("node ", id_, ": OnUnreachable");
  shared_->promises.OnLossReport(account_, report);
  const bool is_drained = peer() != nullptr && peer()->drain().drained();
  if (!shared_->promises.losses_excused() && !is_drained) {
    shared_->promises.Fail("lost: OnUnreachable has run");
  }
  if (leads() && !report.empty() && shared_->now_ns() >= shared_->dead_until_ns) SendAppend(0, 100);
}

void SearchMember::OnPeerChange(NodeId, bool up, LinkKind link, CloseReason reason) {
  shared_->trace.Line("node ", id_, up ? ": up on " : ": down, ",
                      up ? LinkKindName(link) : CloseReasonName(reason));
  up_ = up;
  // A Raft sends what it has held back.
  if (up && leads()) {
    SendAppend(0, 100);
    SendAppend(1, 9000);
    for (int i = 0; i < 7 && shared_->setup.floods_new_links; ++i) SendAppend(1, 8200);
  }
  EndCallback();
}

std::unique_ptr<ContentWriter> SearchMember::OnSnapshot(NodeId, GroupId,
                                                        const MessageView& message) {
  return MakeWriter(message.index, nullptr);
}

std::unique_ptr<ContentWriter> SearchMember::MakeWriter(uint64_t id, std::shared_ptr<void> token) {
  return WriteMemory(1 << 20, [this, id, token = std::move(token)](
                                  const std::string& content, ContentWriter::Done done) mutable {
    token.reset();
    shared_->promises.OnContent(id, content);
    std::move(done)(absl::OkStatus());
  });
}

}  // namespace hawser
