// Tests how Http2Session exchanges DATA frames with a client, and how it applies flow control.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/support/raw_http2.h"
#include "transport/link/grpc/http2_session.h"

namespace hawser {
namespace {

constexpr uint8_t kEndStream = 1;
constexpr uint32_t kWindowMax = 0x7fffffff;

std::string WindowUpdate(uint32_t stream, uint32_t increment) {
  return Http2Frame{kHttp2WindowUpdate, 0, stream, BigEndian32(increment)}.ToBytes();
}

// Returns the first frames of a client that calls a method on stream 1 and lets the server send
// `window` bytes on each stream.
std::string Opening(uint32_t window) {
  const std::string initial_window = std::string("\0\4", 2) + BigEndian32(window);
  return kHttp2Preface + Http2Frame{kHttp2Settings, 0, 0, initial_window}.ToBytes() +
         Http2Call("/method", 1);
}

// A server with one call.
class DataStreamsTest : public ::testing::Test {
 protected:
  // Passes `bytes` to the session and accepts the call. Returns false if the session has failed.
  bool Receive(absl::string_view bytes) {
    Http2Session::Data data;
    do {
      if (!session_.Read(&bytes, &data)) return false;
      for (const Http2Event& event : session_.TakeEvents()) {
        if (event.kind == Http2Event::Kind::kHeaders) session_.Accept(event.stream, &source_);
        if (event.kind == Http2Event::Kind::kEnd) ++ends_;
      }
      received_bytes_ += data.bytes.size();
      if (data.bytes.size() < 100) received_.append(data.bytes.data(), data.bytes.size());
    } while (!bytes.empty() || data.ends_stream);
    return true;
  }

  // Returns the frames that the session sends.
  std::vector<Http2Frame> Sent() {
    EXPECT_TRUE(session_.Write());
    std::string bytes(out_.bytes(), '\0');
    out_.CopyFront({&bytes[0], bytes.size()});
    out_.Clear();
    std::vector<Http2Frame> frames;
    for (size_t at = 0; at < bytes.size();) {
      const Http2FrameHead head = Http2FrameHead::Parse(absl::string_view(bytes).substr(at));
      at += Http2FrameHead::kBytes;
      frames.push_back({head.type, head.flags, static_cast<uint32_t>(head.stream),
                        bytes.substr(at, head.bytes)});
      at += head.bytes;
    }
    return frames;
  }

  // Returns the bytes of the DATA frames that the session sends.
  std::string SentData() {
    std::string data;
    for (const Http2Frame& frame : Sent()) {
      if (frame.type == kHttp2DataFrame) data += frame.body;
    }
    return data;
  }

  // Returns the sum of the increments for `stream` in the frames that the session sends.
  static uint64_t Increments(const std::vector<Http2Frame>& frames, uint32_t stream) {
    uint64_t sum = 0;
    for (const Http2Frame& frame : frames) {
      if (frame.type != kHttp2WindowUpdate || frame.stream != stream) continue;
      for (size_t i = 0; i < 4; ++i) {
        sum += uint64_t{static_cast<uint8_t>(frame.body[i])} << (24 - 8 * i);
      }
    }
    return sum;
  }

