// Kills a process at random points while it appends, truncates and stores snapshots, and checks
// what the next process loads. HAWSER_ROUNDS and HAWSER_CHAOS_SEED choose other runs.

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/file_hook.h"
#include "tests/adapters/libraft/raft_node.h"
#include "tests/support/loopback_address.h"
#include "tests/support/test_directory.h"

namespace hawser::libraft {
namespace {

// How a process has ended. raft_uv itself cannot load some logs after a kill during a truncation.
enum Outcome { kKilled = 100, kClosed, kRefused, kNotLoaded, kWrongLog, kFalseAlarm };

constexpr size_t kSegmentBytes = 32 << 10;

// Memory that all processes of a test share.
struct History {
  raft_index confirmed = 0;  // The log must reach this index.
  raft_term term = 1;
  std::atomic<int> calls_until_kill = 0;
  std::atomic<int> closings_until_failure = 0;
  std::atomic<bool> has_injected = false;
  bool is_truncating = false;  // Until the next confirmed append or load.
  bool is_full = false;        // Until the next load.
  int truncations = 0;
  int snapshots = 0;
  int installs = 0;
  int full_disks = 0;
};
History* history = nullptr;

// Uses a raft_io in the place of libraft, in a process of its own. Each entry contains its index.
class RandomWriter {
 public:
  explicit RandomWriter(uint32_t seed) : random_(seed) {}

