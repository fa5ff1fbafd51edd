#include "bench/replication/peer_text.h"

#include "bench/replicate.pb.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

TEST(PeerTextTest, EachStringBecomesPrintable) {
  const char* const text = "a\x1b[2J\n\u009b";
  Response sent;
  sent.set_error(text);
  sent.mutable_host()->set_os(text);
  sent.mutable_measurement()->mutable_workload()->add_options(text);
  (*sent.mutable_measurement()->mutable_waited_seconds())[text] = 2;
  Response received;
  ASSERT_TRUE(ParsePrintable(sent.SerializeAsString(), LineBreaks::kReplaced, &received));
  const char* const clean = "a?[2J??";
  EXPECT_EQ(received.error(), clean);
  EXPECT_EQ(received.host().os(), clean);
  EXPECT_EQ(received.measurement().workload().options(0), clean);
  EXPECT_EQ(received.measurement().waited_seconds().count(clean), 1u);
}

TEST(PeerTextTest, LineBreaksStayOnRequest) {
  Response sent;
  sent.set_error("a\r\nb");
  Response received;
  ASSERT_TRUE(ParsePrintable(sent.SerializeAsString(), LineBreaks::kKept, &received));
  EXPECT_EQ(received.error(), "a?\nb");
}

}  // namespace
}  // namespace hawser::bench
