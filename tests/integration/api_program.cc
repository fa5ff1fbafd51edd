#include "tests/integration/api_program.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "codec/message_view.h"
#include "tests/integration/api_program_faults.h"
#include "tests/integration/descriptor_shortage.h"
#include "tests/integration/tested_link.h"
#include "tests/support/test_certificates.h"

namespace hawser {
namespace {

constexpr int kSteps = 120;
constexpr uint32_t kContents = 1000;

void IssueCertificate(NodeId node, Options* options) {
  static const auto* const ca = new TestCa;
  WriteCertificates(ca->IssueNode(node), absl::StrCat("node", node), options);
}

Options OptionsOf(NodeId node, bool tls) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.loop_mode = LoopMode::kPoll;
  options.tuning.redial_delay_ms_max = 20;
  options.peer_silent_ms = 10000;  // Builds with sanitizers are slow.
  options.tuning.tls_reload_ms = 10;
  if (node == 2) options.message_entries_max = ApiProgramNode::kEntriesMaxOfNode2;
  if (tls) IssueCertificate(node, &options);
  return WithTestedLink(options);
}

// Shuts down all TCP connections of this process, which are those between the nodes.
void CutConnections() {
  constexpr int kFdMax = 256;
  for (int fd = 0; fd < kFdMax; ++fd) {
    sockaddr_in peer = {};
    socklen_t length = sizeof(peer);
    const int result = getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &length);
    if (result == 0 && peer.sin_family == AF_INET) shutdown(fd, SHUT_RDWR);
  }
}

}  // namespace

ApiProgram::ApiProgram(uint32_t seed, const std::string& directory)
    : random_(seed), seed_(seed), maker_(directory, work_.executor()) {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    nodes_[i] = std::make_unique<ApiProgramNode>(OptionsOf(i + 1, tls_), &maker_, work_.executor());
  }
  for (const auto& node : nodes_) node->Connect(*Other(node.get()));
  if (Below(2) == 0) work_.StartThread();
}

ApiProgramNode* ApiProgram::Other(const ApiProgramNode* node) const {
  return nodes_[node == nodes_[0].get() ? 1 : 0].get();
}

void ApiProgram::Run() {
  ASSERT_TRUE(ReachTestedLink()) << "the nodes do not connect";
  for (const auto& node : nodes_) node->CheckStatus();
  SetFileFaults(seed_, file_faults_one_in_);
  for (int step = 0; step < kSteps; ++step) {
    Step();
    if (Below(8) == 0) Disturb(nodes_[Below(2)].get());
    for (uint32_t turns = Below(6); turns > 0; --turns) Turn(absl::Microseconds(Below(3) * 100));
  }
  for (const auto& node : nodes_) node->Insist(false);
  if (Below(2) == 0) Settle();
  StopAndCheck();
}

void ApiProgram::Step() {
  ApiProgramNode* const from = nodes_[Below(2)].get();
  const uint32_t what = Below(40);
  if (what < 8) return SendAppend(from);
  if (what < 12) return CallAppend(from);
  if (what < 16) return CallEcho(from);
  if (what < 20) return ExchangeContent(from);
  if (what < 27) return SendNewSnapshot(from);
  if (what < 29) {
    if (last_snapshot_.sender != nullptr) SendSnapshot(last_snapshot_, AnyDeadline());
    return;
  }
  if (what < 37) return CancelOne();
  if (what < 39) return Below(3) == 0 ? CutConnections() : void();
  if (Below(2) == 0) from->Reconnect(*Other(from));
}

void ApiProgram::Disturb(ApiProgramNode* node) {
  const uint32_t what = Below(16);
  if (what < 6) {
    const LinkKind link = what < 2 ? LinkKind::kGrpc : TestedLink();
    EXPECT_TRUE(node->transport()->PinLink(Other(node)->id(), link).ok());
  } else if (what < 10) {
    node->Insist(what == 6);
  } else if (what < 12) {
    if (tls_) RenewCertificate(node->id());
  } else if (what < 13) {
    if (DescriptorShortage::kPossible) RunOutOfDescriptors(node);
  } else if (what < 14) {
    node->ForgetMessages();
  } else {
    EXPECT_TRUE(ReachTestedLink()) << "the link does not return";
  }
}

void ApiProgram::RenewCertificate(NodeId node) {
  SetFileFaults(0, 0);
  Options files;
  IssueCertificate(node, &files);
  SetFileFaults(Below(1000), file_faults_one_in_);
}

