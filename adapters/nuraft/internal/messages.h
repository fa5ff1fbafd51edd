#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_MESSAGES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_MESSAGES_H_

// Converts NuRaft's requests and responses to bytes and back.
//
// Numbers are written with 7 bits in each byte, so small numbers need one byte. A buffer is written
// as its size plus one, followed by its bytes; 0 stands for a missing buffer. All bytes after a
// message are its metadata (metadata.h). The endpoint "nuraft" of NuRaftTransport uses this format.
// Requests to the endpoint "nuraft/group" begin with the number of the Raft group. A change of the
// format needs a new endpoint.

#include <cstdint>
#include <cstring>
#include <libnuraft/nuraft.hxx>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "adapters/nuraft/internal/version.h"

namespace hawser {

// Appends numbers and buffers to a string.
class NuRaftWriter {
 public:
  static constexpr size_t kNumberBytesMax = 10;

  explicit NuRaftWriter(size_t bytes_expected) { bytes_.reserve(bytes_expected); }

  void Number(uint64_t value) {
    for (; value >= 0x80; value >>= 7) bytes_.push_back(static_cast<char>(value | 0x80));
    bytes_.push_back(static_cast<char>(value));
  }
  void Buffer(const ::nuraft::ptr<::nuraft::buffer>& buffer) {
    Number(buffer == nullptr ? 0 : buffer->size() + 1);
    if (buffer != nullptr) {
      bytes_.append(reinterpret_cast<const char*>(buffer->data_begin()), buffer->size());
    }
  }
  // Ends the message with `metadata` and returns its bytes.
  std::string Finish(absl::string_view metadata) {
    bytes_.append(metadata.data(), metadata.size());
    return std::move(bytes_);
  }

 private:
  std::string bytes_;
};

// Reads what a NuRaftWriter has written. After an error, ok() is false and all results are 0.
class NuRaftReader {
 public:
  explicit NuRaftReader(absl::string_view bytes) : rest_(bytes) {}

  bool ok() const { return ok_; }
  // Returns the bytes that have not been read.
  absl::string_view rest() const { return rest_; }

  uint64_t Number() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      if (shift == 63 && byte > 1) break;  // The number has more than 64 bits.
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    return Fail();
  }
  // Returns the type of a message. Other numbers are errors.
  ::nuraft::msg_type Type() {
    const uint64_t type = Number();
    const bool known =
        type >= ::nuraft::request_vote_request && type <= ::nuraft::custom_notification_response;
    return static_cast<::nuraft::msg_type>(known ? type : Fail());
  }
  // Returns the number as a type that may be negative or smaller than 64 bits. A number with more
  // bits than the type is an error.
  template <typename T>
  T As() {
    const uint64_t value = Number();
    const uint64_t most = ~uint64_t{0} >> (64 - 8 * sizeof(T));
    return static_cast<T>(value <= most ? value : Fail());
  }
  ::nuraft::ptr<::nuraft::buffer> Buffer() {
    uint64_t size = Number();
    if (size == 0) return nullptr;
    if (--size > rest_.size()) {
      Fail();
      return nullptr;
    }
    ::nuraft::ptr<::nuraft::buffer> buffer = ::nuraft::buffer::alloc(size);
    std::memcpy(buffer->data_begin(), rest_.data(), size);
    rest_.remove_prefix(size);
    return buffer;
  }

 private:
  uint64_t Fail() {
    ok_ = false;
    rest_ = {};
    return 0;
  }

  absl::string_view rest_;
  bool ok_ = true;
};

// If `term` is not 0, the request begins with it and with `group`. Otherwise, it begins with
// `group` unless that is 0.
inline std::string EncodeNuRaftRequest(::nuraft::req_msg& request, absl::string_view metadata,
                                       uint64_t group = 0, uint64_t term = 0) {
  size_t bytes = 64 + metadata.size();
  for (const auto& entry : request.log_entries()) {
    bytes += 32 + (entry->is_buf_null() ? 0 : entry->get_buf().size());
  }
  NuRaftWriter out(bytes);
  if (term != 0) out.Number(term);
  if (term != 0 || group != 0) out.Number(group);
  out.Number(request.get_type());
  out.Number(static_cast<uint32_t>(request.get_src()));
  out.Number(static_cast<uint32_t>(request.get_dst()));
  out.Number(request.get_term());
  out.Number(request.get_last_log_term());
  out.Number(request.get_last_log_idx());
  out.Number(request.get_commit_idx());
  out.Number(NuRaftFlags(request));
  out.Number(request.log_entries().size());
  for (const auto& entry : request.log_entries()) {
    out.Number(entry->get_term());
    out.Number(entry->get_val_type());
    out.Number(entry->get_timestamp());
    out.Number(entry->has_crc32() ? uint64_t{entry->get_crc32()} + 1 : 0);
    out.Buffer(entry->get_buf_ptr());
  }
  return out.Finish(metadata);
}

