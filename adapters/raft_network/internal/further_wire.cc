#include "adapters/raft_network/internal/further_wire.h"

#include <optional>

#include "absl/strings/strip.h"
#include "adapters/raft_network/internal/protobuf_bytes.h"

namespace hawser::raft_network_internal {
namespace {

constexpr absl::string_view kCompanionTag = "\xea\x7f";

// The `unknown_fields` that 0.4.0 gives a message that has an entry with a type above 2.
constexpr absl::string_view kOwnTypesMark = "\xfa\x7f\x01\x07\xf0\x7f\x01";

bool HasCompanions(const MessageView& view) {
  return !view.responses.empty() && !Unwrap(kCompanionTag, view.responses[0]).empty();
}

}  // namespace

absl::string_view Wrap(absl::string_view tag, std::string* bytes) {
  if (bytes->empty()) return {};
  std::string head(tag);
  AppendVarint(bytes->size(), &head);
  return bytes->insert(0, head);
}

absl::string_view Unwrap(absl::string_view tag, absl::string_view field) {
  if (!absl::ConsumePrefix(&field, tag)) return {};
  const std::optional<uint64_t> size = TakeVarint(&field);
  return size == field.size() ? field : absl::string_view();
}

void OwnEntries(std::vector<EntryView>* entries, MessageView* view) {
  if (view->entries.data() != entries->data() || view->entries.size() != entries->size()) {
    *entries = std::vector<EntryView>(view->entries.begin(), view->entries.end());
  }
  view->entries = *entries;
}

void PutFurther(FurtherFields* further, std::vector<EntryView>* entries, MessageView* view) {
  view->unknown_fields = Wrap(kFurtherTag, &further->of_message);
  if (further->of_entries.empty()) return;
  OwnEntries(entries, view);
  for (size_t i = 0; i < further->of_entries.size(); ++i) {
    (*entries)[i].unknown_fields = Wrap(kFurtherTag, &further->of_entries[i]);
  }
}

void PutCompanions(ViewStorage* storage, MessageView* view) {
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
      if (type >= kFirstOwnType) storage->entries[i].type = EntryType::kNormal;
    }
  }
  view->responses = storage->companions;
}

void TakeFurther(MessageView* view, std::vector<EntryView>* entries, FurtherFields* further) {
  const auto take = [](absl::string_view* fields) {
    const absl::string_view bytes = Unwrap(kFurtherTag, *fields);
    if (!bytes.empty()) *fields = {};
    return std::string(bytes);
  };
  further->of_message = take(&view->unknown_fields);
  further->of_entries.reserve(entries->size());
  for (EntryView& entry : *entries) further->of_entries.push_back(take(&entry.unknown_fields));
}

bool TakeCompanions(MessageView* view, std::vector<EntryView>* entries, FurtherFields* beside) {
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
