// Tests that a ticket can be used only once, in time, by the node that requested it, and from the
// address in the request.

#include "transport/link/rdma/ticket_book.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"
#include "base/clock.h"

namespace hawser {
namespace {

class TicketBookTest : public ::testing::Test {
 protected:
  TicketBookTest() {
    request_.request_id = 5;
    request_.epoch = 3;
    request_.source_address = "10.0.0.1";
    request_.nonce.fill(7);
    EXPECT_EQ(book_.Issue(parties_, request_, RdmaSecurity::kTrustFabric, 0, &ticket_),
              CloseReason::kNone);
    data_.security = RdmaSecurity::kTrustFabric;
    data_.ticket_id = ticket_.id;
    data_.dialer = 1;
    data_.dialer_incarnation = 11;
    data_.epoch = 3;
    data_.slot_bytes = 8192;
    proof_.acceptor = 2;
    proof_.acceptor_incarnation = 22;
    proof_.nonce = request_.nonce;
    ParseIp("10.0.0.1", &proof_.source_address);
  }
  std::string Connect() const { return EncodeConnect(data_, ticket_.key, proof_); }
  CloseReason Redeem(const std::string& data, int64_t now_ns = 0,
                     const std::string& source = "10.0.0.1") {
    return book_.Redeem(data, source, now_ns, &redeemed_);
  }

