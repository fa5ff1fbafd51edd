#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_APPENDS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_APPENDS_H_

// Converts NuRaft's appends and their responses to MsgApp and MsgAppResp, and back.
//
// The codec has short forms only for messages without other fields than terms, indexes and data. So
// the data of an entry begins with what NuRaft knows about the entry, and a message has a context
// only if NuRaft's message contains something unusual.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <libnuraft/nuraft.hxx>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/version.h"
#include "base/little_endian.h"
#include "codec/message_view.h"

namespace hawser {

// Responds at once, without data. The response follows the appends that were sent before it.
inline constexpr char kNuRaftAppendsEndpoint[] = "nuraft/appends";

// What precedes NuRaft's bytes in the data of an entry. Its size is fixed, so that entries of equal
// size need one length for all of them. Numbers are little-endian.
struct NuRaftEntryHead {
  static constexpr size_t kTimestampAt = 2;
  static constexpr size_t kCrcAt = kTimestampAt + sizeof(uint64_t);
  static constexpr size_t kBytes = kCrcAt + sizeof(uint32_t);
  // The bits of the second byte. The first byte is the log_val_type.
  static constexpr uint8_t kHasCrc = 1;
  static constexpr uint8_t kHasBuffer = 2;
};

// A MsgApp, and the memory to which it refers.
class NuRaftAppend {
 public:
  // Copies `request`, which must be an append_entries_request.
  NuRaftAppend(::nuraft::req_msg& request, absl::string_view metadata) {
    message_.type = MessageType::kApp;
    message_.from = NuRaftNode(request.get_src());
    message_.to = NuRaftNode(request.get_dst());
    message_.term = request.get_term();
    message_.log_term = request.get_last_log_term();
    message_.index = request.get_last_log_idx();
    message_.commit = request.get_commit_idx();
    data_.reserve(DataBytes(request));  // The entries refer to it, so it must not grow later.
    entries_.reserve(request.log_entries().size());
    for (const auto& entry : request.log_entries()) Add(*entry);
    message_.entries = entries_;
    if (NuRaftFlags(request) == 0 && metadata.empty()) return;
    NuRaftWriter context(1 + metadata.size());
    context.Number(NuRaftFlags(request));
    context_ = context.Finish(metadata);
    message_.context = context_;
  }
  NuRaftAppend(const NuRaftAppend&) = delete;
  NuRaftAppend& operator=(const NuRaftAppend&) = delete;

  // Returns the size of the data of all entries in the MsgApp for `request`.
  static size_t DataBytes(::nuraft::req_msg& request) {
    size_t bytes = 0;
    for (const auto& entry : request.log_entries()) {
      bytes += NuRaftEntryHead::kBytes + (entry->is_buf_null() ? 0 : entry->get_buf().size());
    }
    return bytes;
  }

  const MessageView& message() const { return message_; }

 private:
  void Add(const ::nuraft::log_entry& entry) {
    using Head = NuRaftEntryHead;
    const size_t begin = data_.size();
    const ::nuraft::ptr<::nuraft::buffer> buffer = entry.get_buf_ptr();
    char head[Head::kBytes];
    head[0] = static_cast<char>(entry.get_val_type());
    head[1] = static_cast<char>((entry.has_crc32() ? Head::kHasCrc : 0) |
                                (buffer != nullptr ? Head::kHasBuffer : 0));
    StoreLittle<uint64_t>(entry.get_timestamp(), head + Head::kTimestampAt);
    StoreLittle<uint32_t>(entry.has_crc32() ? entry.get_crc32() : 0, head + Head::kCrcAt);
    data_.append(head, sizeof(head));
    if (buffer != nullptr) {
      data_.append(reinterpret_cast<const char*>(buffer->data_begin()), buffer->size());
    }
    EntryView& view = entries_.emplace_back();
    view.term = entry.get_term();
    view.index = message_.index + entries_.size();
    view.data = absl::string_view(data_.data() + begin, data_.size() - begin);
  }

