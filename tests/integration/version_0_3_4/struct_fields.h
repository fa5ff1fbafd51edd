#ifndef HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_STRUCT_FIELDS_H_
#define HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_STRUCT_FIELDS_H_

// An application's copy of examples/struct_fields.h of version 0.3.4. Its nodes must work with
// those of every later version, so this file never changes.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "hawser/transport/transport.h"

namespace version_0_3_4 {

// Has the functions of ProtobufFields.
template <typename Message>
class StructFields {
 public:
  static hawser::MessageView ViewOf(const Message& message,
                                    std::vector<hawser::EntryView>* entries) {
    hawser::MessageView view;
    view.type = static_cast<hawser::MessageType>(message.type);
    view.to = message.to;
    view.from = message.from;
    view.term = message.term;
    view.log_term = message.log_term;
    view.index = message.index;
    view.commit = message.commit;
    view.reject = message.reject;
    view.reject_hint = message.reject_hint;
    // The codec predicts no append with a context, and a view of an empty string is a context.
    if (!message.context.empty()) view.context = ViewOfBytes(message.context);
    for (const auto& entry : message.entries) {
      const auto type = static_cast<hawser::EntryType>(entry.type);
      entries->push_back({entry.term, entry.index, type, 0, ViewOfBytes(entry.data), {}});
    }
    view.entries = *entries;
    return view;
  }

  static Message CopyOf(const hawser::MessageView& view) {
    Message message{};
    message.type = static_cast<decltype(message.type)>(view.type);
    message.to = view.to;
    message.from = view.from;
    message.term = view.term;
    message.log_term = view.log_term;
    message.index = view.index;
    message.commit = view.commit;
    message.reject = view.reject;
    message.reject_hint = view.reject_hint;
    message.context.assign(view.context.begin(), view.context.end());
    message.entries.reserve(view.entries.size());
    for (const hawser::EntryView& each : view.entries) {
      auto& entry = message.entries.emplace_back();
      entry.term = each.term;
      entry.index = each.index;
      entry.type = static_cast<decltype(entry.type)>(each.type);
      entry.data.assign(each.data.begin(), each.data.end());
    }
    return message;
  }

  // Returns "INDEX;TERM;VOTER,...;LEARNER,...".
  static std::string SnapshotMetadata(const Message& message) {
    const auto& metadata = message.snapshot.metadata;
    return absl::StrCat(metadata.index, ";", metadata.term, ";",
                        absl::StrJoin(metadata.conf_state.nodes, ","), ";",
                        absl::StrJoin(metadata.conf_state.learners, ","));
  }
  static absl::string_view SnapshotData(const Message& message) {
    return ViewOfBytes(message.snapshot.data);
  }
  static bool SetSnapshot(const std::string& text, const std::string& data, Message* message) {
    message->snapshot.data.assign(data.begin(), data.end());
    auto& metadata = message->snapshot.metadata;
    const std::vector<absl::string_view> parts = absl::StrSplit(text, ';');
    return parts.size() == 4 && absl::SimpleAtoi(parts[0], &metadata.index) &&
           absl::SimpleAtoi(parts[1], &metadata.term) &&
           ParseIds(parts[2], &metadata.conf_state.nodes) &&
           ParseIds(parts[3], &metadata.conf_state.learners);
  }

 private:
  template <typename Bytes>
  static absl::string_view ViewOfBytes(const Bytes& bytes) {
    // The codec predicts no entry whose data is null, as that of an empty vector is.
    if (bytes.empty()) return "";
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }

  static bool ParseIds(absl::string_view text, std::vector<uint64_t>* ids) {
    for (const absl::string_view id : absl::StrSplit(text, ',', absl::SkipEmpty())) {
      if (!absl::SimpleAtoi(id, &ids->emplace_back())) return false;
    }
    return true;
  }
};

}  // namespace version_0_3_4

#endif  // HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_STRUCT_FIELDS_H_
