// Implements Options::Set.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "transport/options.h"

namespace hawser {
namespace {

// Parse a value. Return false if it does not fit the type of the option.
bool Parse(absl::string_view value, uint32_t* out) { return absl::SimpleAtoi(value, out); }
bool Parse(absl::string_view value, uint64_t* out) { return absl::SimpleAtoi(value, out); }
bool Parse(absl::string_view value, bool* out) { return absl::SimpleAtob(value, out); }
bool Parse(absl::string_view value, std::string* out) {
  *out = std::string(value);
  return true;
}
bool Parse(absl::string_view value, std::vector<std::string>* out) {
  *out = absl::StrSplit(value, ',', absl::SkipEmpty());
  return true;
}

// Parses "NAME:NODE,...".
bool Parse(absl::string_view value, std::vector<TlsIdentity>* out) {
  for (const absl::string_view item : absl::StrSplit(value, ',', absl::SkipEmpty())) {
    const size_t colon = item.rfind(':');
    TlsIdentity identity;
    if (colon == absl::string_view::npos ||
        !absl::SimpleAtoi(item.substr(colon + 1), &identity.node)) {
      return false;
    }
    identity.name = std::string(item.substr(0, colon));
    out->push_back(identity);
  }
  return true;
}

bool Parse(absl::string_view value, LinkPolicy* out) {
  *out = value == "grpc"   ? LinkPolicy::kGrpc
         : value == "rdma" ? LinkPolicy::kRdma
                           : LinkPolicy::kAuto;
  return value == "grpc" || value == "rdma" || value == "auto";
}

bool Parse(absl::string_view value, RdmaSecurity* out) {
  *out = value == "mac"    ? RdmaSecurity::kMac
         : value == "aead" ? RdmaSecurity::kAead
                           : RdmaSecurity::kTrustFabric;
  return value == "mac" || value == "aead" || value == "trust_fabric";
}

bool Parse(absl::string_view value, Compression* out) {
  *out = value == "on"       ? Compression::kOn
         : value == "auto"   ? Compression::kAuto
         : value == "stream" ? Compression::kStream
                             : Compression::kOff;
  return *out != Compression::kOff || value == "off";
}

bool Parse(absl::string_view value, FastElection* out) {
  *out = value == "on"       ? FastElection::kOn
         : value == "direct" ? FastElection::kDirect
                             : FastElection::kOff;
  return value == "on" || value == "direct" || value == "off";
}

// Return the values that Parse accepts.
const char* ValuesOf(const uint32_t& /*option*/) { return "a whole number below 2^32"; }
const char* ValuesOf(const uint64_t& /*option*/) { return "a whole number"; }
const char* ValuesOf(const bool& /*option*/) { return "true or false"; }
const char* ValuesOf(const std::string& /*option*/) { return "any text"; }
const char* ValuesOf(const std::vector<std::string>& /*option*/) { return "any texts"; }
const char* ValuesOf(const std::vector<TlsIdentity>& /*option*/) { return "NAME:NODE,NAME:NODE"; }
const char* ValuesOf(const LinkPolicy& /*option*/) { return "auto, grpc or rdma"; }
const char* ValuesOf(const RdmaSecurity& /*option*/) { return "aead, mac or trust_fabric"; }
const char* ValuesOf(const Compression& /*option*/) { return "off, on, auto or stream"; }
const char* ValuesOf(const FastElection& /*option*/) { return "off, on or direct"; }

// Changes `*option` and returns nullptr if `value` is valid. Otherwise returns the valid values.
template <typename Type>
const char* Assign(absl::string_view value, Type* option) {
  Type parsed = *option;
  if (!Parse(value, &parsed)) return ValuesOf(parsed);
  *option = std::move(parsed);
  return nullptr;
}

struct Setter {
  absl::string_view name;
  const char* (*set)(absl::string_view value, Options* options);
};

#define HAWSER_OPTION(name)                                                     \
  Setter {                                                                      \
#name, [](absl::string_view v, Options * o) { return Assign(v, &o->name); } \
  }
#define HAWSER_TUNING(name)                                                            \
  Setter {                                                                             \
#name, [](absl::string_view v, Options * o) { return Assign(v, &o->tuning.name); } \
  }

constexpr Setter kSetters[] = {
    HAWSER_OPTION(node_id),
    HAWSER_OPTION(cluster_id),
    HAWSER_OPTION(listen_address),
    HAWSER_OPTION(advertised_addresses),
    HAWSER_OPTION(allow_insecure_network),
    HAWSER_OPTION(tls_certificate_file),
    HAWSER_OPTION(tls_key_file),
    HAWSER_OPTION(tls_ca_file),
    HAWSER_OPTION(tls_identities),
    HAWSER_OPTION(tls_optional),
    HAWSER_OPTION(tls_versions),
    HAWSER_OPTION(tls_cipher_suites),
    HAWSER_OPTION(link_policy),
    HAWSER_OPTION(rdma_security),
    HAWSER_OPTION(spin_us),
    HAWSER_OPTION(checksums),
    HAWSER_OPTION(record_directory),
    HAWSER_OPTION(rdma_listen_address),
    HAWSER_OPTION(rdma_slot_bytes),
    HAWSER_OPTION(rdma_receive_slots),
    HAWSER_OPTION(rdma_traffic_class),
    HAWSER_OPTION(compression),
    HAWSER_OPTION(merge_runs),
    HAWSER_OPTION(flow_rules),
    HAWSER_OPTION(message_bytes_max),
    HAWSER_OPTION(message_entries_max),
    HAWSER_OPTION(calls_max),
    HAWSER_OPTION(peers_max),
    HAWSER_OPTION(content_bytes_per_s_max),
    HAWSER_OPTION(peer_content_bytes_per_s_max),
    HAWSER_OPTION(incoming_snapshots_max),
    HAWSER_OPTION(append_queue_bytes_max),
    HAWSER_OPTION(bulk_queue_bytes_max),
    HAWSER_OPTION(receive_window_bytes),
    HAWSER_OPTION(leased_bytes_max),
    HAWSER_OPTION(peer_silent_ms),
    HAWSER_OPTION(peer_idle_ms),
    HAWSER_OPTION(queue_delay_us),
    HAWSER_OPTION(fast_election),
    HAWSER_OPTION(peer_suspect_ms),
    HAWSER_OPTION(memory_bytes_max),
    HAWSER_TUNING(grpc_frame_bytes_max),
    HAWSER_TUNING(codec_groups_max),
    HAWSER_TUNING(urgent_queue_messages_max),
    HAWSER_TUNING(append_queue_messages_max),
    HAWSER_TUNING(bulk_queue_messages_max),
    HAWSER_TUNING(urgent_queue_bytes_max),
    HAWSER_TUNING(ack_delay_ms),
    HAWSER_TUNING(ack_frames_max),
    HAWSER_TUNING(ack_bytes_max),
    HAWSER_TUNING(no_link_append_ms),
    HAWSER_TUNING(no_link_urgent_ms),
    HAWSER_TUNING(hello_timeout_ms),
    HAWSER_TUNING(hello_connections_max),
    HAWSER_TUNING(redial_delay_ms_min),
    HAWSER_TUNING(redial_delay_ms_max),
    HAWSER_TUNING(provisional_peer_ms),
    HAWSER_TUNING(switch_timeout_ms),
    HAWSER_TUNING(tls_reload_ms),
    HAWSER_TUNING(tls_renew_ms),
    HAWSER_TUNING(rdma_spin_us_max),
    HAWSER_TUNING(rdma_ack_timeout_exponent),
    HAWSER_TUNING(rdma_retries),
    HAWSER_TUNING(rdma_ticket_ms),
    HAWSER_TUNING(rdma_retry_ms_min),
    HAWSER_TUNING(rdma_retry_ms_max),
    HAWSER_TUNING(rdma_stable_ms),
    HAWSER_TUNING(rdma_flaps_max),
    HAWSER_TUNING(rdma_flap_window_ms),
    HAWSER_TUNING(rdma_quarantine_ms),
    HAWSER_TUNING(rdma_silent_ms),
};

#undef HAWSER_OPTION
#undef HAWSER_TUNING

}  // namespace

absl::Status Options::Set(absl::string_view name, absl::string_view value) {
  for (const Setter& setter : kSetters) {
    if (setter.name != name) continue;
    const char* const valid_values = setter.set(value, this);
    if (valid_values == nullptr) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("option ", name, " cannot have the value '", value, "'; use ", valid_values));
  }
  return absl::InvalidArgumentError(absl::StrCat("unknown option '", name, "'"));
}

}  // namespace hawser