  std::string data_;
  std::string context_;
  std::vector<EntryView> entries_;
  MessageView message_;
};

// Returns null if `entry` is not an entry of NuRaft. Compares its CRC with its data if `check_crc`
// is set.
inline ::nuraft::ptr<::nuraft::log_entry> DecodeNuRaftEntry(const EntryView& entry,
                                                            bool check_crc) {
  using Head = NuRaftEntryHead;
  if (entry.data.size() < Head::kBytes) return nullptr;
  const auto type = static_cast<::nuraft::log_val_type>(static_cast<uint8_t>(entry.data[0]));
  const auto flags = static_cast<uint8_t>(entry.data[1]);
  const auto timestamp = LoadLittle<uint64_t>(entry.data.data() + Head::kTimestampAt);
  const auto crc = LoadLittle<uint32_t>(entry.data.data() + Head::kCrcAt);
  const absl::string_view bytes = entry.data.substr(Head::kBytes);
  const bool has_crc = (flags & Head::kHasCrc) != 0;
  const bool has_buffer = (flags & Head::kHasBuffer) != 0;
  if (flags > (Head::kHasCrc | Head::kHasBuffer) || (!has_buffer && !bytes.empty())) return nullptr;
  ::nuraft::ptr<::nuraft::buffer> buffer;
  if (has_buffer) {
    buffer = ::nuraft::buffer::alloc(bytes.size());
    std::memcpy(buffer->data_begin(), bytes.data(), bytes.size());
    if (check_crc && has_crc && ::nuraft::log_entry(entry.term, buffer).get_crc32() != crc) {
      return nullptr;
    }
  }
  return ::nuraft::cs_new<::nuraft::log_entry>(entry.term, buffer, type, timestamp, has_crc, crc,
                                               /*compute_crc=*/false);
}

// Returns null if `message` is not the MsgApp of a NuRaftAppend. Compares the CRC of each entry
// with its data if `check_crc` is set.
inline ::nuraft::ptr<::nuraft::req_msg> DecodeNuRaftAppend(const MessageView& message,
                                                           bool check_crc, std::string* metadata) {
  if (message.from > UINT32_MAX || message.to > UINT32_MAX) return nullptr;
  auto request = ::nuraft::cs_new<::nuraft::req_msg>(
      message.term, ::nuraft::append_entries_request, static_cast<int32_t>(message.from),
      static_cast<int32_t>(message.to), message.log_term, message.index, message.commit);
  request->log_entries().reserve(message.entries.size());
  uint64_t index = message.index;
  for (const EntryView& entry : message.entries) {
    request->log_entries().push_back(DecodeNuRaftEntry(entry, check_crc));
    if (request->log_entries().back() == nullptr || entry.index != ++index) return nullptr;
  }
  NuRaftReader context(message.context);
  if (!message.context.empty()) NuRaftSetFlags(context.Number(), request.get());
  *metadata = std::string(context.rest());
  return context.ok() ? request : nullptr;
}

// Returns the MsgAppResp for the `response` to the append `request`. If the fields of a MsgAppResp
// cannot hold the response, its context is `*context`, which then contains the whole response.
inline MessageView EncodeNuRaftAppendResponse(const ::nuraft::req_msg& request,
                                              const ::nuraft::resp_msg& response,
                                              absl::string_view metadata, std::string* context) {
  MessageView message;
  message.type = MessageType::kAppResp;
  message.from = NuRaftNode(response.get_src());
  message.to = NuRaftNode(response.get_dst());
  message.term = response.get_term();
  const uint64_t last_index = response.get_next_idx() == 0 ? 0 : response.get_next_idx() - 1;
  message.reject = !response.get_accepted();
  message.index = message.reject ? request.get_last_log_idx() : last_index;
  message.reject_hint = message.reject ? last_index : 0;
  const bool usual = response.get_type() == ::nuraft::append_entries_response &&
                     response.get_next_idx() != 0 &&
                     response.get_next_batch_size_hint_in_bytes() == 0 &&
                     response.get_result_code() == ::nuraft::cmd_result_code::OK &&
                     NuRaftFlags(response) == 0 && response.get_ctx() == nullptr;
  if (!usual || !metadata.empty()) {
    *context = EncodeNuRaftResponse(response, metadata);
    message.context = *context;
  }
  return message;
}

// Returns null if `message` is not a result of EncodeNuRaftAppendResponse.
inline ::nuraft::ptr<::nuraft::resp_msg> DecodeNuRaftAppendResponse(const MessageView& message,
                                                                    std::string* metadata) {
  if (message.type != MessageType::kAppResp) return nullptr;
  if (!message.context.empty()) return DecodeNuRaftResponse(message.context, metadata);
  const uint64_t last_index = message.reject ? message.reject_hint : message.index;
  if (message.from > UINT32_MAX || message.to > UINT32_MAX || last_index == UINT64_MAX) {
    return nullptr;
  }
  metadata->clear();
  return ::nuraft::cs_new<::nuraft::resp_msg>(
      message.term, ::nuraft::append_entries_response, static_cast<int32_t>(message.from),
      static_cast<int32_t>(message.to), last_index + 1, !message.reject);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_APPENDS_H_
