// Tests that the arrays of a message stay unchanged after MessageDecoder::ReleaseArrays.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "codec/message_codec.h"
#include "codec/raftpb_wire.h"
#include "codec/tag.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/support/raft_rs_messages.h"

namespace hawser {
namespace {

std::string RaftpbOf(const MessageView& message) {
  std::string bytes(RaftpbSize(message), '\0');
  WriteRaftpb(message, bytes.data());
  return bytes;
}

// A lane whose receiver keeps messages.
class ReleaseArraysTest : public testing::Test {
 protected:
  struct Kept {
    std::string raftpb;  // Of the message that was sent.
    std::string encoded;
    MessageView message;
    std::shared_ptr<const void> memory;
    size_t bytes = 0;  // As ReleaseArrays has reported them.
  };

  // Decodes `encoded`, which is `sent`, and keeps the result.
  const Kept& Keep(const MessageView& sent, const std::string& encoded) {
    Kept& kept = kept_.emplace_back();
    kept.raftpb = RaftpbOf(sent);
    kept.encoded = encoded;
    DecodedMessage decoded;
    EXPECT_EQ(decoder_->Decode(kept.encoded, &decoded), DecodeError::kNone);
    kept.message = decoded.message;
    decoder_->ReleaseArrays(kept.message, [&](const auto& memory, size_t bytes) {
      EXPECT_EQ(kept.memory, nullptr);
      kept.memory = memory;
      kept.bytes = bytes;
    });
    const bool has_arrays =
        !sent.entries.empty() || sent.snapshot != nullptr || !sent.responses.empty();
    EXPECT_EQ(kept.memory != nullptr, has_arrays);
    EXPECT_GE(kept.bytes, sent.entries.size() * sizeof(EntryView));
    forms_.insert(FormOf(static_cast<uint8_t>(encoded[0])));
    return kept;
  }
  const Kept& Keep(const MessageView& sent) { return Keep(sent, Encoded(1, sent, &encoder_)); }
  const Kept& KeepWhole(const MessageView& sent) {
    std::string whole(MessageEncoder::SizeBound(sent), '\0');
    whole.resize(encoder_.EncodeWhole(1, sent, whole.data(), whole.size()));
    return Keep(sent, whole);
  }
  // Decodes a message whose arrays the decoder may use again.
  void Drop(const MessageView& sent) {
    const std::string encoded = Encoded(1, sent, &encoder_);
    DecodedMessage decoded;
    ASSERT_EQ(decoder_->Decode(encoded, &decoded), DecodeError::kNone);
    ASSERT_EQ(decoded.message, sent);
  }
  // Destroys the decoder, and compares all messages that were kept.
  void ExpectAllUnchanged() {
    decoder_.reset();
    for (size_t i = 0; i < kept_.size(); ++i) {
      ASSERT_TRUE(RaftpbOf(kept_[i].message) == kept_[i].raftpb) << "message " << i;
    }
  }

  MessageMaker maker_{1};
  MessageEncoder encoder_;
  std::optional<MessageDecoder> decoder_{std::in_place};
  std::deque<Kept> kept_;
  std::set<Form> forms_;
};

TEST_F(ReleaseArraysTest, MessagesOfEveryFormOutliveLaterOnesAndTheDecoder) {
  RaftRsMessages raft_rs(/*seed=*/1);
  for (int i = 0; i < 6000 && !HasFailure(); ++i) {
    const bool of_raft_rs = i >= 3000;
    const MessageView message = maker_.OneIn(10) ? maker_.Any()
                                : of_raft_rs     ? raft_rs.Next(1)
                                                 : maker_.Follow(1);
    if (maker_.OneIn(3)) {
      Drop(message);
    } else if (maker_.OneIn(10)) {
      KeepWhole(message);
    } else {
      Keep(message);
    }
  }
  EXPECT_EQ(forms_.size(), size_t{kFormMask} + 1);
  ExpectAllUnchanged();
}

TEST_F(ReleaseArraysTest, SnapshotAndResponsesAreKeptWithoutEntries) {
  for (const absl::string_view text : {"\x08\x01", "\x08\x02"}) {
    const SnapshotView snapshot = {text, text, {}};
    MessageView with_snapshot;
    with_snapshot.type = MessageType::kSnap;
    with_snapshot.snapshot = &snapshot;
    MessageView with_responses;
    with_responses.type = MessageType::kProp;
    with_responses.responses = {&text, 1};
    for (const MessageView& message : {with_snapshot, with_responses}) {
      Keep(message);
      KeepWhole(message);
    }
  }
  EXPECT_EQ(forms_, (std::set<Form>{Form::kWhole, Form::kRecord}));
  ExpectAllUnchanged();
}

TEST_F(ReleaseArraysTest, SmallAppendsShareMemoryAndCountOnlyTheirOwnEntries) {
  Drop(maker_.Append(1, 1, 8));
  std::set<const void*> blocks;
  for (size_t i = 0; i < 300; ++i) {
    const size_t count = 1 + i % 3;
    const Kept& kept = Keep(maker_.Append(1, count, 8));
    EXPECT_EQ(kept.bytes, count * sizeof(EntryView));
    blocks.insert(kept.memory.get());
  }
  EXPECT_LE(blocks.size(), 11u);
  ExpectAllUnchanged();
}

TEST_F(ReleaseArraysTest, SmallAppendCountsAllOfALargeBlockThatItKeeps) {
  Drop(maker_.Append(1, 1, 8));
  Drop(maker_.Append(1, 1000, 8));
  EXPECT_GE(Keep(maker_.Append(1, 1, 8)).bytes, 1000 * sizeof(EntryView));
  EXPECT_EQ(Keep(maker_.Append(1, 1, 8)).bytes, sizeof(EntryView));
  ExpectAllUnchanged();
}

TEST_F(ReleaseArraysTest, DecoderKeepsNoShareOfALargeBlock) {
  EXPECT_EQ(Keep(maker_.Append(1, 1000, 8)).memory.use_count(), 1) << "a record";
  EXPECT_EQ(Keep(maker_.Append(1, 1000, 8)).memory.use_count(), 1) << "a short form";
  EXPECT_EQ(KeepWhole(maker_.Append(1, 1000, 8)).memory.use_count(), 1);
}

TEST_F(ReleaseArraysTest, NumbersOfCallsContinueAfterARelease) {
  for (uint64_t call = 7; call < 10; ++call) {
    MessageView message = maker_.Append(1, 1, 8);
    message.zero_fields |= kCallBit;
    char bytes[500];
    const size_t size = encoder_.EncodeOfCall(1, message, call, bytes, sizeof bytes);
    DecodedMessage decoded;
    ASSERT_EQ(decoder_->Decode({bytes, size}, &decoded), DecodeError::kNone);
    EXPECT_EQ(decoder_->TakeCall(&decoded.message), call);
    decoder_->ReleaseArrays(decoded.message, [](const auto& /*memory*/, size_t /*bytes*/) {});
  }
}

}  // namespace
}  // namespace hawser
