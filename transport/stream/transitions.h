#ifndef HAWSER_TRANSPORT_STREAM_TRANSITIONS_H_
#define HAWSER_TRANSPORT_STREAM_TRANSITIONS_H_

// The possible transitions of the state machines of a node.

#include <array>
#include <cstdint>

namespace hawser {

// The state machines. docs/architecture.md describes their states in "State machines".
enum class Machine : uint8_t {
  kPeer,       // PeerState.
  kSession,    // SessionState.
  kSend,       // SendState.
  kReceive,    // ReceiveState.
  kSelector,   // SelectorState.
  kTransfer,   // TransferState.
  kCardWatch,  // CardWatch::State.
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
