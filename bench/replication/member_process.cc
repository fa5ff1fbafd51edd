#include "bench/replication/member_process.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "bench/replicate.pb.h"
#include "bench/support/network.h"
#include "bench/support/process.h"

namespace hawser::bench {
namespace {

absl::StatusOr<pid_t> StartMember(const std::string& name, const std::vector<int>& cores, int fd) {
  return StartSelf({"replicate", absl::StrCat(kMemberArgument, name)}, cores, fd, kMemberControlFd);
}

}  // namespace

absl::StatusOr<std::unique_ptr<MemberProcess>> MemberProcess::Start(const std::string& name,
                                                                    const std::vector<int>& cores) {
  const absl::StatusOr<std::pair<int, int>> fds = ControlChannel::MakePair();
  if (!fds.ok()) return fds.status();
  const absl::StatusOr<pid_t> pid = StartMember(name, cores, fds->second);
  close(fds->second);
  if (!pid.ok()) {
    close(fds->first);
    return pid.status();
  }
  return std::unique_ptr<MemberProcess>(new MemberProcess(name, *pid, fds->first));
}

absl::StatusOr<std::unique_ptr<MemberProcess>> MemberProcess::StartOn(const std::string& host,
                                                                      const std::string& leader,
                                                                      const std::string& name) {
  const absl::StatusOr<int> fd = ConnectTcp(HostPort(host, kServePort), leader);
  if (!fd.ok()) {
    return absl::UnavailableError(absl::StrCat(fd.status().message(),
                                               ": run the benchmark with --serve=", host, ",",
                                               leader, " on that machine"));
  }
  return std::unique_ptr<MemberProcess>(new MemberProcess(name, 0, *fd));
}

MemberProcess::~MemberProcess() {
  if (pid_ == 0) return;
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
}

absl::Status MemberProcess::Stop(int timeout_ms) {
  Request stop;
  stop.set_stop(true);
  control_.Send(stop.SerializeAsString()).IgnoreError();
  // The control channel is closed when the process exits. A member that failed may have sent an
  // error before.
  pollfd closed = {control_.fd(), POLLIN, 0};
  while (poll(&closed, 1, timeout_ms) > 0 && control_.Receive().ok()) {
  }
  if ((closed.revents & (POLLIN | POLLHUP)) == 0) {
    return absl::DeadlineExceededError(
        absl::StrCat(name_, " did not exit within ", timeout_ms, " ms"));
  }
  if (pid_ == 0) return absl::OkStatus();
  int status = 0;
  waitpid(pid_, &status, 0);
  pid_ = 0;
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return absl::OkStatus();
  return absl::InternalError(
      WIFSIGNALED(status) ? absl::StrCat(name_, " was terminated by signal ", WTERMSIG(status))
                          : absl::StrCat(name_, " exited with status ", WEXITSTATUS(status)));
}

absl::StatusOr<int> AcceptFromLeader(int listener, const std::string& leader) {
  static uint64_t refusals = 0;
  absl::StatusOr<int> fd = AcceptTcpFrom(listener, leader);
  if (absl::IsPermissionDenied(fd.status()) && LogThis(++refusals)) {
    std::fprintf(stderr, "hawser-bench: %s\n", std::string(fd.status().message()).c_str());
  }
  return fd;
}

void ServeMember(int listener, const std::string& leader, const std::string& name) {
  const absl::StatusOr<int> fd = AcceptFromLeader(listener, leader);
  if (!fd.ok()) return;
  StartMember(name, {}, *fd).status().IgnoreError();
  close(*fd);
  while (waitpid(-1, nullptr, WNOHANG) > 0) {
  }
}

absl::Status ServeMembers(const std::string& host, const std::string& leader) {
  const absl::StatusOr<int> listener = ListenTcp(HostPort(host, kServePort));
  if (!listener.ok()) return listener.status();
  for (;;) ServeMember(*listener, leader, "follower");
}

}  // namespace hawser::bench
