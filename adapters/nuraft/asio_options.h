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
//   server_cert_file_, server_key_file_ and root_cert_file_.
// - skip_verification_ is ignored: a certificate must always identify its server, with a URI or
//   through tls_identities.
// - With enable_ssl_, the callbacks verify_sn_, ssl_context_provider_server_ and
//   ssl_context_provider_client_ are refused, because Hawser cannot make their checks. Pass a copy
//   of the options without them if no other certificate of the CA identifies a server.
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
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/listening.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/version.h"
#include "base/log.h"
#include "transport/options.h"

namespace hawser {

// Returns InvalidArgument if Hawser could accept connections that the application does not want.
inline absl::Status NuRaftCheckOptions(const Options& options,
                                       const ::nuraft::asio_service::options& asio) {
  if (asio.enable_ssl_ && !options.tls()) {
    return absl::InvalidArgumentError(
        "enable_ssl_ is set; set tls_certificate_file, tls_key_file and tls_ca_file as well");
  }
  const bool checks_certificates =
      asio.verify_sn_ || asio.ssl_context_provider_server_ || asio.ssl_context_provider_client_;
  if (asio.enable_ssl_ && checks_certificates) {
    return absl::InvalidArgumentError(
        "verify_sn_ or an ssl_context_provider is set, which Hawser cannot call; Hawser accepts "
        "each certificate of tls_ca_file that names a server with a URI or is in tls_identities, "
        "so pass options without these callbacks if that check is sufficient");
  }
  if (!NuRaftListensAtEndpoint(options)) return absl::OkStatus();
  if (asio.custom_resolver_) {
    return absl::InvalidArgumentError("custom_resolver_ is set; set listen_address as well");
  }
  // The stock transport listens on all interfaces, so an endpoint need not be one of them.
  if (options.tls() || options.allow_insecure_network) {
    return absl::InvalidArgumentError(
        "with TLS or allow_insecure_network, set listen_address to the interface and the port at "
        "which the other servers connect; 0.0.0.0:PORT is all interfaces");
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
  constexpr char kOwnThreads[] = "it calls NuRaft on threads of its own";
  warn_if(asio.corrupted_msg_handler_ != nullptr, "corrupted_msg_handler_",
          "it refuses corrupted data, and reports the reason");
  warn_if(asio.worker_start_ != nullptr, "worker_start_", kOwnThreads);
  warn_if(asio.worker_stop_ != nullptr, "worker_stop_", kOwnThreads);
  warn_if(NuRaftUsesIoContext(asio), "custom_io_context_", kOwnThreads);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_
