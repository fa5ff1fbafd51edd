// Tests the bodies of HELLO, GOAWAY and CONTROL frames.

#include "transport/wire/frame_bodies.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <vector>

#include "tests/support/raw_frames.h"
#include "transport/wire/wire.pb.h"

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

TEST(FrameBodiesTest, RdmaNoticeArrivesCleanedAndLimited) {
  EXPECT_EQ(Decoded(EncodeRdmaNotice({true, false, kDirty})).rdma_notice,
            (RdmaNotice{true, false, kClean}));
  EXPECT_EQ(Decoded(EncodeRdmaNotice({false, true, std::string(5000, 'x')})).rdma_notice,
            (RdmaNotice{false, true, std::string(1024, 'x')}));
  EXPECT_EQ(Decoded(EncodeRdmaNotice({})).kind, Control::Kind::kRdmaNotice);
}

TEST(FrameBodiesTest, EveryFieldOfHelloArrives) {
  const Hello sent = {1,  2,  3,  4,  "five", 6,  7,  8,  {"nine:9"}, {"ten:10"}, 11000, 12,
                      13, 14, 15, 16, "17",   18, 19, 20, 21,         22,         23,    24};
  const auto fields = [](const Hello& h) {
    return std::tie(h.wire_version_min, h.wire_version_max, h.features, h.features_required,
                    h.cluster_id, h.node_id, h.to_node_id, h.incarnation, h.grpc_addresses,
                    h.rdma_addresses, h.frame_bytes_max, h.message_bytes_max, h.message_entries_max,
                    h.codec_groups_max, h.calls_max, h.receive_unit_bytes, h.rdma_proof, h.link_id,
                    h.resumed_link_id, h.resumed_frames, h.fenced_epoch, h.fenced_sequence, h.fence,
                    h.unconfirmed_bytes_max);
  };
  Hello got;
  ASSERT_EQ(DecodeHello(EncodeHello(sent), &got), CloseReason::kNone);
  EXPECT_EQ(fields(got), fields(sent));
}

TEST(FrameBodiesTest, EveryFieldOfTheExchangeOfATicketArrives) {
  const TicketRequest request = {1, 2, "10.1.0.3", "", {4, 5}, RdmaSecurity::kMac};
  const Control asked = Decoded(EncodeTicketRequest(request));
  const auto request_fields = [](const TicketRequest& r) {
    return std::tie(r.request_id, r.epoch, r.source_address, r.nonce, r.security);
  };
  EXPECT_EQ(asked.kind, Control::Kind::kTicketRequest);
  EXPECT_EQ(request_fields(asked.ticket_request), request_fields(request));

  const Ticket ticket = {1, 2, {3, 4}, 5, {"10.1.0.6:7"}, RdmaSecurity::kAead, {1024}};
  const Control issued = Decoded(EncodeTicket(ticket));
  const auto ticket_fields = [](const Ticket& t) {
    return std::tie(t.request_id, t.id, t.key, t.ttl_ms, t.addresses, t.security, t.mtus);
  };
  EXPECT_EQ(issued.kind, Control::Kind::kTicket);
  EXPECT_EQ(ticket_fields(issued.ticket), ticket_fields(ticket));

  const Control refused = Decoded(EncodeTicketRefusal({8, CloseReason::kNotBuilt, "nine"}));
  EXPECT_EQ(refused.kind, Control::Kind::kTicketRefusal);
  EXPECT_EQ(refused.refusal.request_id, 8u);
  EXPECT_EQ(refused.refusal.reason, CloseReason::kNotBuilt);
}

