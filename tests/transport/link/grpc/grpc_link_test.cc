#include "transport/link/grpc/grpc_link.h"

#include "gtest/gtest.h"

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
  GrpcLink link_{&connection_, &memory_, "", nullptr};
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

}  // namespace
}  // namespace hawser
