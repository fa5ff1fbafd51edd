// Runs a fuzz target with the files of its corpus, so that every build repeats the inputs that
// fuzzing has found, and with mutations of them that are new after each change of the code.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <random>
#include <string>

#include "tests/support/program_seed.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size);

namespace {

constexpr int kMutationsOfEachFile = 200;
// The number of mutations that add up before the next one begins with the file again.
constexpr int kMutationsInARow = 4;

void Run(const std::string& bytes) {
  // Use a heap block of the exact size, so that AddressSanitizer detects a read past the end.
  const std::unique_ptr<uint8_t[]> copy(new uint8_t[bytes.size()]);
  std::copy(bytes.begin(), bytes.end(), copy.get());
  LLVMFuzzerTestOneInput(copy.get(), bytes.size());
}

void Mutate(std::mt19937_64& random, std::string* bytes) {
  if (bytes->empty()) return bytes->push_back(static_cast<char>(random()));
  const size_t at = random() % bytes->size();
  const size_t length = 1 + random() % 10;
  switch (random() % 5) {
    case 0:
      (*bytes)[at] ^= static_cast<char>(1 << random() % 8);
      break;
    case 1:
      bytes->replace(at, length, length, '\xff');  // The largest numbers and the longest varints.
      break;
    case 2:
      bytes->erase(at, length);
      break;
    case 3:
      bytes->insert(at, bytes->substr(random() % bytes->size(), length));
      break;
    default:
      bytes->resize(at);
  }
}

bool Replay(const std::filesystem::path& path, uint64_t seed) {
  std::ifstream in(path, std::ios::binary);
  if (!in) {
    std::fprintf(stderr, "cannot read %s\n", path.c_str());
    return false;
  }
  const std::string bytes((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
  std::printf("%s: %zu bytes\n", path.c_str(), bytes.size());
  std::fflush(stdout);
  Run(bytes);
  std::mt19937_64 random(seed);
  std::string mutated;
  for (int i = 0; i < kMutationsOfEachFile; ++i) {
    if (i % kMutationsInARow == 0) mutated = bytes;
    Mutate(random, &mutated);
    Run(mutated);
  }
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  const uint64_t seed = hawser::ProgramSeed();
  size_t files = 0;
  for (int at = 1; at < argc; ++at) {
    std::error_code error;
    if (!std::filesystem::is_directory(argv[at], error)) {
      std::fprintf(stderr, "%s is not a directory\n", argv[at]);
      return 1;
    }
    for (const auto& entry : std::filesystem::recursive_directory_iterator(argv[at])) {
      if (entry.is_regular_file()) {
        if (!Replay(entry.path(), seed)) {
          return 1;
        }
        ++files;
      }
    }
  }
  if (files == 0) {
    std::fprintf(stderr, "the corpus contains no files\n");
    return 1;
  }
  std::printf("replayed %zu files\n", files);
  return 0;
}
