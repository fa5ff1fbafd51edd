#ifndef HAWSER_TESTS_SUPPORT_COMMIT_SEED_H_
#define HAWSER_TESTS_SUPPORT_COMMIT_SEED_H_

// Lets each commit try other seeds, while all runs of one commit try the same.

#include <cstdint>
#include <cstdlib>

namespace hawser {

// Returns a seed that depends only on the environment variable HAWSER_COMMIT, which tools/test sets
// to the hash of HEAD. Returns a fixed seed if the variable is not set. The seed is a multiple of
// 1000 above all fixed seeds of the tests, so a test can use the next 999 numbers, too.
inline uint64_t CommitSeed() {
  const char* const commit = std::getenv("HAWSER_COMMIT");
  // FNV-1a, because the hashes of Abseil differ between processes.
  uint32_t hash = 2166136261u;
  for (const char* at = commit; at != nullptr && *at != '\0'; ++at) {
    hash = (hash ^ static_cast<unsigned char>(*at)) * 16777619u;
  }
  return (uint64_t{1} << 32 | hash) * 1000;
}

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_COMMIT_SEED_H_
