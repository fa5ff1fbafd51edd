#ifndef HAWSER_ADMIN_SERVER_HTTP_SERVER_H_
#define HAWSER_ADMIN_SERVER_HTTP_SERVER_H_

// A small HTTP server for pages that can only be read.

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "admin/server/permissions.h"
#include "base/log.h"
#include "base/log_limiter.h"
#include "transport/link/security/certificate_files.h"

struct MHD_Connection;
struct MHD_Daemon;

namespace hawser::admin {

struct HttpResponse {
  int status = 200;
  std::string type = "text/plain; charset=utf-8";
  std::string body;
};

// Responds to GET and HEAD requests of callers that may read. Everybody may read /live and /ready.
//
// Callers identify themselves with the header "Authorization: Bearer TOKEN", with a token as the
// password of HTTP's basic authentication, which browsers ask for, or with a certificate. Slow
// clients are bounded: at most 256 connections, 32 KiB of memory for each, and 10 s without
// progress.
//
// Each AdminServer has at most one instance. Uses libmicrohttpd, with one thread of its own.
class HttpServer {
 public:
  // Returns the page at `path`. Runs on the thread of the server.
  using Handler = std::function<HttpResponse(const std::string& path)>;

  // Listens on `address` ("host:port"). Log lines name `node` and go to `log_sink`.
  // `certificates` is nullptr without TLS. All pointers must outlive the server. Returns
  // Unavailable if the server cannot listen there.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(const std::string& address, NodeId node,
                                                           const LogSink* log_sink,
                                                           const Permissions* permissions,
                                                           const CertificateFiles* certificates,
                                                           Handler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Uses the current certificates for new connections. Only one thread may call this function.
  void Reload();
  // Starts the server again if Reload has failed. Must be called on the thread that calls Reload.
  void Recover();

  // Returns the address, with the port that the kernel chose.
  const std::string& address() const { return address_; }
  // Returns the number of requests that were refused because the caller had no permission.
  uint64_t refused() const { return refused_.load(); }

 private:
  HttpServer(NodeId node, const LogSink* log_sink, const Permissions* permissions,
             const CertificateFiles* certificates, Handler handler)
      : node_(node),
        log_sink_(log_sink),
        permissions_(permissions),
        certificates_(certificates),
        handler_(std::move(handler)) {}

  // Starts a daemon that accepts connections on a duplicate of `socket_`. Returns nullptr on
  // failure.
  MHD_Daemon* Run();
  HttpResponse Respond(MHD_Connection* connection, const std::string& path);

  const NodeId node_;
  const LogSink* const log_sink_;
  const Permissions* const permissions_;
  const CertificateFiles* const certificates_;
  const Handler handler_;
  std::string address_;
  std::atomic<uint64_t> refused_{0};
  LogLimiter refusal_log_;
  int socket_ = -1;               // Keeps the port, also while there is no daemon.
  MHD_Daemon* daemon_ = nullptr;  // nullptr after Reload has failed.
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_HTTP_SERVER_H_
