// Tests that a ResendLog keeps all frames that the peer may lack, and releases the others.

#include "transport/stream/resend_log.h"

#include <gtest/gtest.h>

#include <deque>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"

namespace hawser {
namespace {

// A sender with a ResendLog, and a peer that receives, acknowledges and grants at its own pace.
class LoggedLink {
 public:
  explicit LoggedLink(uint32_t start) : start_(start), credit_(8192, start), sequence_(start) {
    credit_.Start(start + kWindow);
    log_.Start();
  }

  void Step(std::mt19937* random) {
    const uint32_t choice = (*random)() % 100;
    if (choice < 60) {
      return Send(/*sequenced=*/choice < 40, 16 + (*random)() % (choice % 3 == 0 ? 6000 : 100));
    }
    if (choice < 80) {
      received_ += (*random)() % (frames_.size() - received_ + 1);
    } else if (choice < 90) {
      ASSERT_TRUE(credit_.OnGrant(start_ + kWindow + static_cast<uint32_t>(received_)));
    } else if (choice < 97) {
      if (received_ > 0) log_.OnAck(sequences_[received_ - 1]);
    } else if (choice < 99) {
      log_.OnReceived(1 + received_);
    } else {
      log_.CopyPayloads();
    }
  }
  void ExpectCompleteTail() const {
    const ResendLog::Tail tail = log_.GetTail();
    // The HELLO counts as a frame.
    ASSERT_LE(tail.frames_before, 1 + received_);
    ASSERT_EQ(tail.frames_before + tail.frames.size(), 1 + frames_.size());
    for (size_t i = 0; i < tail.frames.size(); ++i) {
      ASSERT_EQ(absl::StrJoin(tail.frames[i], ""), frames_[tail.frames_before - 1 + i]);
    }
  }
  void ExpectGrantAndAckRelease() {
    ASSERT_TRUE(credit_.OnGrant(start_ + kWindow + static_cast<uint32_t>(frames_.size())));
    Send(/*sequenced=*/false, 16);
    EXPECT_EQ(log_.GetTail().frames.size(), 1u);
    Send(/*sequenced=*/true, 3000);
    log_.OnAck(sequence_);
    for (const std::string& copy : lent_) ASSERT_TRUE(copy.empty());
  }

 private:
  static constexpr uint32_t kWindow = 64;
  static constexpr size_t kSegmentBytes = 2000;

  Hold Lend(absl::string_view* bytes) {
    *bytes = lent_.emplace_back(*bytes);
    const auto release = [](void* copy) {
      auto* const text = static_cast<std::string*>(copy);
      text->assign(text->size(), '-');
      text->clear();
    };
    return {release, &lent_.back()};
  }
  void Send(bool sequenced, size_t bytes) {
    if (credit_.left() == 0) return;
    credit_.Spend(1);
    FrameHeader header;
    header.type = sequenced ? FrameType::kData : FrameType::kControl;
    header.sequence = sequence_ += sequenced ? 1 : 0;
    std::string& frame = frames_.emplace_back(bytes, static_cast<char>(frames_.size()));
    EncodeFrameHeader(header, frame.data());
    sequences_.push_back(sequence_);
    for (size_t at = 0; at < bytes; at += kSegmentBytes) {
      absl::string_view segment = absl::string_view(frame).substr(at, kSegmentBytes);
      const Hold hold = Lend(&segment);
      at == 0 ? log_.Add(header, segment, hold) : log_.AddPayload(segment, hold);
    }
  }

  const uint32_t start_;
  std::deque<std::string> lent_;
  SendCredit credit_;
  ResendLog log_{&credit_};
  std::vector<std::string> frames_;
  std::vector<uint32_t> sequences_;  // The last sequence number at each frame.
  uint32_t sequence_;
  size_t received_ = 0;
};

TEST(ResendLogTest, TailStartsAtOrBeforeTheFirstMissingFrame) {
  for (uint32_t seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    LoggedLink link(/*start=*/seed % 2 == 0 ? 0 : UINT32_MAX - 30 * seed);
    for (int step = 0; step < 2000; ++step) {
      link.Step(&random);
      ASSERT_NO_FATAL_FAILURE(link.ExpectCompleteTail()) << seed << " " << step;
    }
    link.ExpectGrantAndAckRelease();
  }
}

TEST(ResendLogTest, StoppedLogOffersNoPositionThatAPeerAccepts) {
  const SendCredit credit(8192);
  ResendLog log(&credit);
  log.Start();
  log.Stop();
  EXPECT_EQ(log.GetTail().frames_before, UINT64_MAX);
}

}  // namespace
}  // namespace hawser
