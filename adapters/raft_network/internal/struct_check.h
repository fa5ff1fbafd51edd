#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_STRUCT_CHECK_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_STRUCT_CHECK_H_

// Fails the build if a plain struct has a field that the conversion would drop.
//
// C++17 cannot list the fields of a struct, but a structured binding compiles only with the right
// number of names. Unlike an initializer list, it also counts the fields of a struct that has
// constructors.

#include <cstdint>
#include <type_traits>
#include <utility>

#include "adapters/raft_network/internal/field_names.h"

namespace hawser::raft_network_internal {

template <typename T>
using ContextBytes = decltype(ViewOfBytes(field::context::Get(std::declval<const T&>())));
template <typename Entry>
inline constexpr bool kHasContextBytes = kDetected<ContextBytes, Entry>;

#define HAWSER_KNOWN_FIELDS(count, ...)                \
  if constexpr (kKnown == (count)) {                   \
    [[maybe_unused]] const auto& [__VA_ARGS__] = part; \
  }

// If the compiler reports an error here, T has more than the `kKnown` fields that PlainFields
// converts. plain_fields.h lists those, and shows how to add others.
template <int kKnown, typename T>
void StructHasAFieldThatWouldNotArriveSeePlainFields(const T& part) {
  HAWSER_KNOWN_FIELDS(1, a)
  HAWSER_KNOWN_FIELDS(2, a, b)
  HAWSER_KNOWN_FIELDS(3, a, b, c)
  HAWSER_KNOWN_FIELDS(4, a, b, c, d)
  HAWSER_KNOWN_FIELDS(5, a, b, c, d, e)
  HAWSER_KNOWN_FIELDS(12, a, b, c, d, e, f, g, h, i, j, k, l)
  HAWSER_KNOWN_FIELDS(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
  HAWSER_KNOWN_FIELDS(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
  HAWSER_KNOWN_FIELDS(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
  HAWSER_KNOWN_FIELDS(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
  HAWSER_KNOWN_FIELDS(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
}

#undef HAWSER_KNOWN_FIELDS

// Compiles only if all fields of a ConfState have the names that plain_fields.h lists.
template <typename State>
void RequireKnownLists(const State& state) {
  constexpr int kOfState = 1 + kHas<field::learners, State> + kHas<field::voters_outgoing, State> +
                           kHas<field::learners_next, State> + kHas<field::auto_leave, State>;
  StructHasAFieldThatWouldNotArriveSeePlainFields<kOfState>(state);
}

// Compiles only if PlainFields converts all fields of Message and its parts.
template <typename Message>
void RequireKnownFields(const Message& message) {
  using Entry = typename decltype(message.entries)::value_type;
  constexpr int kOfMessage =
      12 + kHasNumber<field::vote, Message> + kHas<field::responses, Message> +
      kHasNumber<field::commit_term, Message> + kHasNumber<field::request_snapshot, Message> +
      kHasNumber<field::priority, Message>;
  StructHasAFieldThatWouldNotArriveSeePlainFields<kOfMessage>(message);
  StructHasAFieldThatWouldNotArriveSeePlainFields<4 + kHasContextBytes<Entry>>(Entry{});
  StructHasAFieldThatWouldNotArriveSeePlainFields<2>(message.snapshot);
  StructHasAFieldThatWouldNotArriveSeePlainFields<3>(message.snapshot.metadata);
  RequireKnownLists(message.snapshot.metadata.conf_state);
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_STRUCT_CHECK_H_
