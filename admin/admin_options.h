#ifndef HAWSER_ADMIN_ADMIN_OPTIONS_H_
#define HAWSER_ADMIN_ADMIN_OPTIONS_H_

// Options of the admin server.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "transport/options.h"

namespace hawser::admin {

struct AdminOptions {
  // --- Address and TLS ---

  // "host:port". With port 0 the kernel chooses the port; AdminServer::listen_address returns it.
  // Without TLS the host must be a loopback address, unless allow_insecure_network is set.
  std::string listen_address = "127.0.0.1:0";
  // "host:port" of the status page, of /metrics, /health, /live and /ready. Empty: no HTTP server.
  // TLS, permissions and the rule for addresses are the same as for listen_address.
  std::string http_address;
  // Allows plain text on addresses that are not loopback addresses.
  bool allow_insecure_network = false;
  // The TLS options have the same meaning as in the transport's options, and the same files can be
  // used. With TLS, every caller needs a certificate of this CA, except for /live and /ready. The
  // files are read again when they change.
  std::string tls_certificate_file;
  std::string tls_key_file;
  std::string tls_ca_file;
  // The nodes whose certificates do not contain the URI hawser://<cluster>/<node>.
  std::vector<TlsIdentity> tls_identities;
  // How often the TLS files are checked for changes.
  uint32_t tls_reload_ms = 1000;

  // --- Permissions (docs/security.md, "Admin") ---

  // Callers that send the token in this file may read and change streams. The file must belong to
  // the user of this process and have mode 0600 or stricter, or to root with 0640 or stricter. It
  // must contain 16 to 4096 printable characters. If change_token_file and changers are both empty,
  // no caller may change streams.
  std::string change_token_file;
  // Callers whose certificate has one of these URI or DNS names may read and change streams. Needs
  // TLS.
  std::vector<std::string> changers;
  // Callers that send the token in this file may read. If read_token_file and readers are both
  // empty, every caller on loopback may read without TLS, and every caller with a certificate may
  // read with TLS.
  std::string read_token_file;
  // Callers whose certificate has one of these URI or DNS names may read. Needs TLS.
  std::vector<std::string> readers;

  // --- Limits ---

  // The shortest time between two reads of the transport's status. Without watchers or waiting
  // calls, the status is read once a second.
  uint32_t interval_ms = 200;
  // The largest number of concurrent watchers.
  uint32_t watchers_max = 256;
  // A watcher that has received nothing for this long is disconnected.
  uint32_t watcher_stalled_ms = 30000;
  // The largest number of calls that wait for the next read of the status.
  uint32_t waiting_calls_max = 256;
  // The memory that gRPC may use for all connections.
  uint64_t memory_bytes_max = 64 * 1024 * 1024;

  bool tls() const { return !tls_certificate_file.empty(); }

  // Returns InvalidArgument if an option is invalid. The message names the option and says how to
  // correct it. Does not read the files.
  absl::Status Validate() const;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_ADMIN_OPTIONS_H_
