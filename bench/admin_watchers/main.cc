// bench/admin_watchers: measures how much 200 watchers of the admin server slow down the data path.
//
//     bazel run --config=opt //bench/admin_watchers
//
// The two nodes run in this process. The watchers run in a second process; half of them stop
// reading after their first update. Rounds with and without watchers alternate, and the result is
// the ratio of their throughputs.

#include <grpcpp/grpcpp.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/strings/str_cat.h"
#include "admin/admin.grpc.pb.h"
#include "admin/admin_server.h"
#include "base/check.h"
#include "base/log.h"
#include "bench/clock.h"
#include "bench/command_line.h"
#include "bench/process.h"
#include "bench/table.h"
#include "transport/transport.h"

ABSL_FLAG(int, watchers, 200, "number of watchers");
ABSL_FLAG(int, rounds, 7, "number of rounds with watchers, and of rounds without");
ABSL_FLAG(double, seconds, 1, "duration of a round");
ABSL_FLAG(std::string, watch, "",
          "address of the admin server to watch; set by the program for its second process");

namespace hawser::bench {
namespace {

constexpr uint64_t kDepth = 256;

// Responds to each append. The leader keeps kDepth appends in flight.
class Follower : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    MessageView response;
    response.type = MessageType::kAppResp;
    response.from = 2;
    response.to = 1;
    response.term = 1;
    response.index = message.index + 1;
    transport->Send(from, group, response);
  }
  void OnUnreachable(NodeId, const LossReport&) override { HAWSER_CHECK(false); }
  Transport* transport = nullptr;
};

class Leader : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView&, Lease) override {
    acknowledged.fetch_add(1, std::memory_order_relaxed);
    SendOne();
  }
  void OnUnreachable(NodeId, const LossReport&) override { HAWSER_CHECK(false); }
  void OnPeerChange(NodeId, bool up, LinkKind, CloseReason) override {
    for (uint64_t i = 0; up && i < kDepth; ++i) SendOne();
  }
  void SendOne() {
    EntryView entry;
    entry.term = 1;
    entry.index = next_ + 1;
    entry.data = data_;
    MessageView append;
    append.type = MessageType::kApp;
    append.from = 1;
    append.to = 2;
    append.term = append.log_term = 1;
    append.index = next_;
    append.entries = absl::MakeConstSpan(&entry, 1);
    if (transport->Send(2, 0, append) == SendResult::kAccepted) ++next_;
  }
  Transport* transport = nullptr;
  std::atomic<uint64_t> acknowledged{0};

 private:
  const std::string data_ = std::string(64, 'x');
  uint64_t next_ = 0;
};

std::unique_ptr<Transport> Make(NodeId node, RaftHandler* handler) {
  Options options;
  options.node_id = node;
  options.cluster_id = "bench";
  options.link_policy = LinkPolicy::kGrpc;
  options.peer_silent_ms = 5000;
  return *Transport::Create(options, handler);
}

// Runs the second process: starts `count` watchers and prints "ready" when each has received its
// first update. Watches until the process is killed.
int Watch(const std::string& address, int count) {
  std::vector<std::thread> readers;
  std::atomic<int> ready{0};
  for (int i = 0; i < count; ++i) {
    readers.emplace_back([&, i] {
      grpc::ChannelArguments arguments;
      arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
      const auto stub = admin::Admin::NewStub(
          grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
      grpc::ClientContext context;
      admin::WatchStreamsRequest request;
      request.set_counters(true);
      const auto reader = stub->WatchStreams(&context, request);
      admin::StreamsUpdate update;
      HAWSER_CHECK(reader->Read(&update));
      if (++ready == count) {
        std::printf("ready\n");
        std::fflush(stdout);
      }
      while (i % 2 == 0 && reader->Read(&update)) {
      }
      pause();
    });
  }
  for (std::thread& reader : readers) reader.join();
  return 0;
}

// Runs the watchers in a second process, which the destructor kills.
class Watchers {
 public:
  explicit Watchers(const std::string& address) {
    int out[2];
    HAWSER_CHECK(pipe(out) == 0);
    const absl::StatusOr<pid_t> pid =
        StartSelf({"admin_watchers", absl::StrCat("--watch=", address),
                   absl::StrCat("--watchers=", absl::GetFlag(FLAGS_watchers))},
                  /*cores=*/{}, out[1], STDOUT_FILENO);
    HAWSER_CHECK(pid.ok());
    pid_ = *pid;
    close(out[1]);
    char byte;
    HAWSER_CHECK(read(out[0], &byte, 1) == 1);
    close(out[0]);
  }
  ~Watchers() {
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
  }
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

 private:
  pid_t pid_ = -1;
};

// Returns the number of appends that are acknowledged per second.
double Measure(const Leader& leader) {
  const int64_t began_ns = NowNs();
  const uint64_t before = leader.acknowledged;
  std::this_thread::sleep_for(
      std::chrono::milliseconds(static_cast<int64_t>(absl::GetFlag(FLAGS_seconds) * 1000)));
  return static_cast<double>(leader.acknowledged - before) * 1e9 /
         static_cast<double>(NowNs() - began_ns);
}

int Run() {
  Leader leader;
  Follower follower;
  const std::unique_ptr<Transport> b = Make(2, &follower);
  const std::unique_ptr<Transport> a = Make(1, &leader);
  leader.transport = a.get();
  follower.transport = b.get();
  HAWSER_CHECK(b->AddPeer(1, {}).ok() && a->AddPeer(2, {b->listen_address()}).ok());
  HAWSER_CHECK(b->Start().ok() && a->Start().ok());
  const auto server = admin::AdminServer::Start(a.get(), {});
  HAWSER_CHECK(server.ok());
  std::vector<double> without;
  std::vector<double> with;
  for (int round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    without.push_back(Measure(leader));
    const Watchers watchers((*server)->listen_address());
    const uint64_t reads_before = (*server)->looks();
    with.push_back(Measure(leader));
    std::printf(
        "round %d: %.0f appends/s without, %.0f with %d watchers, ratio %.3f, %llu reads of the "
        "state\n",
        round + 1, without.back(), with.back(), absl::GetFlag(FLAGS_watchers),
        with.back() / without.back(),
        static_cast<unsigned long long>((*server)->looks() - reads_before));
    std::fflush(stdout);
  }
  std::printf("median: %.0f without, %.0f with, ratio %.3f\n", Median(without), Median(with),
              Median(with) / Median(without));
  SetLogSink([](const LogLine&) {});
  return 0;
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  hawser::bench::ParseFlagsOrExit(
      argc, argv, "Measures how much watchers of the admin server slow down the transport.");
  const std::string watch = absl::GetFlag(FLAGS_watch);
  if (!watch.empty()) return hawser::bench::Watch(watch, absl::GetFlag(FLAGS_watchers));
  return hawser::bench::Run();
}
