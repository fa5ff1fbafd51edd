#include "transport/link/grpc/grpc_link.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/transport/link/grpc/provider_fixture.h"

namespace hawser {
namespace {

// A connection whose socket accepts either all bytes or none.
class FakeConnection : public GrpcStreamOwner {
 public:
  void Flush(GrpcLink* link) override {
    if (!blocked_) link->DropUnsent();
  }
  void OnClosed(GrpcLink* link) override {}
  bool blocked() const override { return blocked_; }
  void set_blocked(bool blocked) { blocked_ = blocked; }

 private:
  bool blocked_ = false;
};

class GrpcLinkTest : public testing::Test {
 protected:
  GrpcLinkTest() { link_.Up({}, nullptr); }
  void SendFrame() { link_.Send(link_.Allocate(100), 100); }

  SendMemory memory_;
  FakeConnection connection_;
  LinkUser user_;
  GrpcLink link_{&connection_, &memory_, "", &user_};
};

// The event loop sends many frames before it flushes the link.
TEST_F(GrpcLinkTest, LinkStaysWritableBetweenSendAndFlush) {
  SendFrame();
  EXPECT_TRUE(link_.writable());
  SendFrame();
  EXPECT_TRUE(link_.writable());
  link_.Flush();
  EXPECT_TRUE(link_.writable());
  EXPECT_FALSE(link_.notice_due());
}

TEST_F(GrpcLinkTest, LinkIsNotWritableUntilSocketHasAcceptedAllBytes) {
  SendFrame();
  connection_.set_blocked(true);
  link_.Flush();
  EXPECT_FALSE(link_.writable());
  connection_.set_blocked(false);
  EXPECT_FALSE(link_.writable());
  link_.Flush();
  EXPECT_TRUE(link_.writable());
  EXPECT_TRUE(link_.notice_due());
}

TEST_F(GrpcLinkTest, UserIsNotifiedOnceWhenLinkIsWritableAgain) {
  link_.OnUnblocked();
  link_.OnWritable();
  EXPECT_EQ(user_.writable, 1);
}

TEST_F(GrpcLinkTest, LinkThatIsDownIsNotWritable) {
  link_.Down(CloseReason::kLinkError, "cut");
  EXPECT_EQ(user_.down, "cut");
  EXPECT_FALSE(link_.writable());
}

TEST_F(GrpcLinkTest, LengthOfFrameIsEncodedAsShortestVarint) {
  const struct {
    size_t bytes;
    std::string varint;
  } cases[] = {{127, "\x7f"}, {128, "\x80\x01"}, {16383, "\xff\x7f"}, {16384, "\x80\x80\x01"}};
  for (const auto& c : cases) {
    link_.Send(link_.Allocate(c.bytes), c.bytes);
    std::string head(6 + c.varint.size(), '\0');
    EXPECT_EQ(link_.source()->unsent.bytes(), head.size() + c.bytes);
    link_.source()->unsent.CopyFront({&head[0], head.size()});
    EXPECT_EQ(head.substr(5), "\x0a" + c.varint);
    link_.Flush();
  }
}

TEST_F(GrpcLinkTest, OnlyBytesThatCompleteNoFrameAreReportedAsPartial) {
  ReceiveMemory memory;
  ReadBuffer* const buffer = memory.Take(0);
  buffer->used = absl::string_view("\0\0\0\0\7\x0a\5hello", 12).copy(buffer->data(), 12);
  link_.OnData(buffer, {buffer->data(), 9});
  EXPECT_EQ(user_.partial, 1);
  link_.OnData(buffer, {buffer->data() + 9, 3});
  EXPECT_EQ(user_.partial, 1);
  EXPECT_EQ(user_.frames.size(), 1u);
  memory.Return(buffer);
}

// A buffer that is still shared after a read counts as leased.
TEST_F(GrpcLinkTest, FrameThatArrivedInPartsKeepsItsBufferOnlyUntilItIsHandled) {
  constexpr absl::string_view kMessage("\0\0\0\0\7\x0a\5hello", 12);
  ReceiveMemory memory;
  for (size_t first = 1; first < kMessage.size(); ++first) {
    ReadBuffer* const buffer = memory.Take(0);
    buffer->used = kMessage.copy(buffer->data(), kMessage.size());
    link_.OnData(buffer, {buffer->data(), first});
    link_.OnData(buffer, {buffer->data() + first, kMessage.size() - first});
    EXPECT_FALSE(buffer->shared()) << first;
    memory.Return(buffer);
  }
  EXPECT_EQ(user_.frames, std::vector<std::string>(kMessage.size() - 1, "hello"));
}

}  // namespace
}  // namespace hawser
