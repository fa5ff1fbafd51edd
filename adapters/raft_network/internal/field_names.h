#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FIELD_NAMES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FIELD_NAMES_H_

// Reads and writes the fields of a port's messages by their names. A protobuf class has accessors,
// a plain struct has members, and ports spell some of the names differently.

#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/strings/string_view.h"

namespace hawser::raft_network_internal {

// True if Expression<Types...> is well-formed.
template <typename Void, template <typename...> class Expression, typename... Types>
struct Detected : std::false_type {};
template <template <typename...> class Expression, typename... Types>
struct Detected<std::void_t<Expression<Types...>>, Expression, Types...> : std::true_type {};
template <template <typename...> class Expression, typename... Types>
inline constexpr bool kDetected = Detected<void, Expression, Types...>::value;

// Returns a view of a std::string or of a vector of bytes.
template <typename Bytes>
auto ViewOfBytes(const Bytes& bytes)
    -> std::enable_if_t<sizeof(*bytes.data()) == 1, absl::string_view> {
  // The codec predicts no entry whose data is null, as that of an empty vector is.
  if (bytes.empty()) return "";
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// A reference to a bit-field would refer to a temporary copy.
template <typename T>
using ValueOrReference = std::conditional_t<std::is_scalar_v<T>, T, const T&>;

// Defines the struct `name`, whose functions access the field of that name. IsSet exists only for
// protobuf fields that are serialized even if they are 0.
#define HAWSER_FIELD_NAME(name)                                               \
  struct name {                                                               \
    template <typename T>                                                     \
    static auto Get(const T& part) -> decltype(part.name()) {                 \
      return part.name();                                                     \
    }                                                                         \
    template <typename T>                                                     \
    static auto Get(const T& part) -> ValueOrReference<decltype(part.name)> { \
      return part.name;                                                       \
    }                                                                         \
    template <typename T, typename Value>                                     \
    static auto Set(T* part, Value&& value) -> decltype(void(part->name())) { \
      part->set_##name(std::forward<Value>(value));                           \
    }                                                                         \
    template <typename T, typename Value>                                     \
    static auto Set(T* part, Value&& value)                                   \
        -> decltype(void(part->name = std::forward<Value>(value))) {          \
      part->name = std::forward<Value>(value);                                \
    }                                                                         \
    template <typename T>                                                     \
    static auto Clear(T* part) -> decltype(part->clear_##name()) {            \
      part->clear_##name();                                                   \
    }                                                                         \
    template <typename T>                                                     \
    static auto IsSet(const T& part) -> decltype(part.has_##name()) {         \
      return part.has_##name();                                               \
    }                                                                         \
  }

// Is a struct instead of a namespace, so that a class can give it a short name.
struct field {
  HAWSER_FIELD_NAME(type);
  HAWSER_FIELD_NAME(msg_type);
  HAWSER_FIELD_NAME(entry_type);
  HAWSER_FIELD_NAME(to);
  HAWSER_FIELD_NAME(from);
  HAWSER_FIELD_NAME(term);
  HAWSER_FIELD_NAME(logterm);
  HAWSER_FIELD_NAME(logTerm);
  HAWSER_FIELD_NAME(log_term);
  HAWSER_FIELD_NAME(index);
  HAWSER_FIELD_NAME(entries);
  HAWSER_FIELD_NAME(commit);
  HAWSER_FIELD_NAME(snapshot);
  HAWSER_FIELD_NAME(reject);
  HAWSER_FIELD_NAME(rejecthint);
  HAWSER_FIELD_NAME(rejectHint);
  HAWSER_FIELD_NAME(reject_hint);
  HAWSER_FIELD_NAME(context);
  HAWSER_FIELD_NAME(data);
  HAWSER_FIELD_NAME(vote);
  HAWSER_FIELD_NAME(responses);
  HAWSER_FIELD_NAME(commit_term);
  HAWSER_FIELD_NAME(request_snapshot);
  HAWSER_FIELD_NAME(priority);
  HAWSER_FIELD_NAME(nodes);
  HAWSER_FIELD_NAME(voters);
  HAWSER_FIELD_NAME(learners);
  HAWSER_FIELD_NAME(voters_outgoing);
  HAWSER_FIELD_NAME(learners_next);
  HAWSER_FIELD_NAME(auto_leave);
};

#undef HAWSER_FIELD_NAME

template <typename Field, typename T>
using ValueOf = std::decay_t<decltype(Field::Get(std::declval<const T&>()))>;
template <typename Field, typename T>
inline constexpr bool kHas = kDetected<ValueOf, Field, T>;

template <typename Field, typename T>
using IfNumber = std::enable_if_t<std::is_integral_v<ValueOf<Field, T>>>;
template <typename Field, typename T>
inline constexpr bool kHasNumber = kDetected<IfNumber, Field, T>;

// The field A if T has it, and otherwise B.
template <typename T, typename A, typename B>
using Either = std::conditional_t<kHas<A, T>, A, B>;

template <typename T>
using TypeField = Either<T, field::msg_type, Either<T, field::entry_type, field::type>>;
template <typename T>
using LogTermField = Either<T, field::logterm, Either<T, field::logTerm, field::log_term>>;
template <typename T>
using RejectHintField =
    Either<T, field::rejecthint, Either<T, field::rejectHint, field::reject_hint>>;
template <typename T>
using VotersField = Either<T, field::nodes, field::voters>;

template <typename Message>
using AddedEntry = decltype(std::declval<Message&>().add_entries());
template <typename Message>
inline constexpr bool kIsProtobuf = kDetected<AddedEntry, Message>;

// Sets a field that is a number, an enum or a bool.
template <typename Field, typename T>
void SetNumber(T* part, uint64_t number) {
  Field::Set(part, static_cast<ValueOf<Field, T>>(number));
}

// Sets a field that is a std::string or a vector of bytes.
template <typename Field, typename T>
void SetBytes(T* part, absl::string_view bytes) {
  using Bytes = ValueOf<Field, T>;
  // From iterators of another type, a vector would copy one byte at a time.
  const auto* const begin = reinterpret_cast<const typename Bytes::value_type*>(bytes.data());
  Field::Set(part, Bytes(begin, begin + bytes.size()));
}

// Stores `bytes` in a std::string or a vector of bytes, in the memory that it has.
template <typename Bytes>
void AssignBytes(absl::string_view bytes, Bytes* to) {
  const auto* const begin = reinterpret_cast<const typename Bytes::value_type*>(bytes.data());
  if constexpr (std::is_same_v<Bytes, std::string>) {
    // With too little memory, `assign` is slower than a new string, and doubles the capacity.
    if (to->capacity() < bytes.size()) return void(*to = std::string(begin, bytes.size()));
    to->clear();
    to->append(begin, bytes.size());
  } else {
    to->assign(begin, begin + bytes.size());
  }
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FIELD_NAMES_H_
