#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "tests/support/cost_counters.h"
#include "transport/link/rdma/crypto.h"

namespace hawser {
namespace {

constexpr absl::string_view kProof = "0123456789abcdef";

TicketKey Key() {
  TicketKey key;
  for (size_t i = 0; i < key.size(); ++i) key[i] = static_cast<uint8_t>(i);
  return key;
}

std::string Encrypt(FrameCipher* cipher, std::string frame) {
  const size_t bytes = frame.size();
  frame.resize(bytes + FrameCipher::kTagBytes);
  cipher->Encrypt(&frame[0], bytes);
  return frame;
}

// Returns the decrypted frame, or "refused".
std::string Decrypt(FrameCipher* cipher, std::string frame) {
  if (!cipher->Decrypt(&frame[0], frame.size())) return "refused";
  frame.resize(frame.size() - FrameCipher::kTagBytes);
  return frame;
}

// The expected bytes were computed with another implementation from the description in
// docs/reference/wire_format.md, for two frames per key.
TEST(FrameCipherTest, EncryptedFramesHaveDocumentedBytes) {
  FrameCipher cipher(Key(), kProof, /*frames_per_key=*/2);
  const std::pair<const char*, const char*> frames[] = {
      {"first frame", "5b120aa392bf82eb29c2c46ff60788c29726d490b778cbf5acd8ef"},
      {"second frame", "96a6a53d8ac9dfdd0894cffd62c12763df8c4d752f72de88d0761533"},
      {"third frame", "382ea7111867a695608f4cac9b0a16148d719d603078f457321e81"}};
  for (const auto& [frame, encrypted] : frames) {
    EXPECT_EQ(absl::BytesToHexString(Encrypt(&cipher, frame)), encrypted);
  }
}

TEST(FrameCipherTest, FramesAreDecryptedWithEveryKey) {
  FrameCipher sender(Key(), kProof, /*frames_per_key=*/3);
  FrameCipher receiver(Key(), kProof, /*frames_per_key=*/3);
  for (size_t i = 1; i < 500; ++i) {
    const std::string frame(i * 16, static_cast<char>('a' + i % 26));
    ASSERT_EQ(Decrypt(&receiver, Encrypt(&sender, frame)), frame) << i;
  }
}

TEST(FrameCipherTest, ChangeOfAnyByteIsDetected) {
  FrameCipher sender(Key(), kProof);
  FrameCipher receiver(Key(), kProof);
  const std::string frame(40, 'x');
  for (size_t i = 0; i < frame.size() + FrameCipher::kTagBytes; ++i) {
    ASSERT_EQ(Decrypt(&receiver, Encrypt(&sender, frame)), frame);
    std::string changed = Encrypt(&sender, frame);
    changed[i] ^= 1;
    EXPECT_EQ(Decrypt(&receiver, changed), "refused") << i;
  }
}

TEST(FrameCipherTest, SkippedFrameIsDetected) {
  FrameCipher sender(Key(), kProof);
  Encrypt(&sender, "first");
  const std::string second = Encrypt(&sender, "second");
  FrameCipher receiver(Key(), kProof);
  EXPECT_EQ(Decrypt(&receiver, second), "refused");
}

TEST(FrameCipherTest, ExchangedFramesAreDetected) {
  FrameCipher sender(Key(), kProof);
  const std::string first = Encrypt(&sender, "first");
  const std::string second = Encrypt(&sender, "second");
  FrameCipher receiver(Key(), kProof);
  EXPECT_EQ(Decrypt(&receiver, second), "refused");
  EXPECT_EQ(Decrypt(&receiver, first), "refused");
}

TEST(FrameCipherTest, FrameWithoutContentIsRefused) {
  for (size_t bytes = 0; bytes <= FrameCipher::kTagBytes; ++bytes) {
    FrameCipher receiver(Key(), kProof);
    EXPECT_EQ(Decrypt(&receiver, std::string(bytes, 'x')), "refused");
  }
}

TEST(FrameCipherTest, OtherTicketOrProofHasOtherKeys) {
  TicketKey other_key = Key();
  other_key[31] ^= 1;
  FrameCipher sender(Key(), kProof);
  FrameCipher other_ticket(other_key, kProof);
  FrameCipher other_proof(Key(), "0123456789abcdeF");
  const std::string frame = Encrypt(&sender, "frame");
  EXPECT_NE(Encrypt(&other_ticket, "frame"), frame);
  EXPECT_NE(Encrypt(&other_proof, "frame"), frame);
  FrameCipher receiver(other_key, kProof);
  EXPECT_EQ(Decrypt(&receiver, frame), "refused");
}

TEST(FrameCipherTest, FramesNeedNoAllocationAndNoLock) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers have an allocator and locks of their own";
  FrameCipher sender(Key(), kProof);
  FrameCipher receiver(Key(), kProof);
  std::string frame(8192, 'x');
  const auto transmit = [&](size_t bytes) {
    sender.Encrypt(&frame[0], bytes);
    return receiver.Decrypt(&frame[0], bytes + FrameCipher::kTagBytes);
  };
  ASSERT_TRUE(transmit(100));
  TakeCosts();
  CountCosts(true);
  bool all = true;
  for (size_t bytes = 1; bytes < 8000; bytes += 7) all = transmit(bytes) && all;
  const Costs costs = TakeCosts();
  EXPECT_TRUE(all);
  EXPECT_EQ(costs.allocations, 0u);
  EXPECT_EQ(costs.locks, 0u);
}

}  // namespace
}  // namespace hawser
