#include "tests/bench/card/node.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <iostream>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "base/check.h"
#include "tools/card/card.h"
#include "transport/internal/adapter_api.h"

namespace hawser::card {

Options OptionsOnCard(NodeId id) {
  Options options;
  options.node_id = id;
  options.cluster_id = "card";
  options.rdma_listen_address = std::string(kAddress) + ":0";
  options.allow_insecure_network = true;
  options.link_policy = LinkPolicy::kRdma;
  options.log_sink = [](const LogLine& line) {
    if (line.level == LogLevel::kError) std::cerr << line.text << "\n";
  };
  return options;
}

MessageView AppendAfter(uint64_t index, uint64_t term, NodeId to, EntryView* entry) {
  static constexpr char kData[64] = {};
  entry->term = term;
  entry->index = index + 1;
  entry->data = absl::string_view(kData, sizeof(kData));
  MessageView append;
  append.type = MessageType::kApp;
  append.from = 1;
  append.to = to;
  append.term = append.log_term = term;
  append.index = append.commit = index;
  append.entries = {entry, 1};
  return append;
}

Node::Node(Options options, LoopKind kind, RaftHandler* handler) : kind_(kind) {
  options.loop_mode = kind == LoopKind::kThread ? LoopMode::kThread : LoopMode::kPoll;
  absl::StatusOr<std::unique_ptr<Transport>> created = Transport::Create(options, handler);
  if (!created.ok()) std::cerr << created.status() << "\n";
  HAWSER_CHECK(created.ok());
  transport_ = *std::move(created);
}

Node::~Node() {
  transport_->Stop(absl::ZeroDuration());
  if (epoll_ >= 0) close(epoll_);
}

void Node::AwaitDescriptor() {
  epoll_event event = {};
  if (epoll_ < 0) {
    epoll_ = epoll_create1(EPOLL_CLOEXEC);
    event.events = kind_ == LoopKind::kEdge ? EPOLLIN | EPOLLET : EPOLLIN;
    HAWSER_CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, transport_->WaitFd(), &event) == 0);
  }
  epoll_wait(epoll_, &event, 1, -1);
}

void Node::Turn() {
  switch (kind_) {
    case LoopKind::kThread:
      absl::SleepFor(absl::Milliseconds(20));
      break;
    case LoopKind::kPoll:
      transport_->Poll(absl::InfiniteFuture());
      break;
    case LoopKind::kLevel:
      AwaitDescriptor();
      [[fallthrough]];
    case LoopKind::kBusy:
      transport_->Poll(absl::InfinitePast());
      break;
    case LoopKind::kEdge:
      if (!has_more_) AwaitDescriptor();
      has_more_ = transport_->PollOnce();
      break;
  }
}

void Node::SendBetweenTurns(absl::FunctionRef<void()> send) {
  if (!AdapterApi(transport_.get()).SendTogether(send)) send();
}

void Follower::Start(const Options& options, LoopKind kind) {
  node_ = std::make_unique<Node>(options, kind, this);
  transport_ = &node_->transport();
  HAWSER_CHECK(transport_->AddPeer(1, {}).ok() && transport_->Start().ok());
}

void Follower::OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) {
  MessageView response;
  response.type = MessageType::kAppResp;
  response.from = message.to;
  response.to = from;
  response.term = message.term;
  response.index = message.index + message.entries.size();
  transport_->Send(from, group, response);
}

}  // namespace hawser::card