  TicketBook book_{5000};
  TicketParties parties_{1, 11, 2, 22};
  TicketRequest request_;
  Ticket ticket_;
  ConnectData data_;
  ConnectProof proof_;
  TicketBook::Redeemed redeemed_;
};

TEST_F(TicketBookTest, ValidTicketIsAcceptedOnce) {
  EXPECT_EQ(ticket_.request_id, 5u);
  EXPECT_EQ(ticket_.ttl_ms, 5000u);
  EXPECT_EQ(Connect().size(), 56u);
  EXPECT_EQ(Redeem(Connect(), 4999 * kMs), CloseReason::kNone);
  EXPECT_EQ(redeemed_.parties.dialer, 1u);
  EXPECT_EQ(redeemed_.slot_bytes, 8192u);
  EXPECT_EQ(redeemed_.key, ticket_.key);
  EXPECT_EQ(Redeem(Connect(), 4999 * kMs), CloseReason::kUnauthenticated);
  EXPECT_EQ(book_.size(), 0u);
}

TEST_F(TicketBookTest, TruncatedPrivateDataIsRefused) {
  const std::string whole = Connect() + std::string(200, '\0');
  for (size_t bytes = 0; bytes < 56; ++bytes) {
    EXPECT_EQ(Redeem(whole.substr(0, bytes)), CloseReason::kUnauthenticated) << bytes;
  }
  // Truncated private data does not use up the ticket. Padding after the private data is allowed.
  EXPECT_EQ(Redeem(whole.substr(0, 256)), CloseReason::kNone);
}

TEST_F(TicketBookTest, PrivateDataWithFlippedBitIsRefused) {
  const std::string good = Connect();
  for (size_t bit = 0; bit < good.size() * 8; ++bit) {
    TicketBook book(5000);
    Ticket ticket;
    ASSERT_EQ(book.Issue(parties_, request_, RdmaSecurity::kTrustFabric, 0, &ticket),
              CloseReason::kNone);
    ConnectData data = data_;
    data.ticket_id = ticket.id;
    std::string bad = EncodeConnect(data, ticket.key, proof_);
    bad[bit / 8] = static_cast<char>(bad[bit / 8] ^ 1 << bit % 8);
    EXPECT_EQ(book.Redeem(bad, "10.0.0.1", 0, &redeemed_), CloseReason::kUnauthenticated) << bit;
  }
}

TEST_F(TicketBookTest, ExpiredTicketIsRefused) {
  EXPECT_EQ(Redeem(Connect(), 5000 * kMs), CloseReason::kUnauthenticated);
}

TEST_F(TicketBookTest, TicketFromAnotherAddressIsRefused) {
  EXPECT_EQ(Redeem(Connect(), 0, "10.0.0.3"), CloseReason::kUnauthenticated);
  EXPECT_EQ(Redeem(Connect()), CloseReason::kUnauthenticated) << "the ticket was used before";
}

TEST_F(TicketBookTest, TicketWithWrongKeyIsRefused) {
  TicketKey key = ticket_.key;
  key[0] ^= 1;
  EXPECT_EQ(Redeem(EncodeConnect(data_, key, proof_)), CloseReason::kUnauthenticated);
}

TEST_F(TicketBookTest, TicketForAnotherAcceptorIsRefused) {
  ConnectProof proof = proof_;
  proof.acceptor_incarnation = 23;
  EXPECT_EQ(Redeem(EncodeConnect(data_, ticket_.key, proof)), CloseReason::kUnauthenticated);
}

TEST_F(TicketBookTest, TicketWithOtherSecurityIsRefused) {
  data_.security = RdmaSecurity::kMac;
  EXPECT_EQ(Redeem(Connect()), CloseReason::kUnauthenticated);
}

TEST_F(TicketBookTest, NewTicketReplacesPreviousTicketOfDialer) {
  const std::string old = Connect();
  Ticket newer;
  ASSERT_EQ(book_.Issue(parties_, request_, RdmaSecurity::kTrustFabric, 0, &newer),
            CloseReason::kNone);
  EXPECT_EQ(book_.size(), 1u);
  EXPECT_EQ(Redeem(old), CloseReason::kUnauthenticated);
  data_.ticket_id = newer.id;
  EXPECT_EQ(Redeem(EncodeConnect(data_, newer.key, proof_)), CloseReason::kNone);
}

TEST_F(TicketBookTest, VoidedTicketIsRefused) {
  book_.Void(1);
  EXPECT_EQ(Redeem(Connect()), CloseReason::kUnauthenticated);
}

TEST_F(TicketBookTest, InvalidSourceAddressIsRefused) {
  request_.source_address = "somewhere";
  EXPECT_EQ(book_.Issue(parties_, request_, RdmaSecurity::kTrustFabric, 0, &ticket_),
            CloseReason::kBadFrame);
}

TEST(PrivateDataTest, AcceptMacCoversKeyAndRequest) {
  TicketKey key{};
  AcceptData accept;
  accept.security = RdmaSecurity::kMac;
  accept.ticket_id = 4711;
  accept.slot_bytes = 16384;
  const std::string request(kConnectDataBytes, 'r');
  const std::string bytes = EncodeAccept(accept, key, request);
  ASSERT_EQ(bytes.size(), kAcceptDataBytes);
  const std::string padded = bytes + std::string(156, '\0');
  AcceptData read;
  ASSERT_TRUE(DecodeAccept(padded, &read));
  EXPECT_EQ(read.ticket_id, 4711u);
  EXPECT_EQ(read.slot_bytes, 16384u);
  EXPECT_EQ(read.security, RdmaSecurity::kMac);
  EXPECT_TRUE(AcceptMacHolds(padded, key, request));
  EXPECT_FALSE(AcceptMacHolds(padded, key, std::string(kConnectDataBytes, 's')));
  for (size_t length = 0; length < kAcceptDataBytes; ++length) {
    EXPECT_FALSE(DecodeAccept(padded.substr(0, length), &read));
  }
  EXPECT_NE(HelloProof(key, true, request, bytes), HelloProof(key, false, request, bytes));
}

TicketKey CountingKey() {
  TicketKey key;
  for (size_t i = 0; i < key.size(); ++i) key[i] = static_cast<uint8_t>(i);
  return key;
}

std::string Hex(const Mac& mac) { return absl::BytesToHexString({mac.data(), mac.size()}); }

// The expected bytes of this test and the next were computed with Python's hmac from the
// description in docs/reference/wire_format.md.
TEST_F(TicketBookTest, PrivateDataAndProofsHaveDocumentedBytes) {
  const TicketKey key = CountingKey();
  data_.security = RdmaSecurity::kMac;
  data_.ticket_id = 4711;
  const std::string request = EncodeConnect(data_, key, proof_);
  EXPECT_EQ(absl::BytesToHexString(request),
            "4857535201380200671200000000000001000000000000000b000000000000000300000000200000"
            "fc1f5c8b51f2d3d1052fe7c1011a17f9");
  const std::string accept = EncodeAccept({RdmaSecurity::kMac, 4711, 16384}, key, request);
  EXPECT_EQ(absl::BytesToHexString(accept),
            "485753520128020067120000000000000040000000000000b4aaf8ab3b42d04bd4018b778efcfd2c");
  EXPECT_EQ(Hex(HelloProof(key, true, request, accept)), "7eb6ff5cdad012a060e37cfbb48cc377");
  EXPECT_EQ(Hex(HelloProof(key, false, request, accept)), "29f895b9c270db0ed214e14f87a2c2dd");
}

TEST(HmacTest, MacCoversPurposeAndBothParts) {
  EXPECT_EQ(Hex(Hmac(CountingKey(), "frame", "first").Of("second")),
            "4036d58e79e07085ad22aaade43c8b1f");
}

TEST(PrivateDataTest, RejectContainsReason) {
  const std::string bytes = EncodeReject(CloseReason::kResourceExhausted);
  ASSERT_EQ(bytes.size(), 8u);
  EXPECT_EQ(DecodeReject(bytes + std::string(140, '\0')), CloseReason::kResourceExhausted);
  EXPECT_EQ(DecodeReject(""), CloseReason::kNone);
  EXPECT_EQ(DecodeReject(std::string(148, '\0')), CloseReason::kNone);
  std::string unknown = bytes;
  unknown[6] = '\xFF';
  EXPECT_EQ(DecodeReject(unknown), CloseReason::kNone);
}

}  // namespace
}  // namespace hawser
