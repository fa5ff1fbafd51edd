#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_PLAIN_FIELDS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_PLAIN_FIELDS_H_

// PlainFields converts the messages of a port of etcd-raft that has plain structs.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "codec/message_view.h"

namespace hawser {

// Has the functions of ProtobufFields, for structs with these fields. Those in brackets are
// optional, and bytes are a std::string or a std::vector.
//
//   Message     type, to, from, term, log_term, index, entries, commit, snapshot, reject,
//               reject_hint, context, [vote, responses, commit_term, request_snapshot, priority]
//   Entry       type, term, index, data, [context]
//   Snapshot    data, metadata
//   metadata    conf_state, index, term
//   conf_state  voters or nodes, [learners, voters_outgoing, learners_next, auto_leave]
//
// If a struct has another field, the build fails and names that struct. Then pass a derived struct
// to RaftNetwork, which counts such fields. It needs the two functions if the fields must arrive:
//
//   struct MyFields : hawser::PlainFields<Message> {
//     static constexpr hawser::FurtherFieldCounts kFurtherCounts = {/*of_message=*/1};
//     static absl::Status GetFurther(const Message& message, hawser::MessageType,
//                                    hawser::FurtherFields* further) {
//       further->of_message = message.trace;
//       return absl::OkStatus();
//     }
//     static bool SetFurther(const hawser::FurtherFields& further, Message* message) {
//       message->trace = further.of_message;
//       return true;
//     }
//   };
//
// The optional fields arrive in any case. All members must have the same Fields.
template <typename Message>
struct PlainFields : raft_network_internal::CommonFields<Message> {
  static constexpr FurtherFieldCounts kFurtherCounts = {};

  // Returns "INDEX;TERM;VOTER,...;LEARNER,...". A joint configuration adds
  // ";OUTGOING_VOTER,...;NEXT_LEARNER,...;AUTO_LEAVE", which a node refuses if it would drop them.
  static std::string SnapshotMetadata(const Message& message) {
    const auto& metadata = message.snapshot.metadata;
    const auto lists = raft_network_internal::ConfigurationOf(metadata.conf_state);
    const uint64_t auto_leave = NumberIn<field::auto_leave>(metadata.conf_state);
    std::string text =
        absl::StrCat(metadata.index, ";", metadata.term, ";", absl::StrJoin(lists.voters, ","), ";",
                     absl::StrJoin(lists.learners, ","));
    if (lists.voters_outgoing.empty() && lists.learners_next.empty() && auto_leave == 0) {
      return text;
    }
    return absl::StrCat(text, ";", absl::StrJoin(lists.voters_outgoing, ","), ";",
                        absl::StrJoin(lists.learners_next, ","), ";", auto_leave);
  }

  static absl::string_view SnapshotData(const Message& message) {
    return raft_network_internal::ViewOfBytes(message.snapshot.data);
  }

  static bool SetSnapshot(const std::string& text, std::string data, Message* message,
                          raft_network_internal::IsCommon = {}) {
    if constexpr (std::is_same_v<decltype(message->snapshot.data), std::string>) {
      message->snapshot.data = std::move(data);
    } else {
      raft_network_internal::SetBytes<field::data>(&message->snapshot, data);
    }
    auto& metadata = message->snapshot.metadata;
    auto* const state = &metadata.conf_state;
    std::vector<absl::string_view> parts = absl::StrSplit(text, ';');
    if (parts.size() == 4) parts.insert(parts.end(), {"", "", "0"});
    return parts.size() == 7 && absl::SimpleAtoi(parts[0], &metadata.index) &&
           absl::SimpleAtoi(parts[1], &metadata.term) && ParseIds<Voters>(parts[2], state) &&
           ParseIds<field::learners>(parts[3], state) &&
           ParseIds<field::voters_outgoing>(parts[4], state) &&
           ParseIds<field::learners_next>(parts[5], state) &&
           ParseNumber<field::auto_leave>(parts[6], state);
  }

  // The bytes of a message are "VOTE;COMMIT_TERM;REQUEST_SNAPSHOT;PRIORITY", and those of an entry
  // are its context.
  static absl::Status GetFurther(const Message& message, MessageType type, FurtherFields* further) {
    if (absl::Status status = CheckLocalFields(message, type); !status.ok()) return status;
    if (HasFurtherNumbers(message)) {
      further->of_message = absl::StrJoin(FurtherNumbersOf(message), ";");
    }
    if constexpr (kEntriesHaveContext) {
      for (const auto& entry : message.entries) {
        further->of_entries.emplace_back(raft_network_internal::ViewOfBytes(entry.context));
      }
    }
    return absl::OkStatus();
  }

