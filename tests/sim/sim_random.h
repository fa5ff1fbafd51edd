#ifndef HAWSER_TESTS_SIM_SIM_RANDOM_H_
#define HAWSER_TESTS_SIM_SIM_RANDOM_H_

// The random numbers of a simulation, which depend only on the seed.

#include <cstdint>

namespace hawser {

// The function of SplitMix64. Its results are the same on every machine.
constexpr uint64_t MixBits(uint64_t bits) {
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9u;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111ebu;
  return bits ^ (bits >> 31);
}

class SimRandom {
 public:
  explicit SimRandom(uint64_t seed) : state_(MixBits(seed + 0x9e3779b97f4a7c15u)) {}

  uint64_t Next() { return MixBits(state_ += 0x9e3779b97f4a7c15u); }
  // Returns a number from 0 to limit - 1, or 0 if `limit` is 0.
  uint64_t Below(uint64_t limit) { return limit == 0 ? 0 : Next() % limit; }
  // Returns a number from `first` to `last`.
  int64_t Between(int64_t first, int64_t last) {
    return first + static_cast<int64_t>(Below(static_cast<uint64_t>(last - first) + 1));
  }
  // Returns true with a probability of `percent` / 100.
  bool Percent(uint32_t percent) { return Below(100) < percent; }
  // Returns a number from `first` to `last`. Small numbers are more frequent: each power of two has
  // the same probability.
  int64_t Skewed(int64_t first, int64_t last) {
    const uint64_t span = static_cast<uint64_t>(last - first);
    int bits = 0;
    while (bits < 63 && (span >> bits) != 0) ++bits;
    const uint64_t cut = span >> Below(static_cast<uint64_t>(bits) + 1);
    return first + static_cast<int64_t>(Below(cut + 1));
  }
  // Returns a size of at most 2^`bits_max` + 32. Half of the sizes are close to a power of two.
  uint32_t Size(int bits_max) {
    const int64_t power = int64_t{1} << Between(0, bits_max);
    const int64_t size = Percent(50) ? Between(0, power) : power + Between(-32, 32);
    return static_cast<uint32_t>(size < 0 ? 0 : size);
  }

 private:
  uint64_t state_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SIM_RANDOM_H_
