#include "tests/integration/api_program_memory.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <string>

#include "base/check.h"

namespace hawser {
namespace {

constexpr size_t kPageBytes = 4096;
constexpr size_t kOffsetMax = 1 << 20;

thread_local bool inside_send = false;

// Returns `bytes` random bytes.
std::string MakePattern(size_t bytes) {
  std::mt19937 random(1);
  std::string pattern(bytes, '\0');
  for (size_t at = 0; at + sizeof(uint32_t) <= bytes; at += sizeof(uint32_t)) {
    const auto word = static_cast<uint32_t>(random());
    std::memcpy(&pattern[at], &word, sizeof(word));
  }
  return pattern;
}

char* Map(size_t bytes) {
  void* const start =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  HAWSER_CHECK(start != MAP_FAILED);
  return static_cast<char*>(start);
}

}  // namespace

absl::string_view TestContent(uint64_t number, size_t bytes) {
  static const auto* const pattern =
      new std::string(MakePattern(kTestContentBytesMax + kOffsetMax));
  return absl::string_view(*pattern).substr(number * 4099 % kOffsetMax, bytes);
}

void ExpectTestContent(const MessageView& append) {
  std::string payload;
  for (const EntryView& entry : append.entries) {
    payload.append(entry.data.data(), entry.data.size());
  }
  EXPECT_TRUE(payload == TestContent(append.log_term, append.commit)) << "a message has changed";
}

InsideSend::InsideSend() { inside_send = true; }
InsideSend::~InsideSend() { inside_send = false; }

HeldMemory::HeldMemory(absl::string_view content)
    : mapped_((content.size() + kPageBytes - 1) / kPageBytes * kPageBytes),
      start_(Map(mapped_ + kPageBytes)) {
  char* const begin = start_ + mapped_ - content.size();
  std::copy(content.begin(), content.end(), begin);
  bytes_ = absl::string_view(begin, content.size());
  HAWSER_CHECK(mprotect(start_, mapped_, PROT_READ) == 0);
  HAWSER_CHECK(mprotect(start_ + mapped_, kPageBytes, PROT_NONE) == 0);
}

HeldMemory::~HeldMemory() { munmap(start_, mapped_ + kPageBytes); }

Hold HeldMemory::hold() {
  return {[](void* memory) { static_cast<HeldMemory*>(memory)->Release(); }, this};
}

void HeldMemory::Release() {
  EXPECT_FALSE(inside_send) << "a Hold was released inside Send";
  ++releases_;
  // Frees the memory but keeps the addresses, so that no other memory can take their place.
  HAWSER_CHECK(madvise(start_, mapped_, MADV_DONTNEED) == 0);
  HAWSER_CHECK(mprotect(start_, mapped_, PROT_NONE) == 0);
}

}  // namespace hawser