  static bool SetFurther(const FurtherFields& further, Message* message) {
    size_t position = 0;
    for ([[maybe_unused]] auto& entry : message->entries) {
      const std::string& context = further.of_entries.at(position++);
      if constexpr (kEntriesHaveContext) {
        raft_network_internal::SetBytes<field::context>(&entry, context);
      } else if (!context.empty()) {
        return false;
      }
    }
    if (further.of_message.empty()) return true;
    const std::vector<absl::string_view> parts = absl::StrSplit(further.of_message, ';');
    return parts.size() == 4 && ParseNumber<field::vote>(parts[0], message) &&
           ParseNumber<field::commit_term>(parts[1], message) &&
           ParseNumber<field::request_snapshot>(parts[2], message) &&
           ParseNumber<field::priority>(parts[3], message);
  }

  // Returns true if GetFurther would succeed, and store nothing in `of_message`.
  static bool HasFurtherOnlyInEntries(const Message& message, MessageType type,
                                      raft_network_internal::IsCommon) {
    return CheckLocalFields(message, type).ok() && !HasFurtherNumbers(message);
  }

 private:
  using field = raft_network_internal::field;
  using Voters = raft_network_internal::VotersField<
      decltype(std::declval<Message>().snapshot.metadata.conf_state)>;

  static constexpr bool kEntriesHaveContext =
      raft_network_internal::kHasContextBytes<typename decltype(Message::entries)::value_type>;

  // Returns an error if `message` has a field that etcd-raft never sends in such a message.
  static absl::Status CheckLocalFields(const Message& message, MessageType type) {
    if constexpr (raft_network_internal::kHas<field::responses, Message>) {
      if (!message.responses.empty()) return absl::InvalidArgumentError("it has responses");
    }
    if (type != MessageType::kSnap &&
        !(message.snapshot.data.empty() &&
          Voters::Get(message.snapshot.metadata.conf_state).empty())) {
      return absl::InvalidArgumentError("it has a snapshot, but not the type of MsgSnap, 7");
    }
    return absl::OkStatus();
  }

  static std::array<uint64_t, 4> FurtherNumbersOf(const Message& message) {
    return {NumberIn<field::vote>(message), NumberIn<field::commit_term>(message),
            NumberIn<field::request_snapshot>(message), NumberIn<field::priority>(message)};
  }

  static bool HasFurtherNumbers(const Message& message) {
    const std::array<uint64_t, 4> numbers = FurtherNumbersOf(message);
    return (numbers[0] | numbers[1] | numbers[2] | numbers[3]) != 0;
  }

  // Returns a number of `part`, or 0 if its type lacks that field.
  template <typename Field, typename T>
  static uint64_t NumberIn(const T& part) {
    if constexpr (raft_network_internal::kHasNumber<Field, T>) {
      return static_cast<uint64_t>(Field::Get(part));
    } else {
      return 0;
    }
  }

  // Returns false if `text` is malformed, or has a value for a field that T lacks.
  template <typename Field, typename T>
  static bool ParseNumber(absl::string_view text, T* part) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(text, &number)) return false;
    if constexpr (raft_network_internal::kHasNumber<Field, T>) {
      raft_network_internal::SetNumber<Field>(part, number);
    }
    return NumberIn<Field>(*part) == number;
  }

  // Returns false if `text` is malformed, or has ids for a list that ConfState lacks.
  template <typename Field, typename ConfState>
  static bool ParseIds(absl::string_view text, ConfState* state) {
    if constexpr (raft_network_internal::kHas<Field, ConfState>) {
      std::vector<uint64_t> ids;
      for (const absl::string_view id : absl::StrSplit(text, ',', absl::SkipEmpty())) {
        if (!absl::SimpleAtoi(id, &ids.emplace_back())) return false;
      }
      Field::Set(state, raft_network_internal::ValueOf<Field, ConfState>(ids.begin(), ids.end()));
      return true;
    } else {
      return text.empty();
    }
  }
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_PLAIN_FIELDS_H_
