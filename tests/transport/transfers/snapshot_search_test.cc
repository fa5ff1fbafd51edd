// Searches for an order of events in which a Raft gets one snapshot's message with the bytes of
// another one. The receiver has the real TransferTable and the real parts of RaftGroups.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <memory>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/snapshot_content.h"
#include "codec/raftpb_wire.h"
#include "tests/adapters/raft_network/lone_groups.h"
#include "tests/support/program_seed.h"
#include "tests/transport/transfers/one_table.h"

namespace hawser {
namespace {

namespace internal = raft_network_internal;
using transport::v1::TransferProgress;

constexpr GroupId kGroup = 7;
constexpr uint64_t kFollower = 1;
constexpr size_t kStepBytes = 5;

struct Message {
  struct Entry {
    int type;
    uint64_t term, index;
    std::string data;
  };
  struct Metadata {
    struct {
      std::vector<uint64_t> voters;
    } conf_state;
    uint64_t index, term;
  };

  int type;
  uint64_t to, from, term, log_term, index, commit;
  bool reject;
  uint64_t reject_hint;
  std::string context;
  std::vector<Entry> entries;
  struct {
    std::string data;
    Metadata metadata;
  } snapshot;
};
using Follower = internal::LoneGroups<Message>;
using Fields = Follower::Fields;

// The response to one call.
struct Response : CallResponder::Sink {
  void Answer(uint64_t, CallStatus with, absl::string_view text, const MessageView*,
              Hold) override {
    has_arrived = true;
    status = with;
    bytes = std::string(text);
  }

  std::string request;
  bool has_arrived = false;
  CallStatus status = CallStatus::kOk;
  std::string bytes;
};

// One transfer of a leader.
struct Attempt {
  enum class Next { kHeader, kProgress, kData, kResult, kNothing };

  NodeId node = 0;
  uint64_t term = 0;
  uint64_t index = 0;
  std::string state;
  Next next = Next::kHeader;
  uint32_t number = 0;
  size_t sent = 0;
  std::shared_ptr<Response> response = nullptr;
};

class SnapshotSearchTest : public OneTableTest {
 protected:
  // Runs one history with a new receiver.
  void Search(uint64_t seed) {
    random_.seed(seed);
    Begin();
    for (int step = 0; step < 250 && !HasFailure(); ++step) {
      Step();
      turn_.RunWorkAtEnd();
      ExpectOneIncompleteSnapshot();
    }
    ExpectNextSnapshotToArrive();
    table_->Shutdown();
    turn_.RunWorkAtEnd();
  }

  int resumptions_ = 0;
  int installations_ = 0;

 private:
  // Counts the writers whose content is incomplete.
  class CountedWriter final : public ContentWriter {
   public:
    CountedWriter(std::unique_ptr<ContentWriter> writer, std::shared_ptr<int> count)
        : writer_(std::move(writer)), count_(std::move(count)) {}
    void Write(absl::string_view bytes, Lease lease, Done done) override {
      writer_->Write(bytes, std::move(lease), std::move(done));
    }
    void Finish(Done done) override {
      count_.reset();
      writer_->Finish(std::move(done));
    }

   private:
    const std::unique_ptr<ContentWriter> writer_;
    std::shared_ptr<int> count_;
  };

  size_t Below(size_t limit) { return random_() % limit; }

  void Begin() {
    Open();
    attempts_.clear();
    installing_.clear();
    log_.clear();
    incomplete_ = std::make_shared<int>();
    RaftCallbacks<Message> raft;
    raft.step_snapshot = [this](const Message& snap, const std::string&, ContentWriter::Done done) {
      ExpectOneSource(snap);
      installing_.push_back(std::move(done));
    };
    follower_ = std::make_unique<Follower>(kFollower, kGroup, std::move(raft));
    raft_.on_snapshot = [this](NodeId from, GroupId group, const MessageView& view) {
      return std::make_unique<CountedWriter>(follower_->groups.OnSnapshot(from, group, view),
                                             incomplete_);
    };
  }

