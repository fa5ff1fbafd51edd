#include "adapters/libraft/hawser_raft_io.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/libraft/raft_io.h"
#include "adapters/libraft/server_network.h"

using hawser::libraft::RaftIoOptions;

namespace {

std::string StringOf(const char* text) { return text == nullptr ? std::string() : text; }

template <size_t kSize>
void CopyText(absl::string_view text, char (&out)[kSize]) {
  out[text.copy(out, kSize - 1)] = '\0';
}

RaftIoOptions OptionsOf(const hawser_raft_io_options& in) {
  RaftIoOptions out;
  out.transport.cluster_id = StringOf(in.cluster_id);
  out.transport.listen_address = StringOf(in.listen_address);
  out.transport.tls_certificate_file = StringOf(in.tls_certificate_file);
  out.transport.tls_key_file = StringOf(in.tls_key_file);
  out.transport.tls_ca_file = StringOf(in.tls_ca_file);
  out.transport.allow_insecure_network = in.allow_insecure_network != 0;
  if (in.grpc_only != 0) out.transport.link_policy = hawser::LinkPolicy::kGrpc;
  out.transport.message_bytes_max = in.message_bytes_max;
  out.append_bytes_max = in.append_bytes_max;
  out.append_queue_bytes_max = in.append_queue_bytes_max;
  return out;
}

}  // namespace

void hawser_raft_io_options_init(struct hawser_raft_io_options* options) {
  const RaftIoOptions defaults;
  *options = {};
  options->message_bytes_max = defaults.transport.message_bytes_max;
  options->append_bytes_max = defaults.append_bytes_max;
  options->append_queue_bytes_max = defaults.append_queue_bytes_max;
}

int hawser_raft_io_init(struct raft_io* io, struct uv_loop_s* loop, const char* directory,
                        const struct hawser_raft_io_options* options) {
  return hawser::libraft::InitRaftIo(io, loop, directory, OptionsOf(*options));
}

int hawser_raft_io_set_transport(struct raft_io* io, struct raft_uv_transport* transport) {
  if (transport == nullptr || hawser::libraft::TransportOf(io) != nullptr) {
    CopyText("the transport must not be NULL, and must be set before raft_init", io->errmsg);
    return RAFT_INVALID;
  }
  hawser::libraft::NetworkOf(io)->ConnectWith(transport);
  return 0;
}

int hawser_raft_io_set_option(struct raft_io* io, const char* name, const char* value) {
  if (hawser::libraft::TransportOf(io) != nullptr) {
    CopyText(absl::StrCat(StringOf(name), " must be set before raft_init"), io->errmsg);
    return RAFT_INVALID;
  }
  const absl::Status status =
      hawser::libraft::NetworkOf(io)->transport_options()->Set(StringOf(name), StringOf(value));
  if (!status.ok()) CopyText(status.message(), io->errmsg);
  return status.ok() ? 0 : RAFT_INVALID;
}

int hawser_raft_io_set_fast_election(struct raft_io* io, const char* fast_election,
                                     uint32_t peer_suspect_ms) {
  if (hawser::libraft::TransportOf(io) != nullptr) {
    CopyText("fast_election must be set before raft_init", io->errmsg);
    return RAFT_INVALID;
  }
  hawser::Options* const options = hawser::libraft::NetworkOf(io)->transport_options();
  const std::string value = StringOf(fast_election);
  if (!options->Set("fast_election", value).ok()) {
    CopyText(absl::StrCat("fast_election is \"", value, "\"; use off, on or direct"), io->errmsg);
    return RAFT_INVALID;
  }
  options->peer_suspect_ms =
      peer_suspect_ms != 0 ? peer_suspect_ms : hawser::Options().peer_suspect_ms;
  return 0;
}

const char* hawser_raft_io_failure(struct raft_io* io) {
  const hawser::libraft::ServerNetwork* const network = hawser::libraft::NetworkOf(io);
  return network->has_failed() ? network->failure().c_str() : nullptr;
}

void hawser_raft_io_close(struct raft_io* io) { hawser::libraft::CloseRaftIo(io); }

struct raft_io* hawser_raft_io_disk(struct raft_io* io) {
  return hawser::libraft::DiskOf(io);
}

int hawser_raft_io_describe(struct raft_io* io, unsigned long long server,
                            struct hawser_raft_io_stream* stream) {
  *stream = {};
  hawser::Transport* const transport = hawser::libraft::TransportOf(io);
  if (transport == nullptr) return RAFT_NOTFOUND;
  for (const hawser::PeerStatus& peer : transport->Describe().peers) {
    if (peer.node != server) continue;
    stream->up = peer.state == hawser::PeerState::kUp ? 1 : 0;
    CopyText(hawser::LinkKindName(peer.link), stream->link);
    CopyText(hawser::LinkReasonText(peer.link_reason), stream->reason);
    stream->rtt_us = peer.rtt_us;
    stream->sent_messages = peer.ledger.acknowledged.messages;
    stream->received_messages = peer.received.messages;
    stream->lost_messages = peer.ledger.lost_total().messages;
    return 0;
  }
  return RAFT_NOTFOUND;
}
