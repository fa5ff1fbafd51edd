#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_CLIENTS_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_CLIENTS_H_

// The writes and reads of the driver that wait for a Raft.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/situations/entries.h"
#include "tests/situations/member.h"
#include "tests/situations/raft_network/log.h"
#include "tests/situations/raft_network/machine.h"
#include "tests/situations/raft_network/raft.h"

namespace hawser::situations {

inline Entry CommandOf(uint64_t number, size_t bytes) {
  Entry entry;
  entry.data.resize(bytes);
  FillEntry(number, entry.data.data(), bytes);
  return entry;
}

// A follower forwards both kinds of request. Not thread-safe.
class Clients {
 public:
  Clients(Raft* raft, const Log* log, const Machine* machine)
      : raft_(raft), log_(log), machine_(machine) {}

  void Write(const Request& request) {
    const auto load = std::make_shared<Load>(request);
    for (uint64_t clients = request.number(3); clients > 0; --clients) WriteNext(load);
  }

  void Read(const Request& request) {
    if (raft_->leader() == 0) return request.Fail("there is no leader");
    const std::string token = NewToken();
    const auto done = [this, request](bool succeeded) {
      succeeded ? request.Succeed({machine_->length()}) : request.Fail("the read has expired");
    };
    waiting_[token] = {done, Clock::now() + kPatience};
    raft_->ReadIndex(token);
  }

  void OnApplied(const Entry& entry) {
    if (!waiting_.empty()) Finish(entry.context.empty() ? TokenOf(entry) : entry.context);
  }

  // Responds to the reads whose index is applied.
  void FinishReads() {
    for (auto& read : std::exchange(raft_->confirmed_reads, {})) reads_.insert(std::move(read));
    for (; !reads_.empty() && reads_.begin()->first <= raft_->applied;
         reads_.erase(reads_.begin())) {
      Finish(reads_.begin()->second);
    }
  }

  // Fails the requests that can have been lost.
  void Expire() {
    for (auto each = waiting_.begin(); each != waiting_.end();) {
      const std::optional<Clock::time_point>& deadline = each->second.deadline;
      if (deadline ? Clock::now() < *deadline : raft_->leads() && each->second.term == log_->term) {
        ++each;
      } else {
        each->second.done(false);
        each = waiting_.erase(each);
      }
    }
  }

 private:
  using Clock = std::chrono::steady_clock;

  static constexpr std::chrono::seconds kPatience{10};

  // Responds to a request `write` when its last proposal has ended, or the member shuts down.
  struct Load {
    explicit Load(const Request& write) : request(write), workload(write) {}
    ~Load() {
      applied == request.number(1) ? request.Succeed() : request.Fail("a write has failed");
    }

    Request request;
    Workload workload;
    uint64_t applied = 0;
    bool has_failed = false;
  };

  struct Waiting {
    std::function<void(bool succeeded)> done;
    // A proposal of the leader itself has no deadline, and waits as long as its term lasts.
    std::optional<Clock::time_point> deadline;
    uint64_t term = 0;
  };

  static std::string TokenOf(const Entry& entry) {
    return absl::StrCat(entry.term, " ", entry.index);
  }
  std::string NewToken() { return absl::StrCat(process_, "/", ++tokens_); }

  void WriteNext(const std::shared_ptr<Load>& load) {
    const std::optional<Workload::Entry> next = load->workload.Begin();
    if (!next || load->has_failed) return;
    Entry entry = CommandOf(next->number, load->request.number(2));
    // Only appends without contexts are predicted and merged.
    const std::string context = entry.context = raft_->leads() ? "" : NewToken();
    load->has_failed = !raft_->Propose(std::move(entry));
    if (load->has_failed) return;
    const auto done = [this, load](bool succeeded) {
      load->applied += succeeded ? 1 : 0;
      load->has_failed |= !succeeded;
      WriteNext(load);
    };
    if (context.empty()) {
      waiting_[TokenOf(log_->At(log_->last()))] = {done, std::nullopt, log_->term};
    } else {
      waiting_[context] = {done, Clock::now() + kPatience};
    }
  }

  void Finish(const std::string& token) {
    if (const auto found = waiting_.extract(token)) found.mapped().done(true);
  }

  Raft* const raft_;
  const Log* const log_;
  const Machine* const machine_;
  const uint64_t process_ = std::random_device()();
  uint64_t tokens_ = 0;
  std::map<std::string, Waiting> waiting_;
  std::multimap<uint64_t, std::string> reads_;  // By the index that they wait for.
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_CLIENTS_H_
