// A leader and two followers, each in its own process, with TLS and the admin server. Node 1
// appends each line of its input to a log, and all nodes print the committed entries:
//
//   g++ -std=c++17 replicated_log.cc $(pkg-config --cflags --libs hawser-admin) -o replicated_log
//   sh make_certificates.sh
//   ./replicated_log 1 127.0.0.1 127.0.0.2 127.0.0.3    # Start 2 and 3 in other terminals.
//   hawserctl --flagfile=hawserctl.conf cluster
//
// Restart a follower, and it catches up. Nodes whose addresses are those of RDMA cards use them.
// Unlike a Raft, this program has no elections and no disk, so a restart of the leader begins a new
// log.
//
// Without a card, start each node on the emulated one. Then watch the fallback to gRPC and back:
//
//   hawser-card run card ./replicated_log 1 127.0.0.1 127.0.0.2 127.0.0.3
//   hawser-card cut card
//   hawser-card restore card    # RDMA returns within about 30 s.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "hawser/admin/admin_server.h"
#include "hawser/transport/transport.h"

using hawser::MessageType;
using hawser::MessageView;
using hawser::NodeId;

constexpr NodeId kLeader = 1;
constexpr hawser::GroupId kGroup = 0;
constexpr size_t kLentBytesMin = 64 * 1024;  // Smaller entries are cheap to copy.

// The data of an entry. It never changes, and the log shares it with Hawser.
using Data = std::shared_ptr<const std::string>;

// What the leader and the followers have in common.
class Replica : public hawser::RaftHandler {
 public:
  explicit Replica(NodeId id) : id_(id) {}
  void set_transport(hawser::Transport* transport) { transport_ = transport; }

  // Does the node's work on the main thread, and never returns.
  virtual void Run() = 0;

  void OnPeerChange(NodeId node, bool up, hawser::LinkKind link, hawser::CloseReason) override {
    Print(absl::StrCat("node ", node, ": ", up ? LinkKindName(link) : "down"));
  }

 protected:
  // Returns false if the message is refused, because its queue is full or `node` is down.
  bool Send(NodeId node, MessageType type, MessageView message, hawser::Hold hold = {}) {
    message.type = type;
    message.from = id_;
    message.to = node;
    message.term = term_;
    return transport_->Send(node, kGroup, message, hold) == hawser::SendResult::kAccepted;
  }

  void Commit(uint64_t index) {
    for (; commit_ < index; ++commit_) {
      Print(absl::StrCat("entry ", commit_ + 1, ": ", *log_[commit_]));
    }
  }

  static void Print(const std::string& line) { std::cout << line + "\n" << std::flush; }

  const NodeId id_;
  hawser::Transport* transport_ = nullptr;
  uint64_t term_ = 0;  // The leader's start time.
  uint64_t commit_ = 0;
  std::vector<Data> log_;
};

// Handles responses inside the callbacks, which it can do because it never waits for a disk.
class Leader : public Replica {
 public:
  Leader() : Replica(kLeader) { term_ = absl::ToUnixMillis(absl::Now()); }

  void Run() override {
    std::thread([this] {
      for (std::string line; std::getline(std::cin, line);) Propose(std::move(line));
    }).detach();
    // Each tick sends a heartbeat, or what could not be sent earlier.
    for (;; absl::SleepFor(absl::Milliseconds(100))) {
      const std::lock_guard<std::mutex> lock(mutex_);
      for (const NodeId node : {2, 3}) SendAppends(node);
    }
  }

  void OnMessage(NodeId from, hawser::GroupId, const MessageView& response,
                 hawser::Lease) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (response.type != MessageType::kAppResp || response.term != term_) return;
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

