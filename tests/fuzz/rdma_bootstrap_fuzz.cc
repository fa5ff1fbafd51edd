// Decodes arbitrary bytes as the data that is exchanged before an RDMA link exists: the private
// data of a connect request, of an accept or of a reject, or a CONTROL frame about tickets. Valid
// data must stay the same when it is encoded again, and no input may pass as authentic.
//
// The first byte selects the kind of data.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "transport/link/rdma/ticket_book.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

TicketKey FixedKey() {
  TicketKey key{};
  key.fill(0x5A);
  return key;
}

void FuzzConnect(absl::string_view bytes) {
  ConnectData data;
  if (!DecodeConnect(bytes, &data)) return;
  const ConnectProof proof;
  const std::string again = EncodeConnect(data, FixedKey(), proof);
  const absl::string_view covered = bytes.substr(0, kConnectDataBytes - kMacBytes);
  HAWSER_CHECK(again.substr(0, covered.size()) == covered);
  const bool same = again == bytes.substr(0, kConnectDataBytes);
  HAWSER_CHECK(ConnectMacHolds(bytes, FixedKey(), proof) == same);
  // The input cannot contain the random key of an issued ticket, so no ticket can be redeemed.
  TicketBook book(5000);
  TicketRequest request;
  request.source_address = "10.0.0.1";
  request.epoch = data.epoch;
  Ticket ticket;
  const TicketParties parties = {data.dialer, data.dialer_incarnation, 2, 22};
  HAWSER_CHECK(book.Issue(parties, request, data.security, 0, &ticket) == CloseReason::kNone);
  TicketBook::Redeemed redeemed;
  HAWSER_CHECK(book.Redeem(bytes, "10.0.0.1", 0, &redeemed) == CloseReason::kUnauthenticated);
}

void FuzzAccept(absl::string_view bytes) {
  AcceptData data;
  if (!DecodeAccept(bytes, &data)) return;
  const std::string request(kConnectDataBytes, 'r');
  const std::string again = EncodeAccept(data, FixedKey(), request);
  const bool same = again == bytes.substr(0, kAcceptDataBytes);
  HAWSER_CHECK(AcceptMacHolds(bytes, FixedKey(), request) == same);
}

void FuzzReject(absl::string_view bytes) {
  const CloseReason reason = DecodeReject(bytes);
  if (reason == CloseReason::kNone) return;
  HAWSER_CHECK(EncodeReject(reason) == bytes.substr(0, kRejectDataBytes));
}

std::string Encode(const Control& control) {
  switch (control.kind) {
    case Control::Kind::kTicketRequest:
      return EncodeTicketRequest(control.ticket_request);
    case Control::Kind::kTicket:
      return EncodeTicket(control.ticket);
    case Control::Kind::kTicketRefusal:
      // A text that was truncated may end within a character.
      return control.refusal.text.size() < 256 ? EncodeTicketRefusal(control.refusal) : "";
    case Control::Kind::kDrain:
      return EncodeDrain(control.drain_step, control.drain_number);
    default:
      return "";
  }
}

void FuzzControl(absl::string_view bytes) {
  Control control;
  if (!DecodeControl(bytes, &control)) return;
  const std::string canonical = Encode(control);
  if (canonical.empty()) return;
  Control again;
  HAWSER_CHECK(DecodeControl(canonical, &again));
  HAWSER_CHECK(again.kind == control.kind && Encode(again) == canonical);
}

}  // namespace
}  // namespace hawser

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const absl::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 4) {
    case 0:
      hawser::FuzzConnect(bytes);
      break;
    case 1:
      hawser::FuzzAccept(bytes);
      break;
    case 2:
      hawser::FuzzReject(bytes);
      break;
    default:
      hawser::FuzzControl(bytes);
  }
  return 0;
}
