#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_

// Compares the numbers of a port's message types with etcd's, by the names of its enum.
//
// The number of a type selects its lane and its encoding, and says which messages are appends and
// snapshots. The transport refuses the numbers of etcd's local types.

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/internal/field_names.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// Calls `visit` with the enumerator that `pick` returns, if Enum has it.
template <typename Enum, typename Pick, typename Visit>
auto VisitEnumerator(Pick pick, Visit visit, int) -> decltype(void(pick(Enum{}))) {
  visit(static_cast<int64_t>(pick(Enum{})));
}
template <typename Enum, typename Pick, typename Visit>
void VisitEnumerator(Pick, Visit, ...) {}

#define HAWSER_COMPARE_TYPE(name, type)                                              \
  VisitEnumerator<Enum>(                                                             \
      [](auto any) -> decltype(decltype(any)::name) { return decltype(any)::name; }, \
      [&](int64_t number) { compare(#name, number, MessageType::type); }, 0)

// Returns a list of the types whose numbers differ from etcd's, or "" if there are none. Knows the
// names of etcd-raft and raft-rs.
template <typename Message>
std::string MisnumberedTypes() {
  using Enum = ValueOf<TypeField<Message>, Message>;
  std::string text;
  const auto compare = [&](const char* name, int64_t number, MessageType type) {
    if (number == static_cast<int64_t>(type)) return;
    absl::StrAppend(&text, text.empty() ? "" : ", ", name, " is ", number, " instead of ",
                    static_cast<int>(type));
  };
  HAWSER_COMPARE_TYPE(MsgProp, kProp);
  HAWSER_COMPARE_TYPE(MsgPropose, kProp);
  HAWSER_COMPARE_TYPE(MsgApp, kApp);
  HAWSER_COMPARE_TYPE(MsgAppend, kApp);
  HAWSER_COMPARE_TYPE(MsgAppResp, kAppResp);
  HAWSER_COMPARE_TYPE(MsgAppendResponse, kAppResp);
  HAWSER_COMPARE_TYPE(MsgVote, kVote);
  HAWSER_COMPARE_TYPE(MsgRequestVote, kVote);
  HAWSER_COMPARE_TYPE(MsgSnap, kSnap);
  HAWSER_COMPARE_TYPE(MsgSnapshot, kSnap);
  HAWSER_COMPARE_TYPE(MsgHeartbeat, kHeartbeat);
  HAWSER_COMPARE_TYPE(MsgTransferLeader, kTransferLeader);
  HAWSER_COMPARE_TYPE(MsgTimeoutNow, kTimeoutNow);
  HAWSER_COMPARE_TYPE(MsgReadIndex, kReadIndex);
  HAWSER_COMPARE_TYPE(MsgPreVote, kPreVote);
  HAWSER_COMPARE_TYPE(MsgRequestPreVote, kPreVote);
  return text;
}

#undef HAWSER_COMPARE_TYPE

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_
