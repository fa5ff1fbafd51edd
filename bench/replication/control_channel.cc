#include "bench/replication/control_channel.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace hawser::bench {
namespace {

constexpr uint32_t kMaxBytes = 1 << 20;

// Receives exactly `size` bytes.
absl::Status ReceiveBytes(int fd, char* out, size_t size, int timeout_ms) {
  while (size > 0) {
    pollfd readable = {fd, POLLIN, 0};
    if (timeout_ms >= 0 && poll(&readable, 1, timeout_ms) <= 0) {
      return absl::DeadlineExceededError("the other process does not respond");
    }
    const ssize_t received = recv(fd, out, size, 0);
    if (received < 0 && errno == EINTR) continue;
    if (received < 0) return absl::ErrnoToStatus(errno, "control channel");
    if (received == 0) {
      return absl::UnavailableError("the other process closed the control channel");
    }
    out += received;
    size -= static_cast<size_t>(received);
  }
  return absl::OkStatus();
}

}  // namespace

ControlChannel::~ControlChannel() { close(fd_); }

absl::StatusOr<std::pair<int, int>> ControlChannel::MakePair() {
  int fds[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0) {
    return absl::ErrnoToStatus(errno, "socketpair");
  }
  return std::make_pair(fds[0], fds[1]);
}

absl::Status ControlChannel::Send(absl::string_view message) {
  const auto size = static_cast<uint32_t>(message.size());
  std::string frame(sizeof(size), '\0');
  std::memcpy(frame.data(), &size, sizeof(size));
  frame.append(message.data(), message.size());
  // The socket blocks until it has accepted all bytes, so messages of several threads do not mix.
  if (send(fd_, frame.data(), frame.size(), MSG_NOSIGNAL) != static_cast<ssize_t>(frame.size())) {
    return absl::ErrnoToStatus(errno, "control channel");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ControlChannel::Receive() { return ReceiveWithin(-1); }

absl::StatusOr<std::string> ControlChannel::ReceiveWithin(int timeout_ms) {
  uint32_t size;
  absl::Status status = ReceiveBytes(fd_, reinterpret_cast<char*>(&size), sizeof(size), timeout_ms);
  if (!status.ok()) return status;
  if (size > kMaxBytes) {
    return absl::InvalidArgumentError("the control channel received an invalid message length");
  }
  std::string message(size, '\0');
  if (status = ReceiveBytes(fd_, message.data(), size, timeout_ms); !status.ok()) return status;
  return message;
}

}  // namespace hawser::bench