  SendMemory memory_;
  OutputQueue out_{&memory_};
  Http2Source source_{&memory_};
  Http2Session session_{Http2Session::Role::kServer, &out_};
  std::string received_;
  size_t received_bytes_ = 0;
  int ends_ = 0;
};

TEST_F(DataStreamsTest, DataIsReceivedIfEachByteArrivesAlone) {
  const std::string bytes = Opening(kWindowMax) + Http2Data("first") + WindowUpdate(0, 5) +
                            Http2Data("second") +
                            Http2Frame{kHttp2DataFrame, kEndStream, 1, "last"}.ToBytes();
  for (const char& byte : bytes) ASSERT_TRUE(Receive({&byte, 1})) << session_.error();
  EXPECT_EQ(received_, "firstsecondlast");
  EXPECT_EQ(ends_, 1);
}

TEST_F(DataStreamsTest, NothingIsSentBeyondWindowOfStream) {
  ASSERT_TRUE(Receive(Opening(10)));
  source_.unsent.PushCopy("0123456789abcdefghijklmnopqrstuvwxyz");
  EXPECT_EQ(SentData(), "0123456789");
  EXPECT_EQ(SentData(), "");
  ASSERT_TRUE(Receive(WindowUpdate(1, 3)));
  EXPECT_EQ(SentData(), "abc");
  ASSERT_TRUE(Receive(WindowUpdate(1, 1000)));
  EXPECT_EQ(SentData(), "defghijklmnopqrstuvwxyz");
}

TEST_F(DataStreamsTest, NothingIsSentBeyondWindowOfConnection) {
  constexpr size_t kInitialWindow = 65535;
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  source_.unsent.PushCopy(std::string(100000, 'x'));
  EXPECT_EQ(SentData().size(), kInitialWindow);
  ASSERT_TRUE(Receive(WindowUpdate(0, 7)));
  EXPECT_EQ(SentData().size(), 7u);
}

TEST_F(DataStreamsTest, ClientMayReturnLargestWindowsAgainAndAgain) {
  ASSERT_TRUE(Receive(Opening(kWindowMax) + WindowUpdate(0, kWindowMax - 65535)));
  for (int i = 0; i < 10; ++i) {
    source_.unsent.PushCopy(std::string(1000, 'x'));
    ASSERT_EQ(SentData().size(), 1000u);
    ASSERT_TRUE(Receive(WindowUpdate(0, 1000) + WindowUpdate(1, 1000))) << session_.error();
  }
  EXPECT_FALSE(session_.over());
  // A larger window is a violation, which nghttp2 answers with GOAWAY.
  Receive(WindowUpdate(0, 1));
  Sent();
  EXPECT_TRUE(session_.over());
}

TEST_F(DataStreamsTest, ReceivedBytesAreReturnedToWindowsInLargeSteps) {
  constexpr uint64_t kStep = uint64_t{1} << 29;
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  Sent();
  const std::string frame = Http2Data(std::string(1 << 20, 'x'));
  for (uint64_t i = 1; i < kStep >> 20; ++i) ASSERT_TRUE(Receive(frame));
  EXPECT_TRUE(Sent().empty());
  ASSERT_TRUE(Receive(frame));
  const std::vector<Http2Frame> frames = Sent();
  EXPECT_EQ(received_bytes_, kStep);
  EXPECT_EQ(Increments(frames, 0), kStep);
  EXPECT_EQ(Increments(frames, 1), kStep);
  ASSERT_TRUE(Receive(frame));
  EXPECT_TRUE(Sent().empty());
}

TEST_F(DataStreamsTest, StreamEndsAfterLastData) {
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  Sent();
  source_.unsent.PushCopy("last words");
  source_.closed = true;
  const std::vector<Http2Frame> frames = Sent();
  ASSERT_EQ(frames.size(), 2u);
  EXPECT_EQ(frames[0].body, "last words");
  EXPECT_EQ(frames[1].type, kHttp2Headers);
  EXPECT_NE(frames[1].flags & kEndStream, 0);
}

TEST_F(DataStreamsTest, DataAfterEndOfStreamIsNotDelivered) {
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  ASSERT_TRUE(Receive(Http2Frame{kHttp2DataFrame, kEndStream, 1, "end"}.ToBytes()));
  Receive(Http2Data("more"));
  EXPECT_EQ(received_, "end");
}

TEST_F(DataStreamsTest, DataInsideHeadersIsAnError) {
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  Receive(Http2Frame{kHttp2Headers, 0, 3, Http2CallFields("/method")}.ToBytes());
  Receive(Http2Data("data"));
  Sent();
  EXPECT_EQ(received_, "");
  EXPECT_TRUE(session_.over());
}

TEST_F(DataStreamsTest, DataIsDeliveredAfterHeadersButNotInsideThem) {
  const std::string fields = Http2CallFields("/method");
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  ASSERT_TRUE(Receive(Http2Frame{kHttp2Headers, 0, 3, fields}.ToBytes() +
                      Http2Frame{kHttp2Continuation, kHttp2EndHeaders, 3, ""}.ToBytes()));
  ASSERT_TRUE(Receive(Http2Data("after")));
  ASSERT_TRUE(Receive(Http2Frame{kHttp2Headers, 0, 5, fields}.ToBytes()));
  Receive(Http2Data("inside"));
  EXPECT_EQ(received_, "after");
}

TEST_F(DataStreamsTest, WindowGrowsExactlyByEachIncrement) {
  ASSERT_TRUE(Receive(Opening(10)));
  source_.unsent.PushCopy(std::string(100, 'x'));
  ASSERT_EQ(SentData().size(), 10u);
  for (const uint32_t increment : {4, 25, 7}) {
    EXPECT_FALSE(session_.write_due());
    ASSERT_TRUE(Receive(WindowUpdate(1, increment)));
    EXPECT_TRUE(session_.write_due());
    EXPECT_EQ(SentData().size(), increment);
  }
}

TEST_F(DataStreamsTest, WindowThatSettingsReduceIsRespected) {
  ASSERT_TRUE(Receive(Opening(100)));
  source_.unsent.PushCopy(std::string(10, 'x'));
  ASSERT_EQ(SentData().size(), 10u);
  const std::string smaller = std::string("\0\4", 2) + BigEndian32(25);
  ASSERT_TRUE(Receive(Http2Frame{kHttp2Settings, 0, 0, smaller}.ToBytes()));
  source_.unsent.PushCopy(std::string(30, 'x'));
  EXPECT_EQ(SentData().size(), 15u);
}

TEST_F(DataStreamsTest, PaddedDataIsNoFlood) {
  constexpr uint8_t kPadded = 8;
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  const std::string frame = Http2Frame{kHttp2DataFrame, kPadded, 1, {'\1', 'x', '\0'}}.ToBytes();
  for (int i = 0; i < 2000; ++i) ASSERT_TRUE(Receive(frame)) << session_.error();
  EXPECT_EQ(received_bytes_, 2000u);
}

TEST_F(DataStreamsTest, RefusedCallIsResetWhenItsClientSendsData) {
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  const std::string call = Http2Call("/other", 3);
  absl::string_view bytes = call;
  Http2Session::Data data;
  ASSERT_TRUE(session_.Read(&bytes, &data));
  session_.TakeEvents();
  session_.Refuse(3, kGrpcUnimplemented, "");
  Sent();
  // What happens on other streams has no effect.
  ASSERT_TRUE(Receive(Http2Frame{kHttp2Reset, 0, 1, BigEndian32(8)}.ToBytes()));
  EXPECT_TRUE(Sent().empty());
  ASSERT_TRUE(Receive(Http2Frame{kHttp2DataFrame, 0, 3, "data"}.ToBytes()));
  const std::vector<Http2Frame> frames = Sent();
  ASSERT_EQ(frames.size(), 1u);
  EXPECT_EQ(frames[0].ToBytes(), (Http2Frame{kHttp2Reset, 0, 3, BigEndian32(0)}.ToBytes()));
}

// docs/reference/attacks.md allows 32 resets, and 4 more a second.
TEST_F(DataStreamsTest, ClientMayResetOnlyFewStreams) {
  ASSERT_TRUE(Receive(Opening(kWindowMax)));
  uint32_t resets = 0;
  for (; resets < 1000 && session_.error().empty(); ++resets) {
    const uint32_t stream = 3 + 2 * resets;
    // The data prevents that the calls count as a flood.
    for (int i = 0; i < 5; ++i) Receive(Http2Data("x"));
    Receive(Http2Call("/method", stream));
    Receive(Http2Frame{kHttp2Reset, 0, stream, BigEndian32(8)}.ToBytes());
    Sent();
  }
  EXPECT_EQ(session_.error(), "too many streams were reset");
  EXPECT_GT(resets, 32u);
  EXPECT_LT(resets, 500u);
}

TEST_F(DataStreamsTest, HeadersMayHaveExactly8KiB) {
  // Names and values have 79 bytes without the path, and each of the six fields counts 32 more.
  const std::string path = "/" + std::string(8192 - 79 - 6 * 32 - 1, 'x');
  ASSERT_TRUE(Receive(Http2CallOpening(path))) << session_.error();
  EXPECT_FALSE(Receive(Http2Call(path + "x", 3)));
  EXPECT_EQ(session_.error(), "headers of more than 8 KiB");
}

TEST_F(DataStreamsTest, CallsAreAnsweredAlsoIfSessionHasWrittenSinceTheyArrived) {
  const std::string calls = Opening(kWindowMax) + Http2Call("/b", 3) + Http2Call("/c", 5);
  absl::string_view bytes = calls;
  Http2Session::Data data;
  ASSERT_TRUE(session_.Read(&bytes, &data));
  Sent();
  session_.Accept(1, &source_);
  EXPECT_EQ(Sent().at(0).stream, 1u);
  session_.Refuse(3, kGrpcUnimplemented, "");
  EXPECT_EQ(Sent().at(0).stream, 3u);
  session_.RefuseContentType(5);
  EXPECT_EQ(Sent().at(0).stream, 5u);
}

TEST_F(DataStreamsTest, CallIsSentAlsoIfSessionHasWrittenBefore) {
  Http2Session client(Http2Session::Role::kClient, &out_);
  ASSERT_TRUE(client.Write());
  out_.Clear();
  client.Call("test", "/method", /*tls=*/false, &source_);
  ASSERT_TRUE(client.Write());
  EXPECT_FALSE(out_.empty());
}

// Go's reverse proxy does this.
TEST_F(DataStreamsTest, WindowReturnedInSmallStepsIsNoFlood) {
  ASSERT_TRUE(Receive(Opening(kWindowMax) + WindowUpdate(0, kWindowMax - 65535)));
  constexpr uint32_t kStep = 512;
  constexpr int kSteps = 4 * Http2Session::kControlFramesMax;
  source_.unsent.PushCopy(std::string(size_t{kSteps} * kStep, 'x'));
  ASSERT_EQ(SentData().size(), size_t{kSteps} * kStep);
  for (int i = 0; i < kSteps; ++i) {
    ASSERT_TRUE(Receive(WindowUpdate(0, kStep) + WindowUpdate(1, kStep))) << session_.error();
  }
}

TEST_F(DataStreamsTest, WindowUpdatesBeyondSentBytesAreAFlood) {
  ASSERT_TRUE(Receive(Opening(1000)));
  source_.unsent.PushCopy("0123456789");
  ASSERT_EQ(SentData().size(), 10u);
  int accepted = 0;
  while (accepted < 5000 && Receive(WindowUpdate(1, 1))) ++accepted;
  EXPECT_LE(accepted, Http2Session::kControlFramesMax + 10);
  EXPECT_EQ(session_.error(), "too many frames without data");
}

}  // namespace
}  // namespace hawser
