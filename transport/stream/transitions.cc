#include "transport/stream/transitions.h"

#include "base/check.h"

namespace hawser {
namespace {

struct State {
  const char* name;
  uint8_t may_go_to;  // One bit for each state.
};

struct Table {
  const char* name;
  State states[kStatesMax];  // The name after the last one is null.
};

template <typename... States>
constexpr uint8_t To(States... states) {
  return static_cast<uint8_t>((... | (1 << states)));
}

// The tables by Machine. The rows have the order of the enums.
constexpr Table kTables[kMachineCount] = {
    {"peer",
     {
         {"idle", To(1, 2)},
         {"connecting", To(0, 2)},
         {"settling", To(0, 3)},
         {"up", To(0, 2)},
     }},
    {"session",
     {
         {"dialing", To(1, 5)},
         {"hello", To(2, 3, 4, 5)},
         {"doubting", To(3, 4, 5)},
         {"deciding", To(4, 5)},
         {"attached", To(5)},
         {"closed", 0},
     }},
    {"send",
     {
         {"closed", To(1)},
         {"open", To(0, 2)},
         {"switching", To(0, 1)},
     }},
    {"receive",
     {
         {"fenced", To(1)},
         {"live", To(0, 2, 3)},
         {"ended", To(0, 1)},
         {"holding", To(0, 1)},
     }},
    {"selector",
     {
         {"connecting", To(1, 2, 3, 5, 6)},
         {"on_grpc", To(0, 2, 3, 5, 6)},
         {"probing_rdma", To(0, 1, 3, 5, 6)},
         {"on_rdma", To(0, 1, 2, 4, 5, 6)},
         {"draining", To(0, 1, 2, 3, 5, 6)},
         {"backing_off", To(0, 1, 2, 3, 6)},
         {"quarantined", To(0, 1, 2, 3, 5)},
     }},
    {"transfer",
     {
         {"opening", To(1, 2)},
         {"moving", To(0, 2)},
         {"ended", 0},
     }},
    {"card_watch",
     {
         {"off", To(1, 2)},
         {"resting", To(0, 2)},
         {"awaits_ack", To(0, 1, 3)},
         {"awaits_card", To(0, 1, 2, 4)},
         {"awaits_grpc", To(0, 1, 2, 3)},
     }},
};

}  // namespace

const char* MachineName(Machine machine) { return kTables[static_cast<int>(machine)].name; }

int StateCount(Machine machine) {
  int count = 0;
  while (kTables[static_cast<int>(machine)].states[count].name != nullptr) ++count;
  return count;
}

const char* StateName(Machine machine, int state) {
  HAWSER_CHECK(state >= 0 && state < StateCount(machine));
  return kTables[static_cast<int>(machine)].states[state].name;
}

bool MayTransit(Machine machine, int from, int to) {
  return (kTables[static_cast<int>(machine)].states[from].may_go_to >> to & 1) != 0;
}

void TransitionCounts::Take(Machine machine, int from, int to) {
  HAWSER_CHECK(MayTransit(machine, from, to));
  ++counts_[static_cast<int>(machine)][from][to];
}

}  // namespace hawser
