// A node with RocksDB that gets SIGKILL during its first installation, for rocksdb_test.cc.
//
//   killed_node RECIPE DIRECTORY CLUSTER_ID STEP ADDRESS...
//
// The addresses are those of the nodes from 1, and this node has the next id. It prints its own
// address. A step is a call that syncs, or that changes a directory, also within RocksDB. The
// process is killed before the step with the number STEP, which counts from 1. If the installation
// has fewer steps, the process exits with 0 at its end, without closing anything.

#include <dlfcn.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "tests/integration/etcd_raft/node.h"
#include "tests/integration/etcd_raft/rocksdb_states.h"

namespace hawser::etcd_raft {
namespace {

std::atomic<int> steps_until_kill{0};  // Is not positive before the installation.

// Counts a step, and calls the function `name` of the C library.
template <typename... Arguments>
int Step(const char* name, Arguments... arguments) {
  if (--steps_until_kill == 0) kill(getpid(), SIGKILL);
  return reinterpret_cast<int (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(arguments...);
}

class Killer : public Observer {
 public:
  explicit Killer(int step) : step_(step) {}

  void BeforeInstallation(ReplicaName) override { steps_until_kill = step_; }
  void AfterInstallation(ReplicaName) override { std::_Exit(0); }

 private:
  const int step_;
};

void Run(const std::vector<std::string>& arguments) {
  HAWSER_CHECK(arguments.size() > 4);
  const std::vector<std::string> addresses(arguments.begin() + 4, arguments.end());
  Options options;
  options.node_id = addresses.size() + 1;
  options.cluster_id = arguments[2];
  options.peer_silent_ms = 60000;  // The machine can be busy.
  Killer killer(std::stoi(arguments[3]));
  Node node(options, arguments[1], ReplicaSettings(), StatesOf(arguments[0]), &killer);
  for (size_t i = 0; i < addresses.size(); ++i) node.SetAddress(i + 1, addresses[i]);
  std::cout << node.transport()->listen_address() << std::endl;
  // The input becomes readable when the test has ended. A follower needs no ticks.
  pollfd input = {STDIN_FILENO, POLLIN, 0};
  while (poll(&input, 1, /*timeout=*/1) <= 0) node.Turn(/*ticks=*/false);
}

}  // namespace
}  // namespace hawser::etcd_raft

// These definitions take precedence over those of the C library, also for shared libraries.
extern "C" {
using hawser::etcd_raft::Step;
int fsync(int fd) { return Step("fsync", fd); }
int fdatasync(int fd) { return Step("fdatasync", fd); }
int mkdir(const char* path, mode_t mode) noexcept { return Step("mkdir", path, mode); }
int link(const char* from, const char* to) noexcept { return Step("link", from, to); }
int rename(const char* from, const char* to) noexcept { return Step("rename", from, to); }
int remove(const char* path) noexcept { return Step("remove", path); }
int unlink(const char* path) noexcept { return Step("unlink", path); }
int unlinkat(int fd, const char* path, int flags) noexcept {
  return Step("unlinkat", fd, path, flags);
}
}

int main(int argc, char** argv) {
  hawser::etcd_raft::Run({argv + 1, argv + argc});
  return 1;
}
