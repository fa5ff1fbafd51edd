#ifndef HAWSER_ADAPTERS_C_RECORDS_H_
#define HAWSER_ADAPTERS_C_RECORDS_H_

// Converts between the records of the C interface and MessageView. No I/O.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/c/hawser.h"
#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser {

// Where the data of an entry can be.
enum class EntryData : uint8_t {
  kInRecord,
  kAtAddress,  // Also outside of the record (HAWSER_AT_ADDRESS).
};

// Copying a smaller entry costs less than keeping the memory in which it has arrived.
inline constexpr size_t kAtAddressBytesMin = 16 * 1024;

// Returns the size of the record for `message`.
size_t RecordBytes(const MessageView& message, EntryData where = EntryData::kInRecord);

// Writes the record for a message from `node` to `out`.
// REQUIRES: `bytes` is RecordBytes(message, where).
void WriteRecord(NodeId node, GroupId group, const MessageView& message, char* out, size_t bytes,
                 EntryData where = EntryData::kInRecord);

// A MessageView of a record, and the arrays to which it refers.
//
// One object can read many records after each other, without allocating memory for each.
class RecordReader {
 public:
  // Reads a record. Returns false if it is not a valid message.
  bool Read(absl::string_view record, EntryData where = EntryData::kInRecord);

  // Returns the message, which refers to the record. Valid until the next call of Read.
  const MessageView& message() const { return message_; }

 private:
  // Reads what follows the entries of `record`. Returns false if it is malformed.
  bool ReadRest(const char* record, absl::string_view rest);
  // Reads the hawser_fields at the end of a record. Returns false if they are malformed.
  bool ReadFields(absl::string_view rest);

  MessageView message_;
  std::vector<EntryView> entries_;  // Can have more entries than message_.
  SnapshotView snapshot_;
};

// The parts of a hawser_call record. The text refers to the record.
struct CallView {
  hawser_call header = {};
  absl::string_view endpoint;
  absl::string_view data;
};

// Returns the size of the record for `call`.
size_t RecordBytes(const CallView& call);

// Writes the record for `call` to `out`, with the sizes in its header.
void WriteRecord(const CallView& call, char* out);

// Reads a hawser_call record. Returns false if it is malformed.
bool ReadCall(absl::string_view record, CallView* call);

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_RECORDS_H_
