#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_COMPAT_ASIO_PROBE_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_COMPAT_ASIO_PROBE_H_

// Finds out some options of an asio_service, which has no method that returns them. Only the
// deprecated form of NuRaftMigration::Create, which programs for version 0.1 call, needs this.

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <exception>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser {

// Observes what an asio_service does. Has only static methods, which block their thread.
class NuRaftAsioProbe {
 public:
  // Returns true if a listener of `asio` reports that it uses SSL. Opens and closes `port`.
  static bool ReportsSsl(::nuraft::asio_service* asio, uint16_t port) {
    const auto reader = std::make_shared<LogReader>();
    ::nuraft::ptr<::nuraft::logger> logger = reader;
    asio->create_rpc_listener(port, logger);
    return reader->ssl;
  }

  // Lets `asio` send a heartbeat of term 0 to a loopback port of this process. Returns OK if the
  // heartbeat arrives in plain text and without metadata, and otherwise an error with the reason.
  static absl::Status SendsPlainRequests(::nuraft::asio_service* asio, int32_t source,
                                         int32_t destination) {
    const Socket listener(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const uint16_t port = ListenOnLoopback(listener.fd);
    if (port == 0) return absl::UnavailableError("no loopback port can be opened to examine it");
    const auto client = asio->create_client(absl::StrCat("127.0.0.1:", port));
    auto request = std::make_shared<::nuraft::req_msg>(0, ::nuraft::append_entries_request, source,
                                                       destination, 0, 0, 0);
    // NuRaft holds no reference to a client during its SSL handshake, which outlasts this call.
    ::nuraft::rpc_handler keep_client = [client](auto& /*response*/, auto& /*error*/) {};
    try {
      client->send(request, keep_client, kPatienceMs);
    } catch (const std::exception& exception) {
      return absl::UnavailableError(absl::StrCat("its resolver has failed: ", exception.what()));
    }
    const std::string header = ReadHeader(listener.fd);
    if (header.size() < kHeaderBytes) {
      return absl::UnavailableError("it has not sent a request to this process in time");
    }
    if (header[0] != kRequestMarker) return absl::FailedPreconditionError("it uses SSL");
    if (header.substr(kDataSizeOffset, kDataSizeBytes) != std::string(kDataSizeBytes, '\0')) {
      return absl::FailedPreconditionError("it adds metadata to requests");
    }
    return absl::OkStatus();
  }

 private:
  // How long each step of the probe waits.
  static constexpr int kPatienceMs = 2000;
  // The header of a request in NuRaft's format. Metadata counts as data.
  static constexpr size_t kHeaderBytes = 54;
  static constexpr char kRequestMarker = 0;
  static constexpr size_t kDataSizeOffset = 42;
  static constexpr size_t kDataSizeBytes = 4;

  struct LogReader final : ::nuraft::logger {
    void put_details(int /*level*/, const char* /*file*/, const char* /*function*/, size_t /*line*/,
                     const std::string& text) override {
      ssl = ssl || absl::StrContains(text, "SSL ENABLED");
    }
    bool ssl = false;
  };

  // Owns a file descriptor, which is negative after an error.
  struct Socket {
    explicit Socket(int descriptor) : fd(descriptor) {}
    Socket(const Socket&) = delete;
    Socket& operator=(const Socket&) = delete;
    ~Socket() {
      if (fd >= 0) close(fd);
    }
    const int fd;
  };

  // Returns the port that the kernel has chosen, or 0 after an error.
  static uint16_t ListenOnLoopback(int fd) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    const bool ok =
        bind(fd, generic, size) == 0 && listen(fd, 1) == 0 && getsockname(fd, generic, &size) == 0;
    return ok ? ntohs(address.sin_port) : 0;
  }

  // Returns true if `fd` becomes readable in time. Waits in short steps, because signals end them.
  static bool AwaitReadable(int fd) {
    constexpr int kStepMs = 20;
    pollfd readable = {fd, POLLIN, 0};
    for (int waited_ms = 0; waited_ms < kPatienceMs; waited_ms += kStepMs) {
      if (poll(&readable, 1, kStepMs) > 0) return true;
    }
    return false;
  }

  // Accepts a connection, and returns up to kHeaderBytes of its first bytes.
  static std::string ReadHeader(int listener) {
    if (!AwaitReadable(listener)) return "";
    const Socket connection(accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    std::string header;
    while (connection.fd >= 0 && header.size() < kHeaderBytes && AwaitReadable(connection.fd)) {
      char bytes[kHeaderBytes];
      const ssize_t count = read(connection.fd, bytes, kHeaderBytes - header.size());
      if (count <= 0) break;
      header.append(bytes, static_cast<size_t>(count));
    }
    return header;
  }
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_COMPAT_ASIO_PROBE_H_
