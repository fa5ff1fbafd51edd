#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_HISTORY_MACHINE_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_HISTORY_MACHINE_H_

// A state machine whose replicas can be compared, also after snapshots.

#include <gtest/gtest.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "tests/adapters/nuraft/generated_state.h"

namespace hawser {

// Remembers the size of each command, from which its bytes follow. Each object of a snapshot has a
// part of them, and a snapshot is applied only if all of its objects have arrived. Thread-safe.
class HistoryMachine final : public GeneratedMachine {
 public:
  // Returns the sizes of all commands, in the order of the log.
  std::vector<size_t> sizes() {
    const Lock lock(mu_);
    std::vector<size_t> sizes;
    sizes.reserve(history_.size());
    for (const auto& [index, bytes] : history_) sizes.push_back(bytes);
    return sizes;
  }

  ptr<nuraft::buffer> commit(ulong index, nuraft::buffer& data) override {
    const Lock lock(mu_);
    EXPECT_TRUE(history_.emplace(index, data.size()).second) << "entry " << index;
    return GeneratedMachine::commit(index, data);
  }

  int read_logical_snp_obj(nuraft::snapshot& snapshot, void*&, ulong object,
                           ptr<nuraft::buffer>& data, bool& is_last) override {
    const Lock lock(mu_);
    History part;
    for (const auto& [index, bytes] : history_) {
      if (index <= snapshot.get_last_log_idx() && index % objects == object) part[index] = bytes;
    }
    const ptr<nuraft::buffer> ballast = Generate(object_bytes);
    data = nuraft::buffer::alloc((1 + 2 * part.size()) * sizeof(uint64_t) + ballast->size());
    nuraft::buffer_serializer out(data);
    out.put_u64(part.size());
    for (const auto& [index, bytes] : part) {
      out.put_u64(index);
      out.put_u64(bytes);
    }
    out.put_buffer(*ballast);
    is_last = object + 1 == objects;
    ++objects_read;
    return 0;
  }
  void save_logical_snp_obj(nuraft::snapshot& snapshot, ulong& object, nuraft::buffer& data, bool,
                            bool) override {
    saves.Pass();
    const Lock lock(mu_);
    History& part = received_[snapshot.get_last_log_idx()][object++];
    nuraft::buffer_serializer in(data);
    for (uint64_t left = in.get_u64(); left > 0; --left) {
      const ulong index = in.get_u64();
      part[index] = in.get_u64();
    }
    ptr<nuraft::buffer> ballast = nuraft::buffer::alloc(data.size() - in.pos());
    in.get_buffer(ballast);
    EXPECT_TRUE(IsGenerated(*ballast));
  }
  bool apply_snapshot(nuraft::snapshot& snapshot) override {
    const Lock lock(mu_);
    const std::map<ulong, History>& parts = received_[snapshot.get_last_log_idx()];
    EXPECT_EQ(objects, parts.size()) << "snapshot " << snapshot.get_last_log_idx();
    history_.clear();
    for (const auto& [object, part] : parts) history_.insert(part.begin(), part.end());
    return GeneratedMachine::apply_snapshot(snapshot);
  }

  std::atomic<int> objects_read{0};
  Gate saves;  // For the objects of snapshots.

 private:
  using Lock = std::lock_guard<std::mutex>;
  using History = std::map<ulong, size_t>;  // The sizes of commands by their index.

  std::mutex mu_;  // Guards the members below.
  History history_;
  std::map<ulong, std::map<ulong, History>> received_;  // By snapshot and object.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_HISTORY_MACHINE_H_
