#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_RAFT_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_RAFT_H_

// A small Raft that behaves like etcd-raft with PreVote and CheckQuorum. It performs no I/O.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/situations/raft_network/leader.h"
#include "tests/situations/raft_network/log.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// One replica. Its owner saves the log before it sends the messages. Not thread-safe.
class Raft {
 public:
  static constexpr int kElectionTicks = 10;

  Raft(uint64_t id, Log* log) : id_(id), log_(log) { Follow(log->term, 0); }

  uint64_t leader() const { return leader_id_; }
  bool leads() const { return leader_.has_value(); }
  const ConfState& members() const { return members_; }

  void Tick() {
    ++elapsed_;
    if (!leads()) return elapsed_ >= timeout_ ? Campaign() : void();
    if (transfer_ticks_ > 0) --transfer_ticks_;
    if (elapsed_ >= kElectionTicks) {
      elapsed_ = 0;
      if (!leader_->CheckQuorum()) return Follow(log_->term, 0);
    }
    leader_->SendHeartbeats();
  }

  void Campaign() { AskForVotes(Message::MsgPreVote, ""); }

  void ForgetLeader() {
    if (!leads()) leader_id_ = 0;
  }

  // Refuses proposals for an election timeout, and lets a voter with all entries campaign.
  void TransferLeadership() {
    if (leads() && transfer_ticks_ == 0) transfer_ticks_ = kElectionTicks;
  }

  // Appends `entry`, or forwards it to the leader. Returns false if it is dropped.
  bool Propose(Entry entry) {
    if (leader_id_ == 0 || transfer_ticks_ > 0) return false;
    if (!leads()) {
      Forward(Message::MsgProp, std::move(entry));
      return true;
    }
    entry.term = log_->term;
    entry.index = log_->last() + 1;
    if (entry.type == Entry::kChange) last_change_ = entry.index;
    log_->Put(std::move(entry));
    return true;
  }

  // True if this replica leads, and has applied each change in its log.
  bool CanChange() const { return leads() && applied >= last_change_; }

  // Asks for the index that a read must wait for. `confirmed_reads` gets it, with `token`.
  void ReadIndex(const std::string& token) {
    Entry entry;
    entry.data = token;
    if (leader_id_ != 0) Forward(Message::MsgReadIndex, std::move(entry));
  }

  // Takes the members of an applied change or a snapshot.
  void SetMembers(ConfState members) {
    members_ = std::move(members);
    if (!leads()) return;
    leader_->SendHeartbeats();  // Their commit index notifies the replicas that leave.
    leader_->OnMembersChanged();
    if (VotersOf(members_).count(id_) == 0) Follow(log_->term, 0);
  }

  // A MsgSnap that is accepted replaces the log and its snapshot.
  void Step(Message message) {
    if (!CheckTerm(message)) return;
    switch (message.type) {
      case Message::MsgProp:
        if (leads()) Propose(std::move(message.entries.at(0)));
        return;
      case Message::MsgReadIndex:
        return leads() ? leader_->Read(std::move(message)) : void();
      case Message::MsgReadIndexResp:
        confirmed_reads.emplace_back(message.index, message.entries.at(0).data);
        return;
      case Message::MsgAppResp:
      case Message::MsgHeartbeatResp:
        return leads() ? leader_->OnResponse(message) : void();
      case Message::MsgVote:
      case Message::MsgPreVote:
        return OnVoteRequest(message);
      case Message::MsgVoteResp:
      case Message::MsgPreVoteResp:
        return OnVoteResponse(message);
      case Message::MsgTimeoutNow:
        return AskForVotes(Message::MsgVote, kTransfer);
      default:
        return OnMessageOfLeader(std::move(message));
    }
  }

  void ReportUnreachable(uint64_t id) {
    if (leads()) leader_->ReportUnreachable(id);
  }

  void ReportSnapshot(uint64_t id, bool succeeded) {
    if (leads()) leader_->ReportSnapshot(id, succeeded);
  }

  std::vector<Message> TakeMessages() {
    if (leads()) leader_->Replicate();
    if (transfer_ticks_ > 0 && !has_successor_ && leader_->Successor() != 0) {
      has_successor_ = true;
      Send({Message::MsgTimeoutNow, leader_->Successor()});
    }
    has_successor_ &= transfer_ticks_ > 0;
    return std::exchange(messages_, {});
  }

  uint64_t applied = 0;
  std::vector<std::pair<uint64_t, std::string>> confirmed_reads;

 private:
  static constexpr char kTransfer[] = "CampaignTransfer";

  void Send(Message message) {
    message.from = id_;
    if (message.term == 0) message.term = log_->term;
    messages_.push_back(std::move(message));
  }

  // A request has no term. A leader sends its own reads to itself through the network.
  void Forward(Message::Type type, Entry entry) {
    messages_.push_back({type, leader_id_, id_});
    messages_.back().entries.push_back(std::move(entry));
  }

  void Follow(uint64_t term, uint64_t leader) {
    if (term != log_->term) log_->vote = 0;
    log_->term = term;
    leader_id_ = leader;
    leader_.reset();
    awaited_.reset();
    elapsed_ = transfer_ticks_ = 0;
    timeout_ = kElectionTicks + static_cast<int>(random_() % kElectionTicks);
  }