  void Step() {
    const size_t choice = Below(40);
    if (choice < 3 || attempts_.empty()) return Elect();
    // The latest leaders are the most active ones.
    const size_t id =
        attempts_.size() - 1 - Below(1 + Below(std::min<size_t>(attempts_.size(), 4)));
    if (choice < 29) return Continue(id, /*is_damaged=*/choice == 5);
    if (choice < 32) return follower_->groups.Deliver(0, 0);
    if (choice < 35) return EndInstallation(/*succeeds=*/choice == 32);
    if (choice < 37) return Kill(attempts_[id].node);
    if (choice == 37) return Cancel(id);
    if (choice == 38) return RunFor(static_cast<int64_t>(Below(40000)));
    if (attempts_[id].next != Attempt::Next::kNothing) attempts_[id].next = Attempt::Next::kHeader;
  }

  // Replicas at the same index can have other bytes, which differ early or late.
  void Elect() {
    const uint64_t index = 100 * (1 + Below(3));
    std::string state = absl::StrCat("the state ", index, ".");
    if (Below(5) == 0) state[Below(2) == 0 ? 0 : state.size() - 1] = '!';
    attempts_.push_back({2 + Below(3), attempts_.size() + 1, index, state});
  }

  void Continue(size_t id, bool is_damaged) {
    Attempt& attempt = attempts_[id];
    if (attempt.next == Attempt::Next::kHeader) return SendHeader(id);
    if (attempt.next == Attempt::Next::kNothing || !attempt.response->has_arrived) return;
    // A leader that has ended leaves its transfer behind.
    if (attempt.response->status != CallStatus::kOk || attempt.next == Attempt::Next::kResult) {
      return Below(2) == 0 ? Cancel(id) : Kill(attempt.node);
    }
    if (attempt.next == Attempt::Next::kProgress) return SkipReceivedBytes(id);
    if (attempt.sent == attempt.state.size()) {
      attempt.next = Attempt::Next::kResult;
      return Call(id, "trailer", TrailerOf(attempt.sent, ChecksumOf(attempt.state) + is_damaged));
    }
    const std::string bytes = attempt.state.substr(attempt.sent, kStepBytes);
    Call(id, "data", bytes);
    attempt.sent += bytes.size();
  }

  void SendHeader(size_t id) {
    Attempt& attempt = attempts_[id];
    Message message = {};
    message.snapshot.metadata.index = attempt.index;
    MessageView view;
    view.type = MessageType::kSnap;
    std::tie(view.from, view.to, view.term) = std::tie(attempt.node, kFollower, attempt.term);
    const internal::SnapshotHead head = {internal::SnapshotHead::Files::kNone, attempt.state.size(),
                                         Fields::SnapshotMetadata(message)};
    internal::HeadStorage storage;
    internal::PutHead(head, &storage, /*entries=*/nullptr, &view);
    transport::v1::TransferHeader header;
    header.mutable_snapshot()->resize(RaftpbSize(view));
    WriteRaftpb(view, header.mutable_snapshot()->data());
    header.set_group(kGroup);
    header.set_sends(true);
    header.set_skips(true);
    header.set_resumes(attempt.number++ > 0);
    attempt.sent = 0;
    attempt.next = Attempt::Next::kProgress;
    Call(id, "header", header.SerializeAsString());
    const std::vector<ReceivedMessage> resumed = raft_.Seen().resumed;
    if (resumed.empty()) return;
    EXPECT_EQ(std::tie(resumed.back().from, resumed.back().group, resumed.back().term),
              std::tie(attempt.node, kGroup, attempt.term));
    raft_.Forget();
    ++resumptions_;
    follower_->groups.OnSnapshotResumed(attempt.node, kGroup, view);
  }

