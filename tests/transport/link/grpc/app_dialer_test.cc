// Tests how often AppDialer asks the application to dial.

#include "transport/link/grpc/app_dialer.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/clock.h"

namespace hawser {
namespace {

constexpr int64_t kTimeoutNs = 10000 * kMs;
constexpr int64_t kAttemptNs = 1800 * kMs;
constexpr int64_t kStepNs = 10 * kMs;

// Plays the node, and an application whose dials have no result before their timeouts.
class AppDialerTest : public ::testing::Test {
 protected:
  // Begins an attempt, and repeats its dial as often as it allows.
  void Attempt(int64_t length_ns) {
    dialer_ = nullptr;
    dialer_ = std::make_unique<AppDialer>(&dials_, "app://peer", "", kTimeoutNs, [] {});
    for (const int64_t end_ns = now_ns_ + length_ns; now_ns_ < end_ns; now_ns_ += kStepNs) {
      FailOverdueDials();
      dialer_->Advance(now_ns_);
      dialer_->Repeat(now_ns_, /*patience_ns=*/20 * kMs);
      dials_.Ask([this](const DialRequest& request) {
        ends_ns_[request.id] = now_ns_ + absl::ToInt64Nanoseconds(request.timeout);
        times_ns_.push_back(now_ns_);
        return true;
      });
      most_open_ = std::max(most_open_, ends_ns_.size());
    }
  }
  void FailOverdueDials() {
    for (const auto& [id, end_ns] : std::map<uint64_t, int64_t>(ends_ns_)) {
      if (now_ns_ >= end_ns) End(id, /*socket=*/-1);
    }
  }
  void End(uint64_t id, int socket) {
    ends_ns_.erase(id);
    Handed result;
    result.dial = id;
    result.connection.socket = OwnedSocket(socket);
    dials_.OnResult(std::move(result));
  }
  void Succeed(uint64_t id) { End(id, socket(AF_UNIX, SOCK_STREAM, 0)); }
  int64_t LongestPauseNs() const {
    int64_t longest_ns = now_ns_ - times_ns_.back();
    for (size_t i = 1; i < times_ns_.size(); ++i) {
      longest_ns = std::max(longest_ns, times_ns_[i] - times_ns_[i - 1]);
    }
    return longest_ns;
  }

  int64_t now_ns_ = 1000 * kMs;
  AppDials dials_;
  std::unique_ptr<AppDialer> dialer_;
  std::map<uint64_t, int64_t> ends_ns_;  // Of the open dials.
  std::vector<int64_t> times_ns_;        // Of all dials.
  size_t most_open_ = 0;
};

TEST_F(AppDialerTest, PeerThatHangsGetsFewDials) {
  for (int i = 0; i < 6; ++i) Attempt(kAttemptNs);
  EXPECT_LE(most_open_, 8u);
  EXPECT_LE(times_ns_.size(), 40u);
  EXPECT_LE(LongestPauseNs(), 1000 * kMs);
}

TEST_F(AppDialerTest, OneOfSeveralAddressesThatHangGetsFewDials) {
  constexpr int64_t kTurnNs = 270 * kMs;
  for (int i = 0; i < 20; ++i, now_ns_ += kTurnNs) Attempt(kTurnNs);
  EXPECT_LE(most_open_, 8u);
  EXPECT_LE(times_ns_.size(), 40u);
}

TEST_F(AppDialerTest, EndOfABriefOutageIsNoticedSoon) {
  Attempt(400 * kMs);
  EXPECT_LE(LongestPauseNs(), 80 * kMs);
}

TEST_F(AppDialerTest, SlowDialToAMuteAddressConnectsAndEndsTheLongPauses) {
  for (int i = 0; i < 4; ++i) Attempt(kAttemptNs);
  Succeed(ends_ns_.begin()->first);
  EXPECT_EQ(dialer_->Advance(now_ns_), SocketDialer::State::kConnected);
  Attempt(400 * kMs);
  times_ns_.clear();
  Attempt(400 * kMs);
  EXPECT_LE(LongestPauseNs(), 80 * kMs);
}

}  // namespace
}  // namespace hawser
