#ifndef HAWSER_TESTS_TRANSPORT_TRANSFERS_TRANSFER_NODES_H_
#define HAWSER_TESTS_TRANSPORT_TRANSFERS_TRANSFER_NODES_H_

// A test fixture with two nodes that transfer content.

#include <gtest/gtest.h>

#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "transport/content_io.h"

namespace hawser {

// Returns `bytes` bytes that do not repeat early.
inline std::string TestContent(size_t bytes) {
  std::string content(bytes, '\0');
  uint64_t state = 1;
  for (char& byte : content) {
    state = state * 6364136223846793005u + 1442695040888963407u;
    byte = static_cast<char>(state >> 56);
  }
  return content;
}

// What has happened to a transfer at one of its ends.
struct TransferOutcome {
  int times = 0;
  CallStatus status = CallStatus::kOk;
  std::string text;
};

// Keeps the callbacks of its Writes until Continue is called.
class SlowWriter : public ContentWriter {
 public:
  explicit SlowWriter(std::vector<Done>* waiting) : waiting_(waiting) {}
  void Write(absl::string_view bytes, Lease lease, Done done) override {
    waiting_->push_back(std::move(done));
  }
  void Finish(Done done) override { waiting_->push_back(std::move(done)); }

 private:
  std::vector<Done>* const waiting_;
};

// Node 1 sends snapshots to node 2, which stores them in snapshots_. Node 2 has an endpoint "copy",
// which stores the content of the caller in stored_ and responds with the content served_.
class TransferTest : public ::testing::Test {
 protected:
  void Open(const Options& first = FakeOptions(1), const Options& second = FakeOptions(2),
            const FakeNodeParts& parts = {}) {
    a_ = cluster_.Add(first, parts);
    b_ = cluster_.Add(second, parts);
    Serve(b_);
    ASSERT_TRUE(cluster_.Connect(a_, b_));
  }
  void Serve(FakeNode* node) {
    node->raft.on_snapshot = [this](NodeId, GroupId, const MessageView& message) {
      EXPECT_EQ(message.snapshot->metadata, "metadata");
      return Store(&snapshots_);
    };
    ASSERT_TRUE(node->node()
                    ->RegisterEndpoint("copy",
                                       [this](const Caller&, absl::string_view request) {
                                         EXPECT_EQ(request, "request");
                                         CallContent content;
                                         content.received = Store(&stored_);
                                         content.sent = ReadMemory(served_, {});
                                         return content;
                                       },
                                       {})
                    .ok());
  }
  static std::unique_ptr<ContentWriter> Store(std::vector<std::string>* stored) {
    return WriteMemory(1 << 30, [stored](std::string content, ContentWriter::Done done) {
      stored->push_back(std::move(content));
      std::move(done)(absl::OkStatus());
    });
  }

  CallDone Record(TransferOutcome* outcome) {
    return [outcome](CallResult result) {
      ++outcome->times;
      outcome->status = result.status;
      outcome->text = std::string(result.text);
    };
  }
  TransferOutcome* NewOutcome() {
    outcomes_.push_back(std::make_unique<TransferOutcome>());
    return outcomes_.back().get();
  }
  TransferOutcome* SendSnapshot(std::unique_ptr<ContentReader> content,
                                int64_t deadline_ns = kNever, GroupId group = 7) {
    SnapshotView snapshot;
    snapshot.metadata = "metadata";
    MessageView message;
    message.type = MessageType::kSnap;
    message.snapshot = &snapshot;
    TransferOutcome* const outcome = NewOutcome();
    call_ = a_->node()->SendSnapshot(2, group, message, std::move(content), deadline_ns,
                                     Record(outcome));
    return outcome;
  }
  TransferOutcome* Copy(absl::string_view sent, std::vector<std::string>* received) {
    CallContent content;
    content.sent = ReadMemory(sent, {});
    content.received = Store(received);
    TransferOutcome* const outcome = NewOutcome();
    call_ = a_->node()->CallWithContent(2, "copy", "request", std::move(content), kNever,
                                        Record(outcome));
    return outcome;
  }
  bool Ends(const TransferOutcome* outcome, int64_t within_ms = 10000) {
    return cluster_.RunUntil([&] { return outcome->times != 0; }, within_ms);
  }
  // Expects that neither node remembers a transfer.
  void ExpectNothingLeft() {
    cluster_.RunFor(2000);
    EXPECT_TRUE(!a_->running() || a_->Describe().transfers.empty());
    EXPECT_TRUE(!b_->running() || b_->Describe().transfers.empty());
    for (const auto& outcome : outcomes_) EXPECT_EQ(outcome->times, 1);
  }

  // Declared before the nodes, because transfers may end when the nodes are destroyed.
  std::vector<std::unique_ptr<TransferOutcome>> outcomes_;
  std::vector<std::string> snapshots_;
  std::vector<std::string> stored_;
  std::string served_;
  std::vector<ContentWriter::Done> waiting_;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  CallId call_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_TRANSFERS_TRANSFER_NODES_H_
