#include "tests/integration/api_program_node.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "tests/integration/tested_link.h"
#include "transport/status.h"

namespace hawser {
namespace {

constexpr int kRepetitionsMax = 100000;

// Returns `options` with a log sink that fails the test if a system call was given memory that is
// not accessible.
Options WithMemoryCheck(Options options) {
  options.log_sink = [](const LogLine& line) {
    EXPECT_FALSE(absl::StrContains(line.text, std::strerror(EFAULT)))
        << "released memory was sent: " << line.text;
  };
  return options;
}

}  // namespace

const std::string& ApiProgramNode::EchoEndpoint() {
  static const auto* const name = new std::string(kEndpointNameBytesMax, 'e');
  return *name;
}

const std::string& ApiProgramNode::ContentEndpoint() {
  static const auto* const name = new std::string(kEndpointNameBytesMax, 'c');
  return *name;
}

ApiProgramNode::ApiProgramNode(const Options& options, TransferMaker* maker, CallExecutor executor)
    : maker_(maker),
      executor_(std::move(executor)),
      id_(options.node_id),
      transport_(*Transport::Create(WithMemoryCheck(options), this)) {
  EndpointHandler echo = [this](const Caller&, absl::string_view request, Lease,
                                CallResponder responder) {
    Echo(TransferPlan::FromRequest(request), std::move(responder));
  };
  EXPECT_TRUE(transport_->RegisterEndpoint(EchoEndpoint(), std::move(echo)).ok());
  ContentHandler exchange = [this](const Caller&, absl::string_view request) {
    const TransferPlan plan = TransferPlan::FromRequest(request);
    CallContent content;
    content.received = maker_->Writer(plan, id_);
    content.sent = maker_->Reader(plan);
    return content;
  };
  EXPECT_TRUE(transport_->RegisterContentEndpoint(ContentEndpoint(), std::move(exchange)).ok());
}

void ApiProgramNode::Connect(const ApiProgramNode& other) {
  EXPECT_TRUE(transport_->AddPeer(other.id(), {other.transport()->listen_address()}).ok());
  EXPECT_TRUE(transport_->Start().ok());
}

void ApiProgramNode::Reconnect(const ApiProgramNode& other) {
  EXPECT_TRUE(transport_->RemovePeer(other.id()).ok());
  EXPECT_TRUE(transport_->AddPeer(other.id(), {other.transport()->listen_address()}).ok());
  EXPECT_TRUE(transport_->PinLink(other.id(), TestedLink()).ok());
}

void ApiProgramNode::CheckStatus() const {
  const TransportStatus status = transport_->Describe();
  ASSERT_EQ(status.peers.size(), 1u);
  uint64_t links_up = 0;
  for (const LinkStatus& link : status.peers[0].links) {
    links_up += link.up ? 1 : 0;
    EXPECT_EQ(link.remote_address.empty(), !link.up) << "address: " << link.remote_address;
  }
  EXPECT_EQ(links_up, LinksOfStream());
}

void ApiProgramNode::OnMessage(NodeId, GroupId, const MessageView& message, Lease lease) {
  ExpectTestContent(message);
  if (message.log_term % 3 != 0) kept_.emplace_back(message, std::move(lease));
}

void ApiProgramNode::OnCallAppend(NodeId from, GroupId group, const MessageView& message,
                                  Lease lease, CallResponder responder) {
  OnMessage(from, group, message, std::move(lease));
  if (message.log_term % 8 == 0) return;  // The destructor of `responder` responds.
  MessageView response;
  response.type = MessageType::kAppResp;
  std::move(responder).Reply(response);
}

std::unique_ptr<ContentWriter> ApiProgramNode::OnSnapshot(NodeId, GroupId,
                                                          const MessageView& message) {
  return maker_->Writer(TransferPlan::FromRequest(message.context), id_);
}

void ApiProgramNode::Echo(const TransferPlan& plan, CallResponder responder) {
  HeldMemory* const memory = maker_->Memory(plan.ExpectedContent());
  auto reply = [memory, responder = std::move(responder)]() mutable {
    std::move(responder).Reply(memory->bytes(), memory->hold());
  };
  if (plan.choice % 2 == 0) return reply();
  executor_(std::move(reply));
}

void ApiProgramNode::ForgetMessages() {
  for (const OwnedMessage& message : kept_) ExpectTestContent(message.view());
  kept_.clear();
}

void ApiProgramNode::Poll(absl::Time deadline) {
  repetitions_ = 0;
  transport_->Poll(deadline);
}

void ApiProgramNode::Insist(bool insists) {
  if (std::exchange(insists_, insists)) return;
  SendAgain();
  CallAgain();
}

bool ApiProgramNode::Repeats() {
  if (insists_ && ++repetitions_ == kRepetitionsMax) {
    ADD_FAILURE() << "callbacks that send again keep a turn from ending";
    insists_ = false;
  }
  return insists_;
}

void ApiProgramNode::SendAgain() {
  if (!Repeats()) return;
  const EntryView entries[kEntriesMaxOfNode2 + 1] = {};
  MessageView message;
  message.type = MessageType::kApp;
  message.entries = absl::MakeConstSpan(entries, id_ == 1 ? kEntriesMaxOfNode2 + 1 : 1);
  transport_->Send(3 - id_, /*group=*/5000, message);
}

void ApiProgramNode::CallAgain() {
  if (!Repeats()) return;
  transport_->Call(/*node=*/99, EchoEndpoint(), "", absl::InfiniteFuture(),
                   [this](const CallResult&) { CallAgain(); });
}

}  // namespace hawser
