#ifndef HAWSER_TOOLS_KV_DEMO_KV_STORE_H_
#define HAWSER_TOOLS_KV_DEMO_KV_STORE_H_

// The replicated state of the demo.

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser::kv {

// A map of keys to values. Each server has one KvStore and applies the same commands to it in the
// same order. A copy shares the values, so that it is made quickly and another thread can use it.
class KvStore {
 public:
  // The length of a command is a multiple of this number, as libraft's log requires.
  static constexpr size_t kCommandUnitBytes = 8;
  static std::string PutCommand(absl::string_view key, absl::string_view value,
                                absl::string_view id = "");

  // Applies a command, and stores its id in `id`. Returns false if `command` is invalid.
  bool Apply(absl::string_view command, std::string* id = nullptr);
  // Returns the value of `key`, or nullptr if there is none. The result is valid until the next
  // call of Apply or Restore.
  const std::string* Get(absl::string_view key) const;

  // Returns the contents as a serialized Store. Restore accepts at most 2 GiB.
  std::string Snapshot() const;
  // Replaces the contents. Returns false and changes nothing if `snapshot` is invalid.
  bool Restore(absl::string_view snapshot);

  size_t size() const { return values_.size(); }
  // Returns a checksum of the contents, for people. It reveals accidental differences between
  // stores, except by a chance of one in billions. Clients can choose values with equal checksums.
  uint64_t fingerprint() const { return fingerprint_; }

 private:
  void Set(const std::string& key, std::string value);

  std::map<std::string, std::shared_ptr<const std::string>, std::less<>> values_;
  uint64_t fingerprint_ = 0;  // The sum of a checksum for each pair.
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_KV_STORE_H_