TEST(FrameBodiesTest, SomeFeaturesMustBeOfferedTogether) {
  EXPECT_EQ(FeaturesMissing(0), 0u);
  EXPECT_EQ(FeaturesMissing(kFeaturePredicted), 0u);
  EXPECT_EQ(FeaturesMissing(kFeatureCompression), 0u);
  EXPECT_EQ(FeaturesMissing(kFeatureCalls),
            kFeaturePredicted | kFeatureOwnTypes | kFeatureExtendedCodec | kFeatureRdmaNotices);
  EXPECT_EQ(FeaturesMissing(kFeatureCompression | kFeaturePredicted), kFeatureExtendedCodec);
  EXPECT_EQ(FeaturesMissing(kFeatureBundles), kFeaturePredicted | kFeatureExtendedCodec);
  EXPECT_EQ(FeaturesMissing(kFeatureResume), 0u);
  EXPECT_EQ(FeaturesMissing(kFeaturesOffered | kFeatureRdmaNotices | kFeatureResume),
            kFeatureWrappingFragments);
  EXPECT_EQ(FeaturesMissing(kFeatureElections), kFeatureLastingReports);
}

TEST(FrameBodiesTest, EveryFieldOfOtherControlFramesArrives) {
  EXPECT_EQ(Decoded(EncodeFenceRequest(7)).kind, Control::Kind::kFenceRequest);
  EXPECT_EQ(Decoded(EncodeFenceRequest(7)).epoch, 7u);
  EXPECT_EQ(Decoded(EncodeRenew(true)).kind, Control::Kind::kRenew);
  EXPECT_TRUE(Decoded(EncodeRenew(true)).please_dial);
  const Control drain = Decoded(EncodeDrain(DrainStep::kDone, 8));
  EXPECT_EQ(std::tie(drain.kind, drain.drain_step, drain.drain_number),
            std::make_tuple(Control::Kind::kDrain, DrainStep::kDone, 8u));
  const Control control = Decoded(EncodeDictionary({1, 20, 3, "four"}));
  const DictionaryPart& part = control.dictionary;
  EXPECT_EQ(std::tie(control.kind, part.id, part.bytes, part.offset, part.part),
            std::make_tuple(Control::Kind::kDictionary, 1u, 20u, 3u, "four"));
  const Control resume = Decoded(EncodeResume({5, 6}));
  EXPECT_EQ(std::tie(resume.kind, resume.resume.moves, resume.resume.frames_before),
            std::make_tuple(Control::Kind::kResume, 5u, 6u));
  EXPECT_EQ(Decoded(EncodeProbe(0)).kind, Control::Kind::kUnknown);
}

TEST(FrameBodiesTest, LongRefusalIsCutBetweenTwoCharacters) {
  const std::string start(255, 'x');
  const TicketRefusal refusal = {1, CloseReason::kNotBuilt, start + "\xc3\xa4"};
  EXPECT_EQ(Decoded(EncodeTicketRefusal(refusal)).refusal.text, start);
}

TEST(FrameBodiesTest, MessagesAreLimitedTo65536FragmentsUnlessTheirNumbersCanWrap) {
  for (const uint32_t frame_bytes : {4096u, 8192u, 65536u}) {
    Hello hello = RawHello(1, 2, 3);
    hello.frame_bytes_max = frame_bytes;
    hello.message_bytes_max = 1u << 30;
    hello.features |= kFeatureWrappingFragments;
    ASSERT_EQ(DecodeHello(EncodeHello(hello), &hello), CloseReason::kNone);
    EXPECT_EQ(hello.message_bytes_max, 1u << 30);
    hello.features &= ~kFeatureWrappingFragments;
    ASSERT_EQ(DecodeHello(EncodeHello(hello), &hello), CloseReason::kNone);
    EXPECT_EQ(hello.message_bytes_max, 65536 * (frame_bytes == 4096 ? 3904u : 8000u));
  }
}

TEST(FrameBodiesTest, WildcardsGetTheHostOfTheRemoteAddress) {
  const std::vector<std::string> announced = {"0.0.0.0:1", "[::]:2", "10.0.0.9:3"};
  std::vector<std::string> addresses = announced;
  NameWildcards("", &addresses);
  EXPECT_EQ(addresses, announced);
  NameWildcards("10.0.0.5:4000", &addresses);
  EXPECT_EQ(addresses, (std::vector<std::string>{"10.0.0.5:1", "10.0.0.5:2", "10.0.0.9:3"}));
}

}  // namespace
}  // namespace hawser
