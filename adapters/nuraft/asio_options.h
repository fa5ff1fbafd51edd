#ifndef HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_
#define HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_

// Compares the options of NuRaft's own transport with those of Hawser.
//
// These fields of asio_service::options are used:
// - write_req_meta_, read_req_meta_, write_resp_meta_, read_resp_meta_,
//   invoke_req_cb_on_empty_meta_ and invoke_resp_cb_on_empty_meta_. The callbacks can run on the
//   thread of the transport, and must not block. If one refuses a message, the request ends with an
//   error, and the connection stays open. read_req_meta_ checks each incoming request, even on a
//   connection that this server has opened.
// - custom_resolver_, which also needs listen_address. Requests to a server that is not connected
//   call it, at most four times a second, and again if it has not responded after 2 s.
//   NuRaftMigration adds the distance of the ports to its result, and opens NuRaft's port that far
//   below listen_address.
// - crc_on_payload_ turns on Options::checksums. crc_on_entire_message_ turns on the checksums of
//   frames, which two servers use if both have them on.
//
// These are replaced by Hawser's TLS (docs/security.md):
// - enable_ssl_ requires tls_certificate_file, tls_key_file and tls_ca_file. They take the place of
//   server_cert_file_, server_key_file_, root_cert_file_, ssl_context_provider_server_ and
//   ssl_context_provider_client_.
// - skip_verification_ is ignored, and verify_sn_ is not called: a certificate must always identify
//   its server, with a URI or through tls_identities. With verify_sn_, NuRaftMigration::Create
//   fails unless tls_identities lists the servers. If their certificates have URIs, pass a copy of
//   the options without verify_sn_.
//
// These have no effect, and NuRaftLogUnusedOptions warns of the callbacks and objects among them:
// - corrupted_msg_handler_. A corrupted frame closes the connection, and an entry with a wrong CRC
//   ends its request with an error.
// - replicate_log_timestamp_ and streaming_mode_, because Hawser always does both.
// - worker_start_, worker_stop_, custom_io_context_ and thread_pool_size_. Hawser has a fixed
//   number of threads of its own.
//
// With NuRaftMigration, all options still apply to the requests that NuRaft's transport carries.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/listening.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/version.h"
#include "base/log.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// True if the application has left listen_address to the adapter.
inline bool NuRaftListensAtEndpoint(const Options& options) {
  return options.listen_address == Options().listen_address;
}

// Creates a transport on all interfaces, as NuRaft does, after listening at the endpoint has failed
// with `error`. The name of a new pod resolves late, or still to its last address. Returns `error`
// if the port is in use, or if `options` allows only loopback.
inline absl::StatusOr<std::unique_ptr<Transport>> NuRaftListenEverywhere(
    Options options, RaftHandler* handler, const absl::Status& error) {
  options.listen_address = absl::StrCat("0.0.0.0:", NuRaftEndpoint(options.listen_address).port);
  auto transport = Transport::Create(options, handler);
  if (!transport.ok()) return error;
  Log(LogLevel::kWarning, absl::StrCat(error.message(), "; listening on ", options.listen_address,
                                       " instead; set listen_address to choose an interface"));
  return transport;
}

// Returns InvalidArgument if `asio` requires something that `options` does not contain.
inline absl::Status NuRaftCheckOptions(const Options& options,
                                       const ::nuraft::asio_service::options& asio) {
  if (asio.enable_ssl_ && !options.tls()) {
    return absl::InvalidArgumentError(
        "enable_ssl_ is set; set tls_certificate_file, tls_key_file and tls_ca_file as well");
  }
  if (asio.custom_resolver_ && NuRaftListensAtEndpoint(options)) {
    return absl::InvalidArgumentError("custom_resolver_ is set; set listen_address as well");
  }
  return absl::OkStatus();
}

// Returns `options` with the values that follow from NuRaft's configuration and from `asio`.
inline Options NuRaftCompleteOptions(Options options, ::nuraft::state_mgr* state_manager,
                                     const ::nuraft::asio_service::options& asio) {
  // The longest delay between attempts to connect.
  constexpr uint32_t kRedialMs = 100;
  // Each of thousands of groups can have a few open requests to a node whose disk hangs.
  constexpr uint32_t kCallsMax = 65536;
  if (options.calls_max == Options().calls_max) options.calls_max = kCallsMax;
  options.node_id = NuRaftNode(state_manager->server_id());
  options.checksums = options.checksums || asio.crc_on_payload_;
  options.loop_mode = LoopMode::kPoll;  // NuRaftLoop polls.
  // A server that returns without a configuration must be found before it elects itself.
  options.tuning.redial_delay_ms_max = std::min(options.tuning.redial_delay_ms_max, kRedialMs);
  const std::optional<std::string> address = NuRaftOwnAddress(state_manager);
  if (address.has_value() && !asio.custom_resolver_) NuRaftUseOwnAddress(*address, &options);
  return options;
}

// Logs a warning for each callback or object in `asio` that Hawser does not use.
inline void NuRaftLogUnusedOptions(const ::nuraft::asio_service::options& asio) {
  const auto warn_if = [](bool set, const char* name, const char* instead) {
    if (set) Log(LogLevel::kWarning, absl::StrCat("Hawser does not use ", name, "; ", instead));
  };
  constexpr char kOwnFiles[] = "it uses tls_certificate_file, tls_key_file and tls_ca_file";
  constexpr char kOwnThreads[] = "it calls NuRaft on threads of its own";
  warn_if(asio.enable_ssl_ && asio.verify_sn_, "verify_sn_",
          "it checks the URI in each certificate, or tls_identities");
  warn_if(asio.enable_ssl_ && asio.ssl_context_provider_server_, "ssl_context_provider_server_",
          kOwnFiles);
  warn_if(asio.enable_ssl_ && asio.ssl_context_provider_client_, "ssl_context_provider_client_",
          kOwnFiles);
  warn_if(asio.corrupted_msg_handler_ != nullptr, "corrupted_msg_handler_",
          "it refuses corrupted data, and reports the reason");
  warn_if(asio.worker_start_ != nullptr, "worker_start_", kOwnThreads);
  warn_if(asio.worker_stop_ != nullptr, "worker_stop_", kOwnThreads);
  warn_if(NuRaftUsesIoContext(asio), "custom_io_context_", kOwnThreads);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_