  [[noreturn]] void Run(const std::string& directory, const std::string& address) {
    SetFileHook(&OnFileCall);
    Open(directory, address);
    Load();
    history->is_truncating = false;
    history->is_full = false;
    history->has_injected = false;
    const itimerval kill = {{}, {0, 1 + Below(200'000)}};
    setitimer(ITIMER_REAL, &kill, nullptr);
    const auto ignore = [](raft_io*, auto...) {};
    if (io_.start(&io_, 10, ignore, ignore) != 0) std::abort();
    for (int steps = Below(80); steps > 0 && !has_failed(); --steps) Step();
    if (has_failed() && !history->is_full && !history->has_injected) {
      std::cerr << hawser_raft_io_failure(&io_) << "\n";
      _exit(kFalseAlarm);
    }
    io_.close(&io_, [](raft_io*) { _exit(kClosed); });
    for (;;) uv_run(loop_.get(), UV_RUN_ONCE);
  }

 private:
  static int OnFileCall(FileCall call, absl::string_view path) {
    if (--history->calls_until_kill == 0) raise(SIGKILL);
    if (call != FileCall::kOpenSegmentToClose || --history->closings_until_failure != 0) return 0;
    history->has_injected = true;
    return UV_EMFILE;
  }

  int Below(uint64_t limit) { return static_cast<int>(random_() % limit); }
  bool has_failed() { return hawser_raft_io_failure(&io_) != nullptr; }

  void Open(const std::string& directory, const std::string& address) {
    RaftIoOptions options;
    options.transport.cluster_id = "test";
    options.transport.link_policy = LinkPolicy::kGrpc;
    if (InitRaftIo(&io_, loop_.get(), directory.c_str(), options) != 0) std::abort();
    raft_uv_set_segment_size(DiskOf(&io_), kSegmentBytes);
    fsm_.version = 1;
    const int status = raft_init(&server_, &io_, &fsm_, 1, address.c_str());
    if (status != 0) std::cerr << raft_errmsg(&server_) << "\n";
    const auto names = [&](const char* reason) {
      return status != 0 && absl::StrContains(raft_errmsg(&server_), reason);
    };
    const bool has_cause = names("overlaps") || (history->is_full && names("failed truncation"));
    if (has_cause && history->is_truncating) _exit(kNotLoaded);
    if (status != 0) _exit(status == RAFT_CORRUPT ? kRefused : kFalseAlarm);
    raft_configuration_add(&server_.configuration, 1, address.c_str(), RAFT_VOTER);
  }

  void Load() {
    raft_term term = 0;
    raft_id vote = 0;
    raft_snapshot* snapshot = nullptr;
    raft_index first = 0;
    raft_entry* entries = nullptr;
    size_t n = 0;
    if (io_.load(&io_, &term, &vote, &snapshot, &first, &entries, &n) != 0) {
      std::cerr << io_.errmsg << "\n";
      const bool names_gap = absl::StrContains(io_.errmsg, "is past last snapshot") ||
                             absl::StrContains(io_.errmsg, "unexpected closed segment");
      _exit(names_gap || history->has_injected ? kNotLoaded : kFalseAlarm);
    }
    for (size_t i = 0; i < n; ++i) {
      if (*static_cast<raft_index*>(entries[i].buf.base) != first + i) _exit(kWrongLog);
      if (i > 0 && entries[i].term < entries[i - 1].term) _exit(kWrongLog);
      terms_[first + i] = entries[i].term;
    }
    last_ = first + n - 1;
    if (last_ < history->confirmed) _exit(kWrongLog);
    snapshot_.index = snapshot == nullptr ? 0 : snapshot->index;
  }

  void Step() {
    const int choice = Below(100);
    if (choice < 8 && last_ > snapshot_.index) {
      Truncate();
    } else if (choice < 20 && last_ > snapshot_.index) {
      ++history->snapshots;
      PutSnapshot(last_ - Below(std::min<raft_index>(last_ - snapshot_.index, 4)), 1 + Below(20));
    } else if (choice < 24) {
      ++history->installs;
      last_ += 1 + Below(20);
      PutSnapshot(last_, 0);
    } else if (choice < 25) {
      FillDisk();
    } else {
      Append();
    }
  }

  void Append() {
    std::vector<std::vector<raft_index>> data(1 + Below(4));
    std::vector<raft_entry> entries;
    for (std::vector<raft_index>& words : data) {
      words.assign(1 + Below(kSegmentBytes / 40), ++last_);
      terms_[last_] = history->term;
      entries.push_back({history->term, RAFT_COMMAND, {words.data(), 8 * words.size()}, nullptr});
    }
    append_.data = this;
    const auto done = [](raft_io_append* request, int) { request->data = nullptr; };
    if (io_.append(&io_, &append_, entries.data(), entries.size(), done) != 0) std::abort();
    if (Await(&append_)) {
      history->confirmed = last_;
      history->is_truncating = false;
    }
    written_.push_back(std::move(data));  // A failed append may still use it.
  }

  void Truncate() {
    ++history->truncations;
    history->is_truncating = true;
    last_ -= 1 + Below(std::min<raft_index>(last_ - snapshot_.index, 12));
    history->confirmed = std::min(history->confirmed, last_);
    ++history->term;
    io_.truncate(&io_, last_ + 1);
    Append();
  }

  // Appends continue during a snapshot of the server's own, which has `trailing` entries.
  void PutSnapshot(raft_index index, unsigned trailing) {
    if (!Await(&put_)) return;
    const raft_term term = trailing == 0 ? ++history->term : terms_[index];
    snapshot_ = {index, term, server_.configuration, 1, &state_, 1};
    put_.data = this;
    const auto done = [](raft_io_snapshot_put* request, int) { request->data = nullptr; };
    io_.snapshot_put(&io_, trailing, &put_, &snapshot_, done);
    if (trailing == 0) Await(&put_);
  }

  // Lets raft_uv create no further segment.
  void FillDisk() {
    ++history->full_disks;
    history->is_full = true;
    std::signal(SIGXFSZ, SIG_IGN);
    const rlimit limit = {kSegmentBytes - 4096, RLIM_INFINITY};
    setrlimit(RLIMIT_FSIZE, &limit);
  }

  template <typename Request>
  bool Await(Request* request) {
    return loop_.RunUntil([&] { return request->data == nullptr || has_failed(); }) &&
           !has_failed();
  }

  std::mt19937 random_;
  TestLoop loop_;
  raft_fsm fsm_ = {};
  raft_io io_ = {};
  raft server_ = {};
  raft_index last_ = 0;
  std::map<raft_index, raft_term> terms_;
  raft_io_append append_ = {};
  std::vector<std::vector<std::vector<raft_index>>> written_;
  raft_io_snapshot_put put_ = {};
  raft_snapshot snapshot_ = {};
  uint64_t state_bytes_ = 0;  // Constant, because another thread reads it.
  raft_buffer state_ = {&state_bytes_, sizeof state_bytes_};
};

int NumberFrom(const char* variable, int otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : std::atoi(text);
}

class RandomKillsTest : public testing::Test {
 protected:
  RandomKillsTest() {
    history = new (mmap(nullptr, sizeof(History), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0)) History;
  }
  ~RandomKillsTest() override { munmap(history, sizeof(History)); }

  int RunProcess() {
    history->calls_until_kill = static_cast<int>(random_() % 200);
    const auto seed = static_cast<uint32_t>(random_());
    const pid_t child = fork();
    if (child == 0) RandomWriter(seed).Run(directory_->Path(""), address_);
    int status = 0;
    EXPECT_EQ(waitpid(child, &status, 0), child);
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    // raft_uv aborts if it must truncate a segment that it has failed to close.
    const bool may_abort = history->has_injected;
    return WTERMSIG(status) == SIGKILL || WTERMSIG(status) == SIGALRM || may_abort ? kKilled : -1;
  }

  void RunRounds(bool fails_closings) {
    std::map<int, int> outcomes;
    for (int round = NumberFrom("HAWSER_ROUNDS", 60); round > 0; --round) {
      history->closings_until_failure = fails_closings ? static_cast<int>(random_() % 12) : 0;
      const int outcome = RunProcess();
      ++outcomes[outcome];
      if (outcome == kKilled || outcome == kClosed) continue;
      ASSERT_TRUE(outcome == kNotLoaded || (outcome == kRefused && history->has_injected))
          << "outcome " << outcome << " with " << testing::PrintToString(directory_->Names());
      directory_.emplace();
      history->confirmed = 0;
      history->is_truncating = false;
      history->has_injected = false;
    }
    EXPECT_GT(outcomes[kKilled] + outcomes[kClosed], outcomes[kNotLoaded]);
    std::cout << outcomes[kKilled] << " killed, " << outcomes[kClosed] << " closed, "
              << outcomes[kRefused] << " refused, " << outcomes[kNotLoaded] << " not loaded; "
              << history->truncations << " truncations, " << history->snapshots << " snapshots, "
              << history->installs << " installs, " << history->full_disks << " full disks\n";
  }

  std::mt19937 random_{static_cast<uint32_t>(NumberFrom("HAWSER_CHAOS_SEED", 1))};
  std::optional<TestDirectory> directory_{std::in_place};
  const std::string address_ = NewLoopbackAddress();
};

TEST_F(RandomKillsTest, SoundLogIsNeverRefused) { RunRounds(false); }

TEST_F(RandomKillsTest, LogWithUnclosedSegmentsIsRefusedOrRight) { RunRounds(true); }

}  // namespace
}  // namespace hawser::libraft
