// Tests a node of the C interface whose disk hangs.

#include <fcntl.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

static std::atomic<bool> disk_hangs{true};
static std::atomic<int> syncs{0};

// The linker passes the calls of this program to this function (--wrap).
extern "C" int __wrap_fsync(int /*fd*/) {
  ++syncs;
  while (disk_hangs) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return 0;
}

namespace hawser {
namespace {

TEST(CHungDiskTest, DestroyReturnsWhileASnapshotIsBeingStored) {
  const TestDirectory directory;
  directory.Write("state", "content");
  const std::string options = "cluster_id=test\nsnapshot_directory=" + directory.Path("");
  hawser_node* const a = hawser_create((options + "\nnode_id=1").c_str(), nullptr, 0);
  hawser_node* const b = hawser_create((options + "\nnode_id=2").c_str(), nullptr, 0);
  ASSERT_EQ(hawser_set_peer(b, 1, "", nullptr, 0), 0);
  ASSERT_EQ(hawser_set_peer(a, 2, hawser_listen_address(b), nullptr, 0), 0);
  hawser_message message = {};
  message.record = {sizeof message, HAWSER_MESSAGE, 0, 2, 0};
  message.type = 7;
  const int file = open(directory.Path("state").c_str(), O_RDONLY | O_CLOEXEC);
  uint64_t id = 0;
  ASSERT_EQ(hawser_start_content(a, &message, file, /*stall_ms=*/0, &id), HAWSER_ACCEPTED);
  ASSERT_EQ(hawser_finish_content(a, id, /*bytes=*/7), 0);
  EXPECT_TRUE(WaitUntil([&] {
    const void* records = nullptr;
    for (hawser_node* node : {a, b}) hawser_borrow(node, &records, /*timeout_ms=*/1);
    return syncs > 0;
  }));

  const auto destroyed = std::async(std::launch::async, hawser_destroy, b);
  EXPECT_EQ(destroyed.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  disk_hangs = false;
  EXPECT_TRUE(WaitUntil([] { return syncs == 2; }));
  hawser_destroy(a);
}

}  // namespace
}  // namespace hawser
