#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_

// Stores further fields in a MessageView, and takes them out of one.
//
// The bytes of Fields::GetFurther travel in the `unknown_fields` of their message or entry, as the
// protobuf field 2047. A receiver accepts nothing behind that field, so other bytes travel as
// companions in `responses`: one for the message, and then none or one for each entry. A companion
// is the protobuf field 2045, with a byte for the type of the entry if that is above 2, and the
// bytes of the default conversion.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/raft_network/further_fields.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// The memory to which the view of one message refers, besides the message.
struct ViewStorage {
  std::vector<EntryView> entries;
  FurtherFields further;  // Of the application. Travels in `unknown_fields`.
  FurtherFields beside;   // Of the default conversion. Travels there too, or else in companions.
  std::vector<absl::string_view> companions;
  std::vector<char> rests;  // Takes the place of `beside` if only entries have further fields.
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

inline size_t EntryBytes(const MessageView& view) {
  size_t bytes = 0;
  for (const EntryView& entry : view.entries) bytes += entry.data.size();
  return bytes;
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

inline constexpr absl::string_view kFurtherTag = "\xfa\x7f";

// Adds further fields to the entries of a ViewStorage, and keeps their bytes in `rests`.
class RestWriter {
 public:
  // The fields of all entries have at most `bytes_max` bytes.
  RestWriter(ViewStorage* storage, size_t bytes_max) : storage_(storage), bytes_max_(bytes_max) {}

  // Returns where the `bytes` bytes of the next entry must be written, or null if there are none.
  char* Next(size_t bytes) {
    EntryView& entry = storage_->entries[position_++];
    if (bytes == 0) return nullptr;
    if (free_ == nullptr) Allocate();
    char* const field = free_;
    free_ += kFurtherTag.copy(free_, kFurtherTag.size());
    size_t length = bytes;
    for (; length > 0x7f; length >>= 7) *free_++ = static_cast<char>(length | 0x80);
    *free_++ = static_cast<char>(length);
    free_ += bytes;
    entry.unknown_fields = {field, static_cast<size_t>(free_ - field)};
    return free_ - bytes;
  }

 private:
  static constexpr size_t kHeadBytesMax = kFurtherTag.size() + 10;

  void Allocate() {
    const size_t bytes = bytes_max_ + kHeadBytesMax * storage_->entries.size();
    if (storage_->rests.size() < bytes) storage_->rests.resize(bytes);
    free_ = storage_->rests.data();
  }

  ViewStorage* const storage_;
  const size_t bytes_max_;
  size_t position_ = 0;
  char* free_ = nullptr;
};

// Makes `bytes` the value of a protobuf field, and returns a view of that field.
absl::string_view Wrap(absl::string_view tag, std::string* bytes);

// Returns the value in a result of Wrap, or "" for other bytes.
absl::string_view Unwrap(absl::string_view tag, absl::string_view field);

// Lets `view` refer to `entries`, so that they can be changed.
void OwnEntries(std::vector<EntryView>* entries, MessageView* view);

// Adds `further`, whose `of_entries` is empty or fits the entries, to `view`.
void PutFurther(FurtherFields* further, std::vector<EntryView>* entries, MessageView* view);

// Moves `storage->beside`, and the types of entries above 2, into companions of `view`.
void PutCompanions(ViewStorage* storage, MessageView* view);

// Moves what PutFurther has added out of `view`, which refers to `entries`.
void TakeFurther(MessageView* view, std::vector<EntryView>* entries, FurtherFields* further);

// Moves what PutCompanions has added out of `view`, which refers to `entries`. Returns false if the
// companions are malformed.
bool TakeCompanions(MessageView* view, std::vector<EntryView>* entries, FurtherFields* beside);

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_FURTHER_WIRE_H_
