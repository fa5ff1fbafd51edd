#include "bench/groups/cluster.h"

#include <pthread.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <string>

#include "base/check.h"
#include "bench/support/clock.h"
#include "bench/support/process.h"

namespace hawser::bench {
namespace {

constexpr NodeId kLeader = 1;
constexpr uint64_t kFollowers = 2;
constexpr uint64_t kTerm = 7;
constexpr uint64_t kIndex = 1'000'000;
constexpr size_t kBatchMessages = 1024;
// How often the thread for heartbeats wakes up, like the timer of a Raft.
constexpr double kTickSeconds = 0.02;

Options OptionsOf(NodeId node, int peers) {
  Options options;
  options.node_id = node;
  options.cluster_id = "groups";
  options.link_policy = LinkPolicy::kGrpc;
  options.peers_max = peers;
  options.log_sink = [](const LogLine&) {};
  return options;
}

struct Follower : RaftHandler {
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    MessageView response;
    response.type = message.type == MessageType::kApp    ? MessageType::kAppResp
                    : message.type == MessageType::kVote ? MessageType::kVoteResp
                                                         : MessageType::kHeartbeatResp;
    response.from = message.to;
    response.to = message.from;
    response.term = message.term;
    if (message.type == MessageType::kApp) response.index = message.index + message.entries.size();
    transport->Send(from, group, response);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}

  std::unique_ptr<Transport> transport;
};

// Runs the nodes `first` to `last` on this thread until the process is killed.
bool RunFollowers(NodeId first, NodeId last, const std::string& leader_address) {
  const int descriptors = epoll_create1(0);
  std::vector<Follower> followers(last - first + 1);
  for (NodeId node = first; node <= last; ++node) {
    Follower& follower = followers[node - first];
    Options options = OptionsOf(node, /*peers=*/1);
    options.loop_mode = LoopMode::kPoll;
    follower.transport = *Transport::Create(options, &follower);
    HAWSER_CHECK(follower.transport->AddPeer(kLeader, {leader_address}).ok());
    HAWSER_CHECK(follower.transport->Start().ok());
    epoll_event event = {EPOLLIN, {follower.transport.get()}};
    epoll_ctl(descriptors, EPOLL_CTL_ADD, follower.transport->WaitFd(), &event);
  }
  std::array<epoll_event, 128> ready{};
  while (true) {
    const int count = epoll_wait(descriptors, ready.data(), ready.size(), /*timeout=*/-1);
    for (int i = 0; i < count; ++i) {
      static_cast<Transport*>(ready[i].data.ptr)->Poll(absl::InfinitePast());
    }
  }
}

// Returns a message of the leader. An append has the empty entry with which a term begins.
MessageView MessageOf(MessageType type) {
  static const EntryView entry = [] {
    EntryView empty;
    empty.term = kTerm;
    empty.index = kIndex + 1;
    return empty;
  }();
  MessageView message;
  message.type = type;
  message.from = kLeader;
  message.term = kTerm;
  if (type != MessageType::kVote) message.commit = kIndex;
  if (type == MessageType::kHeartbeat) return message;
  message.log_term = kTerm - 1;
  message.index = kIndex;
  if (type == MessageType::kApp) message.entries = {&entry, 1};
  return message;
}

}  // namespace

void SleepSeconds(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
}

GroupCounts GroupCounts::operator-(const GroupCounts& earlier) const {
  return {seconds - earlier.seconds, loop_seconds - earlier.loop_seconds, offered - earlier.offered,
          refused - earlier.refused, responses - earlier.responses,       bytes - earlier.bytes};
}

GroupCluster::GroupCluster(uint64_t groups, int peers) : groups_(groups), peers_(peers) {
  transport_ = *Transport::Create(OptionsOf(kLeader, peers), this);
  const std::string& address = transport_->listen_address();
  const NodeId last = kLeader + peers;
  children_.push_back(Fork([&] { return RunFollowers(kLeader + 1, kLeader + 1, address); }));
  children_.push_back(Fork([&] { return RunFollowers(kLeader + 2, last, address); }));
  for (NodeId node = kLeader + 1; node <= last; ++node) {
    HAWSER_CHECK(transport_->AddPeer(node, {}).ok());
  }
  HAWSER_CHECK(transport_->Start().ok());
  for (int attempts = 6000; connected_ < peers; --attempts) {
    HAWSER_CHECK(attempts > 0);
    SleepSeconds(0.01);
  }
}

