#include "bench/check/checked_data.h"

#include <endian.h>

#include <algorithm>
#include <cstring>
#include <random>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace hawser::bench::check {

CheckedData::CheckedData(uint64_t node) : bytes_(kSnapshotBytes, '\0') {
  // The standard defines this sequence, so both machines get the same one.
  std::mt19937_64 random(node);
  for (size_t i = 0; i < kSnapshotBytes; i += sizeof(uint64_t)) {
    const uint64_t word = htole64(random());
    std::memcpy(&bytes_[i], &word, sizeof(word));
  }
}

absl::string_view CheckedData::Entry(uint64_t index, uint32_t size_bits) const {
  HAWSER_CHECK(size_bits <= kSizeBitsMax);
  const uint64_t scattered = index * 0x9e3779b97f4a7c15 >> 24;
  const uint64_t order = index % SizeCycle(size_bits);
  const size_t least = (size_t{1} << order) / 2;
  const size_t size = order == 0 || order > size_bits ? least : least + scattered % least;
  return Snapshot().substr(scattered % (kSnapshotBytes - size), size);
}

uint32_t CheckedData::Hash() const {
  uint32_t hash = 0;
  const auto add = [&hash](absl::string_view bytes) {
    for (const char byte : bytes) hash = hash * 31 + static_cast<uint8_t>(byte);
  };
  add(Snapshot());
  for (uint64_t i = 0; i < SizeCycle(kSizeBitsMax); ++i) add(Entry(i, kSizeBitsMax));
  return hash;
}

std::string DifferenceOf(absl::string_view received, absl::string_view sent) {
  if (received == sent) return "";
  if (received.size() != sent.size()) {
    return absl::StrCat("has ", received.size(), " bytes instead of ", sent.size());
  }
  const auto place = std::mismatch(sent.begin(), sent.end(), received.begin()).first - sent.begin();
  return absl::StrCat("has a changed byte at offset ", place, " of ", sent.size());
}

}  // namespace hawser::bench::check
