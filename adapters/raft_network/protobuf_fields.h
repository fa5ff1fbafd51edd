#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_

// ProtobufFields converts the messages of a port of etcd-raft that has protobuf classes.

#include <string>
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

  // Stores what the functions above leave out in `further`, which is empty at first. `type` is that
  // of the view. After an error, the message is not sent, and the error is logged. Only a class
  // with other names needs its own version of this function and the next.
  template <typename Class = Message, typename = raft_network_internal::IfKnownNames<Class>>
  static absl::Status GetFurther(const Message& message, MessageType type, FurtherFields* further) {
    return raft_network_internal::FindFurther(message, type == MessageType::kSnap, further)
               ? absl::OkStatus()
               : absl::InvalidArgumentError("an entry or a further field has more than 2 GiB");
  }

  // Needed with GetFurther. Adds `further` to a message that is otherwise complete, and returns
  // false if the bytes are malformed. Is called only if there are bytes, and `of_entries` then has
  // an element for each entry.
  template <typename Class = Message, typename = raft_network_internal::IfKnownNames<Class>>
  static bool SetFurther(const FurtherFields& further, Message* message) {
    return raft_network_internal::MergeFurther(further, message);
  }
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_PROTOBUF_FIELDS_H_
