// Tests that the checksum of content does not depend on the processor's vectors.

#include "transport/transfers/content_checksum.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

namespace hawser {
namespace {

TEST(ContentChecksumTest, SegmentsOfAnySizeGiveThePortableHash) {
  std::minstd_rand random(1);
  std::string all;
  ContentChecksum checksum;
  for (size_t bytes = 0; bytes < 20000; bytes += 1 + bytes / 4) {
    std::string segment(bytes, 0);
    for (char& byte : segment) byte = static_cast<char>(random());
    checksum.Add(segment);
    all += segment;
    ASSERT_EQ(checksum.value(), XXH3_64bits(all.data(), all.size())) << bytes;
  }
}

}  // namespace
}  // namespace hawser
