#include "tools/kv_demo/kv_store.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace hawser::kv {
namespace {

TEST(KvStoreTest, LaterPutReplacesValue) {
  KvStore store;
  EXPECT_EQ(store.Get("a"), nullptr);
  EXPECT_TRUE(store.Apply(KvStore::PutCommand("a", "1")));
  EXPECT_TRUE(store.Apply(KvStore::PutCommand("a", "2")));
  ASSERT_NE(store.Get("a"), nullptr);
  EXPECT_EQ(*store.Get("a"), "2");
  EXPECT_FALSE(store.Apply("\xff\xff"));
  EXPECT_EQ(store.size(), 1u);
}

TEST(KvStoreTest, IdIsNoPartOfTheData) {
  KvStore plain;
  KvStore store;
  std::string id;
  const std::string command = KvStore::PutCommand("a", "1", "seven");
  EXPECT_EQ(command.size() % 8, 0u);
  EXPECT_TRUE(plain.Apply(KvStore::PutCommand("a", "1")) && store.Apply(command, &id));
  EXPECT_EQ(id, "seven");
  EXPECT_EQ(store.Snapshot(), plain.Snapshot());
}

TEST(KvStoreTest, CommandLengthIsMultipleOfEight) {
  for (size_t length = 0; length < 40; ++length) {
    const std::string command = KvStore::PutCommand("k", std::string(length, 'x'));
    EXPECT_EQ(command.size() % 8, 0u);
    KvStore store;
    EXPECT_TRUE(store.Apply(command));
    EXPECT_EQ(store.Get("k")->size(), length);
  }
}

TEST(KvStoreTest, RestoredStoreHasSameFingerprint) {
  KvStore store;
  store.Apply(KvStore::PutCommand("b", std::string(1000, 'x')));
  store.Apply(KvStore::PutCommand("a", ""));
  KvStore restored;
  restored.Apply(KvStore::PutCommand("gone", "soon"));
  EXPECT_NE(restored.fingerprint(), store.fingerprint());
  EXPECT_FALSE(restored.Restore("\xff"));
  EXPECT_EQ(restored.size(), 1u);
  EXPECT_TRUE(restored.Restore(store.Snapshot()));
  EXPECT_EQ(restored.size(), 2u);
  EXPECT_EQ(restored.fingerprint(), store.fingerprint());
}

TEST(KvStoreTest, DifferentContentsHaveDifferentFingerprints) {
  // Sums or differences of CRCs would be 0 or equal for all of these.
  const std::vector<std::vector<std::pair<std::string, std::string>>> contents = {
      {},
      {{"a", "x"}, {"b", "x"}},
      {{"a", "x"}, {"c", "x"}},
      {{"a", "x"}, {"b", "y"}},
      {{"a", "y"}, {"b", "x"}},
      {{"a", "x"}, {"b", "x"}, {"c", "x"}, {"d", "x"}},
      {{"a", "y"}, {"b", "y"}, {"c", "y"}, {"d", "y"}},
      {{"ab", ""}},
      {{"a", "b"}}};
  std::set<uint64_t> fingerprints;
  for (const auto& pairs : contents) {
    KvStore store;
    for (const auto& [key, value] : pairs) store.Apply(KvStore::PutCommand(key, value));
    fingerprints.insert(store.fingerprint());
  }
  EXPECT_EQ(fingerprints.size(), contents.size());
}

}  // namespace
}  // namespace hawser::kv