void ApiProgram::RunOutOfDescriptors(ApiProgramNode* from) {
  const DescriptorShortage shortage(static_cast<int>(Below(4)));
  if (Below(2) == 0) from->Reconnect(*Other(from));
  for (int i = 0; i < 30; ++i) {
    if (i % 10 == 0) SendNewSnapshot(from);
    Turn(absl::Milliseconds(1));
  }
}

void ApiProgram::SendAppend(ApiProgramNode* from) {
  const TransferPlan plan = NewPlan();
  HeldMemory* const memory = maker_.Memory(plan.ExpectedContent());
  const size_t half = plan.bytes / 2;
  std::array<EntryView, 2> entries;
  entries[0].data = memory->bytes().substr(0, half);
  entries[1].data = memory->bytes().substr(half);
  MessageView message;
  message.type = MessageType::kApp;
  message.log_term = plan.content;
  message.commit = plan.bytes;
  message.entries = entries;
  SendResult result;
  {
    const InsideSend inside;
    result = from->transport()->Send(Other(from)->id(), Below(3), message, memory->hold());
  }
  if (result == SendResult::kAccepted) return;
  EXPECT_EQ(memory->releases(), 0) << "the message was refused, but its Hold was released";
  memory->Release();
}

void ApiProgram::CallAppend(ApiProgramNode* from) {
  const TransferPlan plan = NewPlan();
  HeldMemory* const memory = maker_.Memory(plan.ExpectedContent());
  EntryView entry;
  entry.data = memory->bytes();
  MessageView message;
  message.type = MessageType::kApp;
  message.log_term = plan.content;
  message.commit = plan.bytes;
  message.entries = absl::MakeConstSpan(&entry, 1);
  Operation* const operation = NewOperation(from, "CallAppend");
  operation->call = from->transport()->CallAppend(Other(from)->id(), 1, message, memory->hold(),
                                                  AnyDeadline(), Ended(operation, plan.number, 0));
}

void ApiProgram::CallEcho(ApiProgramNode* from) {
  const TransferPlan plan = NewPlan();
  Operation* const operation = NewOperation(from, absl::StrCat("Call ", plan.ToRequest()));
  operation->call =
      from->transport()->Call(Other(from)->id(), ApiProgramNode::EchoEndpoint(), plan.ToRequest(),
                              AnyDeadline(), Ended(operation, plan.number, 0));
}

void ApiProgram::ExchangeContent(ApiProgramNode* from) {
  const TransferPlan plan = NewPlan();
  CallContent content;
  content.sent = maker_.Reader(plan);
  content.received = maker_.Writer(plan, from->id());
  Operation* const operation =
      NewOperation(from, absl::StrCat("CallWithContent ", plan.ToRequest()));
  operation->call = from->transport()->CallWithContent(
      Other(from)->id(), ApiProgramNode::ContentEndpoint(), plan.ToRequest(), std::move(content),
      AnyDeadline(), Ended(operation, plan.number, 2));
}

void ApiProgram::SendNewSnapshot(ApiProgramNode* from) {
  // Half of the snapshots belong to one group and overtake each other.
  const GroupId group = Below(2) == 0 ? 1 : 2 + Below(1000);
  const TransferPlan plan = NewPlan();
  SendSnapshot({from, group, plan}, AnyDeadline());
}

void ApiProgram::SendSnapshot(const Snapshot& snapshot, absl::Time deadline) {
  last_snapshot_ = snapshot;
  const std::string request = snapshot.plan.ToRequest();
  // A snapshot is identified by its index and term, or like those of etcd by its metadata, which is
  // a raftpb.SnapshotMetadata with the index as field 2.
  const uint32_t index = snapshot.plan.number + 1;
  const std::string metadata = {'\x10', static_cast<char>(index % 128 + 128),
                                static_cast<char>(index / 128)};
  SnapshotView view;
  view.metadata = metadata;
  MessageView message;
  message.type = MessageType::kSnap;
  message.to = Other(snapshot.sender)->id();
  message.context = request;
  if (index % 2 == 0) {
    message.snapshot = &view;
  } else {
    message.index = index;
    message.log_term = 1;
  }
  Operation* const operation =
      NewOperation(snapshot.sender, absl::StrCat("SendSnapshot ", request));
  operation->call = snapshot.sender->transport()->SendSnapshot(
      message.to, snapshot.group, message, maker_.Reader(snapshot.plan), deadline,
      Ended(operation, snapshot.plan.number, 1));
}

