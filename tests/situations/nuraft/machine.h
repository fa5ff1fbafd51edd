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
      : log_(log),
        directory_(command_line.directory),
        is_measured_(command_line.is_measured()),
        adapter_guards_commits_(command_line.over_hawser) {
    Restore(directory_ / "snapshot");
    // NuRaft compacts the log before it applies a snapshot, and the process was killed in between.
    if (log_->start_index() > committed_ + 1) Restore(directory_ / "arrived");
  }

  std::vector<uint64_t> history() {
    const Lock lock(mu_);
    return history_;
  }

  size_t length() {
    const Lock lock(mu_);
    return history_.size();
  }

  ptr<buffer> commit(ulong index, buffer& entry) override {
    if (!is_measured_) log_->ReportFieldsAt(index);
    const Lock lock(mu_);
    history_.push_back(is_measured_ ? 0 : NumberOf(entry.data_begin(), entry.size()));
    committed_ = index;
    return nullptr;
  }
  void commit_config(ulong index, ptr<nuraft::cluster_config>&) override {
    log_->ReportFieldsAt(index);
    committed_ = index;
  }
  ulong last_commit_index() override { return committed_; }

  // Keeps the stock transport from committing an entry of an earlier term, which a later leader can
  // still replace. Over Hawser, changes nothing.
  uint64_t adjust_commit_index(const adjust_commit_index_params& indexes) override {
    if (adapter_guards_commits_) return indexes.expected_commit_index_;
    const ulong own_term = log_->term_at(log_->next_slot() - 1);
    return log_->term_at(indexes.expected_commit_index_) == own_term
               ? indexes.expected_commit_index_
               : indexes.current_commit_index_;
  }

  ptr<nuraft::snapshot> last_snapshot() override {
    const Lock lock(mu_);
    return snapshot_;
  }

  // Only copies the history, because the caller holds NuRaft's locks. FinishSnapshot does the rest.
  void create_snapshot(nuraft::snapshot& snapshot,
                       nuraft::async_result<bool>::handler_type& done) override {
    const Lock lock(mu_);
    begun_ = {CopyOf(snapshot), history_, done};
  }

  // Writes the snapshot that NuRaft has asked for. Returns false if there is none.
  bool FinishSnapshot(size_t ballast_mib) {
    BegunSnapshot begun;
    {
      const Lock lock(mu_);
      std::swap(begun, begun_);
    }
    if (begun.snapshot == nullptr) return false;
    std::string content = EncodeSnapshot(begun.history, ballast_mib);
    SaveFile(PathOf(*begun.snapshot), content.data(), content.size());
    Keep(*begun.snapshot, std::move(content));
    bool success = true;
    ptr<std::exception> error;
    begun.done(success, error);
    return true;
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

  // The objects go to the snapshot's file at once, because after a restart of this server the
  // leader can go on with the last one.
  void save_logical_snp_obj(nuraft::snapshot& snapshot, ulong& object, buffer& data, bool,
                            bool is_last) override {
    const Path path = PathOf(snapshot);
    std::ofstream file(path, std::ios::app);
    if (object * kMiB > std::filesystem::file_size(path)) {
      object = 0;
      return;
    }
    std::filesystem::resize_file(path, object * kMiB);
    file.write(reinterpret_cast<const char*>(data.data_begin()), data.size()).flush();
    ++object;
    if (is_last) SaveFile(directory_ / "arrived", *snapshot.serialize());
  }

  bool apply_snapshot(nuraft::snapshot& snapshot) override {
    const ptr<buffer> file = LoadFile(PathOf(snapshot));
    std::string content(reinterpret_cast<const char*>(file->data_begin()), file->size());
    {
      const Lock lock(mu_);
      history_ = DecodeSnapshot(content.data(), content.size());
      committed_ = snapshot.get_last_log_idx();
    }
    Keep(snapshot, std::move(content));
    return true;
  }

 private:
  using Lock = std::lock_guard<std::mutex>;

  struct BegunSnapshot {
    ptr<nuraft::snapshot> snapshot;
    std::vector<uint64_t> history;
    nuraft::async_result<bool>::handler_type done;
  };

  static ptr<nuraft::snapshot> CopyOf(nuraft::snapshot& snapshot) {
    return nuraft::snapshot::deserialize(*snapshot.serialize());
  }

  Path PathOf(const nuraft::snapshot& snapshot) const {
    return directory_ / ("snapshot-" + std::to_string(snapshot.get_last_log_idx()));
  }

  // Applies the snapshot that a file describes, if the file exists.
  void Restore(const Path& path) {
    if (const ptr<buffer> file = LoadFile(path)) {
      apply_snapshot(*nuraft::snapshot::deserialize(*file));
    }
  }

  // Makes a snapshot whose file is complete the last one, unless a later one was installed.
  void Keep(nuraft::snapshot& snapshot, std::string content) {
    const Lock lock(mu_);
    if (snapshot_ != nullptr && snapshot_->get_last_log_idx() > snapshot.get_last_log_idx()) return;
    SaveFile(directory_ / "snapshot", *snapshot.serialize());
    snapshot_ = CopyOf(snapshot);
    content_ = std::move(content);
  }

  FileLog* const log_;
  const Path directory_;
  const bool is_measured_;
  const bool adapter_guards_commits_;
  std::atomic<ulong> committed_{0};
  std::mutex mu_;
  std::vector<uint64_t> history_;
  ptr<nuraft::snapshot> snapshot_;
  std::string content_;  // Of snapshot_.
  BegunSnapshot begun_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_NURAFT_MACHINE_H_
