#ifndef HAWSER_TRANSPORT_STREAM_TRANSITIONS_H_
#define HAWSER_TRANSPORT_STREAM_TRANSITIONS_H_

// The possible transitions of the state machines of a node.

#include <array>
#include <cstdint>

namespace hawser {

// The state machines. The comments of each enum explain its states.
enum class Machine : uint8_t {
  kPeer,       // PeerState (status.h): whether a stream has a link, and can carry messages.
  kSession,    // SessionState (session.h): how far the handshake of a link has come.
  kSend,       // SendState (streams.h): whether a direction has an epoch, or switches to the next.
  kReceive,    // ReceiveState (streams.h): the same for the other direction.
  kSelector,   // SelectorState (link_reason.h): which link is chosen, and why.
  kTransfer,   // TransferState (outgoing_transfer.h): how far a streamed body has come.
  kCardWatch,  // CardWatch::State (card_watch.h): what the first step of a fallback waits for.
};

inline constexpr int kMachineCount = 7;
inline constexpr int kStatesMax = 8;

const char* MachineName(Machine machine);
// Returns the number of states of `machine`.
int StateCount(Machine machine);
const char* StateName(Machine machine, int state);
// Returns true if `machine` can change from state `from` to state `to`.
bool MayTransit(Machine machine, int from, int to);

// Counts the transitions of all state machines of a node. Each Turn has one instance. Loop thread
// only.
class TransitionCounts {
 public:
  // Counts a transition. REQUIRES: MayTransit(machine, from, to).
  void Take(Machine machine, int from, int to);

  // Changes `*state` to `next`, and counts the transition.
  template <typename State>
  void Change(Machine machine, State* state, State next) {
    Take(machine, static_cast<int>(*state), static_cast<int>(next));
    *state = next;
  }

  uint64_t count(Machine machine, int from, int to) const {
    return counts_[static_cast<int>(machine)][from][to];
  }

 private:
  std::array<std::array<std::array<uint64_t, kStatesMax>, kStatesMax>, kMachineCount> counts_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_TRANSITIONS_H_
