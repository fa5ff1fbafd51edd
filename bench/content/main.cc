// bench/content: measures how fast a snapshot of any size is sent over a loopback connection. `tcp`
// sends the same bytes over a plain TCP connection, with the same checksum. See
// docs/benchmarking.md.

#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/strings/match.h"
#include "absl/strings/str_format.h"
#include "bench/content/contestants.h"
#include "bench/report/table.h"
#include "bench/support/command_line.h"
#include "bench/support/process.h"

ABSL_FLAG(uint64_t, mib, 4096, "size of the content in MiB");
ABSL_FLAG(int, rounds, 3, "number of measurements of each case; the table shows their median");
ABSL_FLAG(std::string, only, "", "measures only contestants whose name contains this text");
ABSL_FLAG(std::string, directory, "/tmp",
          "where the files are; needs twice the size of the content");
ABSL_FLAG(std::string, rdma_address, "", "sends over RDMA between ports of this address");

namespace hawser::bench {
namespace {

struct Contestant {
  const char* name;
  ContentOrigin origin;
  void (*receive)(const ContentCase&, int port_fd);
  void (*send)(const ContentCase&, uint16_t port);
};
constexpr Contestant kContestants[] = {
    {"tcp", ContentOrigin::kMemory, &ReceiveWithTcp, &SendWithTcp},
    {"hawser", ContentOrigin::kMemory, &ReceiveWithHawser, &SendWithHawser},
    {"tcp, file to file", ContentOrigin::kFile, &ReceiveWithTcp, &SendWithTcp},
    {"hawser, file to file", ContentOrigin::kFile, &ReceiveWithHawser, &SendWithHawser},
    {"C interface, file to file", ContentOrigin::kFile, &ReceiveWithCInterface,
     &SendWithCInterface},
    {"C interface, pipe to file", ContentOrigin::kPipe, &ReceiveWithCInterface,
     &SendWithCInterface},
};

struct Result {
  double seconds = 0;
  double cpu_seconds = 0;   // Of both processes.
  double sender_mib = 0;    // Peak memory of the sender above its memory before the transfer.
  double receiver_mib = 0;  // Peak memory of the receiver above its memory before the transfer.
};

bool Run(const Contestant& contestant, const ContentCase& c, Result* result) {
  int port_fds[2];
  int report_fds[2];
  if (pipe(port_fds) != 0 || pipe(report_fds) != 0) return false;
  ContentCase measured = c;
  measured.origin = contestant.origin;
  measured.report_fd = report_fds[1];
  const pid_t receiver = Fork([&] {
    contestant.receive(measured, port_fds[1]);
    return true;
  });
  uint16_t port = 0;
  close(port_fds[1]);
  bool ok = read(port_fds[0], &port, sizeof(port)) == sizeof(port);
  close(port_fds[0]);
  const pid_t sender = ok ? Fork([&] {
    contestant.send(measured, port);
    return true;
  })
                          : -1;
  close(report_fds[1]);
  ContentReport reports[2];
  for (ContentReport& report : reports) {
    ok = ok && read(report_fds[0], &report, sizeof(report)) == sizeof(report);
    if (report.sender) result->seconds = report.seconds;
    result->cpu_seconds += report.cpu_seconds;
    (report.sender ? result->sender_mib : result->receiver_mib) = report.peak_mib;
  }
  close(report_fds[0]);
  for (const pid_t pid : {sender, receiver}) {
    if (pid > 0) ok = ExitedWell(pid) && ok;
  }
  return ok;
}

int Main() {
  ContentCase c;
  c.bytes = absl::GetFlag(FLAGS_mib) << 20;
  c.directory = absl::GetFlag(FLAGS_directory);
  c.rdma_address = absl::GetFlag(FLAGS_rdma_address);
  std::vector<Contestant> contestants;
  for (const Contestant& contestant : kContestants) {
    if (absl::StrContains(contestant.name, absl::GetFlag(FLAGS_only))) {
      contestants.push_back(contestant);
    }
  }
  std::vector<std::vector<Result>> results(contestants.size());
  for (int round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    for (size_t i = 0; i < results.size(); ++i) {
      Result result;
      if (!Run(contestants[i], c, &result)) {
        absl::FPrintF(stderr, "content: %s has failed\n", contestants[i].name);
        return 1;
      }
      results[i].push_back(result);
    }
  }
  const double gb = static_cast<double>(c.bytes) / 1e9;
  Table table({"contestant", "MB/s", "CPU s/GB", "sender MiB", "receiver MiB"});
  for (size_t i = 0; i < results.size(); ++i) {
    table.Add({contestants[i].name, Short(1000 * gb / MedianOf(results[i], &Result::seconds)),
               Short(MedianOf(results[i], &Result::cpu_seconds) / gb),
               Short(MedianOf(results[i], &Result::sender_mib)),
               Short(MedianOf(results[i], &Result::receiver_mib))});
  }
  std::fputs(table.Format().c_str(), stdout);
  return 0;
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  hawser::bench::ParseFlagsOrExit(
      argc, argv, "Measures how fast snapshots are sent over Hawser and over plain TCP.");
  return hawser::bench::Main();
}
