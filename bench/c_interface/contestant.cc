#include "bench/c_interface/contestant.h"

#include <array>
#include <atomic>
#include <cstring>
#include <deque>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "adapters/c/hawser.h"
#include "bench/replication/group_map.h"
#include "bench/replication/replica_follower.h"
#include "bench/support/network.h"
#include "transport/link/address.h"

namespace hawser::bench {
namespace {

constexpr uint32_t kMsgApp = 3;
constexpr uint32_t kMsgAppResp = 4;
// The leader sends its records when they have this size, even if more are ready.
constexpr size_t kBatchBytes = size_t{64} << 10;

constexpr size_t Padded(size_t bytes) { return (bytes + 7) & ~size_t{7}; }

// Calls `visit` with each record in `bytes` bytes of memory that is aligned to 8 bytes.
template <typename Visit>
void ForEachRecord(const void* records, size_t bytes, Visit visit) {
  const char* const begin = static_cast<const char*>(records);
  for (size_t at = 0; at < bytes;) {
    const auto& record = *reinterpret_cast<const hawser_record*>(begin + at);
    at += record.bytes;
    visit(record);
  }
}

std::string TextOf(const hawser_record& record) {
  const auto* const event = reinterpret_cast<const hawser_event*>(&record);
  return std::string(reinterpret_cast<const char*>(event + 1), event->text_bytes);
}

// A CNode owns a node of the C interface.
class CNode {
 public:
  explicit CNode(const Setup& setup) : setup_(setup) {}
  ~CNode() { hawser_destroy(node_); }
  CNode(const CNode&) = delete;
  CNode& operator=(const CNode&) = delete;

  // Creates the node with the options of HawserNode. Its log goes to records, which are ignored.
  absl::Status Create() {
    const std::string options = absl::StrCat(
        "node_id=", setup_.node(), "\nlisten_address=", HostPort(setup_.host(), 0),
        "\ncluster_id=bench\nallow_insecure_network=true\nlink_policy=grpc\nlog_records=true",
        "\npeer_silent_ms=20000", setup_.workload().spin() ? "\nspin_us=1000000" : "", "\n",
        absl::StrJoin(setup_.workload().options(), "\n"));
    node_ = hawser_create(options.c_str(), error_.data(), error_.size());
    return node_ != nullptr ? absl::OkStatus() : absl::InternalError(error_.data());
  }

  absl::Status SetPeer(uint64_t peer, const std::string& address) {
    const int result = hawser_set_peer(node_, peer, address.c_str(), error_.data(), error_.size());
    return result == 0 ? absl::OkStatus() : absl::InternalError(error_.data());
  }

  // Waits for records or for hawser_wake, and returns the size of the records.
  size_t Borrow(const void** records) {
    const int64_t bytes = hawser_borrow(node_, records, setup_.workload().spin() ? 0 : -1);
    return bytes > 0 ? static_cast<size_t>(bytes) : 0;
  }

  hawser_node* get() const { return node_; }

 private:
  const Setup setup_;
  hawser_node* node_ = nullptr;
  std::array<char, 256> error_ = {};
};

// Threads: the member's thread receives. In an open loop, another thread also sends.
class CLeader : public LeaderSide {
 public:
  CLeader(const Setup& setup, FailFn fail)
      : LeaderSide(std::move(fail)),
        workload_(setup.workload()),
        data_(workload_),
        groups_(workload_.groups(), workload_.entries_per_message()),
        buffer_((kBatchBytes + sizeof(hawser_message) +
                 static_cast<size_t>(workload_.entries_per_message()) *
                     (sizeof(hawser_entry) + Padded(workload_.max_entry_bytes()))) /
                sizeof(uint64_t)),
        node_(setup) {}

