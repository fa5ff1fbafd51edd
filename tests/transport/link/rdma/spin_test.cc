// Tests when the event loop polls for a response, or under load. rdma_polling_test.cc tests
// TrafficSpin.

#include "transport/link/rdma/spin.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace hawser {
namespace {

class ResponseSpinTest : public ::testing::Test {
 protected:
  static constexpr int64_t kLimitNs = 50000;

  void Send() {
    spin_.OnSent([this] { return Now(); });
  }
  // Sends, and receives the response after `response_ns`. Returns true if the loop has polled.
  bool Exchange(int64_t response_ns) {
    Send();
    const bool polls = spin_.until_ns() > now_ns_;
    now_ns_ += response_ns;
    spin_.OnReceived([this] { return Now(); });
    EXPECT_EQ(spin_.until_ns(), 0);
    return polls;
  }
  int PollsOf(int exchanges, int64_t response_ns) {
    int polls = 0;
    for (int i = 0; i < exchanges; ++i) polls += Exchange(response_ns) ? 1 : 0;
    return polls;
  }
  int64_t Now() {
    ++clock_reads_;
    return now_ns_;
  }

  int64_t now_ns_ = 1;
  int clock_reads_ = 0;
  ResponseSpin spin_{kLimitNs};
};

TEST_F(ResponseSpinTest, LoopPollsForEachResponseThatComesInTime) {
  EXPECT_EQ(PollsOf(100, kLimitNs), 100);
}

TEST_F(ResponseSpinTest, LateResponsesMakePollingAndClockReadsRare) {
  PollsOf(1000, kLimitNs + 1);
  clock_reads_ = 0;
  EXPECT_EQ(PollsOf(10 * (ResponseSpin::kPauseMax + 1), kLimitNs + 1), 10);
  EXPECT_EQ(clock_reads_, 20);
}

TEST_F(ResponseSpinTest, PollingResumesWithinOnePause) {
  PollsOf(5000, kLimitNs + 1);
  PollsOf(ResponseSpin::kPauseMax, 1000);
  EXPECT_EQ(PollsOf(100, 1000), 100);
}

TEST_F(ResponseSpinTest, SingleLateResponseCostsOneAttempt) {
  Exchange(kLimitNs + 1);
  EXPECT_EQ(PollsOf(100, 1000), 99);
}

TEST_F(ResponseSpinTest, SendsWithoutResponseDoNotExtendAnAttempt) {
  int polls = 0;
  for (int i = 0; i < 100000; ++i) {
    Send();
    polls += spin_.until_ns() > now_ns_ ? 1 : 0;
    now_ns_ += kLimitNs / 5;
  }
  EXPECT_LT(polls, 600);
}

TEST_F(ResponseSpinTest, LimitOfZeroNeverPolls) {
  ResponseSpin off(0);
  off.OnSent([this] { return Now(); });
  EXPECT_EQ(off.until_ns(), 0);
  EXPECT_EQ(clock_reads_, 0);
}

class LoadSpinTest : public ::testing::Test {
 protected:
  // Repeats the waits `rounds` times. Returns after how many completions the loop has polled.
  int Polls(int rounds, const std::vector<int64_t>& waits_us) {
    int polls = 0;
    for (int round = 0; round < rounds; ++round) {
      for (const int64_t wait_us : waits_us) {
        now_ns_ += wait_us * 1000;
        spin_.OnCompletions(now_ns_);
        if (spin_.until_ns() > now_ns_) ++polls;
      }
    }
    return polls;
  }

  int64_t now_ns_ = 0;
  LoadSpin spin_{500000};
};

TEST_F(LoadSpinTest, RateOfSleepingMembersStartsPollingAfterAMillisecond) {
  EXPECT_EQ(Polls(5, {200}), 0);
  EXPECT_EQ(Polls(100, {200}), 100);
  EXPECT_EQ(spin_.until_ns(), now_ns_ + 500000);
}

TEST_F(LoadSpinTest, BurstsOfOccasionalWritesStartNoPolling) {
  EXPECT_EQ(Polls(100, {10000, 100, 20, 20, 20, 100, 20, 20, 20}), 0);
  EXPECT_EQ(Polls(100, {1000, 100, 100, 100}), 0) << "a log that syncs";
}

TEST_F(LoadSpinTest, PollingSurvivesOneLongWaitButNotMany) {
  Polls(100, {100});
  EXPECT_EQ(Polls(1, {1000}), 1);
  EXPECT_LT(Polls(1000, {300}), 10);
}

TEST_F(LoadSpinTest, BriefLimitTurnsItOff) {
  LoadSpin brief(int64_t{kBriefSpinUs} * 1000);
  for (int64_t now_ns = 0; now_ns < 10000000; now_ns += 10000) brief.OnCompletions(now_ns);
  EXPECT_EQ(brief.until_ns(), 0);
}

}  // namespace
}  // namespace hawser
