#ifndef HAWSER_ADMIN_ADMIN_SERVER_H_
#define HAWSER_ADMIN_ADMIN_SERVER_H_

// A gRPC server with which operators inspect and change the streams of a running transport.
//
//   hawser::admin::AdminOptions options;
//   options.listen_address = "127.0.0.1:7101";
//   options.change_token_file = "/etc/hawser/admin.token";
//   auto admin = hawser::admin::AdminServer::Start(transport.get(), options);
//   if (!admin.ok()) ...
//
// Then run `hawserctl --address=127.0.0.1:7101 streams`. See docs/operating.md.

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "admin/admin_options.h"
#include "transport/transport.h"

namespace hawser::admin {

// Serves the service of admin.proto and gRPC's health service, and reflection if //admin:reflection
// is linked. If http_address is set, also serves a status page for browsers and metrics for
// Prometheus.
//
// There is one AdminServer per Transport. Start creates it, and the application owns it. The
// transport must outlive the server, and may be stopped earlier. The server works on copies of the
// status (Transport::Describe), which it reads at most once an interval, regardless of the number
// of callers.
//
// The server accepts requests of up to 4 KiB, up to 32 calls on a connection, and up to 256 HTTP
// connections. It closes an HTTP connection after 10 s without progress.
//
// The gRPC port allows watchers_max plus 128 connections, and closes further ones at once. It
// closes a connection that has had no call for about 5 to 10 s, so that leaked connections make
// room for others; gRPC's clients connect again for their next call. A call that is still running,
// such as a watch, keeps its connection. While such calls fill the port, only the status page is
// available. gRPC 1.60 to 1.62 cannot limit the number of connections, and only close idle ones.
//
// The gRPC server restarts when tls_ca_file changes, unless lines were only added at its start or
// end ("Reloading" in docs/security.md). It closes its connections, and new ones wait briefly, or
// for about 5 s if a client has stopped reading. With gRPC 1.60 or later, they are refused instead
// during the restart. These versions can crash on a connection that Hawser has accepted for them,
// so gRPC itself listens at the port, and closes the port while it restarts. If the gRPC or the
// HTTP server cannot restart with new files, it logs an error and tries again with each check of
// the files.
//
// Thread-safe. The server has one thread of its own and uses gRPC's callback threads, which it
// shares with the rest of the process.
class AdminServer {
 public:
  // Returns InvalidArgument if an option or a file is invalid; the message says what to change.
  // Returns Unavailable if the address is in use or does not belong to this machine.
  static absl::StatusOr<std::unique_ptr<AdminServer>> Start(Transport* transport,
                                                            const AdminOptions& options);

  // Ends all calls. Must not run on a thread of gRPC.
  ~AdminServer();
  AdminServer(const AdminServer&) = delete;
  AdminServer& operator=(const AdminServer&) = delete;

  // Returns the address of the server, with the port that the kernel chose.
  const std::string& listen_address() const;

  // Returns the address of the status page, or "" if there is none.
  std::string http_address() const;

  // Adds lines and figures of the application to the status of this node, which the status pages
  // and `hawserctl cluster` show for every node. Replaces those of the last call. Each line is a
  // text, such as "leader, term 4", or a figure: a name of lower-case letters, digits and
  // underscores,
  // '=', and a number. At most 4 KiB and 32 figures are used. Two figures have a meaning:
  // - commit_ms: how long the leader takes to commit an entry. Shows whether the leader is slow.
  // - ready: with 0, /ready reports that this process is not ready.
  void SetStatus(absl::string_view text);

  // Returns the number of calls that were refused because the caller had no permission.
  uint64_t refused() const;
  // Returns how often the server has read the transport's status.
  uint64_t looks() const;

 private:
  class Impl;
  explicit AdminServer(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

// Returns the result of Transport::Describe as JSON, with the fields of StreamList in admin.proto.
std::string DescribeAsJson(const TransportStatus& status);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_ADMIN_SERVER_H_
