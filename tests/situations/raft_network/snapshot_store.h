#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SNAPSHOT_STORE_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SNAPSHOT_STORE_H_

// Keeps the bytes of a group's snapshots as a directory, as a file, or in the message.

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "hawser/adapters/raft_network/raft_callbacks.h"
#include "tests/situations/member.h"

namespace hawser::situations {

// Not thread-safe.
class SnapshotStore {
 public:
  enum class Form { kDirectory, kFile, kMessage };

  SnapshotStore(const std::string& directory, Form form)
      : directory_(directory + "/snapshots/"), incoming_(directory + "/new.hawser"), form_(form) {
    std::filesystem::remove_all(incoming_);
    std::filesystem::create_directories(incoming_);
    std::filesystem::create_directories(directory_);
  }

  // Returns the directory for arriving files. The driver requires that it ends up empty.
  const std::string& incoming() const { return incoming_; }

  // Returns the files of the present snapshot.
  SnapshotFiles Find() const { return {PathOf(files_->name), files_}; }

  // Stores `bytes` under a new `name`. Returns the part of the snapshot that its message carries.
  std::string Write(const std::string& bytes, std::string* name) const {
    *name = NewName();
    if (form_ == Form::kMessage) return bytes;
    const std::string path = PathOf(*name);
    if (form_ == Form::kDirectory) std::filesystem::create_directories(path + kEmptyDirectory);
    size_t offset = 0;
    for (const auto& [suffix, size] : Layout(bytes.size())) {
      std::filesystem::create_directories(std::filesystem::path(path + suffix).parent_path());
      std::ofstream file(path + suffix, std::ios::binary);
      if (!file.write(bytes.data() + offset, size).flush()) Die("cannot write to " + path);
      offset += size;
    }
    return std::to_string(bytes.size());
  }

  // Takes the files that have arrived, and returns their new name.
  std::string Adopt(const std::string& path) const {
    if (path.empty() != (form_ == Form::kMessage)) Die("a snapshot has arrived in a wrong form");
    std::string name = NewName();
    if (!path.empty()) std::filesystem::rename(path, PathOf(name));
    return name;
  }

  // Returns the bytes of the present snapshot. Ends the process if a file is missing or surplus.
  std::string Read(const std::string& of_message) const {
    if (form_ == Form::kMessage) return of_message;
    const std::string path = PathOf(files_->name);
    std::string bytes(std::stoull(of_message), '\0');
    const Sizes layout = Layout(bytes.size());
    if (SizesIn(path) != layout) Die("a snapshot has wrong files: " + path);
    size_t offset = 0;
    for (const auto& [suffix, size] : layout) {
      std::ifstream(path + suffix, std::ios::binary).read(&bytes[offset], size);
      offset += size;
    }
    return bytes;
  }

  // Makes `name` the present snapshot. The former one is removed when no transfer reads it.
  void Use(const std::string& name) {
    if (files_ != nullptr) {
      files_->obsolete_path = PathOf(files_->name);
    } else {
      for (const auto& each : std::filesystem::directory_iterator(directory_)) {
        if (each.path().filename() != name) std::filesystem::remove_all(each);
      }
    }
    files_ = std::make_shared<Files>();
    files_->name = name;
  }

 private:
  using Sizes = std::map<std::string, size_t>;  // By what follows the snapshot's path.

  static constexpr char kEmptyDirectory[] = "/empty";

  struct Files {
    ~Files() {
      std::error_code ignored;
      if (!obsolete_path.empty()) std::filesystem::remove_all(obsolete_path, ignored);
    }

    std::string name;
    std::string obsolete_path;
  };

  std::string NewName() const {
    std::random_device random;
    return form_ == Form::kMessage ? "" : std::to_string(uint64_t{random()} << 32 | random());
  }

  std::string PathOf(const std::string& name) const {
    return name.empty() ? "" : directory_ + name;
  }

  // A directory has files of 0, 1, 4, 13, ... bytes, on two levels.
  Sizes Layout(size_t bytes) const {
    if (form_ == Form::kFile) return {{"", bytes}};
    Sizes sizes;
    for (size_t size = 0; bytes > 0; size = 3 * size + 1) {
      const std::string suffix = (size % 2 == 0 ? "/" : "/odd sizes/") + std::to_string(size);
      bytes -= sizes[suffix] = std::min(size, bytes);
    }
    return sizes;
  }

  Sizes SizesIn(const std::string& path) const {
    if (form_ == Form::kFile) return {{"", std::filesystem::file_size(path)}};
    Sizes sizes;
    if (!std::filesystem::is_directory(path + kEmptyDirectory)) return sizes;
    for (const auto& each : std::filesystem::recursive_directory_iterator(path)) {
      if (!each.is_directory()) sizes[each.path().string().substr(path.size())] = each.file_size();
    }
    return sizes;
  }

  const std::string directory_;
  const std::string incoming_;
  const Form form_;
  std::shared_ptr<Files> files_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SNAPSHOT_STORE_H_