  void SkipReceivedBytes(size_t id) {
    Attempt& attempt = attempts_[id];
    const auto progress = Parsed<TransferProgress>(attempt.response->bytes);
    if (progress.unknown()) return Cancel(id);
    const std::string skipped = attempt.state.substr(0, progress.received());
    if (MacOf(progress.mac_key(), skipped) != progress.mac()) return Cancel(id);
    attempt.sent = skipped.size();
    attempt.next = Attempt::Next::kData;
  }

  void Call(size_t id, absl::string_view verb, std::string request) {
    Attempt& attempt = attempts_[id];
    attempt.response = responses_.emplace_back(std::make_shared<Response>());
    attempt.response->request = std::move(request);
    const std::string name = absl::StrCat("hawser/", absl::Hex(id + 1), "/", attempt.number, "/",
                                          verb, "/", attempt.sent);
    table_->Serve({attempt.node, false}, name, attempt.response->request, Lease(),
                  CallResponder(attempt.response, 1));
  }

  void Cancel(size_t id) {
    attempts_[id].next = Attempt::Next::kNothing;
    Call(id, "reset", "");
  }

  void Kill(NodeId node) {
    for (Attempt& attempt : attempts_) {
      if (attempt.node == node) attempt.next = Attempt::Next::kNothing;
    }
    table_->OnCallerEnded(node);
  }

  void EndInstallation(bool succeeds) {
    if (installing_.empty()) return;
    ContentWriter::Done done = std::move(installing_.front());
    installing_.pop_front();
    std::move(done)(succeeds ? absl::OkStatus() : absl::AbortedError("the Raft ignores it"));
  }

  // Each term has one attempt.
  void ExpectOneSource(const Message& snap) {
    ++installations_;
    const Attempt& source = attempts_.at(snap.term - 1);
    EXPECT_EQ(std::tie(snap.from, snap.snapshot.metadata.index, snap.snapshot.data),
              std::tie(source.node, source.index, source.state));
  }

  // The writer of a damaged snapshot gets no Finish, and stays until its transfer is forgotten.
  void ExpectOneIncompleteSnapshot() {
    int damaged = 0;
    for (const std::string& line : log_) damaged += absl::StrContains(line, "checksum") ? 1 : 0;
    EXPECT_LE(incomplete_.use_count() - 1, 1 + damaged);
  }

  // The first of two transfers fails if the receiver has other bytes under the same metadata.
  void ExpectNextSnapshotToArrive() {
    for (int transfer = 0; transfer < 2; ++transfer) {
      attempts_.push_back({/*node=*/5, attempts_.size() + 1, 100, "the state 100."});
      Attempt& attempt = attempts_.back();
      for (int step = 0; step < 20 && attempt.next != Attempt::Next::kNothing; ++step) {
        follower_->groups.Deliver(0, 0);
        EndInstallation(/*succeeds=*/true);
        if (attempt.next != Attempt::Next::kResult) {
          Continue(attempts_.size() - 1, /*is_damaged=*/false);
        } else if (attempt.response->has_arrived && attempt.response->status == CallStatus::kOk) {
          return;
        }
      }
    }
    ADD_FAILURE() << "no snapshot arrives after the faults have ended";
  }

  std::mt19937_64 random_;
  std::unique_ptr<Follower> follower_;
  std::deque<Attempt> attempts_;
  std::vector<std::shared_ptr<Response>> responses_;
  std::deque<ContentWriter::Done> installing_;
  std::shared_ptr<int> incomplete_;
};

TEST_F(SnapshotSearchTest, MessageAndBytesOfEachSnapshotComeFromOneLeader) {
  constexpr int kSeeds = 400;
  const char* const given = std::getenv("HAWSER_SEED");
  const uint64_t first = given != nullptr ? std::stoull(given) : ProgramSeed();
  for (uint64_t seed = first; seed != first + kSeeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("repeat this with --test_env=HAWSER_SEED=", seed));
    Search(seed);
  }
  EXPECT_GT(resumptions_, kSeeds);
  EXPECT_GT(installations_, 2 * kSeeds);
}

}  // namespace
}  // namespace hawser
