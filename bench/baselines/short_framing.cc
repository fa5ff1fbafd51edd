// The frame format of tcp_short. It has the fields of binary_framing.cc as varints, which a careful
// author would choose for a slow link:
//
//     append:    type, term, index, term - log_term, index - commit, entries,
//                and for each entry: twice its size, and its data
//     response:  type, term, index
//
// The lowest bit of a size is free to mark an entry with another term or type. The fields say where
// a frame ends, so it has no length. An append with one small entry has about 10 bytes of headers.

#include <algorithm>
#include <cstring>
#include <initializer_list>
#include <vector>

#include "bench/baselines/tcp_framing.h"

namespace hawser::bench {
namespace {

constexpr uint64_t kShortAppend = 1;
constexpr uint64_t kShortResponse = 2;

void WriteVarints(std::initializer_list<uint64_t> values, OutputQueue* out) {
  char bytes[64];
  size_t size = 0;
  for (uint64_t value : values) {
    for (; value >= 0x80; value >>= 7) bytes[size++] = static_cast<char>(value | 0x80);
    bytes[size++] = static_cast<char>(value);
  }
  std::memcpy(out->Extend(size), bytes, size);
}

// Reads the fields of one frame. After the end of the bytes, all fields are 0 or empty.
class ShortFrameReader {
 public:
  explicit ShortFrameReader(absl::string_view bytes) : bytes_(bytes) {}

  uint64_t Varint() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && at_ < bytes_.size(); shift += 7) {
      const auto byte = static_cast<uint8_t>(bytes_[at_++]);
      value |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return value;
    }
    complete_ = false;
    return 0;
  }

  absl::string_view Data(uint64_t size) {
    complete_ = complete_ && size <= bytes_.size() - at_;
    if (!complete_) return {};
    at_ += size;
    return bytes_.substr(at_ - size, size);
  }

  bool complete() const { return complete_; }
  size_t size() const { return at_; }

 private:
  const absl::string_view bytes_;
  size_t at_ = 0;
  bool complete_ = true;
};

class ShortLeaderFraming final : public LeaderFraming {
 public:
  explicit ShortLeaderFraming(const Workload& workload)
      : entries_(static_cast<uint64_t>(workload.entries_per_message())), data_(workload) {}

  void WriteAppend(const AppendRange& range, OutputQueue* out) override {
    const uint64_t index = range.first_index - 1;
    const uint64_t commit = std::min(range.commit, index);
    WriteVarints({kShortAppend, kTerm, index, 0, index - commit, entries_}, out);
    for (uint64_t i = 0; i < entries_; ++i) {
      const absl::string_view data = data_.Of(range.first_index + i);
      WriteVarints({2 * data.size()}, out);
      out->Add(data);
    }
  }

  size_t ReadResponse(absl::string_view bytes, uint64_t* index) override {
    ShortFrameReader frame(bytes);
    const uint64_t type = frame.Varint();
    const uint64_t term = frame.Varint();
    *index = frame.Varint();
    if (!frame.complete()) return kIncompleteFrame;
    return type == kShortResponse && term == kTerm ? frame.size() : kInvalidFrame;
  }

 private:
  const uint64_t entries_;
  const EntryData data_;
};

class ShortFollowerFraming final : public FollowerFraming {
 public:
  explicit ShortFollowerFraming(const Workload& workload)
      : entries_(static_cast<size_t>(workload.entries_per_message())) {}

  size_t ReadAppend(absl::string_view bytes, ReplicaFollower* follower,
                    ReplicaFollower::Verdict* verdict) override {
    ShortFrameReader frame(bytes);
    const uint64_t type = frame.Varint();
    const uint64_t term = frame.Varint();
    uint64_t index = frame.Varint();
    frame.Varint();  // The follower of the benchmark needs neither log_term nor commit.
    frame.Varint();
    const uint64_t count = frame.Varint();
    if (!frame.complete()) return kIncompleteFrame;
    if (type != kShortAppend || term != kTerm || count != entries_.size()) return kInvalidFrame;
    for (absl::string_view& data : entries_) data = frame.Data(frame.Varint() / 2);
    if (!frame.complete()) return kIncompleteFrame;
    follower->BeginAppend(index);
    for (const absl::string_view data : entries_) follower->OnEntry(++index, data);
    *verdict = follower->EndAppend();
    return frame.size();
  }

  void WriteResponse(uint64_t index, OutputQueue* out) override {
    WriteVarints({kShortResponse, kTerm, index}, out);
  }

 private:
  std::vector<absl::string_view> entries_;
};

}  // namespace

std::unique_ptr<LeaderFraming> MakeShortLeaderFraming(const Workload& workload, uint64_t /*node*/) {
  return std::make_unique<ShortLeaderFraming>(workload);
}

std::unique_ptr<FollowerFraming> MakeShortFollowerFraming(const Workload& workload,
                                                          uint64_t /*node*/) {
  return std::make_unique<ShortFollowerFraming>(workload);
}

}  // namespace hawser::bench
