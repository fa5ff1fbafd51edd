#include "tools/kv_demo/exchange.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"

namespace hawser::kv {

Exchange::Exchange(std::string address, absl::string_view line, absl::Duration patience)
    : address_(std::move(address)),
      patience_(patience),
      deadline_(absl::Now() + patience),
      unsent_(absl::StrCat(line, "\n")) {
  const std::vector<std::string> parts = absl::StrSplit(address_, ':');
  sockaddr_in to{};
  to.sin_family = AF_INET;
  int port = 0;
  if (parts.size() != 2 || inet_pton(AF_INET, parts[0].c_str(), &to.sin_addr) != 1 ||
      !absl::SimpleAtoi(parts[1], &port)) {
    End(absl::InvalidArgumentError(absl::StrCat(address_, " is not of the form IP:port")));
    return;
  }
  to.sin_port = htons(static_cast<uint16_t>(port));
  fd_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  const bool connected = fd_ >= 0 && connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0;
  if (!connected && errno != EINPROGRESS) Fail(std::strerror(errno));
}

Exchange::~Exchange() {
  if (!ended()) close(fd_);
}

void Exchange::Await(absl::Span<Exchange* const> exchanges, absl::Time deadline) {
  std::vector<pollfd> sockets;
  for (const Exchange* exchange : exchanges) {
    const int16_t events = exchange->unsent_.empty() ? POLLIN : POLLOUT;
    sockets.push_back({exchange->fd_, events, 0});
    if (!exchange->ended()) deadline = std::min(deadline, exchange->deadline_);
  }
  const timespec timeout = absl::ToTimespec(std::max(deadline - absl::Now(), absl::ZeroDuration()));
  ppoll(sockets.data(), sockets.size(), &timeout, nullptr);
  for (size_t i = 0; i < exchanges.size(); ++i) {
    Exchange* const exchange = exchanges[i];
    if (sockets[i].revents != 0) {
      exchange->deadline_ = absl::Now() + exchange->patience_;
      exchange->unsent_.empty() ? exchange->Receive() : exchange->Send();
    } else if (!exchange->ended() && absl::Now() >= exchange->deadline_) {
      exchange->Fail("the server does not respond");
    }
  }
}

void Exchange::Send() {
  const ssize_t count = send(fd_, unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
  if (count >= 0) {
    unsent_.erase(0, static_cast<size_t>(count));
  } else if (errno != EAGAIN) {
    Fail(std::strerror(errno));
  }
}

void Exchange::Receive() {
  char bytes[4096];
  ssize_t count = 0;
  while ((count = recv(fd_, bytes, sizeof bytes, 0)) > 0) {
    received_.append(bytes, static_cast<size_t>(count));
  }
  if (count < 0 && errno == EAGAIN) return;
  if (count < 0) return Fail(std::strerror(errno));
  if (received_.empty() || received_.back() != '\n') {
    return Fail("the server closed the connection");
  }
  received_.pop_back();
  End(std::move(received_));
}

void Exchange::Fail(absl::string_view reason) {
  End(absl::UnavailableError(absl::StrCat(address_, ": ", reason)));
}

void Exchange::End(absl::StatusOr<std::string> response) {
  response_ = std::move(response);
  if (!ended()) close(std::exchange(fd_, -1));
}

}  // namespace hawser::kv
