// Tests that payloads are compressed once, that their frames can be expanded, and that any other
// bytes are refused.

#include "codec/payload_compressor.h"

#include <gtest/gtest.h>

#include <ctime>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "codec/compressed_body.h"

namespace hawser {
namespace {

using State = CompressedBlock::State;

// Returns a record like those of an application.
std::string Record(int number) {
  return absl::StrCat("{\"account\": ", number * 7919 % 100003,
                      ", \"currency\": \"EUR\", \"amount\": ", number * 31 % 5000,
                      ", \"booked\": ", number % 2 == 0 ? "true" : "false", "}");
}

std::string RandomBytes(size_t bytes, uint32_t seed) {
  std::mt19937 random(seed);
  std::string result(bytes, '\0');
  for (char& byte : result) byte = static_cast<char>(random());
  return result;
}

class PayloadCompressorTest : public testing::Test {
 protected:
  // Runs what the other threads would do.
  void Work() {
    while (!work_.empty()) {
      for (auto& each : std::exchange(work_, {})) std::move(each)();
    }
  }

  // Compresses records until there is a dictionary, and returns it.
  std::shared_ptr<const CompressionDictionary> Train() {
    for (int i = 2; compressor_.dictionary() == nullptr && i < 10000; ++i) {
      compressor_.Compress(1, Record(i));
      Work();
    }
    return compressor_.dictionary();
  }

  std::string BodyOf(const CompressedBlock& block, size_t plain_bytes) {
    std::string body(plain_bytes + 100, '\0');
    CompressedBodyWriter writer(&body[0], body.size());
    writer.AddPlain("head");
    writer.AddBlock(block, plain_bytes);
    body.resize(writer.Finish());
    return body;
  }

  // Returns the expanded body, or an empty string if it is refused.
  std::string Expand(const std::string& body) {
    std::string plain(BodyExpander::ExpandedBytes(body), '\0');
    return !plain.empty() && expander_.Expand(body, &plain[0]) ? plain : "";
  }

