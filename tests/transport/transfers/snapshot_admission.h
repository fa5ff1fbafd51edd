#ifndef HAWSER_TESTS_TRANSPORT_TRANSFERS_SNAPSHOT_ADMISSION_H_
#define HAWSER_TESTS_TRANSPORT_TRANSFERS_SNAPSHOT_ADMISSION_H_

// The fixture for tests in which several nodes send snapshots to one.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "tests/transport/transfers/transfer_nodes.h"
#include "transport/transfers/snapshot_gate.h"

namespace hawser {

// Announces a size, and provides a few bytes.
class AnnouncingReader : public ContentReader {
 public:
  AnnouncingReader(ContentSize size, int* reads) : size_(size), reads_(reads) {}
  void Read(Done done) override {
    ++*reads_;
    std::move(done)({{std::exchange(bytes_, ""), {}}});
  }
  ContentSize ExpectedSize() const override {
    return {size_.bytes, size_.memory_bytes, /*may_have_descriptor=*/false};
  }

 private:
  const ContentSize size_;
  int* const reads_;
  absl::string_view bytes_ = "state";
};

// Nodes from 2 on send to node 1, which installs a snapshot only when the test says so.
class SnapshotAdmissionTest : public TransferTest {
 protected:
  static constexpr ContentSize kLarge = {100 << 20, 0};
  static constexpr ContentSize kSmall = {1000, 0};

  void Open(NodeId senders, uint64_t bytes_per_s = 0) {
    Options options = FakeOptions(1);
    options.memory_bytes_max = 256 << 20;
    receiver_ = cluster_.Add(options);
    receiver_->raft.on_snapshot = [this](NodeId from, GroupId group, const MessageView&) {
      return WriteMemory(1 << 30,
                         [this, from, group](const std::string&, ContentWriter::Done done) {
                           arrived_.push_back({from, group, std::move(done)});
                         });
    };
    if (gate_ != nullptr) receiver_->node()->SetSnapshotGate(gate_);
    receiver_->Start();
    for (NodeId id = 2; id < 2 + senders; ++id) {
      options = FakeOptions(id);
      options.content_bytes_per_s_max = bytes_per_s;
      FakeNode* const sender = senders_[id] = cluster_.Add(options);
      sender->AddPeer(1);
      receiver_->AddPeer(id);
      sender->Start();
    }
    cluster_.RunFor(1000);
  }
  void TearDown() override {
    for (const auto& [id, sender] : senders_) {
      if (sender->running()) sender->Stop();
    }
    receiver_->Stop();
    arrived_.clear();
  }

  // Returns the group of the snapshot.
  GroupId Send(NodeId from, std::unique_ptr<ContentReader> content) {
    MessageView message;
    message.type = MessageType::kSnap;
    TransferOutcome* const outcome = NewOutcome();
    senders_[from]->node()->SendSnapshot(1, outcomes_.size(), message, std::move(content), kNever,
                                         Record(outcome), timeouts_);
    return outcomes_.size();
  }
  GroupId Send(NodeId from, ContentSize size, int count = 1) {
    while (count-- > 0) Send(from, std::make_unique<AnnouncingReader>(size, &reads_));
    return outcomes_.size();
  }
  void SetVotersOfNext(const std::vector<NodeId>& voters) {
    std::vector<GroupMember> members;
    members.reserve(voters.size());
    for (const NodeId node : voters) members.push_back({node});
    ASSERT_TRUE(senders_[2]->node()->SetMembers(outcomes_.size() + 1, members).ok());
  }

  bool HasArrived(GroupId group) const {
    return absl::c_any_of(arrived_, [group](const Arrived& each) { return each.group == group; });
  }
  // Installs the oldest snapshot, and returns its sender.
  NodeId InstallOne() {
    Arrived oldest = std::move(arrived_.front());
    arrived_.pop_front();
    std::move(oldest.done)(absl::OkStatus());
    return oldest.from;
  }
  size_t Ended() const {
    return absl::c_count_if(outcomes_, [](const auto& each) { return each->times != 0; });
  }
  // Installs a snapshot every `ms`, and expects that all succeed. Returns how many have waited for
  // their installation at most.
  size_t InstallAll(int64_t ms, int64_t within_ms) {
    size_t most = 0;
    for (int64_t spent = 0; Ended() < outcomes_.size() && spent < within_ms; spent += ms) {
      cluster_.RunFor(ms);
      most = std::max(most, arrived_.size());
      if (!arrived_.empty()) InstallOne();
    }
    for (const auto& outcome : outcomes_) {
      EXPECT_EQ(outcome->times, 1);
      EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
      if (HasFailure()) break;
    }
    return most;
  }

  struct Arrived {
    NodeId from;
    GroupId group;
    ContentWriter::Done done;
  };
  FakeNode* receiver_ = nullptr;
  std::map<NodeId, FakeNode*> senders_;
  std::deque<Arrived> arrived_;
  ContentTimeouts timeouts_;
  int reads_ = 0;
  SnapshotGate* gate_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_TRANSFERS_SNAPSHOT_ADMISSION_H_
