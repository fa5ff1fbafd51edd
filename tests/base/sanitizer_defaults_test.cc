// Tests that a race on a payload fails a test. Runs only with ThreadSanitizer.

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <thread>

namespace hawser {
namespace {

using Access = void (*)(char* payload);

constexpr size_t kPayloadBytes = 4096;
// Volatile variables keep the compiler from removing a call, or from replacing it by instructions.
volatile size_t payload_bytes = kPayloadBytes;
char copied[kPayloadBytes];
char* volatile destination = copied;

void Load(char* payload) { *destination = *payload; }
void Store(char* payload) { *static_cast<volatile char*>(payload) = 1; }
void Copy(char* payload) { std::memcpy(destination, payload, payload_bytes); }
void Free(char* payload) { std::free(payload); }
void Send(char* payload) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) std::abort();
  if (send(ends[0], payload, payload_bytes, 0) < 0) std::abort();
}

// Calls `first` on another thread and then `second`, and exits. The calls are synchronized only if
// `order` is seq_cst.
[[noreturn]] void ExitAfter(Access first, Access second,
                            std::memory_order order = std::memory_order_relaxed) {
  char* const payload = static_cast<char*>(std::calloc(1, payload_bytes));
  std::atomic<bool> is_done{false};
  std::thread thread([&] {
    first(payload);
    is_done.store(true, order);
  });
  while (!is_done.load(order)) std::this_thread::yield();
  second(payload);
  thread.join();
  _exit(0);  // ThreadSanitizer replaces the code after a report.
}

bool HasFailed(int status) { return status != 0; }

constexpr char kReport[] = "ThreadSanitizer: data race";

TEST(SanitizerDefaultsDeathTest, StoreAfterLoadIsReported) {
  EXPECT_EXIT(ExitAfter(Load, Store), HasFailed, kReport);
}

TEST(SanitizerDefaultsDeathTest, StoreAfterMemcpyIsReported) {
  EXPECT_EXIT(ExitAfter(Copy, Store), HasFailed, kReport);
}

TEST(SanitizerDefaultsDeathTest, StoreAfterSendIsReported) {
  EXPECT_EXIT(ExitAfter(Send, Store), HasFailed, kReport);
}

TEST(SanitizerDefaultsDeathTest, FreeAfterLoadIsReported) {
  EXPECT_EXIT(ExitAfter(Load, Free), HasFailed, kReport);
}

TEST(SanitizerDefaultsDeathTest, SynchronizedFreeAfterMemcpyIsNotReported) {
  EXPECT_EXIT(ExitAfter(Copy, Free, std::memory_order_seq_cst), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace hawser
