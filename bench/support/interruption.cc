#include "bench/support/interruption.h"

#include <csignal>
#include <cstdio>
#include <initializer_list>

namespace hawser::bench {
namespace {

volatile std::sig_atomic_t postponed_signal = 0;

void PostponeSignal(int number) {
  postponed_signal = number;
  // Ctrl-C also ends a program that reads the output, such as tee.
  std::signal(SIGPIPE, SIG_IGN);
}

}  // namespace

void PostponeInterruption() {
  for (const int number : {SIGINT, SIGTERM}) {
    struct sigaction action = {};
    if (sigaction(number, nullptr, &action) != 0 || action.sa_handler == SIG_IGN) continue;
    action = {};
    action.sa_handler = PostponeSignal;
    sigaction(number, &action, nullptr);
  }
}

bool IsInterrupted() { return postponed_signal != 0; }

void EndIfInterrupted() {
  if (!IsInterrupted()) return;
  std::fflush(nullptr);
  std::signal(postponed_signal, SIG_DFL);
  std::raise(postponed_signal);
}

}  // namespace hawser::bench
