#ifndef HAWSER_EXAMPLES_STRUCT_FIELDS_H_
#define HAWSER_EXAMPLES_STRUCT_FIELDS_H_

// Deprecated: hawser::RaftNetwork<Message> converts plain structs by itself. Unlike StructFields,
// it fails the build if a struct has a field that would not arrive.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "hawser/adapters/raft_network/raft_network.h"
#include "hawser/transport/transport.h"

// A derived class may add fields to the bytes of these functions, so those bytes never change. They
// lack the lists of a joint change. If your class does not add them, derive it from PlainFields.
template <typename Message>
class StructFields : public hawser::raft_network_internal::CommonFields<Message> {
 public:
  // Returns "INDEX;TERM;VOTER,...;LEARNER,...".
  static std::string SnapshotMetadata(const Message& message) {
    const std::vector<std::string> parts =
        absl::StrSplit(hawser::PlainFields<Message>::SnapshotMetadata(message), ';');
    return absl::StrJoin(parts.begin(), parts.begin() + 4, ";");
  }
  static absl::string_view SnapshotData(const Message& message) {
    return hawser::raft_network_internal::ViewOfBytes(message.snapshot.data);
  }
  static bool SetSnapshot(const std::string& text, const std::string& data, Message* message) {
    return hawser::PlainFields<Message>::SetSnapshot(text, data, message);
  }
};

// A program without a derived class gets the whole conversion, with the lists of a joint change.
template <typename Message>
struct hawser::raft_network_internal::Successor<StructFields<Message>> {
  using Type = hawser::PlainFields<Message>;
};

#endif  // HAWSER_EXAMPLES_STRUCT_FIELDS_H_
