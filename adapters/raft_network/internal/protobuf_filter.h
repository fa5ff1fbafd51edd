#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_FILTER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_FILTER_H_

// Serializes a protobuf message without some of its fields, and without a copy of their bytes.
//
// Ports with plain structs lack protobuf's headers, so the types of its streams are deduced.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/protobuf_bytes.h"

namespace hawser::raft_network_internal {

// Takes a well-formed message in pieces, and keeps the fields that are not dropped.
class FieldFilter {
 public:
  explicit FieldFilter(std::string* kept) : kept_(kept) {}

  // Drops the first `count` fields with this tag. Protobuf serializes later ones only as unknown
  // fields, such as a number that an enum lacks.
  void Drop(uint64_t tag, int count = 1) { dropped_.at(dropped_tags_++) = {tag, count}; }

  void Add(absl::string_view bytes) {
    while (!bytes.empty()) {
      if (value_left_ > 0) {
        const size_t count = std::min<uint64_t>(value_left_, bytes.size());
        if (keeps_) kept_->append(bytes.data(), count);
        value_left_ -= count;
        bytes.remove_prefix(count);
        continue;
      }
      const auto byte = static_cast<uint8_t>(bytes.front());
      bytes.remove_prefix(1);
      varint_ |= uint64_t{byte & 0x7fu} << shift_ % 64;
      shift_ = byte > 0x7f ? shift_ + 7 : 0;
      if (shift_ == 0) OnVarint(std::exchange(varint_, 0));
    }
  }

 private:
  enum WireType : uint64_t { kVarint, kFixed64, kLength, kGroupBegin, kGroupEnd, kFixed32 };
  enum class Expected : uint8_t { kTag, kNumber, kLength };

  struct Dropped {
    uint64_t tag;
    int count;
  };

  void OnVarint(uint64_t varint) {
    const Expected expected = std::exchange(expected_, Expected::kTag);
    if (expected == Expected::kTag) OnTag(varint);
    if (expected == Expected::kLength) value_left_ = varint;
    if (keeps_) AppendVarint(varint, kept_);
  }

  void OnTag(uint64_t tag) {
    keeps_ = groups_ > 0 || !TakeDropped(tag);
    switch (tag % 8) {
      case kVarint:
        expected_ = Expected::kNumber;
        break;
      case kLength:
        expected_ = Expected::kLength;
        break;
      case kFixed32:
      case kFixed64:
        value_left_ = tag % 8 == kFixed32 ? 4 : 8;
        break;
      default:
        groups_ += tag % 8 == kGroupBegin ? 1 : -1;
    }
  }

  bool TakeDropped(uint64_t tag) {
    for (size_t i = 0; i < dropped_tags_; ++i) {
      if (dropped_[i].tag == tag) return dropped_[i].count-- > 0;
    }
    return false;
  }

  std::string* const kept_;
  std::array<Dropped, 12> dropped_;  // As many as the known fields of a message.
  size_t dropped_tags_ = 0;
  bool keeps_ = true;
  Expected expected_ = Expected::kTag;
  uint64_t varint_ = 0;
  uint32_t shift_ = 0;
  uint64_t value_left_ = 0;
  int groups_ = 0;  // How many groups are open. Their fields have other meanings.
};

template <typename Result, typename Class, typename Stream>
Stream* StreamOf(Result (Class::*)(Stream*) const);
template <typename Result, typename Class, typename Stream>
Stream* StreamOf(Result (Class::*)(Stream*));

template <auto kMethod>
using StreamTakenBy = std::remove_pointer_t<decltype(StreamOf(kMethod))>;

// A ZeroCopyOutputStream. Protobuf passes strings that exceed its buffer by reference.
template <typename Base>
class FilterStream final : public Base {
 public:
  explicit FilterStream(FieldFilter* filter) : filter_(filter) {}

  bool Next(void** data, int* size) override {
    Flush();
    *data = buffer_.data();
    *size = used_ = static_cast<int>(buffer_.size());
    return true;
  }
  void BackUp(int count) override { used_ -= count; }
  int64_t ByteCount() const override { return flushed_ + used_; }
  bool AllowsAliasing() const override { return true; }
  bool WriteAliasedRaw(const void* data, int size) override {
    Flush();
    Pass(static_cast<const char*>(data), size);
    return true;
  }

  void Flush() {
    if (used_ > 0) Pass(buffer_.data(), used_);
    used_ = 0;
  }

 private:
  void Pass(const char* data, int size) {
    filter_->Add({data, static_cast<size_t>(size)});
    flushed_ += size;
  }

  FieldFilter* const filter_;
  std::array<char, 512> buffer_;
  int used_ = 0;
  int64_t flushed_ = 0;
};

// Passes the serialized `part` to `filter`. REQUIRES: ByteSizeLong has set its cached sizes.
template <typename T>
void SerializeTo(const T& part, FieldFilter* filter) {
  FilterStream<StreamTakenBy<&T::SerializeToZeroCopyStream>> stream(filter);
  {
    StreamTakenBy<&T::SerializeToCodedStream> coded(&stream);
    coded.EnableAliasing(true);
    part.SerializeWithCachedSizes(&coded);
  }
  stream.Flush();
}

// Adds the serialized fields `bytes` to `part`. Returns false if they are malformed.
template <typename T>
bool MergeBytes(absl::string_view bytes, T* part) {
  StreamTakenBy<&T::MergePartialFromCodedStream> coded(
      reinterpret_cast<const uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
  return part->MergePartialFromCodedStream(&coded) && coded.ConsumedEntireMessage();
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_FILTER_H_
