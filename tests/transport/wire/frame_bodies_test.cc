// Tests the bodies of HELLO, GOAWAY and CONTROL frames.

#include "transport/wire/frame_bodies.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/raw_frames.h"

namespace hawser {
namespace {

// Would clear the terminal of an operator, and begin a log line of its own.
constexpr char kDirty[] = "a\x1b[2J\nb";
constexpr char kClean[] = "a?[2J?b";

Control Decoded(const std::string& body) {
  Control control;
  EXPECT_TRUE(DecodeControl(body, &control));
  return control;
}

TEST(FrameBodiesTest, TextsOfHelloAndGoawayAreCleaned) {
  Hello hello = RawHello(1, 2, 3);
  hello.cluster_id = kDirty;
  hello.grpc_addresses = hello.rdma_addresses = {kDirty};
  ASSERT_EQ(DecodeHello(EncodeHello(hello), &hello), CloseReason::kNone);
  EXPECT_EQ(hello.cluster_id, kClean);
  EXPECT_EQ(hello.grpc_addresses, std::vector<std::string>{kClean});
  EXPECT_EQ(hello.rdma_addresses, std::vector<std::string>{kClean});
  CloseReason reason;
  std::string text;
  ASSERT_TRUE(DecodeGoaway(EncodeGoaway(CloseReason::kDrained, kDirty), &reason, &text));
  EXPECT_EQ(text, kClean);
}

TEST(FrameBodiesTest, TextsOfControlFramesAreCleaned) {
  EXPECT_EQ(Decoded(EncodeRdmaAddresses({kDirty})).rdma_addresses,
            std::vector<std::string>{kClean});
  Ticket ticket;
  ticket.addresses = {kDirty};
  EXPECT_EQ(Decoded(EncodeTicket(ticket)).ticket.addresses, std::vector<std::string>{kClean});
  TicketRequest request;
  request.source_address = kDirty;
  EXPECT_EQ(Decoded(EncodeTicketRequest(request)).ticket_request.source_address, kClean);
  EXPECT_EQ(Decoded(EncodeTicketRefusal({1, CloseReason::kNotBuilt, kDirty})).refusal.text, kClean);
}

TEST(FrameBodiesTest, LongRefusalIsCutBetweenTwoCharacters) {
  const std::string start(255, 'x');
  const TicketRefusal refusal = {1, CloseReason::kNotBuilt, start + "\xc3\xa4"};
  EXPECT_EQ(Decoded(EncodeTicketRefusal(refusal)).refusal.text, start);
}

}  // namespace
}  // namespace hawser
