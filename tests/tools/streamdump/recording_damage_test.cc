// Reads recordings that are truncated at every byte, and recordings with every single bit flipped.

#include <string>

#include "absl/strings/string_view.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/tools/streamdump/recording_maker.h"
#include "tools/streamdump/stream_walker.h"
#include "transport/link/recording/link_recorder.h"

namespace hawser {
namespace {

// The result of reading a damaged recording.
struct Outcome {
  bool refused = false;
  size_t messages = 0;
  size_t changed = 0;  // Messages that differ from the sent ones.
  size_t one_bit = 0;  // Messages that differ only in one bit of payload.
};

Outcome Read(const std::string& file, const RecordingMaker& made) {
  Outcome outcome;
  RecordingReader reader(file);
  StreamWalker walker;
  absl::string_view frame;
  while (!outcome.refused && reader.Next(&frame)) {
    const std::string wrong = walker.Take(frame, [&](const StreamWalker::Message& message) {
      const size_t at = outcome.messages++;
      if (at >= made.messages().size()) {
        ++outcome.changed;
        return;
      }
      const SampleMessage& sent = made.messages()[at];
      if (message.decoded->group == sent.group() && message.decoded->message == sent.view()) {
        return;
      }
      ++outcome.changed;
      outcome.one_bit += message.decoded->group == sent.group() &&
                         DiffersInOneBit(sent.view(), message.decoded->message);
    });
    outcome.refused = !wrong.empty();
  }
  outcome.refused = outcome.refused || !reader.error().empty();
  return outcome;
}

struct Case {
  uint64_t seed;
  bool checksums;
};

class RecordingDamageTest : public testing::TestWithParam<Case> {
 protected:
  RecordingDamageTest() : made_(GetParam().seed, GetParam().checksums) { made_.MakeAll(); }

  RecordingMaker made_;
};

TEST_P(RecordingDamageTest, IntactRecordingIsRead) {
  const Outcome outcome = Read(made_.file(), made_);
  EXPECT_FALSE(outcome.refused);
  EXPECT_EQ(outcome.messages, made_.messages().size());
  EXPECT_EQ(outcome.changed, 0u);
}

TEST_P(RecordingDamageTest, TruncatedRecordingIsReadUpToLastCompleteRecord) {
  // A truncated recording is valid if it ends after a record.
  RecordingReader reader(made_.file());
  absl::string_view frame;
  std::string ends(made_.file().size() + 1, '\0');
  ends[kRecordingMagic.size()] = 1;
  while (reader.Next(&frame)) {
    ends[static_cast<size_t>(frame.data() - made_.file().data()) + frame.size()] = 1;
  }
  for (size_t size = 0; size <= made_.file().size(); ++size) {
    const Outcome outcome = Read(made_.file().substr(0, size), made_);
    ASSERT_EQ(outcome.changed, 0u) << size;
    ASSERT_EQ(outcome.refused, ends[size] == 0) << size;
  }
}

TEST_P(RecordingDamageTest, FlippedBitIsRefusedOrChangesOnlyPayload) {
  std::string damaged = made_.file();
  for (size_t bit = 0; bit < damaged.size() * 8; ++bit) {
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const Outcome outcome = Read(damaged, made_);
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    if (GetParam().checksums) {
      ASSERT_TRUE(outcome.refused) << "bit " << bit;
      ASSERT_EQ(outcome.changed, 0u) << "bit " << bit;
      continue;
    }
    // Without checksums, a flipped bit of payload changes one message. Other flipped bits are
    // refused or change no message: for example, any acknowledgement or credit is valid.
    ASSERT_EQ(outcome.changed, outcome.one_bit) << "bit " << bit;
    ASSERT_EQ(outcome.changed, made_.IsPayload(bit / 8) ? 1u : 0u) << "bit " << bit;
  }
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutChecksums, RecordingDamageTest,
                         testing::Values(Case{11, false}, Case{12, false}, Case{13, true},
                                         Case{14, true}));

}  // namespace
}  // namespace hawser
