// Replaces fdatasync in the benchmark that the tests run, so that they can count its calls.

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

// If HAWSER_SYNC_LOG names a file, appends one byte to that file and takes 5 ms, like a slow disk.
extern "C" int fdatasync(int fd) {
  const char* const path = std::getenv("HAWSER_SYNC_LOG");
  if (path == nullptr) return static_cast<int>(syscall(SYS_fdatasync, fd));
  const int log = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
  if (log < 0) return -1;
  const bool written = write(log, "s", 1) == 1;
  close(log);
  usleep(5000);
  return written ? 0 : -1;
}