  absl::Status Connect(const std::vector<std::string>& followers) override {
    absl::Status status = node_.Create();
    uint64_t peer = FollowerNode(0);
    for (const std::string& address : followers) status.Update(node_.SetPeer(peer++, address));
    while (status.ok() && connected_ < followers.size()) Turn();
    return status;
  }

  uint64_t drops() const override {
    MutexLock lock(&mu_);
    return drops_;
  }

 private:
  void WaitUntilIdle() override {
    for (;; Turn()) {
      MutexLock lock(&mu_);
      if (Idle()) return;
    }
  }

  void Turn() {
    const void* records = nullptr;
    const size_t bytes = node_.Borrow(&records);
    ForEachRecord(records, bytes, [this](const hawser_record& record) { Handle(record); });
    MutexLock lock(&mu_);
    SendAndNotify();
  }

  void Handle(const hawser_record& record) {
    if (record.kind == HAWSER_MESSAGE) {
      const uint64_t index = reinterpret_cast<const hawser_message&>(record).index;
      MutexLock lock(&mu_);
      Acknowledge(static_cast<int>(record.node - FollowerNode(0)),
                  groups_.IndexInLog(record.group, index));
    } else if (record.kind == HAWSER_CONNECTED) {
      ++connected_;
    } else if (record.kind == HAWSER_DISCONNECTED || record.kind == HAWSER_REFUSED) {
      fail_(absl::StrCat("no link to follower ", record.node, ": ", TextOf(record)));
    }
  }

  // What the leader has put into one record.
  struct Append {
    int follower;
    AppendRange range;
  };

  // A follower whose queue is full gets nothing more until the next turn, which HAWSER_WRITABLE
  // causes at the latest.
  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (int i = 0; i < workload_.followers(); ++i) {
      const std::deque<AppendRange>& refused = refused_[static_cast<size_t>(i)];
      if (!refused.empty()) SendRefused(i);
      for (AppendRange range; refused.empty() && leader_->NextMessage(i, &range);) {
        Write({i, range});
        if (bytes_ >= kBatchBytes) Flush();
      }
    }
    Flush();
  }

  void SendRefused(int follower) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    Flush();
    std::deque<AppendRange>& refused = refused_[static_cast<size_t>(follower)];
    for (; !refused.empty(); refused.pop_front()) {
      Write({follower, refused.front()});
      if (!Flush()) return refused.pop_back();  // The append is still at the front.
    }
  }

  void Write(const Append& append) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    char* const begin = reinterpret_cast<char*>(buffer_.data()) + bytes_;
    const uint64_t first = append.range.first_index;
    hawser_message& message = *new (begin) hawser_message{};
    message.record.kind = HAWSER_MESSAGE;
    message.record.node = message.to = FollowerNode(append.follower);
    message.record.group = groups_.GroupOf(first);
    message.type = kMsgApp;
    message.from = kLeaderNode;
    message.term = message.log_term = kTerm;
    message.index = groups_.IndexInGroup(first) - 1;
    message.commit = groups_.CountInGroup(append.range.commit, message.record.group);
    message.entries = static_cast<uint32_t>(workload_.entries_per_message());
    char* at = begin + sizeof(message);
    for (uint64_t i = 0; i < message.entries; ++i) {
      const absl::string_view data = data_.Of(first + i);
      new (at) hawser_entry{kTerm, message.index + 1 + i, 0, static_cast<uint32_t>(data.size())};
      std::memcpy(at + sizeof(hawser_entry), data.data(), data.size());
      at += sizeof(hawser_entry) + Padded(data.size());
    }
    message.record.bytes = static_cast<uint32_t>(at - begin);
    bytes_ += message.record.bytes;
    written_.push_back(append);
  }

  // Sends the records that were written. Returns false if it has added one to refused_.
  bool Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const int64_t refused = bytes_ == 0 ? 0 : hawser_send(node_.get(), buffer_.data(), bytes_);
    if (refused < 0) fail_("hawser_send has found an invalid record");
    const char* at = reinterpret_cast<const char*>(buffer_.data());
    for (size_t i = 0; refused > 0 && i < written_.size(); ++i) {
      const auto& record = *reinterpret_cast<const hawser_record*>(at);
      at += record.bytes;
      if (record.result == HAWSER_ACCEPTED) continue;
      if (record.result != HAWSER_QUEUE_BYTES && record.result != HAWSER_QUEUE_MESSAGES) {
        fail_(absl::StrCat("cannot send to follower ", record.node, ": result ", record.result));
      }
      refused_[static_cast<size_t>(written_[i].follower)].push_back(written_[i].range);
      ++drops_;
    }
    bytes_ = 0;
    written_.clear();
    return refused == 0;
  }

  const Workload workload_;
  const EntryData data_;
  const GroupMap groups_;
  size_t connected_ = 0;
  // The records that are not sent yet: their memory, their size, and what they contain.
  std::vector<uint64_t> buffer_ ABSL_GUARDED_BY(mu_);
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<Append> written_ ABSL_GUARDED_BY(mu_);
  std::array<std::deque<AppendRange>, kMaxFollowers> refused_ ABSL_GUARDED_BY(mu_);
  uint64_t drops_ ABSL_GUARDED_BY(mu_) = 0;
  CNode node_;
};

