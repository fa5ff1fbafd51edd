// The frame format of tcp and tcp_poll: a FrameHeader, an EntryHeader for each entry, and the data
// of all entries.

#include <cstring>
#include <string>

#include "bench/baselines/tcp_framing.h"

namespace hawser::bench {
namespace {

enum class FrameType : uint16_t { kAppend = 1, kResponse = 2 };

// Frame headers are sent as they are in memory, because all machines on which this project runs are
// little-endian.
struct FrameHeader {
  // The size of the frame without this header.
  uint32_t body_bytes;
  FrameType type;
  uint16_t entries;
  uint64_t term;
  uint64_t index;
  uint64_t log_term;
  uint64_t commit;
};
static_assert(sizeof(FrameHeader) == 40, "no padding");
static_assert(kMaxDepth <= UINT16_MAX, "an append has at most kMaxDepth entries");

struct EntryHeader {
  uint64_t term;
  uint32_t type;
  uint32_t data_bytes;
};

// Copies the header of the first frame in `bytes` to `header` and returns the size of the frame,
// kIncompleteFrame or kInvalidFrame.
size_t ReadHeader(absl::string_view bytes, FrameType type, FrameHeader* header) {
  if (bytes.size() < sizeof(*header)) return kIncompleteFrame;
  std::memcpy(header, bytes.data(), sizeof(*header));
  if (header->type != type || header->term != kTerm) return kInvalidFrame;
  const size_t size = sizeof(*header) + header->body_bytes;
  return bytes.size() < size ? kIncompleteFrame : size;
}

// Passes the entries of the complete append at the start of `frame` to `follower`. Returns false if
// their sizes do not match `header`.
bool ReadEntries(const FrameHeader& header, absl::string_view frame, ReplicaFollower* follower) {
  const char* from = frame.data() + sizeof(header);
  size_t expected_bytes = header.entries * sizeof(EntryHeader);
  if (header.body_bytes < expected_bytes) return false;
  for (uint64_t i = 1; i <= header.entries; ++i) {
    EntryHeader entry;
    std::memcpy(&entry, from, sizeof(entry));
    from += sizeof(entry);
    const size_t data_begin = sizeof(header) + expected_bytes;
    expected_bytes += entry.data_bytes;
    if (expected_bytes > header.body_bytes) return false;
    follower->OnEntry(header.index + i, frame.substr(data_begin, entry.data_bytes));
  }
  return header.body_bytes == expected_bytes;
}

class BinaryLeaderFraming final : public LeaderFraming {
 public:
  explicit BinaryLeaderFraming(const Workload& workload)
      : entries_(static_cast<size_t>(workload.entries_per_message())), data_(workload) {}

  void WriteAppend(const AppendRange& range, OutputQueue* out) override {
    const size_t headers_bytes = sizeof(FrameHeader) + entries_ * sizeof(EntryHeader);
    char* const frame = out->Extend(headers_bytes);
    FrameHeader header;
    header.body_bytes = static_cast<uint32_t>(headers_bytes - sizeof(FrameHeader));
    char* to = frame + sizeof(FrameHeader);
    for (size_t i = 0; i < entries_; ++i) {
      const absl::string_view data = data_.Of(range.first_index + i);
      const auto bytes = static_cast<uint32_t>(data.size());
      const EntryHeader entry = {kTerm, 0, bytes};
      std::memcpy(to, &entry, sizeof(entry));
      to += sizeof(entry);
      header.body_bytes += bytes;
      out->Add(data);
    }
    header.type = FrameType::kAppend;
    header.entries = static_cast<uint16_t>(entries_);
    header.term = kTerm;
    header.index = range.first_index - 1;
    header.log_term = kTerm;
    header.commit = range.commit;
    std::memcpy(frame, &header, sizeof(header));
  }

  size_t ReadResponse(absl::string_view bytes, uint64_t* index) override {
    FrameHeader header;
    const size_t size = ReadHeader(bytes, FrameType::kResponse, &header);
    if (size != kIncompleteFrame && size != kInvalidFrame) *index = header.index;
    return size;
  }

 private:
  const size_t entries_;
  const EntryData data_;
};

class BinaryFollowerFraming final : public FollowerFraming {
 public:
  explicit BinaryFollowerFraming(bool merges) : merges_(merges) {}

  size_t ReadAppend(absl::string_view bytes, ReplicaFollower* follower,
                    ReplicaFollower::Verdict* verdict) override {
    FrameHeader header;
    size_t size = ReadHeader(bytes, FrameType::kAppend, &header);
    if (size == kIncompleteFrame || size == kInvalidFrame) return size;
    follower->BeginAppend(header.index);
    size_t total = 0;
    do {
      if (size == kInvalidFrame || !ReadEntries(header, bytes.substr(total), follower)) {
        return kInvalidFrame;
      }
      total += size;
      if (!merges_) break;
      size = ReadHeader(bytes.substr(total), FrameType::kAppend, &header);
    } while (size != kIncompleteFrame);
    *verdict = follower->EndAppend();
    return total;
  }

  void WriteResponse(uint64_t index, OutputQueue* out) override {
    FrameHeader header = {};
    header.type = FrameType::kResponse;
    header.term = kTerm;
    header.index = index;
    std::memcpy(out->Extend(sizeof(header)), &header, sizeof(header));
  }

 private:
  const bool merges_;
};

}  // namespace

std::unique_ptr<LeaderFraming> MakeBinaryLeaderFraming(const Workload& workload,
                                                       uint64_t /*node*/) {
  return std::make_unique<BinaryLeaderFraming>(workload);
}

std::unique_ptr<FollowerFraming> MakeBinaryFollowerFraming(const Workload& workload,
                                                           uint64_t /*node*/) {
  return std::make_unique<BinaryFollowerFraming>(MergesRuns(workload));
}

}  // namespace hawser::bench
