// Sweeps a follower in another language (sweep.h):
//
//   sweep_program PROGRAM
//
// PROGRAM gets its options as arguments of the form name=value. It is node 2 of the cluster "card",
// prints its address, and ends with its input.

#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "tests/bench/card/sweep.h"
#include "tools/card/card.h"

namespace hawser::card {
namespace {

// Starts a program whose input and output are `socket`.
pid_t Start(std::vector<std::string> command, int socket) {
  std::vector<char*> arguments(command.size() + 1);
  for (size_t i = 0; i < command.size(); ++i) arguments[i] = command[i].data();
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, socket, STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, socket, STDOUT_FILENO);
  pid_t pid;
  HAWSER_CHECK(posix_spawn(&pid, arguments[0], &actions, nullptr, arguments.data(), environ) == 0);
  posix_spawn_file_actions_destroy(&actions);
  return pid;
}

std::string ReadLine(int socket) {
  std::string line;
  for (char next; read(socket, &next, 1) == 1 && next != '\n';) line += next;
  return line;
}

absl::Status SweepProgram(const std::string& program, const Polling& polling) {
  std::vector<std::string> command = FollowerOptionLines(polling);
  command.insert(command.begin(), program);
  int sockets[2];
  HAWSER_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) == 0);
  const pid_t follower = Start(command, sockets[1]);
  close(sockets[1]);
  const std::string address = ReadLine(sockets[0]);
  absl::Status status = address.empty() ? absl::UnavailableError("the program printed no address")
                                        : Sweep(LoopKind::kPoll, polling, address);
  // The timers of the follower stay held, so it may be unable to stop by itself.
  kill(follower, SIGKILL);
  waitpid(follower, nullptr, 0);
  close(sockets[0]);
  return status;
}

}  // namespace
}  // namespace hawser::card

int main(int argc, char** argv) {
  HAWSER_CHECK(argc == 2 && hawser::card::PlugIn());
  setenv("LD_PRELOAD", hawser::card::LibraryPath(), /*replace=*/1);
  for (const hawser::card::Polling& polling : hawser::card::PollingsToSweep()) {
    const absl::Status status = hawser::card::SweepProgram(argv[1], polling);
    if (status.ok()) continue;
    std::cerr << status << "\n";
    return 1;
  }
  std::cout << "no message has waited for a timer\n";
  return 0;
}
