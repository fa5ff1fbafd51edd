#ifndef HAWSER_TESTS_ADAPTERS_C_C_NODE_H_
#define HAWSER_TESTS_ADAPTERS_C_C_NODE_H_

// Helps tests of the C interface to create nodes and to read records.

#include <cstdint>
#include <cstring>
#include <string>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"

namespace hawser {

inline constexpr int kTimeoutMs = 20'000;

// Creates node `id` of the cluster "test". `more` has further options.
inline hawser_node* CreateNode(int id, const std::string& more = "") {
  char error[256] = "";
  hawser_node* const node =
      hawser_create(("node_id=" + std::to_string(id) + "\ncluster_id=test\n" + more).c_str(), error,
                    sizeof error);
  EXPECT_NE(node, nullptr) << error;
  return node;
}

// Calls `use(record)` for each record, with a pointer to its first byte.
template <typename Use>
void ForEachRecord(const void* records, int64_t bytes, const Use& use) {
  const char* at = static_cast<const char*>(records);
  for (const char* const end = at + bytes; at < end;) {
    hawser_record record;
    std::memcpy(&record, at, sizeof record);
    use(at, record);
    at += record.bytes;
  }
}

// Runs the event loop of a node until there is a record of this kind, and returns the record.
// Returns an empty string if nothing happens for `timeout_ms`, or if the node has stopped.
inline std::string RecordOfKind(hawser_node* node, int kind, int timeout_ms = kTimeoutMs) {
  std::string found;
  while (found.empty()) {
    const void* records = nullptr;
    const int64_t bytes = hawser_borrow(node, &records, timeout_ms);
    if (bytes <= 0) break;
    ForEachRecord(records, bytes, [&](const char* at, const hawser_record& record) {
      if (record.kind == kind && found.empty()) found.assign(at, record.bytes);
    });
  }
  return found;
}

// Returns a MsgApp for `node` with one entry of `bytes` bytes.
inline std::string AppendRecord(uint64_t node, uint32_t bytes) {
  std::string append(sizeof(hawser_message) + sizeof(hawser_entry) + bytes, 'x');
  hawser_message message = {};
  message.record = {static_cast<uint32_t>(append.size()), HAWSER_MESSAGE, 0, node, 0};
  message.type = 3;
  message.entries = 1;
  const hawser_entry entry = {1, 1, 0, bytes};
  std::memcpy(&append[0], &message, sizeof message);
  std::memcpy(&append[sizeof message], &entry, sizeof entry);
  return append;
}

// Returns a MsgSnap of group 5 for `node`.
inline hawser_message SnapshotMessage(uint64_t node) {
  hawser_message message = {};
  message.record = {sizeof message, HAWSER_MESSAGE, 0, node, 5};
  message.type = 7;
  return message;
}

// Starts the transfer in `record`, confirms that `fd` has `bytes` bytes, and returns the id.
inline uint64_t SendContent(hawser_node* node, void* record, int fd, uint64_t bytes,
                            uint32_t stall_ms = 0) {
  uint64_t id = 0;
  EXPECT_EQ(hawser_start_content(node, record, fd, stall_ms, &id), HAWSER_ACCEPTED);
  hawser_finish_content(node, id, bytes);  // Fails if the transfer has already ended.
  return id;
}

// Returns the fixed part of a record.
template <typename T>
T PartOf(const std::string& record) {
  T part = {};
  record.copy(reinterpret_cast<char*>(&part), sizeof part);
  return part;
}

// Returns the text of an event.
inline std::string TextOf(const std::string& event) {
  return event.substr(sizeof(hawser_event), PartOf<hawser_event>(event).text_bytes);
}

inline std::string Padded(std::string text) { return text.append((8 - text.size() % 8) % 8, '\0'); }

// Returns a record with a hawser_call.
inline std::string CallRecord(uint16_t kind, const hawser_call& fields, const std::string& endpoint,
                              const std::string& data) {
  hawser_call call = fields;
  call.record.kind = kind;
  call.endpoint_bytes = static_cast<uint32_t>(endpoint.size());
  call.data_bytes = static_cast<uint32_t>(data.size());
  std::string record = std::string(sizeof call, '\0') + Padded(endpoint) + Padded(data);
  call.record.bytes = static_cast<uint32_t>(record.size());
  std::memcpy(&record[0], &call, sizeof call);
  return record;
}

// Returns the request or the response in a hawser_call.
inline std::string DataOf(const std::string& record) {
  const auto call = PartOf<hawser_call>(record);
  const size_t endpoint_bytes = (call.endpoint_bytes + 7) / 8 * 8;
  return record.substr(sizeof call + endpoint_bytes, call.data_bytes);
}

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_C_C_NODE_H_
