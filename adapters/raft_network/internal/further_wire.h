#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_

// Stores further fields in a MessageView, and takes them out of one.
//
// The bytes of Fields::GetFurther travel in the `unknown_fields` of their message or entry, as the
// protobuf field 2047. Version 0.3.5 passes everything behind the head of that field to SetFurther,
// so other bytes cannot follow. They travel as companions in `responses`, which 0.3.5 ignores: one
// for the message, and then none or one for each entry. A companion is the protobuf field 2045,
// with a byte for the type of the entry if that is above 2, and the bytes of the default
// conversion.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/protobuf_bytes.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

inline constexpr absl::string_view kFurtherTag = "\xfa\x7f";
inline constexpr absl::string_view kCompanionTag = "\xea\x7f";

// The `unknown_fields` of a message that has an entry with a type above 2. The default conversions
// of 0.3.5, which would store another type, find these two fields malformed and drop the message.
inline constexpr absl::string_view kOwnTypesMark = "\xfa\x7f\x01\x07\xf0\x7f\x01";

// The memory to which the view of one message refers, besides the message.
struct ViewStorage {
  std::vector<EntryView> entries;
  FurtherFields further;  // Of the application. Travels in `unknown_fields`.
  FurtherFields beside;   // Of the default conversion. Travels there too, or else in companions.
  std::vector<absl::string_view> companions;
};

// The further fields of a received message. Both have an element for each entry, or no bytes.
struct ArrivedFields {
  FurtherFields further;
  FurtherFields beside;
};

// Returns the fields of `view` that say who has sent it to whom, which refer to no memory.
inline MessageView NumbersOf(const MessageView& view) {
  MessageView numbers;
  numbers.type = view.type;
  numbers.from = view.from;
  numbers.to = view.to;
  numbers.term = view.term;
  return numbers;
}

inline bool EntriesHaveBytes(const FurtherFields& further) {
  size_t bytes = 0;
  for (const std::string& each : further.of_entries) bytes |= each.size();
  return bytes != 0;
}

inline bool HasBytes(const FurtherFields& further) {
  return !further.of_message.empty() || EntriesHaveBytes(further);
}

inline bool HasUnknownFields(const MessageView& view) {
  size_t bytes = view.unknown_fields.size();
  for (const EntryView& entry : view.entries) bytes |= entry.unknown_fields.size();
  return bytes != 0;
}

// True if the type of an entry of `view` is at least `type`.
inline bool HasEntryTypeFrom(uint8_t type, const MessageView& view) {
  bool found = false;
  for (const EntryView& entry : view.entries) found |= static_cast<uint8_t>(entry.type) >= type;
  return found;
}

inline constexpr uint8_t kFirstOwnType = 3;

// Makes `bytes` the value of a protobuf field, and returns a view of that field.
inline absl::string_view Wrap(absl::string_view tag, std::string* bytes) {
  if (bytes->empty()) return {};
  std::string head(tag);
  AppendVarint(bytes->size(), &head);
  return bytes->insert(0, head);
}

// Returns the value in a result of Wrap, or "" for other bytes.
inline absl::string_view Unwrap(absl::string_view tag, absl::string_view field) {
  if (!absl::ConsumePrefix(&field, tag)) return {};
  const std::optional<uint64_t> size = TakeVarint(&field);
  return size == field.size() ? field : absl::string_view();
}

inline bool HasCompanions(const MessageView& view) {
  return !view.responses.empty() && !Unwrap(kCompanionTag, view.responses[0]).empty();
}

// Lets `view` refer to `entries`, so that they can be changed.
inline void OwnEntries(std::vector<EntryView>* entries, MessageView* view) {
  if (view->entries.data() != entries->data() || view->entries.size() != entries->size()) {
    *entries = std::vector<EntryView>(view->entries.begin(), view->entries.end());
  }
  view->entries = *entries;
}

// Adds `further`, whose `of_entries` is empty or fits the entries, to `view`.
inline void PutFurther(FurtherFields* further, std::vector<EntryView>* entries, MessageView* view) {
  view->unknown_fields = Wrap(kFurtherTag, &further->of_message);
  if (further->of_entries.empty()) return;
  OwnEntries(entries, view);
  for (size_t i = 0; i < further->of_entries.size(); ++i) {
    (*entries)[i].unknown_fields = Wrap(kFurtherTag, &further->of_entries[i]);
  }
}

// Moves `storage->beside`, and the types of entries above 2, into companions of `view`.
inline void PutCompanions(ViewStorage* storage, MessageView* view) {
  FurtherFields& beside = storage->beside;
  const auto add = [storage](uint8_t type, std::string* bytes) {
    bytes->insert(bytes->begin(), static_cast<char>(type));
    storage->companions.push_back(Wrap(kCompanionTag, bytes));
  };
  storage->companions.clear();
  add(0, &beside.of_message);
  if (EntriesHaveBytes(beside) || HasEntryTypeFrom(kFirstOwnType, *view)) {
    OwnEntries(&storage->entries, view);
    beside.of_entries.resize(view->entries.size());
    for (size_t i = 0; i < beside.of_entries.size(); ++i) {
      const auto type = static_cast<uint8_t>(storage->entries[i].type);
      add(type < kFirstOwnType ? 0 : type, &beside.of_entries[i]);
      if (type < kFirstOwnType) continue;
      storage->entries[i].type = EntryType::kNormal;
      view->unknown_fields = kOwnTypesMark;
    }
  }
  view->responses = storage->companions;
}

// Moves what PutFurther has added out of `view`, which refers to `entries`.
inline void TakeFurther(MessageView* view, std::vector<EntryView>* entries,
                        FurtherFields* further) {
  const auto take = [](absl::string_view* fields) {
    const absl::string_view bytes = Unwrap(kFurtherTag, *fields);
    if (!bytes.empty()) *fields = {};
    return std::string(bytes);
  };
  further->of_message = take(&view->unknown_fields);
  further->of_entries.reserve(entries->size());
  for (EntryView& entry : *entries) further->of_entries.push_back(take(&entry.unknown_fields));
}

// Moves what PutCompanions has added out of `view`, which refers to `entries`. Returns false if the
// companions are malformed.
inline bool TakeCompanions(MessageView* view, std::vector<EntryView>* entries,
                           FurtherFields* beside) {
  if (!HasCompanions(*view)) return true;
  if (view->responses.size() != 1 && view->responses.size() != 1 + entries->size()) return false;
  beside->of_message = std::string(Unwrap(kCompanionTag, view->responses[0]).substr(1));
  beside->of_entries.resize(entries->size());
  for (size_t i = 0; i + 1 < view->responses.size(); ++i) {
    const absl::string_view bytes = Unwrap(kCompanionTag, view->responses[i + 1]);
    if (bytes.empty()) return false;
    if (bytes[0] != 0) (*entries)[i].type = static_cast<EntryType>(bytes[0]);
    beside->of_entries[i] = std::string(bytes.substr(1));
  }
  view->responses = {};
  if (view->unknown_fields == kOwnTypesMark) view->unknown_fields = {};
  return true;
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_
