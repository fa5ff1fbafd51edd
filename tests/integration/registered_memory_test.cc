// Tests payloads in memory of Transport::RegisterMemory.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <string>

#include "tests/integration/relayed_pair.h"
#include "tests/support/test_directory.h"

namespace hawser {
namespace {

constexpr size_t kBytes = 256 * 1024;
constexpr char kWarning[] = "memory of RegisterMemory are copied";

// The nodes have no TLS, because encryption copies each payload.
class RegisteredMemoryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    b_.Start({});
    a_.Start({b_.transport->listen_address()});
    ExpectExchange(&a_, &b_);
  }
  void TearDown() override {
    ExpectExchange(&a_, &b_);
    a_.transport.reset();
    munmap(memory_.data(), memory_.size());
  }

  void Map(int flags, int file) {
    void* const start = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, flags, file, 0);
    ASSERT_NE(start, MAP_FAILED);
    memory_ = {static_cast<char*>(start), kBytes};
  }

  // Sends the memory, filled with `letter`, and overwrites it as soon as its Hold is released.
  void SendAndCompare(char letter) {
    std::fill(memory_.begin(), memory_.end(), letter);
    EntryView entry;
    entry.data = {memory_.data(), memory_.size()};
    MessageView append = TestMessage(MessageType::kApp);
    append.entries = absl::MakeConstSpan(&entry, 1);
    const auto release = [](void* argument) {
      auto* const test = static_cast<RegisteredMemoryTest*>(argument);
      std::fill(test->memory_.begin(), test->memory_.end(), '?');
      test->held_ = false;
    };
    b_.Forget();
    held_ = true;
    ASSERT_EQ(a_.transport->Send(2, 0, append, {release, this}), SendResult::kAccepted);
    ASSERT_TRUE(WaitUntil([&] { return !held_ && b_.MessageCount() == 1; }));
    EXPECT_TRUE(b_.Seen().messages[0].data[0] == std::string(kBytes, letter));
  }

  absl::Span<char> memory_;
  std::atomic<bool> held_{false};
  PinnedNode a_{1};
  PinnedNode b_{2};
};

TEST_F(RegisteredMemoryTest, AnonymousMemoryIsRegisteredAndFreeAfterItsHold) {
  Map(MAP_PRIVATE | MAP_ANONYMOUS, /*file=*/-1);
  const auto registration = a_.transport->RegisterMemory(memory_).value();
  EXPECT_EQ(registration->registered(), OnCard());
  for (char letter = 'a'; letter <= 'z'; ++letter) ASSERT_NO_FATAL_FAILURE(SendAndCompare(letter));
  EXPECT_EQ(a_.Logged(kWarning), 0);
}

TEST_F(RegisteredMemoryTest, MappedFileIsCopiedAndMayBeTruncated) {
  const TestDirectory directory;
  directory.Write("log", std::string(kBytes, '?'));
  const int file = open(directory.Path("log").c_str(), O_RDWR);
  Map(MAP_SHARED, file);
  for (int round = 0; round < 2; ++round) {
    const auto registration = a_.transport->RegisterMemory(memory_).value();
    SendAndCompare('o');
    ASSERT_TRUE(ftruncate(file, 0) == 0 && ftruncate(file, kBytes) == 0);
    SendAndCompare('n');
    EXPECT_FALSE(registration->registered());
  }
  close(file);
  EXPECT_EQ(a_.Logged(kWarning), OnCard() ? 1 : 0);
}

}  // namespace
}  // namespace hawser
