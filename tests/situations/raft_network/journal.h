#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_JOURNAL_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_JOURNAL_H_

// Keeps a log in a file. The file survives the end of the process, but is never synchronized.

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/situations/member.h"
#include "tests/situations/raft_network/log.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// The file begins with the snapshot and the base of the log. Entries and votes follow.
class Journal {
 public:
  explicit Journal(std::string path) : path_(std::move(path)) {}

  // Fills `log`, and returns the name of its snapshot's files. Cuts off an incomplete record.
  std::string Load(Log* log) {
    std::ifstream file(path_, std::ios::binary);
    if (!file) return "";
    std::string name;
    Snapshot::Metadata& metadata = log->snapshot.metadata;
    Entry base;
    Get(file, &name, &log->snapshot.data, &metadata.index, &metadata.term,
        &metadata.conf_state.voters, &metadata.conf_state.voters_outgoing, &base.index, &base.term);
    log->Reset(base.index, base.term);
    std::streamoff end = file.tellg();
    while (LoadRecord(file, log)) end = file.tellg();
    std::filesystem::resize_file(path_, end);
    file_.open(path_, std::ios::binary | std::ios::app);
    log->saved = log->last();
    return name;
  }

  // Appends what has changed in `log`.
  void Save(Log* log) {
    while (log->saved < log->last()) {
      const Entry& entry = log->At(++log->saved);
      Put(kEntry, uint64_t{entry.type}, entry.term, entry.index, entry.data, entry.context);
    }
    const State state = {log->term, log->vote, log->commit};
    if (std::exchange(saved_, state) != state) Put(kState, log->term, log->vote, log->commit);
    if (!file_.flush()) Die("cannot write to " + path_);
  }

  // Replaces the file by one with `log`, whose snapshot has the files `name`.
  void Rewrite(Log* log, const std::string& name) {
    file_ = std::ofstream(path_ + ".new", std::ios::binary);
    const Snapshot::Metadata& metadata = log->snapshot.metadata;
    Put(name, log->snapshot.data, metadata.index, metadata.term, metadata.conf_state.voters,
        metadata.conf_state.voters_outgoing, log->base(), log->At(log->base()).term);
    log->saved = log->base();
    saved_ = {};
    Save(log);
    std::filesystem::rename(path_ + ".new", path_);
  }

 private:
  using State = std::tuple<uint64_t, uint64_t, uint64_t>;

  static constexpr uint64_t kEntry = 1;
  static constexpr uint64_t kState = 2;

  static bool LoadRecord(std::istream& file, Log* log) {
    uint64_t kind = 0;
    if (!Get(file, &kind)) return false;
    if (kind == kState) {
      State state;
      auto& [term, vote, commit] = state;
      if (!Get(file, &term, &vote, &commit)) return false;
      std::tie(log->term, log->vote, log->commit) = state;
      return true;
    }
    Entry entry;
    uint64_t type = 0;
    if (!Get(file, &type, &entry.term, &entry.index, &entry.data, &entry.context)) return false;
    entry.type = static_cast<Entry::Type>(type);
    log->Put(std::move(entry));
    return true;
  }

  template <typename... Values>
  void Put(const Values&... values) {
    (PutOne(values), ...);
  }
  void PutOne(uint64_t number) { file_.write(reinterpret_cast<char*>(&number), sizeof number); }
  template <typename Sequence>
  void PutOne(const Sequence& items) {
    PutOne(uint64_t{items.size()});
    file_.write(reinterpret_cast<const char*>(items.data()), items.size() * sizeof items[0]);
  }

  template <typename... Values>
  static bool Get(std::istream& file, Values*... values) {
    return (GetOne(file, values) && ...);
  }
  static bool GetOne(std::istream& file, uint64_t* number) {
    return file.read(reinterpret_cast<char*>(number), sizeof *number).good();
  }
  template <typename Sequence>
  static bool GetOne(std::istream& file, Sequence* items) {
    uint64_t size = 0;
    if (!GetOne(file, &size)) return false;
    items->resize(size);
    return file.read(reinterpret_cast<char*>(items->data()), size * sizeof(*items)[0]).good();
  }

  const std::string path_;
  std::ofstream file_;
  State saved_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_JOURNAL_H_
