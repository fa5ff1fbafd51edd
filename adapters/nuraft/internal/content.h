#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_CONTENT_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_CONTENT_H_

// The format of requests and responses above message_bytes_max, which travel as content.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/nuraft/internal/messages.h"
#include "transport/content.h"
#include "transport/ownership.h"

namespace hawser {

// Takes a NuRaftContentHeader, and a request in the format of messages.h as content. The response
// is content as well, in the same format.
inline constexpr char kNuRaftLargeRequestEndpoint[] = "nuraft/large";
// Takes a number in decimal digits, and responds with the response that has this number as content.
inline constexpr char kNuRaftLargeResponseEndpoint[] = "nuraft/response";
// A call with a large response fails with kServerError and this text, followed by that number.
inline constexpr char kNuRaftLargeResponseText[] = "the response is content: ";

// Describes a large request before its content arrives.
struct NuRaftContentHeader {
  // Returns nothing if `encoded` is malformed.
  static std::optional<NuRaftContentHeader> Decode(absl::string_view encoded) {
    NuRaftReader in(encoded);
    const NuRaftContentHeader header = {in.Number(), in.Type(), in.Number(), in.Number()};
    if (!in.ok() || header.bytes == 0) return std::nullopt;
    return header;
  }
  std::string Encode() const {
    NuRaftWriter out(0);
    for (const uint64_t number : {group, uint64_t{type}, term, bytes}) out.Number(number);
    return out.Finish("");
  }

  uint64_t group;
  ::nuraft::msg_type type;
  uint64_t term;
  uint64_t bytes;  // The size of the content.
};

// Provides the result of EncodeNuRaftRequest segment by segment, without a copy of the whole.
class NuRaftRequestReader final : public ContentReader {
 public:
  NuRaftRequestReader(::nuraft::req_msg& request, absl::string_view metadata) {
    WriteNuRaftRequest(request, this);
    AddPart(numbers_.Finish(metadata), nullptr);
  }

  uint64_t total_bytes() const { return total_bytes_; }

  // For WriteNuRaftRequest.
  void Number(uint64_t value) { numbers_.Number(value); }
  void Buffer(const ::nuraft::ptr<::nuraft::buffer>& buffer) {
    Number(buffer == nullptr ? 0 : buffer->size() + 1);
    AddPart(std::exchange(numbers_, NuRaftWriter(0)).Finish(""), buffer);
  }

  void Read(Done done) override {
    std::unique_ptr<std::string> bytes;
    try {
      bytes = std::make_unique<std::string>(NextSegment());
    } catch (const std::bad_alloc&) {
      return std::move(done)(absl::ResourceExhaustedError("there is no memory for the request"));
    }
    ContentSegment segment;
    segment.total_bytes = total_bytes_;
    if (!bytes->empty()) {
      segment.bytes = *bytes;
      segment.hold = {[](void* held) { delete static_cast<std::string*>(held); }, bytes.release()};
    }
    std::move(done)(segment);
  }

 private:
  static constexpr size_t kSegmentBytes = 240 * 1024;

  // Either numbers or a buffer.
  struct Part {
    absl::string_view view() const {
      if (buffer == nullptr) return numbers;
      return {reinterpret_cast<const char*>(buffer->data_begin()), buffer->size()};
    }
    std::string numbers;
    ::nuraft::ptr<::nuraft::buffer> buffer;
  };

  void AddPart(std::string numbers, const ::nuraft::ptr<::nuraft::buffer>& buffer) {
    total_bytes_ += numbers.size() + (buffer == nullptr ? 0 : buffer->size());
    parts_.push_back({std::move(numbers), nullptr});
    if (buffer != nullptr) parts_.push_back({"", buffer});
  }

  std::string NextSegment() {
    std::string segment;
    segment.reserve(kSegmentBytes);
    while (next_ < parts_.size() && segment.size() < kSegmentBytes) {
      const absl::string_view rest = parts_[next_].view().substr(offset_);
      const size_t bytes = std::min(rest.size(), kSegmentBytes - segment.size());
      segment.append(rest.data(), bytes);
      offset_ = bytes == rest.size() ? 0 : offset_ + bytes;
      if (bytes == rest.size()) ++next_;
    }
    return segment;
  }

  NuRaftWriter numbers_{0};  // The numbers after the last part.
  std::vector<Part> parts_;
  uint64_t total_bytes_ = 0;
  size_t next_ = 0;    // The first part that has not been read completely.
  size_t offset_ = 0;  // How much of that part has been read.
};

// Received content. Grows as bytes arrive, without moving the earlier ones.
class NuRaftContent {
 public:
  uint64_t bytes() const { return bytes_; }

  absl::Status Add(absl::string_view bytes) {
    try {
      segments_.emplace_back(bytes);
    } catch (const std::bad_alloc&) {
      return absl::ResourceExhaustedError("there is no memory for the content");
    }
    bytes_ += bytes.size();
    return absl::OkStatus();
  }

  // Returns all bytes, which takes too long for the event loop. Can throw std::bad_alloc.
  std::string Join() && {
    std::string whole;
    whole.reserve(bytes_);
    for (std::string& segment : segments_) whole += std::string(std::move(segment));
    return whole;
  }

 private:
  std::vector<std::string> segments_;
  uint64_t bytes_ = 0;
};

// Collects a response in a NuRaftContent, which is complete only if the call succeeds.
class NuRaftResponseWriter final : public ContentWriter {
 public:
  explicit NuRaftResponseWriter(std::shared_ptr<NuRaftContent> content)
      : content_(std::move(content)) {}

  void Write(absl::string_view bytes, Lease /*lease*/, Done done) override {
    std::move(done)(content_->Add(bytes));
  }
  void Finish(Done done) override { std::move(done)(absl::OkStatus()); }

 private:
  const std::shared_ptr<NuRaftContent> content_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_CONTENT_H_
