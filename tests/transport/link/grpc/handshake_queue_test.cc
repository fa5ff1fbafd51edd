#include <gtest/gtest.h>

#include <cstdint>

#include "transport/link/grpc/grpc_provider.h"

namespace hawser {
namespace {

// The queue does not use connections, so their addresses are enough.
GrpcConnection* Connection(int number) {
  static char objects[1000];
  return reinterpret_cast<GrpcConnection*>(&objects[number]);
}

TEST(HandshakeQueueTest, BegunHandshakeComesBeforeOlderOnesThatWait) {
  HandshakeQueue queue;
  EXPECT_EQ(queue.DueNs(), kNever);
  for (int i = 1; i <= 3; ++i) queue.Add(Connection(i), /*accepted=*/true);
  EXPECT_EQ(queue.Next(kMs), Connection(1));
  EXPECT_EQ(queue.Next(kMs), Connection(2));
  queue.Add(Connection(2), /*accepted=*/true);
  EXPECT_EQ(queue.Next(kMs), Connection(2));
  queue.Remove(Connection(2));
  EXPECT_EQ(queue.Next(kMs), Connection(3));
  EXPECT_EQ(queue.Next(kMs), nullptr);
  EXPECT_EQ(queue.DueNs(), kNever);
}

// The other node has completed its part, and closes the connection if there is no response.
TEST(HandshakeQueueTest, AcceptedHandshakeIsCompletedFirst) {
  HandshakeQueue queue;
  queue.Add(Connection(1), /*accepted=*/false);
  queue.Add(Connection(2), /*accepted=*/true);
  EXPECT_EQ(queue.Next(kMs), Connection(1));
  EXPECT_EQ(queue.Next(kMs), Connection(2));
  queue.Add(Connection(3), /*accepted=*/false);
  queue.Add(Connection(1), /*accepted=*/false);
  queue.Add(Connection(2), /*accepted=*/true);
  EXPECT_EQ(queue.Next(kMs), Connection(2));
  EXPECT_EQ(queue.Next(kMs), Connection(1));
  EXPECT_EQ(queue.Next(kMs), Connection(3));
}

TEST(HandshakeQueueTest, NumberOfAcceptedHandshakesInProgressIsLimited) {
  HandshakeQueue queue;
  const int max = HandshakeQueue::kBegunMax;
  for (int i = 1; i <= max + 2; ++i) queue.Add(Connection(i), /*accepted=*/true);
  for (int i = 1; i <= max; ++i) EXPECT_EQ(queue.Next(i * kMs), Connection(i));
  queue.OnStepMade(max * kMs);
  EXPECT_EQ(queue.Next(max * kMs), nullptr);
  // A handshake that this node has started does not wait.
  queue.Add(Connection(100), /*accepted=*/false);
  EXPECT_EQ(queue.DueNs(), 0);
  EXPECT_EQ(queue.Next(max * kMs), Connection(100));
  // This node is idle, although others wait.
  queue.OnStepMade(100 * kMs);
  EXPECT_EQ(queue.DueNs(), 100 * kMs + HandshakeQueue::kIdleNs);
  EXPECT_EQ(queue.Next(queue.DueNs() - 1), nullptr);
  EXPECT_EQ(queue.Next(queue.DueNs()), Connection(max + 1));
  queue.OnStepMade(200 * kMs);
  EXPECT_EQ(queue.Next(200 * kMs), nullptr);
  // Two others have ended.
  queue.Remove(Connection(5));
  queue.Remove(Connection(6));
  EXPECT_EQ(queue.DueNs(), 0);
  EXPECT_EQ(queue.Next(200 * kMs), Connection(max + 2));
}

// Returns how many accepted handshakes of a millisecond begin in ten seconds if one always waits.
int HandshakesInTenSeconds(bool fail) {
  HandshakeQueue queue;
  int begun = 0;
  for (int64_t now_ns = 5000 * kMs; now_ns < 15000 * kMs; now_ns += kMs) {
    queue.Add(Connection(1), /*accepted=*/true);
    if (queue.Next(now_ns) == nullptr) continue;
    ++begun;
    queue.OnStepMade(now_ns + kMs, Connection(1), kMs);
    fail ? queue.RemoveClosed(Connection(1), now_ns + kMs) : queue.Remove(Connection(1));
  }
  return begun;
}

TEST(HandshakeQueueTest, OnlyFailedHandshakesAreLimitedToAShareOfTheTime) {
  EXPECT_EQ(HandshakesInTenSeconds(/*fail=*/false), 10000);
  EXPECT_NEAR(HandshakesInTenSeconds(/*fail=*/true), 11000.0 / HandshakeQueue::kFailedShare, 2);
}

}  // namespace
}  // namespace hawser
