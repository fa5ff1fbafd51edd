#ifndef HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_
#define HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_

// Compares the options of NuRaft's own transport with those of Hawser. docs/nuraft.md has a table
// of all options.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/peers.h"
#include "base/log.h"
#include "transport/options.h"

namespace hawser {

// Returns InvalidArgument if `asio` requires something that `options` does not contain.
inline absl::Status NuRaftCheckOptions(const Options& options,
                                       const ::nuraft::asio_service::options& asio) {
  if (asio.enable_ssl_ && !options.tls()) {
    return absl::InvalidArgumentError(
        "enable_ssl_ is set; set tls_certificate_file, tls_key_file and tls_ca_file as well");
  }
  if (asio.custom_resolver_ && options.listen_address == Options().listen_address) {
    return absl::InvalidArgumentError("custom_resolver_ is set; set listen_address as well");
  }
  return absl::OkStatus();
}

// Returns `options` with the values that follow from NuRaft's configuration and from `asio`.
inline Options NuRaftCompleteOptions(Options options, ::nuraft::state_mgr* state_manager,
                                     const ::nuraft::asio_service::options& asio) {
  // The longest delay between attempts to connect.
  constexpr uint32_t kRedialMs = 100;
  options.node_id = NuRaftNode(state_manager->server_id());
  options.checksums = options.checksums || asio.crc_on_payload_;
  options.loop_mode = LoopMode::kThread;
  // A server that returns without a configuration must be found before it elects itself.
  options.tuning.redial_delay_ms_max = std::min(options.tuning.redial_delay_ms_max, kRedialMs);
  const auto config = state_manager->load_config();
  const auto self = config == nullptr ? nullptr : config->get_server(state_manager->server_id());
  if (self != nullptr && !asio.custom_resolver_) {
    const std::string address = NuRaftAddress(self->get_endpoint());
    if (options.listen_address == Options().listen_address) options.listen_address = address;
    if (options.advertised_addresses.empty()) options.advertised_addresses = {address};
  }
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
  warn_if(asio.custom_io_context_ != nullptr, "custom_io_context_", kOwnThreads);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_ASIO_OPTIONS_H_
