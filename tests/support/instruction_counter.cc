#include "tests/support/instruction_counter.h"

#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>

namespace hawser {
namespace {

// Checking Holds allocates memory and reads each payload, which must not be counted.
[[maybe_unused]] const int holds_unchecked = setenv("HAWSER_SELF_CHECK", "0", 1);

// The reason for which the child stops itself.
enum class Mark : uint64_t { kBegin, kEnd, kPause, kResume };

// True in the child process.
bool counted = false;

#if defined(__x86_64__)

inline void StopWith(Mark mark) { __asm__ volatile("int3" : : "D"(mark) : "memory"); }

// The kernel adds this bit to SIGTRAP when it stops the child at a system call.
constexpr int kAtSystemCall = 0x80;

// Waits until the child stops. Returns false if it has ended or stopped for another reason.
bool WaitForStop(pid_t child, int* signal) {
  int status = 0;
  if (waitpid(child, &status, 0) != child || !WIFSTOPPED(status)) return false;
  *signal = WSTOPSIG(status);
  return (*signal & ~kAtSystemCall) == SIGTRAP;
}

// Returns true if the child has stopped itself, and sets the reason.
bool ReadMark(pid_t child, Mark* mark) {
  siginfo_t info = {};
  if (ptrace(PTRACE_GETSIGINFO, child, nullptr, &info) != 0 || info.si_code != SI_KERNEL) {
    return false;
  }
  user_regs_struct registers = {};
  ptrace(PTRACE_GETREGS, child, nullptr, &registers);
  *mark = static_cast<Mark>(registers.rdi);
  return true;
}

// Continues the child with `step`. Returns how often it stops between Mark::kBegin and Mark::kEnd,
// or -1 if it does not reach kEnd.
int64_t Follow(pid_t child, __ptrace_request step) {
  int signal = 0;
  if (!WaitForStop(child, &signal)) return -1;
  ptrace(PTRACE_SETOPTIONS, child, nullptr, PTRACE_O_TRACESYSGOOD);
  int64_t stops = 0;
  bool paused = false;
  while (ptrace(paused ? PTRACE_CONT : step, child, nullptr, nullptr) == 0) {
    if (!WaitForStop(child, &signal)) return -1;
    Mark mark;
    if (signal == SIGTRAP && ReadMark(child, &mark)) {
      if (mark == Mark::kEnd) return stops;
      paused = mark == Mark::kPause;
    } else {
      ++stops;
    }
  }
  return -1;
}

int64_t StopsOf(const std::function<void()>& work, __ptrace_request step) {
  const pid_t child = fork();
  if (child < 0) return -1;
  if (child == 0) {
    if (ptrace(PTRACE_TRACEME, 0, nullptr, nullptr) != 0) _exit(1);
    counted = true;
    StopWith(Mark::kBegin);
    work();
    StopWith(Mark::kEnd);
    _exit(0);
  }
  const int64_t stops = Follow(child, step);
  ptrace(PTRACE_KILL, child, nullptr, nullptr);
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  return stops;
}

int64_t Steps(const std::function<void()>& work) { return StopsOf(work, PTRACE_SINGLESTEP); }
// The child stops before and after each system call.
int64_t Calls(const std::function<void()>& work) {
  const int64_t stops = StopsOf(work, PTRACE_SYSCALL);
  return stops < 0 ? -1 : stops / 2;
}

#else

inline void StopWith(Mark mark) {}
int64_t Steps(const std::function<void()>& work) { return -1; }
int64_t Calls(const std::function<void()>& work) { return -1; }

#endif

}  // namespace

void PauseCounting() {
  if (counted) StopWith(Mark::kPause);
}

void ResumeCounting() {
  if (counted) StopWith(Mark::kResume);
}

int64_t CountInstructions(const std::function<void()>& work) {
  const int64_t empty = Steps([] {});
  const int64_t steps = Steps(work);
  return empty < 0 || steps < 0 ? -1 : steps - empty;
}

int64_t CountSystemCalls(const std::function<void()>& work) { return Calls(work); }

bool InstructionsMatter() {
#if defined(__OPTIMIZE__) && defined(NDEBUG)
  return true;
#else
  return false;
#endif
}

}  // namespace hawser
