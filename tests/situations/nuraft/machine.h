#ifndef HAWSER_TESTS_SITUATIONS_NURAFT_MACHINE_H_
#define HAWSER_TESTS_SITUATIONS_NURAFT_MACHINE_H_

// A state machine for NuRaft that records the numbers of its entries.

#include <algorithm>

#include "tests/situations/nuraft/storage.h"

namespace hawser::situations {

// Keeps its last snapshot in memory and in files, and sends it in objects of 1 MiB. Thread-safe.
class Machine final : public nuraft::state_machine {
 public:
  // `log` must outlive the machine.
  Machine(const CommandLine& command_line, FileLog* log)
      : log_(log), directory_(command_line.directory), is_measured_(command_line.is_measured()) {
    const ptr<buffer> description = LoadFile(directory_ / "snapshot");
    if (description == nullptr) return;
    const ptr<nuraft::snapshot> snapshot = nuraft::snapshot::deserialize(*description);
    const ptr<buffer> content = LoadFile(PathOf(*snapshot));
    arriving_.assign(reinterpret_cast<const char*>(content->data_begin()), content->size());
    apply_snapshot(*snapshot);
  }

  std::vector<uint64_t> history() {
    const Lock lock(mu_);
    return history_;
  }

  ptr<buffer> commit(ulong index, buffer& entry) override {
    const Lock lock(mu_);
    history_.push_back(is_measured_ ? 0 : NumberOf(entry.data_begin(), entry.size()));
    committed_ = index;
    return nullptr;
  }
  void commit_config(ulong index, ptr<nuraft::cluster_config>&) override { committed_ = index; }
  ulong last_commit_index() override { return committed_; }

  // NuRaft commits an entry of an earlier term as soon as a majority has it, although a later
  // leader can still replace it (figure 8 of the paper on Raft). Members would then differ.
  uint64_t adjust_commit_index(const adjust_commit_index_params& indexes) override {
    const ulong own_term = log_->term_at(log_->next_slot() - 1);
    return log_->term_at(indexes.expected_commit_index_) == own_term
               ? indexes.expected_commit_index_
               : indexes.current_commit_index_;
  }

  ptr<nuraft::snapshot> last_snapshot() override {
    const Lock lock(mu_);
    return snapshot_;
  }

  void create_snapshot(nuraft::snapshot& snapshot,
                       nuraft::async_result<bool>::handler_type& done) override {
    Keep(snapshot, EncodeSnapshot(history(), ballast_mib));
    bool success = true;
    ptr<std::exception> error;
    done(success, error);
  }

  int read_logical_snp_obj(nuraft::snapshot& snapshot, void*&, ulong object, ptr<buffer>& data,
                           bool& is_last) override {
    const Lock lock(mu_);
    if (snapshot.get_last_log_idx() != snapshot_->get_last_log_idx()) return -1;
    const size_t start = object * kMiB;
    data = buffer::alloc(std::min(kMiB, content_.size() - start));
    std::memcpy(data->data_begin(), &content_[start], data->size());
    is_last = start + data->size() == content_.size();
    return 0;
  }

  // A server that was restarted asks for the first object again.
  void save_logical_snp_obj(nuraft::snapshot&, ulong& object, buffer& data, bool, bool) override {
    const Lock lock(mu_);
    if (object * kMiB <= arriving_.size()) {
      arriving_.resize(object * kMiB);
      arriving_.append(reinterpret_cast<const char*>(data.data_begin()), data.size());
      ++object;
    } else {
      object = 0;
    }
  }

  bool apply_snapshot(nuraft::snapshot& snapshot) override {
    std::string content;
    {
      const Lock lock(mu_);
      content.swap(arriving_);
      history_ = DecodeSnapshot(content.data(), content.size());
      committed_ = snapshot.get_last_log_idx();
    }
    Keep(snapshot, std::move(content));
    return true;
  }

  std::atomic<size_t> ballast_mib{0};

 private:
  using Lock = std::lock_guard<std::mutex>;

  Path PathOf(const nuraft::snapshot& snapshot) const {
    return directory_ / ("snapshot-" + std::to_string(snapshot.get_last_log_idx()));
  }

  void Keep(nuraft::snapshot& snapshot, std::string content) {
    const Lock lock(mu_);
    const ptr<buffer> description = snapshot.serialize();
    SaveFile(PathOf(snapshot), content.data(), content.size());
    SaveFile(directory_ / "snapshot", *description);
    snapshot_ = nuraft::snapshot::deserialize(*description);
    content_ = std::move(content);
  }

  FileLog* const log_;
  const Path directory_;
  const bool is_measured_;
  std::atomic<ulong> committed_{0};
  std::mutex mu_;
  std::vector<uint64_t> history_;
  ptr<nuraft::snapshot> snapshot_;
  std::string content_;   // Of snapshot_.
  std::string arriving_;  // The objects that another server has sent.
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_NURAFT_MACHINE_H_
