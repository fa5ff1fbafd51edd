#ifndef HAWSER_TESTS_SUPPORT_PROGRAM_SEED_H_
#define HAWSER_TESTS_SUPPORT_PROGRAM_SEED_H_

// Lets each change of the code try other seeds, while all runs of one program try the same.

#include <cstdint>
#include <fstream>
#include <iterator>

namespace hawser {

// Returns a seed that depends only on the bytes of the running program. The seed is a multiple of
// 1000 above all fixed seeds of the tests, so a test can use the next 999 numbers, too.
inline uint64_t ProgramSeed() {
  std::ifstream program("/proc/self/exe", std::ios::binary);
  // FNV-1a, because the hashes of Abseil differ between processes.
  uint32_t hash = 2166136261u;
  for (std::istreambuf_iterator<char> at(program), end; at != end; ++at) {
    hash = (hash ^ static_cast<unsigned char>(*at)) * 16777619u;
  }
  return (uint64_t{1} << 32 | hash) * 1000;
}

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_PROGRAM_SEED_H_
