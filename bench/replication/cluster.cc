#include "bench/replication/cluster.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/replication/host.h"
#include "bench/replication/member.h"
#include "bench/replication/peer_text.h"
#include "bench/support/clock.h"
#include "bench/support/interruption.h"
#include "bench/support/network.h"
#include "bench/support/workload.h"
#include "transport/link/address.h"

namespace hawser::bench {
namespace {

constexpr int kStartTimeoutMs = 20'000;
constexpr int kStopTimeoutMs = 20'000;

// Returns `first` with a port that is `number` higher, or an empty string if `first` is empty.
std::string AdminAddress(const std::string& first, int number) {
  if (first.empty()) return first;
  Address address = *ParseAddress(first);
  address.port = static_cast<uint16_t>(address.port + number);
  return address.ToString();
}

// True if a member runs on this machine. The leader is member 0.
bool RunsHere(const std::vector<std::string>& hosts, int number) {
  return number == 0 || hosts.size() == 1;
}

// Returns the host of a member.
const std::string& HostOf(const std::vector<std::string>& hosts, int number) {
  if (RunsHere(hosts, number)) return hosts[0];
  return hosts[1 + static_cast<size_t>(number - 1) % (hosts.size() - 1)];
}

Usage Difference(const Usage& before, const Usage& after) {
  Usage usage = after;
  usage.set_cpu_seconds(after.cpu_seconds() - before.cpu_seconds());
  usage.set_context_switches(after.context_switches() - before.context_switches());
  if (after.has_system_calls()) {
    usage.set_system_calls(after.system_calls() - before.system_calls());
  }
  return usage;
}

}  // namespace

struct Cluster::Meters {
  std::vector<Usage> members;
  // Why a member has left its link since the last reading. Each one chooses the link of its own
  // messages.
  std::string departure;
  uint64_t traffic_bytes = 0;
  double busy_seconds = 0;
  int64_t now_ns = 0;
};

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::Start(const ClusterPlan& plan,
                                                        const Workload& workload,
                                                        const std::string& record_directory) {
  std::unique_ptr<Cluster> cluster(new Cluster);
  cluster->workload_ = workload;
  absl::StatusOr<std::string> device = DeviceOf(plan.hosts[0]);
  if (!device.ok()) return device.status();
  cluster->device_ = *std::move(device);
  for (int i = 0; i <= workload.followers(); ++i) {
    if (absl::Status started = cluster->StartMember(plan, i); !started.ok()) return started;
  }
  Setup setup;
  setup.set_version(kProtocolVersion);
  *setup.mutable_workload() = workload;
  setup.set_leader_has_records(!workload.records().empty());
  setup.set_count_system_calls(plan.count_system_calls);
  std::vector<std::string> followers;
  for (int i = 1; i <= workload.followers(); ++i) {
    if (absl::Status ready = cluster->SetUp(plan, i, setup, &followers); !ready.ok()) return ready;
  }
  *setup.mutable_followers() = {followers.begin(), followers.end()};
  setup.set_record_directory(record_directory);
  if (absl::Status ready = cluster->SetUp(plan, 0, setup, &followers); !ready.ok()) return ready;
  return cluster;
}

absl::Status Cluster::StartMember(const ClusterPlan& plan, int number) {
  const std::string name = number == 0 ? "leader" : absl::StrCat("follower", number - 1);
  absl::StatusOr<std::unique_ptr<MemberProcess>> process =
      RunsHere(plan.hosts, number)
          ? MemberProcess::Start(name, plan.cores[static_cast<size_t>(number)])
          : MemberProcess::StartOn(HostOf(plan.hosts, number), plan.hosts[0], name);
  if (!process.ok()) return process.status();
  members_.push_back(Member{*std::move(process), {}, {}});
  return absl::OkStatus();
}

absl::Status Cluster::SetUp(const ClusterPlan& plan, int number, Setup setup,
                            std::vector<std::string>* followers) {
  setup.set_node(number == 0 ? kLeaderNode : FollowerNode(number - 1));
  setup.set_host(HostOf(plan.hosts, number));
  if (RunsHere(plan.hosts, number)) {
    setup.set_admin_address(AdminAddress(plan.admin_address, number));
  }
  if (number > 0) setup.mutable_workload()->clear_records();
  if (!plan.credentials.empty()) {
    *setup.mutable_tls() = plan.credentials[static_cast<size_t>(number)];
  }
  Member& member = members_[static_cast<size_t>(number)];
  Request request;
  *request.mutable_setup() = std::move(setup);
  if (absl::Status sent = member.process->control().Send(request.SerializeAsString()); !sent.ok()) {
    return sent;
  }
  absl::StatusOr<Response> ready = Expect(&member, kStartTimeoutMs);
  if (!ready.ok()) return ready.status();
  member.host = ready->host();
  if (number > 0) followers->push_back(HostPort(HostOf(plan.hosts, number), ready->port()));
  return absl::OkStatus();
}

absl::StatusOr<Measurement> Cluster::RunPhase(const PhaseGoal& goal, int timeout_ms) {
  const absl::StatusOr<Meters> before = ReadMeters();
  if (!before.ok()) return before.status();
  Request request;
  *request.mutable_phase() = goal;
  if (absl::Status sent = leader().process->control().Send(request.SerializeAsString());
      !sent.ok()) {
    return sent;
  }
  absl::StatusOr<Response> response = Expect(&leader(), timeout_ms);
  if (!response.ok()) return response.status();
  const absl::StatusOr<Meters> after = ReadMeters();
  if (!after.ok()) return after.status();

  Measurement measurement = std::move(*response->mutable_measurement());
  *measurement.mutable_workload() = workload_;
  measurement.set_left_out_because(after->departure);
  double own_cpu_seconds = 0;
  for (size_t i = 0; i < members_.size(); ++i) {
    Usage* const usage = measurement.add_usage();
    *usage = Difference(before->members[i], after->members[i]);
    if (members_[i].host.boot_id() == leader().host.boot_id()) {
      own_cpu_seconds += usage->cpu_seconds();
    }
  }
  measurement.set_traffic_bytes(static_cast<double>(after->traffic_bytes - before->traffic_bytes));
  const double seconds = static_cast<double>(after->now_ns - before->now_ns) / 1e9;
  measurement.mutable_metrics()->set_foreign_cores(
      std::max(0.0, (after->busy_seconds - before->busy_seconds - own_cpu_seconds) / seconds));
  return measurement;
}

absl::StatusOr<Cluster::Meters> Cluster::ReadMeters() {
  Meters meters;
  Request request;
  request.set_read_usage(true);
  for (Member& member : members_) {
    if (absl::Status sent = member.process->control().Send(request.SerializeAsString());
        !sent.ok()) {
      return sent;
    }
    absl::StatusOr<Response> response = Expect(&member, kStopTimeoutMs);
    if (!response.ok()) return response.status();
    meters.members.push_back(response->usage());
    if (meters.departure.empty()) meters.departure = response->departure();
  }
  absl::StatusOr<uint64_t> bytes = TrafficBytes(device_);
  if (!bytes.ok()) return bytes.status();
  meters.traffic_bytes = *bytes;
  meters.busy_seconds = HostBusySeconds();
  meters.now_ns = NowNs();
  return meters;
}

absl::Status Cluster::Stop() {
  // Stop the leader first, because it reports a failure when a follower disappears.
  absl::Status status;
  for (Member& member : members_) status.Update(member.process->Stop(kStopTimeoutMs));
  return status;
}

std::vector<Host> Cluster::Hosts() const {
  std::vector<Host> hosts;
  for (const Member& member : members_) {
    const bool known = std::any_of(hosts.begin(), hosts.end(), [&member](const Host& host) {
      return host.boot_id() == member.host.boot_id();
    });
    if (!known) hosts.push_back(member.host);
  }
  return hosts;
}

absl::StatusOr<Response> Cluster::Expect(Member* member, int timeout_ms) {
  const int64_t deadline_ns = NowNs() + int64_t{timeout_ms} * 1'000'000;
  while (member->unread.empty()) {
    if (IsInterrupted()) return absl::CancelledError("interrupted");
    const int64_t left_ms = (deadline_ns - NowNs()) / 1'000'000;
    if (left_ms <= 0) {
      return absl::DeadlineExceededError(absl::StrCat(
          "no response from the ", member->process->name(), " within ", timeout_ms, " ms"));
    }
    absl::Status received = ReceiveAny(static_cast<int>(left_ms));
    if (!received.ok()) return received;
  }
  Response response = std::move(member->unread.front());
  member->unread.pop_front();
  return response;
}

absl::Status Cluster::ReceiveAny(int timeout_ms) {
  std::vector<pollfd> polls;
  for (const Member& member : members_) {
    polls.push_back({member.process->control().fd(), POLLIN, 0});
  }
  if (poll(polls.data(), polls.size(), timeout_ms) < 0 && errno != EINTR) {
    return absl::ErrnoToStatus(errno, "poll");
  }
  for (size_t i = 0; i < members_.size(); ++i) {
    if (polls[i].revents == 0) continue;
    MemberProcess& process = *members_[i].process;
    Response response;
    const absl::StatusOr<std::string> message = process.control().Receive();
    if (!message.ok() || !ParsePrintable(*message, LineBreaks::kReplaced, &response)) {
      const absl::Status stopped = process.Stop(kStopTimeoutMs);
      return absl::AbortedError(absl::StrCat("the ", process.name(), " exited",
                                             stopped.ok() ? "" : ": ", stopped.message()));
    }
    if (!response.error().empty()) {
      return absl::InternalError(absl::StrCat("the ", process.name(), ": ", response.error()));
    }
    members_[i].unread.push_back(std::move(response));
  }
  return absl::OkStatus();
}

}  // namespace hawser::bench