GroupCluster::~GroupCluster() {
  StopHeartbeats();
  transport_.reset();
  for (const pid_t child : children_) {
    kill(child, SIGKILL);
    ExitedWell(child);
  }
}

void GroupCluster::OnMessage(NodeId, GroupId, const MessageView& message, Lease) {
  // Only this thread writes the counters.
  std::atomic<uint64_t>& count =
      message.type == MessageType::kHeartbeatResp ? responses_ : election_responses_;
  count.store(count.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  if (!pause_.load(std::memory_order_relaxed)) return;
  paused_ = true;
  while (pause_) SleepSeconds(0.001);
  paused_ = false;
}

void GroupCluster::OnPeerChange(NodeId, bool up, LinkKind, CloseReason) {
  clockid_t clock = 0;
  pthread_getcpuclockid(pthread_self(), &clock);
  loop_clock_ = clock;
  connected_ += up ? 1 : -1;
}

uint64_t GroupCluster::Send(MessageType type, uint64_t first, uint64_t end) {
  BatchMessage model = {0, 0, MessageOf(type), {}};
  model.message.context = context_;
  std::vector<BatchMessage> batch(std::min(kBatchMessages, end - first), model);
  const GroupId first_group = first_group_;
  uint64_t refused = 0;
  for (uint64_t next = first; next < end;) {
    batch.resize(std::min(batch.size(), end - next));
    for (BatchMessage& each : batch) {
      const uint64_t place = next / kFollowers % groups_;
      each.group = first_group + place;
      each.node = each.message.to = kLeader + 1 + (place + next % kFollowers) % peers_;
      ++next;
    }
    refused += transport_->SendBatch(absl::MakeSpan(batch));
  }
  return refused;
}

uint64_t GroupCluster::SendToAll(MessageType type) { return Send(type, 0, kFollowers * groups_); }

void GroupCluster::WarmUp() {
  const uint64_t end = kFollowers * groups_;
  for (uint64_t first = 0; first < end; first += kBatchMessages) {
    Send(MessageType::kApp, first, std::min(end, first + kBatchMessages));
    SleepSeconds(0.005);
  }
}

void GroupCluster::SendHeartbeats(double rate) {
  const auto per_tick = static_cast<uint64_t>(std::max(1.0, rate * kTickSeconds));
  const auto tick = std::chrono::nanoseconds(static_cast<int64_t>(kTickSeconds * 1e9));
  auto due = std::chrono::steady_clock::now();
  for (uint64_t sent = 0; beating_; sent += per_tick) {
    refused_ += Send(MessageType::kHeartbeat, sent, sent + per_tick);
    offered_ += per_tick;
    due += tick;
    std::this_thread::sleep_until(due);
  }
}

void GroupCluster::StartHeartbeats(double rate) {
  beating_ = true;
  heartbeats_ = std::thread([this, rate] { SendHeartbeats(rate); });
}

void GroupCluster::StopHeartbeats() {
  beating_ = false;
  if (heartbeats_.joinable()) heartbeats_.join();
}

void GroupCluster::Pause() {
  pause_ = true;
  Send(MessageType::kHeartbeat, 0, 1);
  while (!paused_) SleepSeconds(0.001);
}

void GroupCluster::KillFirstPeer() { kill(children_.front(), SIGKILL); }

GroupCounts GroupCluster::Counts() {
  GroupCounts counts;
  for (const PeerStatus& peer : transport_->Describe().peers) {
    counts.bytes += static_cast<double>(peer.frame_bytes_sent);
  }
  timespec loop = {};
  clock_gettime(loop_clock_, &loop);
  counts.loop_seconds = static_cast<double>(loop.tv_sec) + static_cast<double>(loop.tv_nsec) / 1e9;
  counts.seconds = static_cast<double>(NowNs()) / 1e9;
  counts.offered = static_cast<double>(offered_);
  counts.refused = static_cast<double>(refused_);
  counts.responses = static_cast<double>(responses_);
  return counts;
}

}  // namespace hawser::bench
