#include "tests/support/raft_rs_messages.h"

#include <utility>

#include "codec/varint.h"

namespace hawser {
namespace {

// The numbers of the fields that etcd lacks.
constexpr uint64_t kSyncLogField = 5;
constexpr uint64_t kEntryContextNumber = 6;
constexpr uint64_t kDeprecatedPriorityField = 14;
constexpr uint64_t kCommitTermField = 15;
constexpr uint64_t kPriorityField = 16;
// A field that a later version could add.
constexpr uint64_t kFutureField = 100;

std::string VarintBytes(uint64_t value) {
  char bytes[kVarintBytesMax];
  return {bytes, WriteVarint(value, bytes)};
}

std::string NumberField(uint64_t field, uint64_t value) {
  return value == 0 ? "" : VarintBytes(field << 3) + VarintBytes(value);
}

}  // namespace

std::string EntryContextField(absl::string_view context) {
  if (context.empty()) return "";
  return VarintBytes(kEntryContextNumber << 3 | 2) + VarintBytes(context.size()) +
         std::string(context);
}

uint64_t RaftRsMessages::AnyNumber() {
  const uint64_t bits = random_();
  return bits >> random_() % 64;
}

uint64_t RaftRsMessages::Step() {
  if (OneIn(2)) return 0;
  if (OneIn(20)) return OneIn(2) ? AnyNumber() : 0 - random_() % 40'000;
  return OneIn(10) ? random_() % 40'000 : random_() % 4;
}

size_t RaftRsMessages::AnySize() {
  if (OneIn(200)) return random_() % 70'000;
  return OneIn(10) ? random_() % 400 : random_() % 40;
}

absl::string_view RaftRsMessages::Keep(std::string bytes) {
  if (bytes.empty()) return {};
  return bytes_.emplace_back(std::move(bytes));
}

absl::string_view RaftRsMessages::Bytes(size_t size) {
  std::string bytes(size, static_cast<char>(random_()));
  if (size > 0) bytes.back() = static_cast<char>(random_());
  return Keep(std::move(bytes));
}

void RaftRsMessages::AddEntries(Log* log) {
  entries_.assign(OneIn(2) ? 1 : random_() % (OneIn(50) ? 300 : 8), EntryView());
  const bool same_data_size = OneIn(2);
  const bool same_context_size = OneIn(2);
  size_t data_size = AnySize();
  size_t context_size = OneIn(4) ? 0 : AnySize();
  for (EntryView& entry : entries_) {
    entry.term = log->term;
    entry.index = ++log->index;
    if (OneIn(100)) entry.type = OneIn(2) ? EntryType::kConfChange : EntryType::kConfChangeV2;
    entry.data = Bytes(data_size);
    const std::string sync_log = NumberField(kSyncLogField, OneIn(30) ? 1 : 0);
    entry.unknown_fields = Keep(sync_log + EntryContextField(Bytes(context_size)));
    if (!same_data_size) data_size = AnySize();
    if (!same_context_size) context_size = OneIn(4) ? 0 : AnySize();
  }
  message_.entries = entries_;
}

// Makes the message one of any type, with any of the fields that are rarely set.
void RaftRsMessages::MakeRare() {
  do {
    message_.type = static_cast<MessageType>(random_() % 19);
  } while (IsLocalOnly(message_.type));
  message_.reject = OneIn(4);
  // raft-rs calls `vote` request_snapshot.
  for (uint64_t* const number :
       {&message_.log_term, &message_.index, &message_.reject_hint, &message_.vote}) {
    if (OneIn(3)) *number = AnyNumber();
  }
  std::string fields;
  for (const uint64_t field :
       {kDeprecatedPriorityField, kCommitTermField, kPriorityField, kFutureField}) {
    if (OneIn(2)) fields += NumberField(field, AnyNumber());
  }
  message_.unknown_fields = Keep(std::move(fields));
  if (message_.type != MessageType::kSnap) return;
  snapshot_.metadata = Bytes(1 + random_() % 30);
  snapshot_.data = Bytes(AnySize());
  snapshot_.unknown_fields = Keep(NumberField(kFutureField, random_() % 3));
  message_.snapshot = &snapshot_;
}

const MessageView& RaftRsMessages::Next(uint64_t group) {
  bytes_.clear();
  Log& log = logs_[group];
  if (OneIn(100)) ++log.term;
  log.commit += Step();
  message_ = MessageView();
  message_.from = 1;
  message_.to = 2;
  message_.term = log.term;
  message_.commit = log.commit;
  if (OneIn(8)) {
    MakeRare();
  } else if (OneIn(2)) {
    message_.type = MessageType::kApp;
    message_.log_term = log.term;
    message_.index = log.index;
    AddEntries(&log);
  } else if (OneIn(2)) {
    message_.type = MessageType::kAppResp;
    message_.index = log.index += Step();
  } else {
    message_.type = OneIn(3) ? MessageType::kHeartbeat : MessageType::kHeartbeatResp;
    if (OneIn(4)) message_.context = Bytes(random_() % 300);
  }
  return message_;
}

}  // namespace hawser
