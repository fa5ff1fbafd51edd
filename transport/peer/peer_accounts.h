#ifndef HAWSER_TRANSPORT_PEER_PEER_ACCOUNTS_H_
#define HAWSER_TRANSPORT_PEER_PEER_ACCOUNTS_H_

// PeerAccounts says where the messages and the memory of a stream are.

#include <array>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "transport/lane.h"
#include "transport/ledger.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {

// The fields of PeerStatus that are cheap enough to be read after each turn of the event loop.
struct PeerAccounts {
  PeerState state = PeerState::kIdle;
  absl::string_view reason_text;  // Valid until the next turn.
  uint64_t incarnation = 0;
  uint32_t send_epoch = 0;
  Ledger ledger;
  Tally received;
  Tally handed_over;
  std::array<Tally, kLaneCount> queued;
  std::array<Tally, kLaneCount> taken_back;  // See Outbox::taken_back.
  uint32_t credit_units_left = 0;
  uint64_t leased_bytes = 0;
  uint64_t frames_held = 0;
  uint64_t switches = 0;
  uint64_t fallbacks = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_PEER_ACCOUNTS_H_
