// Exchanges requests and responses between the two ports of tools/rdma_vm, and marks the part of
// each case that counter_plugin.cc counts. bench/rdma_instructions.py builds and runs it.
//
//     PROGRAM PORT BYTES,DEPTH,WARM_UP,COUNT...
//
// Prints a line for each case: the packets on the wire, and the nanoseconds between the marks.

#include <arpa/inet.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "bench/rdma_libraries/end.h"
#include "bench/rdma_libraries/marks.h"
#include "bench/support/clock.h"

namespace hawser::bench {

void Require(bool ok, const char* what) {
  if (ok) return;
  std::fprintf(stderr, "%s: %s failed (errno %d)\n", program_invocation_short_name, what, errno);
  _exit(1);
}

std::string Swap(const Side& side, const std::string& text) {
  Require(send(side.control, text.data(), text.size(), 0) > 0, "send");
  char other[4096];
  const ssize_t size = recv(side.control, other, sizeof(other), 0);
  Require(size > 0, "recv");
  return std::string(other, static_cast<size_t>(size));
}

sockaddr_in SocketAddress(const char* host, uint16_t port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  Require(inet_pton(AF_INET, host, &address.sin_addr) == 1, "inet_pton");
  return address;
}

namespace {

struct Case {
  size_t bytes = 0;
  size_t depth = 0;
  size_t warm_up = 0;
  size_t count = 0;
};

Case ParseCase(const char* text) {
  Case c;
  Require(std::sscanf(text, "%zu,%zu,%zu,%zu", &c.bytes, &c.depth, &c.warm_up, &c.count) == 4 &&
              c.bytes > 0 && c.bytes <= kRequestBytesMax && c.depth > 0 && c.depth <= kDepthMax,
          "parsing a case");
  return c;
}

// Puts a return instruction at both marks.
void MapMarks() {
  void* page = mmap(reinterpret_cast<void*>(kStartMark), 4096, PROT_READ | PROT_WRITE | PROT_EXEC,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);
  Require(page != MAP_FAILED, "mmap");
  std::memset(page, 0xc3, 4096);
}

void Mark(uint64_t address) { reinterpret_cast<void (*)()>(address)(); }

long Packets() {
  long sum = 0;
  for (const std::string wire : {"wire0", "wire1"}) {
    std::FILE* file =
        std::fopen(("/sys/class/net/" + wire + "/statistics/tx_packets").c_str(), "r");
    long packets = 0;
    Require(file != nullptr && std::fscanf(file, "%ld", &packets) == 1, "counting packets");
    std::fclose(file);
    sum += packets;
  }
  return sum;
}

// Sends `count` requests, and returns when each has its response.
void Exchange(End* end, const Case& c, size_t count) {
  size_t sent = 0;
  size_t done = 0;
  while (done < count) {
    const size_t more = std::min(count, done + c.depth) - sent;
    if (more > 0) end->Send(more, c.bytes);
    sent += more;
    done += end->Receive(kResponseBytes);
  }
  Require(done == count, "matching responses with requests");
}

void RunClient(End* end, const std::vector<Case>& cases) {
  MapMarks();
  for (const Case& c : cases) {
    Exchange(end, c, c.warm_up);
    const long packets = Packets();
    const int64_t start_ns = NowNs();
    Mark(kStartMark);
    Exchange(end, c, c.count);
    Mark(kStopMark);
    const long ns = NowNs() - start_ns;
    std::printf("case %ld %ld\n", Packets() - packets, ns);
    std::fflush(stdout);
  }
}

[[noreturn]] void RunServer(End* end, const std::vector<Case>& cases) {
  for (const Case& c : cases) {
    for (size_t done = 0; done < c.warm_up + c.count;) done += end->Respond(c.bytes);
  }
  // The last responses can still be queued. The client ends this process.
  for (;;) end->Receive(kResponseBytes);
}

int Main(int argc, char** argv) {
  Require(argc > 2, "reading the arguments");
  std::vector<Case> cases;
  for (int i = 2; i < argc; ++i) cases.push_back(ParseCase(argv[i]));
  // A process that wakes up must not preempt its peer, which would have a machine of its own.
  const sched_param no_priority = {};
  Require(sched_setscheduler(0, SCHED_BATCH, &no_priority) == 0, "sched_setscheduler");
  int control[2];
  Require(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, control) == 0, "socketpair");
  const auto port = static_cast<uint16_t>(std::atoi(argv[1]));
  const pid_t server = fork();
  Require(server >= 0, "fork");
  close(control[server == 0 ? 0 : 1]);
  if (server == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    RunServer(Connect({false, "rxe1", "10.77.0.2", "10.77.0.1", port, control[1]}).get(), cases);
  }
  const std::unique_ptr<End> end =
      Connect({true, "rxe0", "10.77.0.1", "10.77.0.2", port, control[0]});
  RunClient(end.get(), cases);
  kill(server, SIGKILL);
  waitpid(server, nullptr, 0);
  _exit(0);
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) { return hawser::bench::Main(argc, argv); }
