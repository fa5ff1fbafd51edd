#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_NETWORK_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_NETWORK_H_

// Lets the member use either RaftGroups or RaftNetwork.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "hawser/adapters/raft_network/raft_groups.h"
#include "hawser/adapters/raft_network/raft_network.h"
#include "tests/situations/member.h"
#include "tests/situations/raft_network/messages.h"
#include "tests/situations/raft_network/roster.h"

namespace hawser::situations {

inline void Require(const absl::Status& status) {
  if (!status.ok()) Die(status.ToString());
}

// Has the methods of RaftGroups, and ends the process at an error.
class Network {
 public:
  using Readies = std::vector<std::pair<GroupId, std::vector<Message>>>;

  virtual ~Network() = default;

  virtual void AddGroup(GroupId group, int thread, RaftCallbacks<Message> raft) = 0;
  virtual void RemoveGroup(GroupId group) = 0;
  virtual void MoveGroup(GroupId group, int thread) = 0;
  virtual void Start(const std::map<NodeId, std::string>& addresses) = 0;
  virtual void SetMembers(GroupId group, const ConfState& members, uint64_t index,
                          const Roster& roster) = 0;
  virtual void Send(Readies readies) = 0;
  virtual void Deliver(int thread, std::chrono::nanoseconds patience) = 0;
  virtual void Wake(int thread) = 0;
  virtual Transport* transport() = 0;
};

class NetworkOfGroups final : public Network {
 public:
  NetworkOfGroups(const Options& options, int threads)
      : network_({threads, [](GroupId, uint64_t replica) { return NodeOf(replica); }}) {
    Require(network_.Create(options));
  }

  void AddGroup(GroupId group, int thread, RaftCallbacks<Message> raft) override {
    Require(network_.AddGroup(group, thread, std::move(raft)));
  }
  void RemoveGroup(GroupId group) override { network_.RemoveGroup(group); }
  void MoveGroup(GroupId group, int thread) override { Require(network_.MoveGroup(group, thread)); }
  void Start(const std::map<NodeId, std::string>& addresses) override {
    Require(network_.Start(addresses));
  }
  void SetMembers(GroupId group, const ConfState& members, uint64_t index,
                  const Roster& roster) override {
    for (const uint64_t id : VotersOf(members)) {
      network_.SetAddress(NodeOf(id), roster.addresses.at(NodeOf(id)));
    }
    network_.SetMembers(group, members, index);
  }
  void Send(Readies readies) override { network_.SendBatch(std::move(readies)); }
  void Deliver(int thread, std::chrono::nanoseconds patience) override {
    network_.Deliver(thread, patience);
  }
  void Wake(int thread) override { network_.Wake(thread); }
  Transport* transport() override { return network_.transport(); }

 private:
  RaftGroups<Message> network_;
};

// Has only group 0 and thread 0.
class NetworkOfOneGroup final : public Network {
 public:
  explicit NetworkOfOneGroup(Options options) : options_(std::move(options)) {}

  void AddGroup(GroupId, int, RaftCallbacks<Message> raft) override {
    Require(network_.emplace(std::move(raft)).Create(options_));
  }
  void RemoveGroup(GroupId) override {}
  void MoveGroup(GroupId, int) override {}
  void Start(const std::map<NodeId, std::string>& addresses) override {
    Require(network_->Start(addresses));
  }
  void SetMembers(GroupId, const ConfState& members, uint64_t index,
                  const Roster& roster) override {
    for (const uint64_t id : VotersOf(members)) network_->SetAddress(id, roster.addresses.at(id));
    // A snapshot can be the only trace of a member. This one learns of its removal from the others.
    if (roster.departed.count(options_.node_id) == 0) network_->RemoveNodes(roster.departed);
    network_->SetMembers(members, index);
  }
  void Send(Readies readies) override {
    for (auto& [group, messages] : readies) network_->Send(std::move(messages));
  }
  void Deliver(int, std::chrono::nanoseconds patience) override { network_->Deliver(patience); }
  void Wake(int) override { network_->Wake(); }
  Transport* transport() override { return network_->transport(); }

 private:
  const Options options_;
  std::optional<RaftNetwork<Message>> network_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_NETWORK_H_
