#ifndef HAWSER_ADMIN_SERVER_STREAM_PROTO_H_
#define HAWSER_ADMIN_SERVER_STREAM_PROTO_H_

// Converts the result of Transport::Describe to messages of admin.proto.

#include <string>

#include "absl/types/optional.h"
#include "admin/admin.pb.h"
#include "transport/status.h"

namespace hawser::admin {

LinkKind ProtoKind(hawser::LinkKind kind);

// Converts the status of the node itself, without its streams.
void FillNode(const TransportStatus& status, Node* node);

void FillStream(const PeerStatus& peer, Stream* stream);

// Copies to the node and the streams of `list` what its Node.members says about them.
void ApplyMembers(StreamList* list);

// Returns a string that changes when the stream changes in more than its counters and ages. It
// covers the link, the state, reasons, epochs, addresses and losses.
std::string StateKey(const PeerStatus& peer);

// Converts a kind of link from a PinStreamRequest. Returns nullopt if it cannot be pinned.
absl::optional<hawser::LinkKind> PinnableLink(LinkKind link);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_STREAM_PROTO_H_
