// Encodes and decodes random messages of interleaved groups. Some of them are encoded in segments
// or in the form WHOLE.
//
// The environment variable CODEC_ROUNDS sets the number of messages (default 100,000).

#include <cstdlib>
#include <map>
#include <string>

#include "absl/strings/numbers.h"
#include "codec/message_codec.h"
#include "codec/raftpb_convert.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/codec/message_maker.h"

namespace hawser {
namespace {

uint64_t Rounds() {
  const char* const text = std::getenv("CODEC_ROUNDS");
  uint64_t rounds = 0;
  return text != nullptr && absl::SimpleAtoi(text, &rounds) ? rounds : 100000;
}

// A lane that sends and receives messages.
class Lane {
 public:
  void Send(uint64_t group, MessageView message, MessageMaker* maker) {
    // Some sequences of messages belong to calls, mostly with consecutive numbers.
    if (maker->OneIn(10)) {
      in_calls_[group] = !in_calls_[group];
    }
    call_ = 0;
    if (in_calls_[group]) {
      last_calls_[group] += maker->OneIn(10) ? 1 + maker->Below(1000) : 1;
      call_ = last_calls_[group];
      message.zero_fields |= kCallBit;
    }
    CodecCounters::Kind& sent = sent_.kinds[static_cast<size_t>(message.type)];
    ++sent.missed;
    if (call_ == 0 && maker->OneIn(20)) {
      std::string whole(MessageEncoder::SizeBound(message), '\0');
      whole.resize(encoder_.EncodeWhole(group, message, &whole[0], whole.size()));
      Arrives(group, message, decoder_.Decode(whole, &decoded_), whole.size());
    } else if (maker->OneIn(4)) {
      encoder_.EncodeSegments(group, message, call_, &segments_);
      const std::string bytes = Joined(segments_);
      Arrives(group, message, decoder_.Decode(bytes, &decoded_), bytes.size());
    } else {
      std::string bytes(MessageEncoder::SizeBound(message), '\0');
      bytes.resize(call_ == 0
                       ? encoder_.Encode(group, message, &bytes[0], bytes.size())
                       : encoder_.EncodeOfCall(group, message, call_, &bytes[0], bytes.size()));
      Arrives(group, message, decoder_.Decode(bytes, &decoded_), bytes.size());
    }
  }

  // Checks that both ends counted every message and its encoded size, and that they estimate the
  // same raftpb size.
  void CheckCounters() const {
    for (int type = 0; type < kMessageTypeCount; ++type) {
      const CodecCounters::Kind& sent = sent_.kinds[type];
      for (const CodecCounters* counters : {&encoder_.counters(), &decoder_.counters()}) {
        const CodecCounters::Kind& kind = counters->kinds[type];
        ASSERT_EQ(kind.predicted + kind.missed, sent.missed);
        ASSERT_EQ(kind.bytes, sent.bytes);
      }
      ASSERT_EQ(encoder_.counters().kinds[type].RaftpbBytes(),
                decoder_.counters().kinds[type].RaftpbBytes());
    }
  }

 private:
  void Arrives(uint64_t group, MessageView message, DecodeError error, size_t bytes) {
    ASSERT_STREQ(DecodeErrorName(error), "none");
    if (call_ != 0) {
      ASSERT_NE(decoded_.message.zero_fields & kCallBit, 0);
      ASSERT_EQ(decoder_.TakeCall(&decoded_.message), call_);
      message.zero_fields &= static_cast<uint16_t>(~kCallBit);
    }
    ASSERT_EQ(decoded_.group, group);
    ASSERT_EQ(decoded_.message, message);
    ASSERT_EQ(decoded_.bytes, bytes);
    sent_.kinds[static_cast<size_t>(message.type)].bytes += bytes;
    ASSERT_TRUE(IsEncodable(decoded_.message));
  }

  MessageEncoder encoder_;
  MessageDecoder decoder_;
  EncodedSegments segments_;
  DecodedMessage decoded_;
  uint64_t call_ = 0;  // The call number of the current message, or 0.
  std::map<uint64_t, bool> in_calls_;
  std::map<uint64_t, uint64_t> last_calls_;
  // The expected counters. `missed` counts all messages.
  CodecCounters sent_;
};

TEST(CodecPropertyTest, RandomMessagesAreDecodedUnchanged) {
  MessageMaker maker(1);
  // The codec states of two lanes are independent.
  Lane lanes[2];
  const uint64_t rounds = Rounds();
  for (uint64_t round = 0; round < rounds && !testing::Test::HasFatalFailure(); ++round) {
    const uint64_t group = maker.Below(20);
    const MessageView message = maker.OneIn(4) ? maker.Any() : maker.Follow(group);
    lanes[maker.Below(2)].Send(group, message, &maker);
  }
  for (const Lane& lane : lanes) {
    lane.CheckCounters();
  }
}

// Converts messages to protobuf before encoding and after decoding, and compares the results.
TEST(CodecPropertyTest, RandomMessagesMatchProtobufLibrary) {
  MessageMaker maker(2);
  MessageEncoder encoder;
  MessageDecoder decoder;
  ViewScratch scratch;
  const uint64_t rounds = Rounds() / 5;
  for (uint64_t round = 0; round < rounds; ++round) {
    const uint64_t group = maker.Below(20);
    raftpb::Message sent;
    ASSERT_TRUE(ToProto(maker.OneIn(4) ? maker.Any() : maker.Follow(group), &sent));
    DecodedMessage decoded;
    const std::string bytes = Encoded(group, ViewOf(sent, &scratch), &encoder);
    ASSERT_EQ(decoder.Decode(bytes, &decoded), DecodeError::kNone);
    raftpb::Message received;
    ASSERT_TRUE(ToProto(decoded.message, &received));
    ASSERT_EQ(received.SerializeAsString(), sent.SerializeAsString());
  }
}

}  // namespace
}  // namespace hawser
