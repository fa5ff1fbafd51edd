#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_COMMON_FIELDS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_COMMON_FIELDS_H_

// The part of the conversion that is the same for protobuf classes and plain structs.

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "adapters/raft_network/internal/field_names.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// Returns the type of a message or an entry. A number that does not fit stays an invalid type.
template <typename Type, typename T>
Type TypeOf(const T& part) {
  const auto number = static_cast<uint64_t>(TypeField<T>::Get(part));
  return static_cast<Type>(std::min<uint64_t>(number, UINT8_MAX));
}

template <typename Entry>
void CopyNumbers(const EntryView& view, Entry* entry) {
  SetNumber<field::term>(entry, view.term);
  SetNumber<field::index>(entry, view.index);
  SetNumber<TypeField<Entry>>(entry, static_cast<uint64_t>(view.type));
}

// As a member of CommonFields, this would hide an application's function of the same name.
template <typename Entry>
void CopyEntry(const EntryView& view, Entry* entry) {
  raft_network_internal::CopyNumbers(view, entry);
  SetBytes<field::data>(entry, view.data);
}

// Copies the fields of `view` except for its entries and its snapshot.
template <typename Message>
void CopyHead(const MessageView& view, Message* message) {
  SetNumber<TypeField<Message>>(message, static_cast<uint64_t>(view.type));
  SetNumber<field::to>(message, view.to);
  SetNumber<field::from>(message, view.from);
  SetNumber<field::term>(message, view.term);
  SetNumber<LogTermField<Message>>(message, view.log_term);
  SetNumber<field::index>(message, view.index);
  SetNumber<field::commit>(message, view.commit);
  SetNumber<field::reject>(message, view.reject);
  SetNumber<RejectHintField<Message>>(message, view.reject_hint);
  // The default of a context can have bytes.
  if (!view.context.empty() || !field::context::Get(*message).empty()) {
    SetBytes<field::context>(message, view.context);
  }
}

// Only default functions accept this argument, which shows whether a derived struct inherits them.
struct IsCommon {};

template <typename Fields, typename Message>
using CommonViewOf = decltype(Fields::ViewOf(std::declval<const Message&>(), nullptr, IsCommon()));

// Converts the fields that each port of etcd-raft has.
template <typename Message>
struct CommonFields {
  // Returns a view of `message` without its snapshot. The view refers to `entries`.
  static MessageView ViewOf(const Message& message, std::vector<EntryView>* entries,
                            IsCommon = {}) {
    MessageView view;
    view.type = TypeOf<MessageType>(message);
    view.to = field::to::Get(message);
    view.from = field::from::Get(message);
    view.term = field::term::Get(message);
    view.log_term = LogTermField<Message>::Get(message);
    view.index = field::index::Get(message);
    view.commit = field::commit::Get(message);
    view.reject = field::reject::Get(message);
    view.reject_hint = RejectHintField<Message>::Get(message);
    // The codec predicts no append with a context, and a view of an empty string is a context.
    const auto& context = field::context::Get(message);
    if (!context.empty()) view.context = ViewOfBytes(context);
    for (const auto& entry : field::entries::Get(message)) {
      EntryView& each = entries->emplace_back();
      each.term = field::term::Get(entry);
      each.index = field::index::Get(entry);
      each.type = TypeOf<EntryType>(entry);
      each.data = ViewOfBytes(field::data::Get(entry));
    }
    view.entries = *entries;
    return view;
  }

  // Returns a copy of `view` without its snapshot.
  static Message CopyOf(const MessageView& view) {
    Message message{};
    raft_network_internal::CopyHead(view, &message);
    if constexpr (kIsProtobuf<Message>) {
      message.mutable_entries()->Reserve(static_cast<int>(view.entries.size()));
      for (const EntryView& each : view.entries) {
        raft_network_internal::CopyEntry(each, message.add_entries());
      }
    } else {
      message.entries.resize(view.entries.size());
      const EntryView* each = view.entries.data();
      for (auto& entry : message.entries) raft_network_internal::CopyEntry(*each++, &entry);
    }
    return message;
  }
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_COMMON_FIELDS_H_
