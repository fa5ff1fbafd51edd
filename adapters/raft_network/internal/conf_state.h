#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONF_STATE_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONF_STATE_H_

// Reads the ConfState of a port, which is a protobuf class or a plain struct.

#include <utility>
#include <vector>

#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// The lists of a ConfState. Ports without joint changes lack the last two.
struct Configuration {
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  std::vector<NodeId> voters_outgoing;
  std::vector<NodeId> learners_next;
  bool is_whole = true;  // False if the state can have further lists.
};

template <typename T>
inline constexpr bool kIsConfState = kHas<VotersField<T>, T>;

// Returns the ids in a list of `state`, or none if its type lacks that list.
template <typename Field, typename ConfState>
std::vector<NodeId> IdsIn(const ConfState& state) {
  if constexpr (kHas<Field, ConfState>) {
    const auto& ids = Field::Get(state);
    return std::vector<NodeId>(ids.begin(), ids.end());
  } else {
    return {};
  }
}

template <typename ConfState>
Configuration ConfigurationOf(const ConfState& state) {
  return {IdsIn<VotersField<ConfState>>(state), IdsIn<field::learners>(state),
          IdsIn<field::voters_outgoing>(state), IdsIn<field::learners_next>(state)};
}

template <typename T>
using SerializedSize = decltype(std::declval<const T&>().ByteSizeLong());

template <typename Field, typename ConfState>
void ClearIfPresent(ConfState* state) {
  if constexpr (kHas<Field, ConfState>) Field::Clear(state);
}

// Returns true if a protobuf `state` has a value in a field with another name, which can be a list
// of members. A struct with such a field fails the build.
template <typename ConfState>
bool HasOtherFields(const ConfState& state) {
  if constexpr (kDetected<SerializedSize, ConfState>) {
    ConfState rest = state;
    VotersField<ConfState>::Clear(&rest);
    ClearIfPresent<field::learners>(&rest);
    ClearIfPresent<field::voters_outgoing>(&rest);
    ClearIfPresent<field::learners_next>(&rest);
    ClearIfPresent<field::auto_leave>(&rest);
    return rest.ByteSizeLong() != 0;
  } else {
    RequireKnownLists(state);
    return false;
  }
}

// Returns the argument of SetMembers in the form that the library takes.
template <typename ConfState>
Configuration CheckedConfigurationOf(const ConfState& state) {
  static_assert(kIsConfState<ConfState>,
                "SetMembers takes the Raft's ConfState, which has `voters` or `nodes`");
  Configuration lists = ConfigurationOf(state);
  lists.is_whole = !HasOtherFields(state);
  return lists;
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONF_STATE_H_
