#ifndef HAWSER_BENCH_REPLICATION_MEMBER_PROCESS_H_
#define HAWSER_BENCH_REPLICATION_MEMBER_PROCESS_H_

// Starts the processes of a leader and its followers, on this machine and on others.

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bench/replication/control_channel.h"

namespace hawser::bench {

// The file descriptor of the control channel in a member process.
inline constexpr int kMemberControlFd = 3;

// The prefix of a member's first argument. The name of the member follows, for people who read the
// list of processes.
inline constexpr char kMemberArgument[] = "--replicate_member=";

// The port at which a machine starts members for another one.
inline constexpr int kServePort = 7400;

// A MemberProcess is this program, running as a member of the benchmark's cluster. It exits when
// its control channel is closed.
//
// There is one for each member of a measurement. It owns the control channel and, on this machine,
// the process.
//
// Threads: the coordinator's. No other thread may run while Start() is called.
class MemberProcess {
 public:
  // Starts a member on `cores` of this machine (on any core if `cores` is empty).
  static absl::StatusOr<std::unique_ptr<MemberProcess>> Start(const std::string& name,
                                                              const std::vector<int>& cores);
  // Lets ServeMembers() start a member on the machine with the IP address `host`. `leader` is the
  // address of this machine, which that one obeys.
  static absl::StatusOr<std::unique_ptr<MemberProcess>> StartOn(const std::string& host,
                                                                const std::string& leader,
                                                                const std::string& name);
  // Ends the process.
  ~MemberProcess();
  MemberProcess(const MemberProcess&) = delete;
  MemberProcess& operator=(const MemberProcess&) = delete;

  // Asks the member to stop and waits until it exits. Returns an error if it does not exit within
  // `timeout_ms`, or exits by itself with an error.
  absl::Status Stop(int timeout_ms);

  ControlChannel& control() { return control_; }
  const std::string& name() const { return name_; }

 private:
  // `pid` is 0 for a process on another machine.
  MemberProcess(const std::string& name, pid_t pid, int control_fd)
      : name_(name), pid_(pid), control_(control_fd) {}

  const std::string name_;
  pid_t pid_;
  ControlChannel control_;
};

// Accepts one connection. Logs it and returns PermissionDenied unless it comes from the IP address
// `leader`.
absl::StatusOr<int> AcceptFromLeader(int listener, const std::string& leader);

// Accepts one connection, and starts a member named `name` for it if it comes from `leader`.
void ServeMember(int listener, const std::string& leader, const std::string& name);

// Starts a follower for each connection from the IP address `leader` to this machine's IP address
// `host`, so that a coordinator there can run followers here. Returns only if it cannot listen.
// remote_setup.h limits what these followers do.
absl::Status ServeMembers(const std::string& host, const std::string& leader);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_MEMBER_PROCESS_H_
