// Tests that compression adapts when payloads change their nature.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "codec/payload_compressor.h"

namespace hawser {
namespace {

constexpr size_t kMiB = 1 << 20;

class CompressionRecoveryTest : public testing::Test {
 protected:
  using Source = std::function<std::string()>;

  // Returns records that only a dictionary can compress. Their words depend on `kind`.
  Source Records(uint32_t kind) {
    std::mt19937 letters(kind);
    std::string words;
    for (int i = 0; i < 1000; ++i) words += static_cast<char>(letters());
    return [this, words] { return absl::StrCat(words.substr(random_() % 500, 500), random_()); };
  }
  Source Noise() {
    return [this] {
      std::string noise;
      while (noise.size() < 2000) {
        const uint64_t word = random_();
        noise.append(reinterpret_cast<const char*>(&word), sizeof(word));
      }
      return noise;
    };
  }
  // Compresses `bytes` bytes of `source`, and returns the part of them that would be sent.
  double Send(const Source& source, size_t bytes) {
    size_t plain = 0;
    size_t sent = 0;
    while (plain < bytes) {
      const std::string payload = source();
      const auto block = compressor_.Compress(1, payload);
      const bool ready = block != nullptr && block->state() == CompressedBlock::State::kReady;
      plain += payload.size();
      sent += ready ? block->bytes().size() : payload.size();
    }
    return static_cast<double>(sent) / static_cast<double>(plain);
  }

  std::mt19937_64 random_;  // NOLINT(cert-msc51-cpp): always the same payloads.
  int trainings_ = 0;
  PayloadCompressor compressor_{[](absl::AnyInvocable<void() &&> work) { std::move(work)(); },
                                [this](absl::AnyInvocable<void() &&> work) {
                                  ++trainings_;
                                  std::move(work)();
                                },
                                [] {}};
};

TEST_F(CompressionRecoveryTest, DictionaryOfShortImportIsReplaced) {
  Send(Records(1), 300 * 1024);
  ASSERT_NE(compressor_.dictionary(), nullptr);
  Send(Records(2), 5 * kMiB);
  EXPECT_LT(Send(Records(2), kMiB), 0.2);
}

TEST_F(CompressionRecoveryTest, RecordsShrinkAfterLongTimeOfRandomPayloads) {
  EXPECT_EQ(Send(Noise(), 70 * kMiB), 1.0);
  EXPECT_LT(compressor_.counts().plain_bytes, 5 * kMiB) << "random payloads should be left alone";
  Send(Records(1), 10 * kMiB);
  EXPECT_LT(Send(Records(1), kMiB), 0.2);
}

TEST_F(CompressionRecoveryTest, LargeEntriesGetADictionaryButBulkDataDoesNot) {
  const Source record = Records(1);
  for (int i = 0; i < 500; ++i) {
    compressor_.Compress(2, record() + std::string(3000, 'a'), /*bulk=*/true);
  }
  EXPECT_EQ(trainings_, 0);
  const std::string common = Noise()() + Noise()();
  const Source entry = [&] { return common + record(); };
  Send(entry, 3 * kMiB / 2);
  EXPECT_LT(Send(entry, kMiB / 2), 0.2);
}

TEST_F(CompressionRecoveryTest, FewLargeEntriesDoNotTakeTheDictionaryFromSmallOnes) {
  const Source other = Records(2);
  Send([&] { return other() + std::string(5000, 'a'); }, kMiB / 2);
  Send(Records(1), 300 * 1024);
  EXPECT_LT(Send(Records(1), 100 * 1024), 0.2);
}

TEST_F(CompressionRecoveryTest, SteadyPayloadsAreTrainedLessAndLessOften) {
  Send(Records(1), 27 * kMiB);
  EXPECT_EQ(trainings_, 3) << "at the start, and after pauses of 4 and 8 MiB";
}

}  // namespace
}  // namespace hawser
