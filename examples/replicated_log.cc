// A leader and two followers, each in its own process, with TLS and the admin server. Node 1
// appends each line of its input to a log, and all nodes print the committed entries:
//
//   g++ -std=c++17 replicated_log.cc $(pkg-config --cflags --libs hawser-admin) -o replicated_log
//   sh make_certificates.sh
//   ./replicated_log 1 127.0.0.1 127.0.0.2 127.0.0.3    # Start 2 and 3 in other terminals.
//   hawserctl --flagfile=hawserctl.conf cluster
//
// Restart a follower, and it catches up. Nodes that have RDMA cards use them. Unlike a Raft, this
// program has no elections and no disk, so a restart of the leader begins a new log.

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "hawser/admin/admin_server.h"
#include "hawser/transport/transport.h"

using hawser::MessageType;
using hawser::MessageView;
using hawser::NodeId;

constexpr NodeId kLeader = 1;
constexpr hawser::GroupId kGroup = 0;

// The log of one node. The main thread calls Propose, and the transport's thread the callbacks.
class Replica : public hawser::RaftHandler {
 public:
  explicit Replica(NodeId id)
      : id_(id), term_(id == kLeader ? absl::ToUnixMillis(absl::Now()) : 0) {}
  void set_transport(hawser::Transport* transport) { transport_ = transport; }

  void Propose(const std::string& data) {
    const std::lock_guard<std::mutex> lock(mutex_);
    log_.push_back(data);
    for (const NodeId node : {2, 3}) SendAppends(node);
  }

  void OnMessage(NodeId from, hawser::GroupId, const MessageView& message, hawser::Lease) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (message.type == MessageType::kApp) HandleAppend(message);
    if (message.type == MessageType::kAppResp) HandleResponse(from, message);
  }

  // Hawser reports lost messages, but never sends them again.
  void OnUnreachable(NodeId node, const hawser::LossReport&) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    sent_[node] = stored_[node];
    Resume(node);
  }

  void OnWritable(NodeId node) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    Resume(node);
  }

  void OnPeerChange(NodeId node, bool up, hawser::LinkKind link, hawser::CloseReason) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::cout << "node " << node << ": " << (up ? LinkKindName(link) : "down") << std::endl;
    if (up) Resume(node);
  }

 private:
  // Returns false if the queue is full or `node` is down. OnWritable or OnPeerChange follows.
  bool Send(NodeId node, MessageType type, MessageView message) {
    message.type = type;
    message.from = id_;
    message.to = node;
    message.term = term_;
    return transport_->Send(node, kGroup, message) == hawser::SendResult::kAccepted;
  }

  void Resume(NodeId node) {
    if (id_ == kLeader) SendAppends(node);
    if (node == kLeader) Respond(log_.size());
  }

  // Sends all unsent entries without waiting for responses, or else only the commit index.
  void SendAppends(NodeId node) {
    do {
      MessageView append;
      append.index = sent_[node];
      append.log_term = append.index == 0 ? 0 : term_;
      append.commit = commit_;
      hawser::EntryView entry;
      if (append.index < log_.size()) {
        entry.term = term_;
        entry.index = append.index + 1;
        entry.data = log_[append.index];
        append.entries = absl::MakeConstSpan(&entry, 1);
      }
      if (!Send(node, MessageType::kApp, append)) return;
      sent_[node] += append.entries.size();
    } while (sent_[node] < log_.size());
  }

  void HandleAppend(const MessageView& append) {
    if (append.term != term_) {
      term_ = append.term;
      log_.clear();
      commit_ = 0;
    }
    for (const hawser::EntryView& entry : append.entries) {
      if (entry.index == log_.size() + 1) log_.emplace_back(entry.data);
    }
    Commit(std::min<uint64_t>(append.commit, log_.size()));
    Respond(append.index);
  }

  // Reports the end of the log to the leader, as a rejection if the log lacks the entry `previous`.
  void Respond(uint64_t previous) {
    MessageView response;
    response.reject = previous > log_.size();
    response.index = response.reject ? previous : log_.size();
    response.reject_hint = response.reject ? log_.size() : 0;
    Send(kLeader, MessageType::kAppResp, response);
  }

  void HandleResponse(NodeId from, const MessageView& response) {
    if (response.term != term_) return;
    const uint64_t end = response.reject ? response.reject_hint : response.index;
    if (end < stored_[from]) {  // The follower has restarted.
      sent_[from] = end;
      SendAppends(from);
    }
    stored_[from] = end;
    if (end <= commit_) return;
    Commit(end);  // The leader and one follower are a majority.
    for (const NodeId node : {2, 3}) SendAppends(node);
  }

  void Commit(uint64_t index) {
    for (; commit_ < index; ++commit_) {
      std::cout << "entry " << commit_ + 1 << ": " << log_[commit_] << std::endl;
    }
  }

  const NodeId id_;
  hawser::Transport* transport_ = nullptr;
  std::mutex mutex_;
  uint64_t term_;  // The leader's start time.
  uint64_t commit_ = 0;
  std::vector<std::string> log_;
  std::map<NodeId, uint64_t> sent_, stored_;  // The last index of each follower.
};

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status.message() << "\n";
  std::_Exit(1);
}

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const NodeId id = words.size() == 4 ? std::atoi(words[0].c_str()) : 0;
  if (id < 1 || id > 3) Check(absl::InvalidArgumentError("arguments: 1|2|3 HOST1 HOST2 HOST3"));

  hawser::Options options;
  hawser::admin::AdminOptions admin;
  options.node_id = id;
  options.cluster_id = "log";
  options.listen_address = words[id] + ":7001";
  options.rdma_listen_address = "0.0.0.0:0";  // All RDMA cards, if there are any.
  admin.listen_address = words[id] + ":7101";
  admin.http_address = words[id] + ":7201";
  admin.change_token_file = "admin.token";
  admin.tls_certificate_file = options.tls_certificate_file = "node" + words[0] + ".crt";
  admin.tls_key_file = options.tls_key_file = "node" + words[0] + ".key";
  admin.tls_ca_file = options.tls_ca_file = "ca.crt";

  Replica replica(id);
  const auto transport = hawser::Transport::Create(options, &replica);
  Check(transport.status());
  replica.set_transport(transport->get());
  for (const NodeId node : {1, 2, 3}) {
    if (node != id) Check((*transport)->AddPeer(node, {words[node] + ":7001"}));
  }
  Check((*transport)->SetMembers(kGroup, {{1}, {2}, {3}}));
  const auto server = hawser::admin::AdminServer::Start(transport->get(), admin);
  Check(server.status());
  Check((*transport)->Start());

  for (std::string line; id == kLeader && std::getline(std::cin, line);) replica.Propose(line);
  pause();  // Ctrl-C ends the process.
}
