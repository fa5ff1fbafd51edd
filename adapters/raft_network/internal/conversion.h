#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_

// Converts between a port's messages and views, including their further fields.
//
// The further fields of a message or an entry travel in its `unknown_fields`, as one protobuf field
// with the number 2047. A node that does not know this field ignores it.

#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/plain_fields.h"
#include "adapters/raft_network/protobuf_fields.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

template <typename Message>
using DefaultFields =
    std::conditional_t<kIsProtobuf<Message>, ProtobufFields<Message>, PlainFields<Message>>;

// Names the struct that converts in place of Fields. examples/struct_fields.h specializes it.
template <typename Fields>
struct Successor {
  using Type = Fields;
};

inline constexpr absl::string_view kFurtherTag = "\xfa\x7f";

// Makes `bytes` the value of the protobuf field, and returns a view of that field.
inline absl::string_view Wrap(std::string* bytes) {
  if (bytes->empty()) return {};
  std::string head(kFurtherTag);
  size_t size = bytes->size();
  for (; size > 0x7f; size >>= 7) head.push_back(static_cast<char>(size | 0x80));
  head.push_back(static_cast<char>(size));
  return bytes->insert(0, head);
}

// Returns the value in a result of Wrap, or nothing for other bytes.
inline absl::string_view Unwrap(absl::string_view fields) {
  if (!absl::ConsumePrefix(&fields, kFurtherTag)) return {};
  size_t end = 0;
  while (end < fields.size() && static_cast<uint8_t>(fields[end]) > 0x7f) ++end;
  return end < fields.size() ? fields.substr(end + 1) : absl::string_view();
}

inline bool HasUnknownFields(const MessageView& view) {
  size_t bytes = view.unknown_fields.size();
  for (const EntryView& entry : view.entries) bytes |= entry.unknown_fields.size();
  return bytes != 0;
}

// Returns the further fields that have arrived in `view`.
inline FurtherFields FurtherFieldsIn(const MessageView& view) {
  FurtherFields further;
  further.of_message = std::string(Unwrap(view.unknown_fields));
  for (const EntryView& entry : view.entries) {
    further.of_entries.emplace_back(Unwrap(entry.unknown_fields));
  }
  return further;
}

// The memory to which the view of one message refers, besides the message.
struct ViewStorage {
  std::vector<EntryView> entries;
  FurtherFields further;
};

template <typename Fields, typename Message>
using GetFurtherResult = decltype(Fields::GetFurther(std::declval<const Message&>(), MessageType(),
                                                     std::declval<FurtherFields*>()));

template <typename Fields, typename Message>
using SetFurtherResult = decltype(Fields::SetFurther(FurtherFields(), std::declval<Message*>()));

template <typename Message, typename Fields>
struct Conversion {
  static constexpr bool kHasFurther = kDetected<GetFurtherResult, Fields, Message>;
  static_assert(kHasFurther == kDetected<SetFurtherResult, Fields, Message>,
                "Fields needs both GetFurther and SetFurther, as protobuf_fields.h declares them");

  // True if nobody looks for further fields, because Message is a class with other names, or
  // because Fields hides the functions of its base or derives from the deprecated StructFields.
  static constexpr bool kMissesFurther =
      !kHasFurther && ((kIsProtobuf<Message> && !kHasKnownNames<Message>) ||
                       std::is_base_of_v<CommonFields<Message>, Fields>);

  // Adds the further fields of `message` to `view`, which ViewOf has made with `storage->entries`.
  static absl::Status AddFurther(const Message& message, ViewStorage* storage, MessageView* view) {
    if constexpr (kHasFurther) {
      FurtherFields& further = storage->further;
      further.of_message.clear();
      further.of_entries.clear();
      absl::Status status = Fields::GetFurther(message, view->type, &further);
      if (!status.ok() || (further.of_message.empty() && further.of_entries.empty())) return status;
      // A ViewOf that sets unknown fields carries the further fields in its own way.
      if (HasUnknownFields(*view)) return status;
      view->unknown_fields = Wrap(&further.of_message);
      if (further.of_entries.empty()) return status;
      if (further.of_entries.size() != view->entries.size()) {
        return absl::InvalidArgumentError("of_entries must have one element for each entry");
      }
      if (view->entries.data() != storage->entries.data()) {
        storage->entries = std::vector<EntryView>(view->entries.begin(), view->entries.end());
        view->entries = storage->entries;
      }
      for (size_t i = 0; i < further.of_entries.size(); ++i) {
        storage->entries[i].unknown_fields = Wrap(&further.of_entries[i]);
      }
    }
    return absl::OkStatus();
  }

  // Adds the further fields that have arrived to `message`. Returns false if they are malformed.
  static bool SetFurther(const FurtherFields& further, Message* message) {
    if constexpr (kHasFurther) {
      size_t bytes = further.of_message.size();
      for (const std::string& each : further.of_entries) bytes |= each.size();
      if (bytes != 0) return Fields::SetFurther(further, message);
    }
    return true;
  }
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_
