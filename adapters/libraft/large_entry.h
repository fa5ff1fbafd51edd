#ifndef HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_H_
#define HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_H_

// Converts an append whose only entry is too large for a message to a call with content, and back.
//
// The call goes to the endpoint "libraft.append". Its content is the data of the entry. Its request
// has eight numbers of 8 bytes, little-endian: the group; `term`, `index`, `log_term` and `commit`
// of the MsgApp (raft_messages.h); and the term, the type and the length of the entry. The call
// succeeds when libraft has received the append, to which libraft responds as to any other.

#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "codec/message_view.h"
#include "transport/content.h"
#include "transport/types.h"

namespace hawser::libraft {

inline constexpr char kLargeEntryEndpoint[] = "libraft.append";

// Returns the request for `append`, which must have one entry.
std::string LargeEntryRequest(GroupId group, const MessageView& append);

// Returns the length of the entry that `request` announces, or 0 if `request` is malformed.
uint64_t LargeEntryBytes(absl::string_view request);

// Returns a writer for the content of a call of `from` to a server of `group`. When the entry is
// complete, the writer passes the append, without an address, to `receive`, which then owns its
// memory.
// Errors: InvalidArgument (`request` is malformed, or names another group), ResourceExhausted.
absl::StatusOr<std::unique_ptr<ContentWriter>> MakeLargeEntryWriter(
    NodeId from, GroupId group, absl::string_view request,
    absl::AnyInvocable<void(raft_message*)> receive);

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_H_
