#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_

// ProtobufFields converts the messages of a port of etcd-raft that has protobuf classes.

#include <cstddef>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/protobuf_rest.h"
#include "codec/message_view.h"

namespace hawser {

// Converts a class with the field names of etcd's raftpb or raft-rs's eraftpb, also with protobuf's
// lite runtime. All further fields arrive too.
//
// If your port has other names, or numbers its types differently from etcd, pass a struct of your
// own to RaftNetwork. It can derive from this struct or from PlainFields, and needs the functions
// below and these two:
//
//   // Returns a view of `message` without its snapshot. The view is valid as long as `message`
//   // and `entries`, which is empty at first.
//   static MessageView ViewOf(const Message& message, std::vector<EntryView>* entries);
//   // Returns a copy of `view` without its snapshot. Can be called on any thread.
//   static Message CopyOf(const MessageView& view);
template <typename Message>
struct ProtobufFields : raft_network_internal::CommonFields<Message> {
  static std::string SnapshotMetadata(const Message& message) {
    return message.snapshot().metadata().SerializeAsString();
  }
  static absl::string_view SnapshotData(const Message& message) {
    return message.snapshot().data();
  }
  // Returns false if `metadata` is malformed.
  static bool SetSnapshot(const std::string& metadata, std::string data, Message* message) {
    message->mutable_snapshot()->set_data(std::move(data));
    return message->mutable_snapshot()->mutable_metadata()->ParseFromString(metadata);
  }

  // Optional. Stores what the functions above leave out in `further`, which is empty at first.
  // After an error, the message is not sent, and the error is logged.
  static absl::Status GetFurther(const Message& message, FurtherFields* further) {
    namespace internal = raft_network_internal;
    if (internal::IsOrdinary(message)) return absl::OkStatus();
    using Entry = std::remove_pointer_t<internal::AddedEntry<Message>>;
    static const bool kUsualSizes = internal::KnownOfMessage<Message>::HaveUsualSizes() &&
                                    internal::KnownOfEntry<Entry>::HaveUsualSizes();
    const size_t size = message.ByteSizeLong();  // Also sets the cached sizes of the entries.
    size_t known = internal::KnownOfMessage<Message>::SizeIn(message);
    for (int i = 0; i < message.entries_size(); ++i) {
      const Entry& entry = message.entries(i);
      const auto entry_size = static_cast<size_t>(entry.GetCachedSize());
      known += internal::NestedSize(entry_size);
      if (kUsualSizes && entry_size == internal::KnownOfEntry<Entry>::SizeIn(entry)) continue;
      further->of_entries.resize(message.entries_size());
      further->of_entries[i] = internal::RestOfEntry(entry);
    }
    const bool is_snap = internal::TypeOf<MessageType>(message) == MessageType::kSnap;
    if (message.has_snapshot() && (is_snap || !internal::HasSnapshot(message))) {
      known += internal::NestedSize(internal::KnownSizeOfSnapshot(message.snapshot()));
    }
    if (!kUsualSizes || size != known) {
      further->of_message = internal::RestOfMessage(message, is_snap);
    }
    return absl::OkStatus();
  }

  // Needed with GetFurther. Adds `further` to a message that is otherwise complete, and returns
  // false if the bytes are malformed. Is called only if there are bytes, and `of_entries` then has
  // an element for each entry.
  static bool SetFurther(const FurtherFields& further, Message* message) {
    // The CopyOf of a derived struct may have set fields already, and merging would repeat lists.
    FurtherFields present;
    GetFurther(*message, &present).IgnoreError();
    present.of_entries.resize(further.of_entries.size());
    for (int i = 0; i < message->entries_size(); ++i) {
      if (!present.of_entries.at(i).empty()) continue;
      if (!raft_network_internal::MergeRest(further.of_entries[i], message->mutable_entries(i))) {
        return false;
      }
    }
    return !present.of_message.empty() ||
           raft_network_internal::MergeRest(further.of_message, message);
  }
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_