void ApiProgram::CancelOne() {
  if (operations_.empty()) return;
  const size_t back = 1 + Below(static_cast<uint32_t>(std::min<size_t>(4, operations_.size())));
  const Operation& operation = operations_[operations_.size() - back];
  operation.caller->transport()->Cancel(operation.call);
}

TransferPlan ApiProgram::NewPlan() {
  TransferPlan plan;
  plan.number = maker_.NewNumber();
  plan.content = Below(4) == 0 ? Below(TransferMaker::kFiles) : Below(kContents);
  plan.bytes = Below(Below(4) == 0 ? kTestContentBytesMax : 40000);
  if (plan.content < TransferMaker::kFiles) plan.bytes = TransferMaker::FileBytes(plan.content);
  plan.choice = Below(1000);
  return plan;
}

absl::Time ApiProgram::AnyDeadline() {
  return Below(4) == 0 ? absl::Now() + absl::Milliseconds(Below(20)) : absl::InfiniteFuture();
}

ApiProgram::Operation* ApiProgram::NewOperation(ApiProgramNode* caller, std::string text) {
  Operation* const operation = &operations_.emplace_back();
  operation->caller = caller;
  operation->text = std::move(text);
  return operation;
}

CallDone ApiProgram::Ended(Operation* operation, uint32_t plan, int stores) {
  return [this, operation, plan, stores](CallResult result) {
    ++operation->ends;
    if (result.status != CallStatus::kOk) return;
    EXPECT_GE(maker_.stored(plan), stores) << operation->text << ": successful, but not stored";
  };
}

void ApiProgram::Turn(absl::Duration wait) {
  nodes_[0]->Poll(absl::Now() + wait);
  nodes_[1]->Poll(absl::InfinitePast());
  work_.RunAll();
}

bool ApiProgram::TurnUntil(const std::function<bool()>& done) {
  const absl::Time end = absl::Now() + absl::Minutes(1);
  while (!done()) {
    if (absl::Now() > end) return false;
    Turn(absl::Microseconds(100));
  }
  return true;
}

bool ApiProgram::ReachTestedLink() {
  for (const auto& node : nodes_) {
    EXPECT_TRUE(node->transport()->PinLink(Other(node.get())->id(), TestedLink()).ok());
  }
  const auto has_reached = [](const std::unique_ptr<ApiProgramNode>& node) {
    return node->connected() && SendsOnTestedLink(node->transport());
  };
  if (TurnUntil([&] { return has_reached(nodes_[0]) && has_reached(nodes_[1]); })) return true;
  for (const auto& node : nodes_) {
    const PeerStatus peer = node->transport()->Describe().peers.at(0);
    ADD_FAILURE() << "node " << node->id() << " is " << PeerStateName(peer.state) << " on "
                  << LinkKindName(peer.link) << ", reported " << node->connected() << "; "
                  << LinkReasonText(peer.link_reason) << "; " << peer.reason_text << "; "
                  << peer.rdma_text;
  }
  return false;
}

void ApiProgram::Settle() {
  SetFileFaults(0, 0);
  const auto has_ended = [](const Operation& operation) { return operation.ends > 0; };
  const bool all_ended =
      TurnUntil([&] { return std::all_of(operations_.begin(), operations_.end(), has_ended); });
  for (const Operation& operation : operations_) {
    EXPECT_TRUE(all_ended || has_ended(operation)) << operation.text << " does not end";
  }
  ASSERT_TRUE(ReachTestedLink()) << "the nodes do not connect again";
  for (const auto& node : nodes_) {
    const TransferPlan plan = NewPlan();
    SendSnapshot({node.get(), 1, plan}, absl::InfiniteFuture());
    const Operation& operation = operations_.back();
    EXPECT_TRUE(TurnUntil([&] { return has_ended(operation); })) << operation.text;
    EXPECT_GE(maker_.stored(plan.number), 1) << operation.text;
  }
}

void ApiProgram::StopAndCheck() {
  for (const auto& node : nodes_) node->transport()->Stop(absl::Milliseconds(Below(3) * 10));
  // Readers, writers and endpoints can end their work after Stop, and after the transport has gone.
  if (Below(2) == 0) {
    work_.StopThread();
    work_.RunAll();
  }
  nodes_[0]->ForgetMessages();
  for (const auto& node : nodes_) node->DestroyTransport();
  nodes_[1]->ForgetMessages();
  work_.StopThread();
  work_.RunAll();
  SetFileFaults(0, 0);
  for (const Operation& operation : operations_) {
    EXPECT_EQ(operation.ends, 1) << operation.text << " must end exactly once";
  }
  maker_.CheckLeftovers();
}

}  // namespace hawser
