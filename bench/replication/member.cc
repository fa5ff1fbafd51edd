#include "bench/replication/member.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/optional.h"
#include "bench/replication/contestants.h"
#include "bench/replication/control_channel.h"
#include "bench/replication/host.h"
#include "bench/replication/member_process.h"
#include "bench/replication/remote_setup.h"
#include "bench/replication/usage_meter.h"
#include "bench/support/clock.h"

namespace hawser::bench {
namespace {

// Reports the error to the coordinator and ends the process without destructors, because other
// threads may still be running.
[[noreturn]] void Fail(ControlChannel* control, absl::string_view why) {
  Response response;
  response.set_error(std::string(why));
  control->Send(response.SerializeAsString()).IgnoreError();
  _exit(1);
}

void OrFail(ControlChannel* control, const absl::Status& status) {
  if (!status.ok()) Fail(control, status.message());
}

void Send(ControlChannel* control, const Response& response) {
  OrFail(control, control->Send(response.SerializeAsString()));
}

Request Receive(ControlChannel* control) {
  const absl::StatusOr<std::string> message = control->Receive();
  OrFail(control, message.status());
  Request request;
  if (!request.ParseFromString(*message)) Fail(control, "received an invalid request");
  return request;
}

void SendUsage(ControlChannel* control, const UsageMeter& meter, std::string departure) {
  Response response;
  response.set_departure(std::move(departure));
  *response.mutable_usage() = meter.Read();
  Send(control, response);
}

// Appends entries at their times during a phase of an open loop.
class Pacer {
 public:
  explicit Pacer(LeaderSide* side)
      : thread_([this, side] {
          prctl(PR_SET_TIMERSLACK, 1);  // The thread wakes up on time instead of 50 us later.
          while (!ended_) SleepUntil(side->AppendDue());
        }) {}
  ~Pacer() {
    ended_ = true;
    thread_.join();
  }
  Pacer(const Pacer&) = delete;
  Pacer& operator=(const Pacer&) = delete;

 private:
  // Sleeps for up to 1 ms, so that the thread soon notices the end of the phase.
  static void SleepUntil(int64_t due_ns) {
    const int64_t left_ns = std::clamp<int64_t>(due_ns - NowNs(), 0, 1'000'000);
    std::this_thread::sleep_for(std::chrono::nanoseconds(due_ns == 0 ? 100'000 : left_ns));
  }

  std::atomic<bool> ended_{false};
  std::thread thread_;
};

// Runs one phase and returns its result.
Measurement RunPhase(const PhaseGoal& goal, const Workload& workload, LeaderSide* side,
                     ReplicaLeader* leader) {
  const uint64_t drops_before = side->drops();
  Measurement measurement;
  {
    absl::optional<Pacer> pacer;
    if (workload.rate() > 0 && !AppendsOnMemberThread(workload)) pacer.emplace(side);
    measurement = side->RunPhase(goal, leader);
  }
  measurement.mutable_metrics()->set_drops(static_cast<double>(side->drops() - drops_before));
  side->TakeWaits(&measurement);
  return measurement;
}

int RunLeader(ControlChannel* control, const Setup& setup, const UsageMeter& meter,
              LeaderSide* side, ReplicaLeader* leader) {
  OrFail(control, side->Connect({setup.followers().begin(), setup.followers().end()}));
  Response ready;
  *ready.mutable_host() = DescribeHost();
  Send(control, ready);
  for (;;) {
    const Request request = Receive(control);
    if (request.read_usage()) {
      SendUsage(control, meter, side->TakeDeparture());
    } else if (request.has_phase()) {
      Response response;
      *response.mutable_measurement() = RunPhase(request.phase(), setup.workload(), side, leader);
      Send(control, response);
    } else {
      return 0;
    }
  }
}

int RunFollower(ControlChannel* control, const Setup& setup, const UsageMeter& meter,
                FollowerSide* side) {
  const absl::StatusOr<int> port = side->Listen(setup.host());
  OrFail(control, port.status());
  Response ready;
  ready.set_port(*port);
  *ready.mutable_host() = DescribeHost();
  Send(control, ready);
  std::thread requests([&] {
    while (Receive(control).read_usage()) SendUsage(control, meter, side->TakeDeparture());
    side->Stop();
  });
  side->Serve();
  requests.join();
  return 0;
}

}  // namespace

int RunMember() {
  ControlChannel control(kMemberControlFd);
  fcntl(kMemberControlFd, F_SETFD, FD_CLOEXEC);
  const Setup setup = Receive(&control).setup();
  if (setup.version() != kProtocolVersion) {
    Fail(&control, "the machines run different versions of this program");
  }
  OrFail(&control, CheckRemoteSetup(setup, control.fd()));
  const Contestant* const contestant = FindContestant(setup.workload().contestant());
  if (contestant == nullptr) {
    Fail(&control, absl::StrCat("unknown contestant ", setup.workload().contestant()));
  }
  UsageMeter meter;
  if (setup.count_system_calls()) OrFail(&control, meter.CountSystemCalls());
  const FailFn fail = [&control](const std::string& why) { Fail(&control, why); };
  if (setup.node() == kLeaderNode) {
    // Outlives the contestant, whose threads use it until they end.
    ReplicaLeader leader(setup.workload());
    return RunLeader(&control, setup, meter, contestant->make_leader(setup, fail).get(), &leader);
  }
  return RunFollower(&control, setup, meter, contestant->make_follower(setup, fail).get());
}

}  // namespace hawser::bench
