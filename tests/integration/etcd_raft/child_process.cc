#include "tests/integration/etcd_raft/child_process.h"

#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

#include "base/check.h"

namespace hawser::etcd_raft {

ChildProcess::ChildProcess(std::vector<std::string> command) {
  int ends[2];
  HAWSER_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
  socket_ = ends[0];
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  std::vector<char*> arguments;
  for (std::string& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  HAWSER_CHECK(posix_spawn(&pid_, arguments[0], &actions, nullptr, arguments.data(), environ) == 0);
  posix_spawn_file_actions_destroy(&actions);
  close(ends[1]);
}

ChildProcess::~ChildProcess() {
  close(socket_);
  if (!status_.has_value()) TEMP_FAILURE_RETRY(waitpid(pid_, nullptr, 0));
}

void ChildProcess::Write(absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent =
        TEMP_FAILURE_RETRY(send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL));
    HAWSER_CHECK(sent > 0);
    bytes.remove_prefix(sent);
  }
}

std::string ChildProcess::Read(size_t size) {
  while (unread_.size() < size) {
    char buffer[16 << 10];
    const ssize_t received = TEMP_FAILURE_RETRY(read(socket_, buffer, sizeof(buffer)));
    HAWSER_CHECK(received > 0);
    unread_.append(buffer, received);
  }
  std::string bytes = unread_.substr(0, size);
  unread_.erase(0, size);
  return bytes;
}

std::string ChildProcess::ReadLine() {
  std::string line;
  for (std::string next = Read(1); next != "\n"; next = Read(1)) line += next;
  return line;
}

std::optional<int> ChildProcess::ExitStatus() {
  int status = 0;
  if (!status_.has_value() && waitpid(pid_, &status, WNOHANG) == pid_) status_ = status;
  return status_;
}

}  // namespace hawser::etcd_raft