// Threads: the one that calls Serve().
class CFollower : public FollowerSide {
 public:
  CFollower(const Setup& setup, FailFn fail)
      : fail_(std::move(fail)),
        groups_(setup.workload().groups(), setup.workload().entries_per_message()),
        follower_(setup.workload()),
        node_(setup) {}

  absl::StatusOr<int> Listen(const std::string& /*host*/) override {
    absl::Status status = node_.Create();
    status.Update(node_.SetPeer(kLeaderNode, ""));  // The leader dials.
    if (!status.ok()) return status;
    return ParseAddress(hawser_listen_address(node_.get()))->port;
  }

  void Serve() override {
    while (!stopping_) {
      const void* records = nullptr;
      const size_t bytes = node_.Borrow(&records);
      ForEachRecord(records, bytes, [this](const hawser_record& record) {
        if (record.kind == HAWSER_MESSAGE) Store(reinterpret_cast<const hawser_message&>(record));
      });
      if (responses_.empty()) continue;
      follower_.Sync(fail_);
      const size_t size = responses_.size() * sizeof(hawser_message);
      if (hawser_send(node_.get(), responses_.data(), size) != 0) fail_("cannot respond");
      responses_.clear();
    }
  }

  void Stop() override {
    stopping_ = true;
    hawser_wake(node_.get());
  }

 private:
  void Store(const hawser_message& append) {
    const uint64_t group = append.record.group;
    follower_.BeginAppend(groups_.IndexInLog(group, append.index + 1) - 1);
    const char* at = reinterpret_cast<const char*>(&append + 1);
    for (uint32_t i = 0; i < append.entries; ++i) {
      const auto& entry = *reinterpret_cast<const hawser_entry*>(at);
      at += sizeof(entry);
      follower_.OnEntry(groups_.IndexInLog(group, entry.index), {at, entry.data_bytes});
      at += Padded(entry.data_bytes);
    }
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    if (verdict != ReplicaFollower::Verdict::kRespond) return;
    hawser_message& response = responses_.emplace_back();
    response.record = {sizeof(response), HAWSER_MESSAGE, 0, kLeaderNode, group};
    response.type = kMsgAppResp;
    response.to = kLeaderNode;
    response.from = append.to;
    response.term = kTerm;
    response.index = groups_.IndexInGroup(follower_.last_index());
  }

  const FailFn fail_;
  const GroupMap groups_;
  ReplicaFollower follower_;
  std::vector<hawser_message> responses_;
  std::atomic<bool> stopping_{false};
  CNode node_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeCInterfaceLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<CLeader>(setup, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeCInterfaceFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<CFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
