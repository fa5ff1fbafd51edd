#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CHILD_PROCESS_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CHILD_PROCESS_H_

// Runs another program, and talks to it through its standard input and output.

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace hawser::etcd_raft {

// Owns one child process, which must end when its input does. Not thread-safe.
class ChildProcess {
 public:
  // `command` has the path of the program, and its arguments.
  explicit ChildProcess(std::vector<std::string> command);
  // Ends the input of the process, and waits for its exit.
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  // These methods block, and abort if the process has ended.
  void Write(absl::string_view bytes);
  std::string Read(size_t size);
  std::string ReadLine();

  // Returns the status of waitpid, or nothing while the process runs.
  std::optional<int> ExitStatus();

 private:
  pid_t pid_ = 0;
  int socket_ = -1;
  std::string unread_;
  std::optional<int> status_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CHILD_PROCESS_H_