  // Enters the term of `message`. Returns false if the message must be ignored.
  bool CheckTerm(const Message& message) {
    const Message::Type type = message.type;
    if (type == Message::MsgProp || type == Message::MsgReadIndex) return true;
    if (message.term < log_->term) {
      if (type == Message::MsgApp || type == Message::MsgHeartbeat) {
        Send({Message::MsgAppResp, message.from});
      }
      if (type == Message::MsgPreVote) RespondToCandidate(message, /*grants=*/false);
      return false;
    }
    if (message.term == log_->term) return true;
    const bool asks = type == Message::MsgVote || type == Message::MsgPreVote;
    const bool has_leader = leader_id_ != 0 && elapsed_ < kElectionTicks;
    if (asks && has_leader && message.context != kTransfer) return false;
    const bool is_future =
        type == Message::MsgPreVote || (type == Message::MsgPreVoteResp && !message.reject);
    if (!is_future) Follow(message.term, 0);
    return true;
  }

  void AskForVotes(Message::Type type, const std::string& context) {
    if (leads() || VotersOf(members_).count(id_) == 0) return;
    for (uint64_t index = applied + 1; index <= log_->commit; ++index) {
      if (log_->At(index).type == Entry::kChange) return;
    }
    const uint64_t term = log_->term + 1;
    const bool is_real = type == Message::MsgVote;
    Follow(is_real ? term : log_->term, 0);
    if (is_real) log_->vote = id_;
    awaited_ = {is_real ? Message::MsgVoteResp : Message::MsgPreVoteResp, term};
    votes_ = {id_};
    for (const uint64_t id : VotersOf(members_)) {
      Message request = {type, id, id_, term, log_->last_term(), log_->last()};
      request.context = context;
      if (id != id_) Send(std::move(request));
    }
  }

  void OnVoteRequest(const Message& request) {
    const bool is_free = log_->vote == request.from || (log_->vote == 0 && leader_id_ == 0) ||
                         request.term > log_->term;
    const bool grants = is_free && std::pair(request.log_term, request.index) >=
                                       std::pair(log_->last_term(), log_->last());
    if (grants && request.type == Message::MsgVote) {
      log_->vote = request.from;
      elapsed_ = 0;
    }
    RespondToCandidate(request, grants);
  }

  void RespondToCandidate(const Message& request, bool grants) {
    const bool is_real = request.type == Message::MsgVote;
    Message response = {is_real ? Message::MsgVoteResp : Message::MsgPreVoteResp, request.from};
    response.term = grants ? request.term : log_->term;
    response.reject = !grants;
    Send(std::move(response));
  }

  void OnVoteResponse(const Message& response) {
    if (response.reject || awaited_ != std::pair(response.type, response.term)) return;
    votes_.insert(response.from);
    if (!HasQuorum(members_, [this](uint64_t id) { return votes_.count(id) != 0; })) return;
    if (response.type == Message::MsgPreVoteResp) return AskForVotes(Message::MsgVote, "");
    Follow(log_->term, id_);
    leader_.emplace(id_, log_, &members_, [this](Message message) { Send(std::move(message)); });
    Propose({});
    last_change_ = log_->last();
  }

  void OnMessageOfLeader(Message message) {
    if (leads() || (leader_id_ != 0 && leader_id_ != message.from)) Die("a term has two leaders");
    if (leader_id_ == 0) Follow(log_->term, message.from);
    elapsed_ = 0;
    Message response = {Message::MsgAppResp, message.from};
    if (message.type == Message::MsgHeartbeat) {
      log_->CommitUpTo(message.commit);
      response.type = Message::MsgHeartbeatResp;
      response.context = std::move(message.context);
    } else if (message.type == Message::MsgSnap) {
      Restore(std::move(message.snapshot));
      response.index = log_->commit;
    } else {
      Append(std::move(message), &response);
    }
    Send(std::move(response));
  }

  void Append(Message append, Message* response) {
    if (append.index < log_->commit) {
      response->index = log_->commit;
    } else if (log_->Has(append.index, append.log_term)) {
      response->index = append.index;
      for (Entry& entry : append.entries) {
        if (entry.index != ++response->index) Die("an entry of an append has a wrong index");
        if (!log_->Has(entry.index, entry.term)) log_->Put(std::move(entry));
      }
      log_->CommitUpTo(std::min(append.commit, response->index));
    } else {
      response->reject = true;
      response->index = append.index;
      response->reject_hint = std::max(log_->base(), log_->LastUpTo(append.index, append.log_term));
      response->log_term = log_->At(response->reject_hint).term;
    }
  }

  void Restore(Snapshot snapshot) {
    const Snapshot::Metadata& metadata = snapshot.metadata;
    if (metadata.index <= log_->commit || VotersOf(metadata.conf_state).count(id_) == 0) return;
    if (log_->Has(metadata.index, metadata.term)) return log_->CommitUpTo(metadata.index);
    log_->Reset(metadata.index, metadata.term);
    log_->snapshot = std::move(snapshot);
  }

  const uint64_t id_;
  Log* const log_;
  std::minstd_rand random_{std::random_device()()};
  ConfState members_;
  std::vector<Message> messages_;
  uint64_t leader_id_ = 0;
  int elapsed_ = 0;
  int timeout_ = 0;

  // The type and the term of the responses that a candidate counts.
  std::optional<std::pair<Message::Type, uint64_t>> awaited_;
  std::set<uint64_t> votes_;

  std::optional<Leader> leader_;
  uint64_t last_change_ = 0;  // No later entry is a change.
  int transfer_ticks_ = 0;
  bool has_successor_ = false;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_RAFT_H_