// Returns null if `bytes` is not a request. Compares the CRC of each entry with its data if
// `check_crc` is set.
inline ::nuraft::ptr<::nuraft::req_msg> DecodeNuRaftRequest(absl::string_view bytes, bool check_crc,
                                                            std::string* metadata) {
  NuRaftReader in(bytes);
  const auto type = in.Type();
  const auto source = in.As<int32_t>();
  const auto destination = in.As<int32_t>();
  const uint64_t term = in.Number();
  const uint64_t last_log_term = in.Number();
  const uint64_t last_log_index = in.Number();
  const uint64_t commit_index = in.Number();
  auto request = ::nuraft::cs_new<::nuraft::req_msg>(term, type, source, destination, last_log_term,
                                                     last_log_index, commit_index);
  NuRaftSetFlags(in.Number(), request.get());
  for (uint64_t left = in.Number(); left > 0 && in.ok(); --left) {
    const uint64_t entry_term = in.Number();
    const auto value_type = in.As<::nuraft::log_val_type>();
    const uint64_t timestamp = in.Number();
    const uint64_t crc = in.Number();
    const ::nuraft::ptr<::nuraft::buffer> data = in.Buffer();
    if (crc > uint64_t{UINT32_MAX} + 1) return nullptr;
    const auto crc32 = static_cast<uint32_t>(crc - 1);
    if (check_crc && crc != 0 && data != nullptr &&
        ::nuraft::log_entry(entry_term, data).get_crc32() != crc32) {
      return nullptr;
    }
    request->log_entries().push_back(::nuraft::cs_new<::nuraft::log_entry>(
        entry_term, data, value_type, timestamp, crc != 0, crc == 0 ? 0 : crc32,
        /*compute_crc=*/false));
  }
  *metadata = std::string(in.rest());
  return in.ok() ? request : nullptr;
}

inline std::string EncodeNuRaftResponse(const ::nuraft::resp_msg& response,
                                        absl::string_view metadata) {
  const ::nuraft::ptr<::nuraft::buffer> context = response.get_ctx();
  NuRaftWriter out(64 + metadata.size() + (context == nullptr ? 0 : context->size()));
  out.Number(response.get_type());
  out.Number(static_cast<uint32_t>(response.get_src()));
  out.Number(static_cast<uint32_t>(response.get_dst()));
  out.Number(response.get_term());
  out.Number(response.get_next_idx());
  out.Number(response.get_accepted() ? 1 : 0);
  out.Number(static_cast<uint64_t>(response.get_next_batch_size_hint_in_bytes()));
  out.Number(static_cast<uint32_t>(response.get_result_code()));
  out.Number(NuRaftFlags(response));
  out.Buffer(context);
  return out.Finish(metadata);
}

// Returns null if `bytes` is not a response.
inline ::nuraft::ptr<::nuraft::resp_msg> DecodeNuRaftResponse(absl::string_view bytes,
                                                              std::string* metadata) {
  NuRaftReader in(bytes);
  const auto type = in.Type();
  const auto source = in.As<int32_t>();
  const auto destination = in.As<int32_t>();
  const uint64_t term = in.Number();
  const uint64_t next_index = in.Number();
  const bool accepted = in.Number() != 0;
  auto response =
      ::nuraft::cs_new<::nuraft::resp_msg>(term, type, source, destination, next_index, accepted);
  response->set_next_batch_size_hint_in_bytes(in.As<int64_t>());
  response->set_result_code(in.As<::nuraft::cmd_result_code>());
  NuRaftSetFlags(in.Number(), response.get());
  response->set_ctx(in.Buffer());
  *metadata = std::string(in.rest());
  return in.ok() ? response : nullptr;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_MESSAGES_H_
