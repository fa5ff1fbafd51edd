#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_

// Fails the build if the enum of a port gives a message type a number other than etcd's.
//
// The number of a type selects its lane and its encoding, and says which messages are appends and
// snapshots. The transport refuses the numbers of etcd's local types.

#include <cstdint>

#include "adapters/raft_network/internal/field_names.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// False if Enum has the enumerator that `pick` returns, with a number other than that of `type`.
template <typename Enum, typename Pick>
constexpr auto AgreesWithEtcd(Pick pick, MessageType type, int) -> decltype(pick(Enum{}), true) {
  return static_cast<int64_t>(pick(Enum{})) == static_cast<int64_t>(type);
}
template <typename Enum, typename Pick>
constexpr bool AgreesWithEtcd(Pick, MessageType, ...) {
  return true;
}

#define HAWSER_REQUIRE_TYPE(name, type)                                                            \
  static_assert(AgreesWithEtcd<Enum>(                                                              \
                    [](auto any) -> decltype(decltype(any)::name) { return decltype(any)::name; }, \
                    MessageType::type, 0),                                                         \
                #name                                                                              \
                " lacks etcd's number; translate it in ViewOf and CopyOf of your own Fields")

// Compiles only if the types of Message have etcd's numbers. Knows the names of etcd-raft and
// raft-rs.
template <typename Message>
void RequireEtcdNumbers() {
  using Enum = ValueOf<TypeField<Message>, Message>;
  HAWSER_REQUIRE_TYPE(MsgProp, kProp);
  HAWSER_REQUIRE_TYPE(MsgPropose, kProp);
  HAWSER_REQUIRE_TYPE(MsgApp, kApp);
  HAWSER_REQUIRE_TYPE(MsgAppend, kApp);
  HAWSER_REQUIRE_TYPE(MsgAppResp, kAppResp);
  HAWSER_REQUIRE_TYPE(MsgAppendResponse, kAppResp);
  HAWSER_REQUIRE_TYPE(MsgVote, kVote);
  HAWSER_REQUIRE_TYPE(MsgRequestVote, kVote);
  HAWSER_REQUIRE_TYPE(MsgVoteResp, kVoteResp);
  HAWSER_REQUIRE_TYPE(MsgRequestVoteResponse, kVoteResp);
  HAWSER_REQUIRE_TYPE(MsgSnap, kSnap);
  HAWSER_REQUIRE_TYPE(MsgSnapshot, kSnap);
  HAWSER_REQUIRE_TYPE(MsgHeartbeat, kHeartbeat);
  HAWSER_REQUIRE_TYPE(MsgHeartbeatResp, kHeartbeatResp);
  HAWSER_REQUIRE_TYPE(MsgHeartbeatResponse, kHeartbeatResp);
  HAWSER_REQUIRE_TYPE(MsgTransferLeader, kTransferLeader);
  HAWSER_REQUIRE_TYPE(MsgTimeoutNow, kTimeoutNow);
  HAWSER_REQUIRE_TYPE(MsgReadIndex, kReadIndex);
  HAWSER_REQUIRE_TYPE(MsgReadIndexResp, kReadIndexResp);
  HAWSER_REQUIRE_TYPE(MsgPreVote, kPreVote);
  HAWSER_REQUIRE_TYPE(MsgRequestPreVote, kPreVote);
  HAWSER_REQUIRE_TYPE(MsgPreVoteResp, kPreVoteResp);
  HAWSER_REQUIRE_TYPE(MsgRequestPreVoteResponse, kPreVoteResp);
}

#undef HAWSER_REQUIRE_TYPE

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_TYPE_NUMBERS_H_