  std::vector<absl::AnyInvocable<void() &&>> work_;
  int woken_ = 0;
  PayloadCompressor::Executor thread_ = [this](absl::AnyInvocable<void() &&> work) {
    work_.push_back(std::move(work));
  };
  int trainings_ = 0;
  PayloadCompressor::Executor trainer_ = [this](absl::AnyInvocable<void() &&> work) {
    ++trainings_;
    work_.push_back(std::move(work));
  };
  PayloadCompressor compressor_{thread_, trainer_, [this] { ++woken_; }};
  BodyExpander expander_;
};

TEST_F(PayloadCompressorTest, EqualPayloadsAreCompressedOnce) {
  const std::string payload = std::string(500, 'a') + Record(1);
  const auto block = compressor_.Compress(1, payload);
  ASSERT_NE(block, nullptr);
  EXPECT_EQ(compressor_.Compress(1, payload), block);
  EXPECT_NE(compressor_.Compress(1, payload + "b"), block);
  Work();
  EXPECT_EQ(compressor_.Compress(1, payload), block);
  EXPECT_EQ(compressor_.counts().plain_bytes, 2 * payload.size() + 1);
  ASSERT_EQ(block->state(), State::kReady);
  EXPECT_LT(block->bytes().size(), payload.size() / 3);
  EXPECT_EQ(Expand(BodyOf(*block, payload.size())), "head" + payload);
}

TEST_F(PayloadCompressorTest, PayloadsWithEqualHashesGetTheirOwnBlocks) {
  PayloadCompressor compressor(
      thread_, trainer_, [] {}, [](absl::string_view) { return uint64_t{7}; });
  for (const char letter : {'a', 'b', 'a'}) {
    const std::string payload(500, letter);
    const auto block = compressor.Compress(1, payload);
    Work();
    EXPECT_EQ(Expand(BodyOf(*block, payload.size())), "head" + payload);
  }
}

TEST_F(PayloadCompressorTest, WakesOnlyForAwaitedBlock) {
  const auto first = compressor_.Compress(1, std::string(100, 'a'));
  const auto second = compressor_.Compress(1, std::string(100, 'b'));
  EXPECT_TRUE(compressor_.Await(*second));
  std::move(work_[0])();
  EXPECT_EQ(woken_, 0);
  std::move(work_[1])();
  EXPECT_EQ(woken_, 1);
  EXPECT_TRUE(compressor_.TakeReady());
  EXPECT_FALSE(compressor_.TakeReady());
  EXPECT_FALSE(compressor_.Await(*second));
}

TEST_F(PayloadCompressorTest, DictionaryShrinksSmallPayloads) {
  const auto without = compressor_.Compress(1, Record(1));
  Work();
  const auto dictionary = Train();
  ASSERT_NE(dictionary, nullptr);
  const std::string payload = Record(20000);
  const auto with = compressor_.Compress(1, payload);
  Work();
  ASSERT_EQ(with->state(), State::kReady);
  EXPECT_EQ(with->dictionary(), dictionary->number());
  EXPECT_LT(with->bytes().size(), payload.size() / 2);
  EXPECT_TRUE(without->state() == State::kUseless ||
              with->bytes().size() < without->bytes().size() * 2 / 3);

  const std::string body = BodyOf(*with, payload.size());
  EXPECT_EQ(Expand(body), "") << "the dictionary is not known yet";
  const absl::string_view bytes = dictionary->bytes();
  EXPECT_TRUE(expander_.AddDictionary(dictionary->id(), bytes.size(), 0, bytes.substr(0, 100)));
  EXPECT_FALSE(expander_.AddDictionary(dictionary->id(), bytes.size(), 50, bytes.substr(50)));
  EXPECT_TRUE(expander_.AddDictionary(dictionary->id(), bytes.size(), 100, bytes.substr(100)));
  EXPECT_EQ(Expand(body), "head" + payload);
}

TEST_F(PayloadCompressorTest, DictionaryIsReplacedOnlyWhenPayloadsChange) {
  ASSERT_NE(Train(), nullptr);
  // Returns the number of the dictionary after 2.5 MB of payloads that begin with `start`.
  const auto number_after = [&](const std::string& start) {
    size_t bytes = 0;
    for (int i = 0; bytes < 2500000; i += 2) {
      const std::string payload = start + Record(i) + Record(i + 1);
      bytes += payload.size();
      compressor_.Compress(1, payload);
      Work();
    }
    return compressor_.dictionary()->number();
  };
  EXPECT_EQ(number_after(""), 1u);
  EXPECT_EQ(trainings_, 1);
  EXPECT_EQ(number_after(RandomBytes(200, 1)), 2u);
}

TEST_F(PayloadCompressorTest, NewerOfTwoDictionariesWithOneIdIsUsed) {
  const auto dictionary = Train();
  ASSERT_NE(dictionary, nullptr);
  const absl::string_view bytes = dictionary->bytes();
  ASSERT_TRUE(expander_.AddDictionary(dictionary->id(), 1000, 0, RandomBytes(1000, 1)));
  ASSERT_TRUE(expander_.AddDictionary(dictionary->id(), bytes.size(), 0, bytes));
  const std::string payload = Record(20000);
  const auto block = compressor_.Compress(1, payload);
  Work();
  EXPECT_EQ(Expand(BodyOf(*block, payload.size())), "head" + payload);
}

// All blocks of a frame have the same dictionary, so an old block would keep others uncompressed.
TEST_F(PayloadCompressorTest, RepeatedPayloadGetsTheNewDictionary) {
  const std::string payload(500, 'a');
  compressor_.Compress(1, payload);
  const auto dictionary = Train();
  ASSERT_NE(dictionary, nullptr);
  const auto block = compressor_.Compress(1, payload);
  Work();
  EXPECT_EQ(block->dictionary(), dictionary->number());
}

TEST_F(PayloadCompressorTest, DictionaryThatExceedsItsAnnouncedSizeIsRefused) {
  const std::string part(kDictionaryBytesMax - 1, 'a');
  ASSERT_TRUE(expander_.AddDictionary(1, kDictionaryBytesMax, 0, part));
  EXPECT_FALSE(expander_.AddDictionary(1, 10, part.size(), part));
}

TEST_F(PayloadCompressorTest, DataThatCannotBeCompressedIsLeftAlone) {
  int tried = 0;
  for (uint32_t i = 0; i < 4000; ++i) {
    const bool compressed = compressor_.Compress(1, RandomBytes(200, i)) != nullptr;
    if (i >= 2000) tried += compressed;
    Work();
  }
  EXPECT_EQ(compressor_.dictionary(), nullptr);
  EXPECT_LT(tried, 30);
  EXPECT_NE(compressor_.Compress(2, Record(1)), nullptr) << "data of another group";
}

TEST_F(PayloadCompressorTest, PayloadsAreLeftAloneWhileManyWait) {
  int accepted = 0;
  while (accepted < 1000 &&
         compressor_.Compress(1, RandomBytes(kBlockBytesMax, accepted)) != nullptr) {
    ++accepted;
  }
  EXPECT_GT(accepted, 100);
  EXPECT_LT(accepted, 200);
  Work();
  EXPECT_NE(compressor_.Compress(2, Record(1)), nullptr);
}

// Other versions must be able to expand these bytes.
TEST_F(PayloadCompressorTest, FormatIsStable) {
  const std::string body(
      "\x08\0\0\0"    // 8 bytes, no dictionary
      "\x06"          // 3 plain bytes
      "abc"           //
      "\x0f\x05"      // a block of 7 bytes for 5 bytes
      "\x28hello\0",  // 5 literals, no sequences
      4 + 4 + 2 + 7);
  EXPECT_EQ(Expand(body), "abchello");
}

TEST_F(PayloadCompressorTest, DamagedBodiesAreSafe) {
  const std::string payload = Record(1) + Record(2) + Record(3);
  const auto block = compressor_.Compress(1, payload);
  Work();
  ASSERT_EQ(block->state(), State::kReady);
  const std::string body = BodyOf(*block, payload.size());
  for (size_t size = 0; size < body.size(); ++size) EXPECT_EQ(Expand(body.substr(0, size)), "");
  for (size_t bit = 0; bit < body.size() * 8; ++bit) {
    std::string damaged = body;
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const std::string expanded = Expand(damaged);
    EXPECT_TRUE(expanded.empty() || expanded.size() == payload.size() + 4) << bit;
  }
}

TEST_F(PayloadCompressorTest, BodyAcceptsOnlyBlocksOfOneDictionary) {
  const auto without = compressor_.Compress(1, std::string(500, 'a'));
  const auto dictionary = Train();
  ASSERT_NE(dictionary, nullptr);
  EXPECT_EQ(dictionary->number(), 1u);
  const auto with = compressor_.Compress(1, std::string(500, 'b'));
  Work();
  char body[1000];
  CompressedBodyWriter writer(body, sizeof(body));
  writer.AddPlain("plain");
  EXPECT_TRUE(writer.Accepts(*with));
  writer.AddBlock(*without, 500);
  EXPECT_TRUE(writer.Accepts(*without));
  EXPECT_FALSE(writer.Accepts(*with));
}

TEST_F(PayloadCompressorTest, ExpanderKeepsLastTwoDictionaries) {
  // Returns a body with one plain byte that names the dictionary `id`.
  const auto body = [](char id) { return std::string{1, 0, 0, id, 2, 'x'}; };
  for (const uint32_t id : {1, 2, 3}) ASSERT_TRUE(expander_.AddDictionary(id, 10, 0, "dictionary"));
  EXPECT_EQ(Expand(body(1)), "");
  EXPECT_EQ(Expand(body(2)), "x");
  EXPECT_EQ(Expand(body(3)), "x");
}

TEST_F(PayloadCompressorTest, DictionaryMustBeginWithItsFirstPart) {
  ASSERT_TRUE(expander_.AddDictionary(1, 10, 0, "dicti"));
  EXPECT_FALSE(expander_.AddDictionary(2, 10, 5, "onary"));
  EXPECT_TRUE(expander_.AddDictionary(2, 10, 0, "dictionary")) << "replaces the incomplete one";
  EXPECT_FALSE(expander_.AddDictionary(2, 14, 10, "more"));
  // The magic number of a zstd dictionary, without its tables.
  EXPECT_FALSE(expander_.AddDictionary(3, 12, 0, "\x37\xa4\x30\xec........"));
}

TEST_F(PayloadCompressorTest, OnlyBlocksOfLast16MiBAreKept) {
  const auto compress = [this](size_t number) {
    std::string payload = absl::StrCat(number);
    payload.resize(kBlockBytesMax, 'a');
    std::weak_ptr<const CompressedBlock> block = compressor_.Compress(1, payload);
    Work();
    return block;
  };
  constexpr size_t kKept = 16 * 1024 * 1024 / kBlockBytesMax;
  std::vector<std::weak_ptr<const CompressedBlock>> blocks;
  for (size_t number = 0; number < kKept + 10; ++number) blocks.push_back(compress(number));
  for (size_t number = 0; number < blocks.size(); ++number) {
    ASSERT_EQ(blocks[number].expired(), number < 10) << number;
  }
}

TEST_F(PayloadCompressorTest, PauseDoublesWithEachPayloadThatCannotBeCompressed) {
  std::vector<uint32_t> tried;
  for (uint32_t i = 0; i < 20; ++i) {
    if (compressor_.Compress(1, RandomBytes(3000, i), /*bulk=*/true) != nullptr) tried.push_back(i);
    Work();
  }
  EXPECT_EQ(tried, (std::vector<uint32_t>{0, 3, 8, 17}));
}

// Returns a payload of about 2 KB. Only a dictionary can compress its first half.
std::string PayloadWithCommonStart(uint32_t number) {
  static const auto* const start = new std::string(RandomBytes(1000, 0) + std::string(700, 'a'));
  return *start + RandomBytes(200, number + 1);
}

TEST_F(PayloadCompressorTest, PayloadsDuringLongTrainingCauseNoOtherTraining) {
  std::vector<absl::AnyInvocable<void() &&>> trainings;
  PayloadCompressor compressor(
      thread_, [&](absl::AnyInvocable<void() &&> work) { trainings.push_back(std::move(work)); },
      [] {});
  for (uint32_t i = 0; i < 1950; ++i) {
    // The training ends 2 MB after it has begun.
    if (i == 1200) std::move(trainings.at(0))();
    compressor.Compress(1, PayloadWithCommonStart(i));
    Work();
  }
  EXPECT_NE(compressor.dictionary(), nullptr);
  EXPECT_EQ(trainings.size(), 1u);
}

int64_t ThreadCpuNs() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * int64_t{1000000000} + time.tv_nsec;
}

TEST_F(PayloadCompressorTest, ProcessorTimeOfBothThreadsIsCounted) {
  // The thread that compresses has used some time, also according to a coarse clock.
  while (ThreadCpuNs() == 0) continue;
  compressor_.Compress(1, PayloadWithCommonStart(0));
  Work();
  EXPECT_GT(compressor_.counts().cpu_ns, 0);
  for (uint32_t i = 1; trainings_ == 0 && i < 1000; ++i) {
    compressor_.Compress(1, PayloadWithCommonStart(i));
    for (auto& each : std::exchange(work_, {})) std::move(each)();
  }
  const int64_t counted_ns = compressor_.counts().cpu_ns;
  const int64_t start_ns = ThreadCpuNs();
  Work();
  const int64_t training_ns = ThreadCpuNs() - start_ns;
  EXPECT_GE(compressor_.counts().cpu_ns - counted_ns, training_ns / 4);
}

}  // namespace
}  // namespace hawser
