#ifndef HAWSER_EXAMPLES_STRUCT_FIELDS_H_
#define HAWSER_EXAMPLES_STRUCT_FIELDS_H_

// Deprecated: hawser::RaftNetwork<Message> converts plain structs by itself. Unlike StructFields,
// it fails the build if a struct has a field that would not arrive.

#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "hawser/adapters/raft_network/raft_network.h"
#include "hawser/transport/transport.h"

// A derived class may add fields to the bytes of these functions, so those bytes never change.
template <typename Message>
class StructFields {
  // A derived class can serve a struct whose snapshot has other names.
  template <typename T, typename Metadata = decltype(T::snapshot.metadata)>
  using IfJoint = std::enable_if_t<
      hawser::raft_network_internal::kIsConfState<decltype(Metadata::conf_state)>,
      std::void_t<decltype(T::snapshot.data), decltype(Metadata::index), decltype(Metadata::term)>>;

 public:
  static hawser::MessageView ViewOf(const Message& message,
                                    std::vector<hawser::EntryView>* entries) {
    return hawser::PlainFields<Message>::ViewOf(message, entries);
  }
  static Message CopyOf(const hawser::MessageView& view) {
    return hawser::PlainFields<Message>::CopyOf(view);
  }

  // Returns "INDEX;TERM;VOTER,...;LEARNER,...".
  static std::string SnapshotMetadata(const Message& message) {
    const std::vector<std::string> parts =
        absl::StrSplit(hawser::PlainFields<Message>::SnapshotMetadata(message), ';');
    return absl::StrJoin(parts.begin(), parts.begin() + 4, ";");
  }
  static absl::string_view SnapshotData(const Message& message) {
    return hawser::PlainFields<Message>::SnapshotData(message);
  }
  static bool SetSnapshot(const std::string& text, const std::string& data, Message* message) {
    return hawser::PlainFields<Message>::SetSnapshot(text, data, message);
  }

  // Carries the lists of a joint change, for which the bytes above have no place.
  template <typename T = Message, typename = IfJoint<T>>
  static absl::Status GetFurther(const Message& message, hawser::MessageType type,
                                 hawser::FurtherFields* further) {
    if (type != hawser::MessageType::kSnap) return absl::OkStatus();
    const std::string whole = hawser::PlainFields<Message>::SnapshotMetadata(message);
    if (whole != SnapshotMetadata(message)) further->of_message = whole;
    return absl::OkStatus();
  }
  template <typename T = Message, typename = IfJoint<T>>
  static bool SetFurther(const hawser::FurtherFields& further, Message* message) {
    Message whole{};
    whole.snapshot.metadata = message->snapshot.metadata;
    if (!SetSnapshot(further.of_message, "", &whole)) return false;
    message->snapshot.metadata = whole.snapshot.metadata;
    return true;
  }
};

// A program without a derived class gets the whole conversion, with the lists of a joint change.
template <typename Message>
struct hawser::raft_network_internal::Successor<StructFields<Message>> {
  using Type = hawser::PlainFields<Message>;
};

#endif  // HAWSER_EXAMPLES_STRUCT_FIELDS_H_
