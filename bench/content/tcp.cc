// The contestants `tcp` and `tcp, file to file` of bench/content.

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "bench/content/contestants.h"
#include "bench/support/network.h"
#include "transport/transfers/content_checksum.h"

namespace hawser::bench {
namespace {

constexpr size_t kWriteBytes = 256 * 1024;
constexpr size_t kReadBytesMax = 1024 * 1024;

void SendAll(int fd, absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    HAWSER_CHECK(sent > 0);
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
}

void ReceiveAll(int fd, char* out, size_t bytes) {
  HAWSER_CHECK(recv(fd, out, bytes, MSG_WAITALL) == static_cast<ssize_t>(bytes));
}

}  // namespace

void ReceiveWithTcp(const ContentCase& c, int port_fd) {
  const std::string path = absl::StrCat(c.directory, "/hawser_content.copy");
  const int file =
      c.files() ? open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
  // A program that writes to a file uses the same memory again.
  std::string memory(c.files() ? kReadBytesMax : ContentPattern().size(), '\1');
  const int listener = ListenTcp("127.0.0.1:0").value();
  const auto port = static_cast<uint16_t>(PortOf(listener).value());
  HAWSER_CHECK(write(port_fd, &port, sizeof(port)) == sizeof(port));
  const int fd = AcceptTcp(listener).value();
  const ContentMeter meter;
  ContentChecksum checksum;
  for (uint64_t at = 0; at < c.bytes;) {
    const size_t place = c.files() ? 0 : at % memory.size();
    const size_t room = std::min({kReadBytesMax, memory.size() - place, size_t{c.bytes - at}});
    const ssize_t count = recv(fd, &memory[place], room, 0);
    HAWSER_CHECK(count > 0);
    checksum.Add(absl::string_view(&memory[place], static_cast<size_t>(count)));
    HAWSER_CHECK(file < 0 || write(file, &memory[place], static_cast<size_t>(count)) == count);
    at += static_cast<uint64_t>(count);
  }
  uint64_t expected = 0;
  ReceiveAll(fd, reinterpret_cast<char*>(&expected), sizeof(expected));
  HAWSER_CHECK(expected == checksum.value());
  HAWSER_CHECK(file < 0 || (fsync(file) == 0 && close(file) == 0));
  SendAll(fd, "k");
  meter.Report(c, /*sender=*/false);
  if (c.files()) unlink(path.c_str());
}

void SendWithTcp(const ContentCase& c, uint16_t port) {
  const absl::string_view pattern = ContentPattern();
  const std::string path = MakeContentFile(c);
  std::string buffer(kReadBytesMax, '\1');
  const int fd = ConnectTcp(absl::StrCat("127.0.0.1:", port)).value();
  // With TCP_NODELAY, the kernel would send more packets, because each write would end with a small
  // one.
  const int off = 0;
  HAWSER_CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &off, sizeof(off)) == 0);
  const ContentMeter meter;
  const int file = c.files() ? open(path.c_str(), O_RDONLY | O_CLOEXEC) : -1;
  ContentChecksum checksum;
  for (uint64_t at = 0; at < c.bytes;) {
    absl::string_view bytes = pattern.substr(at % pattern.size(), kWriteBytes);
    if (c.files()) {
      const ssize_t count = read(file, &buffer[0], buffer.size());
      HAWSER_CHECK(count > 0);
      bytes = absl::string_view(buffer).substr(0, static_cast<size_t>(count));
    }
    checksum.Add(bytes);
    SendAll(fd, bytes);
    at += bytes.size();
  }
  const uint64_t value = checksum.value();
  SendAll(fd, absl::string_view(reinterpret_cast<const char*>(&value), sizeof(value)));
  char done = 0;
  ReceiveAll(fd, &done, 1);
  meter.Report(c, /*sender=*/true);
  if (c.files()) unlink(path.c_str());
}

}  // namespace hawser::bench
