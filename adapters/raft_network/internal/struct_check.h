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

#include "adapters/raft_network/further_fields.h"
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

// If the compiler reports an error here, T does not have `kKnown` fields: those that PlainFields
// converts, and those that kFurtherCounts declares. plain_fields.h shows how to add one.
template <int kKnown, typename T>
void StructHasAFieldThatWouldNotArriveSeePlainFields(const T& part) {
  static_assert(kKnown >= 1 && kKnown <= 26, "PlainFields supports structs of 1 to 26 fields");
  HAWSER_KNOWN_FIELDS(1, a)
  HAWSER_KNOWN_FIELDS(2, a, b)
  HAWSER_KNOWN_FIELDS(3, a, b, c)
  HAWSER_KNOWN_FIELDS(4, a, b, c, d)
  HAWSER_KNOWN_FIELDS(5, a, b, c, d, e)
  HAWSER_KNOWN_FIELDS(6, a, b, c, d, e, f)
  HAWSER_KNOWN_FIELDS(7, a, b, c, d, e, f, g)
  HAWSER_KNOWN_FIELDS(8, a, b, c, d, e, f, g, h)
  HAWSER_KNOWN_FIELDS(9, a, b, c, d, e, f, g, h, i)
  HAWSER_KNOWN_FIELDS(10, a, b, c, d, e, f, g, h, i, j)
  HAWSER_KNOWN_FIELDS(11, a, b, c, d, e, f, g, h, i, j, k)
  HAWSER_KNOWN_FIELDS(12, a, b, c, d, e, f, g, h, i, j, k, l)
  HAWSER_KNOWN_FIELDS(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
  HAWSER_KNOWN_FIELDS(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
  HAWSER_KNOWN_FIELDS(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
  HAWSER_KNOWN_FIELDS(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
  HAWSER_KNOWN_FIELDS(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
  HAWSER_KNOWN_FIELDS(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
  HAWSER_KNOWN_FIELDS(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
  HAWSER_KNOWN_FIELDS(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
  HAWSER_KNOWN_FIELDS(21, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u)
  HAWSER_KNOWN_FIELDS(22, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v)
  HAWSER_KNOWN_FIELDS(23, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w)
  HAWSER_KNOWN_FIELDS(24, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x)
  HAWSER_KNOWN_FIELDS(25, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y)
  HAWSER_KNOWN_FIELDS(26, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y,
                      z)
}

#undef HAWSER_KNOWN_FIELDS

// Compiles only if all but `kFurther` fields of a ConfState have names that plain_fields.h lists.
template <int kFurther = 0, typename State>
void RequireKnownLists(const State& state) {
  constexpr int kOfState = 1 + kHas<field::learners, State> + kHas<field::voters_outgoing, State> +
                           kHas<field::learners_next, State> + kHas<field::auto_leave, State>;
  StructHasAFieldThatWouldNotArriveSeePlainFields<kOfState + kFurther>(state);
}

// Compiles only if PlainFields converts, or Fields declares, each field of Message and its parts.
// Need not be called.
template <typename Message, typename Fields>
void RequireKnownFields(const Message& message) {
  using Entry = typename decltype(message.entries)::value_type;
  constexpr FurtherFieldCounts kFurther = Fields::kFurtherCounts;
  constexpr int kOfMessage =
      12 + kHasNumber<field::vote, Message> + kHas<field::responses, Message> +
      kHasNumber<field::commit_term, Message> + kHasNumber<field::request_snapshot, Message> +
      kHasNumber<field::priority, Message>;
  StructHasAFieldThatWouldNotArriveSeePlainFields<kOfMessage + kFurther.of_message>(message);
  for (const Entry& entry : message.entries) {
    constexpr int kOfEntry = 4 + kHasContextBytes<Entry>;
    StructHasAFieldThatWouldNotArriveSeePlainFields<kOfEntry + kFurther.of_entry>(entry);
  }
  const auto& metadata = message.snapshot.metadata;
  StructHasAFieldThatWouldNotArriveSeePlainFields<2 + kFurther.of_snapshot>(message.snapshot);
  StructHasAFieldThatWouldNotArriveSeePlainFields<3 + kFurther.of_metadata>(metadata);
  RequireKnownLists<kFurther.of_conf_state>(metadata.conf_state);
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_STRUCT_CHECK_H_
