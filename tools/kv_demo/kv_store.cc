#include "tools/kv_demo/kv_store.h"

#include <limits>
#include <utility>

#include "codec/crc32c.h"
#include "tools/kv_demo/kv.pb.h"

namespace hawser::kv {
namespace {

// Returns a checksum of a pair. A CRC alone is linear, so sums of CRCs would be equal for many
// different stores. The steps after it are those of SplitMix64, which mix all bits.
uint64_t ChecksumOf(absl::string_view key, absl::string_view value) {
  uint64_t bits = uint64_t{Crc32c(key)} << 32 | Crc32c(value);
  bits += 0x9e3779b97f4a7c15;
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31);
}

}  // namespace

std::string KvStore::PutCommand(absl::string_view key, absl::string_view value,
                                absl::string_view id) {
  Put put;
  put.set_key(key.data(), key.size());
  put.set_value(value.data(), value.size());
  put.set_id(id.data(), id.size());
  // The tag and the length of the field `padding` take two bytes.
  const size_t rest = (put.ByteSizeLong() + 2) % kCommandUnitBytes;
  put.set_padding(std::string(kCommandUnitBytes - rest, 'x'));
  return put.SerializeAsString();
}

bool KvStore::Apply(absl::string_view command, std::string* id) {
  Put put;
  if (!put.ParseFromArray(command.data(), static_cast<int>(command.size()))) return false;
  Set(put.key(), std::move(*put.mutable_value()));
  if (id != nullptr) *id = std::move(*put.mutable_id());
  return true;
}

void KvStore::Set(const std::string& key, std::string value) {
  std::shared_ptr<const std::string>& current = values_[key];
  if (current != nullptr) fingerprint_ -= ChecksumOf(key, *current);
  current = std::make_shared<const std::string>(std::move(value));
  fingerprint_ += ChecksumOf(key, *current);
}

const std::string* KvStore::Get(absl::string_view key) const {
  const auto found = values_.find(std::string(key));
  return found == values_.end() ? nullptr : found->second.get();
}

std::string KvStore::Snapshot() const {
  std::string snapshot;
  // Several serialized Stores, one after the other, are one Store with all their puts.
  for (const auto& [key, value] : values_) {
    Store store;
    Put* const put = store.add_puts();
    put->set_key(key);
    put->set_value(*value);
    store.AppendToString(&snapshot);
  }
  return snapshot;
}

bool KvStore::Restore(absl::string_view snapshot) {
  Store store;
  if (snapshot.size() > std::numeric_limits<int>::max() ||
      !store.ParseFromArray(snapshot.data(), static_cast<int>(snapshot.size()))) {
    return false;
  }
  values_.clear();
  fingerprint_ = 0;
  for (Put& put : *store.mutable_puts()) Set(put.key(), std::move(*put.mutable_value()));
  return true;
}

}  // namespace hawser::kv