  // Hawser reports lost messages, but never sends them again.
  void OnUnreachable(NodeId node, const hawser::LossReport& report) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    sent_[node] = stored_[node];
    for (const hawser::GroupLoss& loss : report.groups) {
      // A follower lowers its limit while it lacks memory, so a repetition would be lost too.
      if (loss.reason == hawser::LossReason::kOverPeerLimit) return;
    }
    SendAppends(node);
  }

  void OnWritable(NodeId node) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    SendAppends(node);
  }

 private:
  bool Fits(NodeId node, const std::string& data) const {
    return static_cast<int64_t>(data.size()) <= transport_->PayloadBytesMax(node, /*entries=*/1);
  }

  void Propose(std::string data) {
    // An entry that no follower can receive would block all later ones.
    if (!Fits(2, data) && !Fits(3, data)) return Print("refused: the line is too long");
    const std::lock_guard<std::mutex> lock(mutex_);
    log_.push_back(std::make_shared<std::string>(std::move(data)));
    for (const NodeId node : {2, 3}) SendAppends(node);
  }

  // Returns a Hold that keeps `data` alive, even if the log drops it. Hawser then needs no copy.
  static hawser::Hold Lend(const Data& data) {
    return {[](void* share) { delete static_cast<Data*>(share); }, new Data(data)};
  }

  // Sends the unsent entries without waiting for responses, or else only the commit index.
  void SendAppends(NodeId node) {
    do {
      MessageView append;
      append.index = sent_[node];
      append.log_term = append.index == 0 ? 0 : term_;
      append.commit = commit_;
      hawser::EntryView entry;
      hawser::Hold hold;
      if (append.index < log_.size() && Fits(node, *log_[append.index])) {
        entry.term = term_;
        entry.index = append.index + 1;
        entry.data = *log_[append.index];
        append.entries = absl::MakeConstSpan(&entry, 1);
        if (entry.data.size() >= kLentBytesMin) hold = Lend(log_[append.index]);
      }
      const bool accepted = Send(node, MessageType::kApp, append, hold);
      if (!accepted && !hold.empty()) hold.release(hold.argument);  // Hawser has not taken it.
      if (!accepted || append.entries.empty()) return;
    } while (++sent_[node] < log_.size());
  }

  std::mutex mutex_;                          // Protects the state of Replica too.
  std::map<NodeId, uint64_t> sent_, stored_;  // The last index of each follower.
};

// Handles appends on the main thread, where a real follower would wait for its disk.
class Follower : public Replica {
 public:
  using Replica::Replica;

  void Run() override {
    while (true) {
      // Runs the event loop until a callback has run, so that a message wakes only this thread.
      // While this thread is away for long, the transport's thread runs the callbacks.
      transport_->Poll(absl::InfiniteFuture());
      for (const hawser::OwnedMessage& append : TakeInbox()) HandleAppend(append.view());
    }
  }

  void OnMessage(NodeId, hawser::GroupId, const MessageView& message,
                 hawser::Lease lease) override {
    if (message.type != MessageType::kApp) return;
    hawser::OwnedMessage owned(message, std::move(lease));
    const std::lock_guard<std::mutex> lock(mutex_);
    inbox_.push_back(std::move(owned));
  }

  // The response to the next heartbeat replaces any that were lost.
  void OnUnreachable(NodeId, const hawser::LossReport&) override {}

 private:
  std::vector<hawser::OwnedMessage> TakeInbox() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(inbox_, {});
  }

  void HandleAppend(const MessageView& append) {
    if (append.term != term_) {
      term_ = append.term;
      log_.clear();
      commit_ = 0;
    }
    for (const hawser::EntryView& entry : append.entries) {
      if (entry.index == log_.size() + 1) log_.push_back(std::make_shared<std::string>(entry.data));
    }
    Commit(std::min<uint64_t>(append.commit, log_.size()));
    MessageView response;
    response.reject = append.index > log_.size();
    response.index = response.reject ? append.index : log_.size();
    response.reject_hint = response.reject ? log_.size() : 0;
    Send(kLeader, MessageType::kAppResp, response);
  }

  std::mutex mutex_;  // Protects only the inbox.
  std::vector<hawser::OwnedMessage> inbox_;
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
  // A real card is found at listen_address. With this option, /health fails if RDMA is missing.
  if (std::getenv("HAWSER_CARD") != nullptr) options.rdma_listen_address = "192.0.2.1:0";
  options.loop_mode = hawser::LoopMode::kShared;  // Lets the followers wait in Poll.
  options.merge_runs = true;  // Is safe, because a response confirms all entries up to its index.
  admin.listen_address = words[id] + ":7101";
  admin.http_address = words[id] + ":7201";
  admin.change_token_file = "admin.token";
  admin.tls_certificate_file = options.tls_certificate_file = "node" + words[0] + ".crt";
  admin.tls_key_file = options.tls_key_file = "node" + words[0] + ".key";
  admin.tls_ca_file = options.tls_ca_file = "ca.crt";

  Leader leader;
  Follower follower(id);
  Replica& replica = id == kLeader ? static_cast<Replica&>(leader) : follower;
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

  replica.Run();  // Ctrl-C ends the process.
}
