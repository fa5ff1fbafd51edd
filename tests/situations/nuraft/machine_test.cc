// Tests that the member's state machine survives a kill at each step of an installation.

#include "tests/situations/nuraft/machine.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace hawser::situations {
namespace {

class MachineTest : public testing::Test {
 protected:
  static constexpr ulong kIndex = 9;

  MachineTest() {
    if (mkdtemp(directory_.data()) == nullptr) Die("cannot make a directory");
    Restart();
  }
  ~MachineTest() override { std::filesystem::remove_all(directory_); }

  void Restart() {
    std::string words[] = {"member", "own", "1", "127.0.0.1:1", directory_, "restart"};
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    const CommandLine command_line(static_cast<int>(arguments.size()), arguments.data());
    machine_.reset();
    log_.emplace(command_line);
    machine_.emplace(command_line, &*log_);
  }

  // Passes one of the two objects of snapshot_. Returns the object that the machine wants next.
  ulong Receive(ulong object) {
    const std::string part = EncodeSnapshot(history_, 1).substr(object * kMiB, kMiB);
    const ptr<buffer> data = buffer::alloc(part.size());
    std::memcpy(data->data_begin(), part.data(), part.size());
    machine_->save_logical_snp_obj(snapshot_, object, *data, object == 0, object == 1);
    return object;
  }

  std::string directory_ = testing::TempDir() + "machine_XXXXXX";
  const std::vector<uint64_t> history_ = {5, 6, 7};
  nuraft::snapshot snapshot_{kIndex, 1, cs_new<nuraft::cluster_config>()};
  std::optional<FileLog> log_;
  std::optional<Machine> machine_;
};

TEST_F(MachineTest, TransferGoesOnWithTheLastObjectAfterAKill) {
  ASSERT_EQ(Receive(0), 1U);
  Restart();
  ASSERT_EQ(Receive(1), 2U);
  machine_->apply_snapshot(snapshot_);
  EXPECT_EQ(machine_->history(), history_);
}

TEST_F(MachineTest, SnapshotIsAppliedAfterAKillOnlyIfTheLogWasCompacted) {
  Receive(Receive(0));
  Restart();
  EXPECT_EQ(machine_->last_commit_index(), 0U);
  log_->compact(kIndex);
  Restart();
  EXPECT_EQ(machine_->last_commit_index(), kIndex);
  EXPECT_EQ(machine_->history(), history_);
}

TEST_F(MachineTest, OwnSnapshotDoesNotReplaceOneThatWasInstalledMeanwhile) {
  nuraft::snapshot own(kIndex - 1, 1, cs_new<nuraft::cluster_config>());
  nuraft::async_result<bool>::handler_type done = [](bool&, ptr<std::exception>&) {};
  machine_->create_snapshot(own, done);
  Receive(Receive(0));
  machine_->apply_snapshot(snapshot_);
  EXPECT_TRUE(machine_->FinishSnapshot(0));
  Restart();
  EXPECT_EQ(machine_->history(), history_);
}

}  // namespace
}  // namespace hawser::situations
