#ifndef HAWSER_TESTS_SITUATIONS_ENTRIES_H_
#define HAWSER_TESTS_SITUATIONS_ENTRIES_H_

// The formats of entries and snapshots, for the member programs in C++. See
// docs/internals/situations.md.

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <vector>

#include "tests/situations/member.h"

namespace hawser::situations {

constexpr size_t kMiB = 1 << 20;
// The number of places in the pattern at which a filler can begin. It is a prime.
constexpr size_t kFillerStarts = 2097143;

// Returns random bytes, of which every second 256 KiB compress well. A member that is measured gets
// bytes that repeat.
inline std::string MakePattern() {
  const std::string log = FromEnvironment("MEMBER_LOG");
  const bool is_measured = log == "memory" || log == "disk";
  std::string pattern(kFillerStarts + kMiB, '\0');
  uint64_t state = 1;
  size_t position = 0;
  for (char& byte : pattern) {
    state = state * 6364136223846793005 + 1;
    const int shift = (position >> 18) % 2 == 0 ? 56 : 62;
    byte = static_cast<char>(is_measured ? position % 251 : state >> shift);
    ++position;
  }
  return pattern;
}

// Returns the 1 MiB that begin at the byte `at` of an entry.
inline const char* FillerOf(uint64_t number, size_t at) {
  static const std::string pattern = MakePattern();
  return pattern.data() + (number * 40503 + at) % kFillerStarts;
}

inline void FillEntry(uint64_t number, void* entry, size_t bytes) {
  if (bytes > 0) std::memcpy(entry, &number, std::min(bytes, sizeof number));
  for (size_t at = sizeof number; at < bytes; at += kMiB) {
    std::memcpy(static_cast<char*>(entry) + at, FillerOf(number, at), std::min(kMiB, bytes - at));
  }
}

// Returns what a history has for an entry: its number, or 0 if its bytes or its size are wrong.
inline uint64_t NumberOf(const void* entry, size_t bytes) {
  uint64_t number = 0;
  if (bytes > 0) std::memcpy(&number, entry, std::min(bytes, sizeof number));
  if (bytes < sizeof number) return uint64_t{0x80 + bytes} << 56 | number;
  if (const uint64_t size = number >> 32; size != 0 && size != bytes) return 0;
  for (size_t at = sizeof number; at < bytes; at += kMiB) {
    const char* const filler = static_cast<const char*>(entry) + at;
    if (std::memcmp(filler, FillerOf(number, at), std::min(kMiB, bytes - at)) != 0) return 0;
  }
  return number;
}

struct SnapshotHeader {
  uint64_t entries = 0;
  uint64_t ballast_mib = 0;

  size_t ballast_start() const { return sizeof(SnapshotHeader) + entries * sizeof(uint64_t); }
  size_t snapshot_bytes() const { return ballast_start() + ballast_mib * kMiB; }
};

inline std::string EncodeSnapshot(const std::vector<uint64_t>& history, size_t ballast_mib) {
  const SnapshotHeader header = {history.size(), ballast_mib};
  std::string snapshot(reinterpret_cast<const char*>(&header), sizeof header);
  snapshot.append(reinterpret_cast<const char*>(history.data()), history.size() * sizeof(uint64_t));
  snapshot.resize(header.snapshot_bytes());
  for (size_t i = 0; i < ballast_mib; ++i) {
    FillEntry(i + 1, &snapshot[header.ballast_start() + i * kMiB], kMiB);
  }
  return snapshot;
}

// Returns the history in a snapshot. Ends the process if the snapshot is damaged.
inline std::vector<uint64_t> DecodeSnapshot(const char* snapshot, size_t bytes) {
  SnapshotHeader header;
  if (bytes >= sizeof header) std::memcpy(&header, snapshot, sizeof header);
  if (header.entries > bytes || header.ballast_mib > bytes || header.snapshot_bytes() != bytes) {
    Die("a snapshot has a wrong size");
  }
  for (size_t i = 0; i < header.ballast_mib; ++i) {
    const char* const ballast = snapshot + header.ballast_start() + i * kMiB;
    if (NumberOf(ballast, kMiB) != i + 1) Die("a snapshot has wrong bytes");
  }
  std::vector<uint64_t> history(header.entries);
  std::memcpy(history.data(), snapshot + sizeof header, header.entries * sizeof(uint64_t));
  return history;
}

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_ENTRIES_H_
