// Tests that PeerDirectory finds the AdmissionControl of each node, also while nodes are added.

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>
#include <vector>

#include "transport/node/core.h"

namespace hawser {
namespace {

TEST(PeerDirectoryTest, UnknownNodesAreNotFound) {
  const PeerDirectory directory((Options()));
  EXPECT_EQ(directory.Find(0), nullptr);
  EXPECT_EQ(directory.Find(1), nullptr);
  EXPECT_EQ(directory.Find(UINT64_MAX), nullptr);
}

TEST(PeerDirectoryTest, PointersStayValidWhileNodesAreAdded) {
  PeerDirectory directory((Options()));
  std::map<NodeId, AdmissionControl*> admissions;
  for (NodeId i = 1; i <= 3000; ++i) {
    const NodeId node = i * 0x100000001;  // Also sets the upper 32 bits.
    admissions[node] = directory.FindOrAdd(node);
    ASSERT_EQ(admissions[node]->node(), node);
  }
  for (const auto& [node, admission] : admissions) {
    EXPECT_EQ(directory.Find(node), admission);
    EXPECT_EQ(directory.FindOrAdd(node), admission);
  }
  EXPECT_EQ(directory.Find(7), nullptr);
}

TEST(PeerDirectoryTest, NodesAreFoundWhileAnotherThreadAddsMore) {
  PeerDirectory directory((Options()));
  constexpr NodeId kNodes = 2000;
  std::atomic<NodeId> added{0};
  std::vector<std::thread> readers;
  for (int t = 0; t < 2; ++t) {
    readers.emplace_back([&] {
      while (added.load() < kNodes) {
        const NodeId newest = added.load();
        if (newest == 0) continue;
        AdmissionControl* admission = directory.Find(newest);
        ASSERT_NE(admission, nullptr);
        ASSERT_EQ(admission->node(), newest);
        ASSERT_EQ(directory.Find(kNodes * 10), nullptr);
      }
    });
  }
  for (NodeId node = 1; node <= kNodes; ++node) {
    directory.FindOrAdd(node);
    added.store(node);
  }
  for (std::thread& reader : readers) reader.join();
}

}  // namespace
}  // namespace hawser
