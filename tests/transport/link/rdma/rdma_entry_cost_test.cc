// Limits what an append with one entry costs over RDMA, for entries of 64 bytes to 1 MiB. Prints
// a table of the counts:
//
//   HAWSER_ALL_SIZES=1 GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=1000000000
//   bazel test --config=opt --test_output=all --test_env=HAWSER_ALL_SIZES --test_env=GLIBC_TUNABLES
//   //tests/transport/link/rdma:rdma_entry_cost_test
//
// Counting the instructions for large entries takes minutes. GLIBC_TUNABLES makes memcpy use normal
// instructions, because an instruction that copies a whole block counts once for each byte.

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <string>

#include "tests/support/cost_counters.h"
#include "tests/support/instruction_counter.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

void PauseCosts(bool paused) { CountCosts(!paused); }

// What one entry costs a node.
struct EntryCost {
  uint64_t requests = 0;   // Posted sends.
  uint64_t doorbells = 0;  // Calls that post sends.
  double copies = 0;       // Copied bytes for each byte of the entry.
  int64_t instructions = 0;
};

// A leader and a follower that exchange appends with one entry.
class EntryCosts {
 public:
  EntryCosts(size_t bytes, RdmaSecurity security, bool registered)
      : data_(bytes, 'x'), nodes_(/*wires=*/1, security) {
    if (registered) {
      EXPECT_TRUE(nodes_.a.rdma->host_memory()->Add(absl::MakeSpan(data_)).ok());
    }
    for (int i = 0; i < 50; ++i) Transfer(nullptr, nullptr);
  }

  // Measures the leader, or the follower. Counting instructions is slow.
  EntryCost Measure(bool leader, bool instructions) {
    RdmaNode* const node = leader ? &nodes_.a : &nodes_.b;
    EntryCost cost;
    // A PING can be sent during a transfer, but not during each.
    cost.requests = cost.doorbells = ~uint64_t{0};
    for (int i = 0; i < 5; ++i) {
      node->nic->ResetCounters();
      TakeCosts();
      Transfer(node, PauseCosts);
      cost.copies = static_cast<double>(TakeCosts().copied_bytes) / static_cast<double>(bytes());
      cost.requests = std::min(cost.requests, node->nic->counters().send_requests);
      cost.doorbells = std::min(cost.doorbells, node->nic->counters().send_doorbells);
    }
    if (instructions) {
      cost.instructions = CountInstructions([&] {
        PauseCounting();
        Transfer(node, PauseCountingIf);
      });
    }
    return cost;
  }
  size_t bytes() const { return data_.size(); }

 private:
  // Sends an entry and waits until it has arrived. Calls `pause` with false before, and with true
  // after everything that `counted` does, except for its NIC.
  void Transfer(const RdmaNode* counted, void (*pause)(bool)) {
    const auto run = [counted, pause](RdmaNode* node, const auto& work) {
      if (node != counted) return work();
      node->nic->inside = pause;
      pause(false);
      work();
      pause(true);
      node->nic->inside = nullptr;
    };
    const uint64_t before = nodes_.b.raft.messages;
    TestAppend append(++index_, "");
    MessageView view = append.view();
    EntryView entry = view.entries[0];
    entry.data = data_;
    view.entries = absl::MakeConstSpan(&entry, 1);
    run(&nodes_.a, [&] { nodes_.a.Send(view, Hold{[](void*) {}, nullptr}); });
    while (nodes_.b.raft.messages == before) {
      run(&nodes_.a, [this] { nodes_.a.Turn(); });
      nodes_.fabric.RunFor(5000);
      run(&nodes_.b, [this] { nodes_.b.Turn(); });
    }
    // The acknowledgement is not counted, because it is sent only after 5 ms.
    for (int i = 0; i < 7; ++i) nodes_.Turns(1000);
  }

  std::string data_;
  RdmaNodes nodes_;
  uint64_t index_ = 0;
};

struct Row {
  size_t bytes;
  RdmaSecurity security;
  bool registered;  // True if the entry is in registered memory.
  uint64_t requests_max;
  uint64_t doorbells_max;
  double copies_max;  // By the leader.
};

TEST(RdmaEntryCostTest, EntryTakesFewRequestsAndCopies) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers replace the functions that are counted";
  const bool all_sizes = std::getenv("HAWSER_ALL_SIZES") != nullptr;
  constexpr RdmaSecurity kPlain = RdmaSecurity::kTrustFabric;
  constexpr RdmaSecurity kAead = RdmaSecurity::kAead;
  const Row rows[] = {
      {64, kPlain, false, 1, 1, 0.5},        {64, kAead, false, 1, 1, 0.5},
      {4096, kPlain, false, 1, 1, 1.1},      {4096, kPlain, true, 1, 1, 1.1},
      {4096, kAead, false, 1, 1, 1.1},       {65536, kPlain, false, 9, 1, 1.1},
      {65536, kPlain, true, 9, 1, 0.1},      {65536, kAead, false, 9, 3, 0.1},
      {1 << 20, kPlain, false, 129, 9, 1.1}, {1 << 20, kPlain, true, 129, 9, 0.1},
      {1 << 20, kAead, false, 129, 36, 0.1},
  };
  std::printf(
      "| entry, bytes | encrypted | registered | requests | doorbells | copies: leader | follower "
      "| instructions: leader | follower |\n|--:|---|---|--:|--:|--:|--:|--:|--:|\n");
  for (const Row& row : rows) {
    EntryCosts costs(row.bytes, row.security, row.registered);
    const bool instructions = InstructionsMatter() && (all_sizes || row.bytes <= 4096);
    const EntryCost leader = costs.Measure(/*leader=*/true, instructions);
    const EntryCost follower = costs.Measure(/*leader=*/false, instructions);
    std::printf("| %zu | %s | %s | %llu | %llu | %.2f | %.2f | %lld | %lld |\n", row.bytes,
                row.security == kAead ? "yes" : "no", row.registered ? "yes" : "no",
                static_cast<unsigned long long>(leader.requests),
                static_cast<unsigned long long>(leader.doorbells), leader.copies, follower.copies,
                static_cast<long long>(leader.instructions),
                static_cast<long long>(follower.instructions));
    std::fflush(stdout);
    EXPECT_LE(leader.requests, row.requests_max);
    EXPECT_LE(leader.doorbells, row.doorbells_max);
    // The follower must be able to decrypt while the leader encrypts.
    EXPECT_LE(leader.requests, (row.security == kAead ? 4 : 16) * leader.doorbells);
    EXPECT_LE(leader.copies, row.copies_max);
    // With encryption, only the first fragment and a short last one are copied.
    const double joined_copies_max = row.security == kAead ? 0.2 : 1.1;
    EXPECT_LE(follower.copies, row.bytes > 8192 ? joined_copies_max : 0.5);
  }
}

}  // namespace
}  // namespace hawser
