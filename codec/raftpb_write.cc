#include "codec/raftpb_fields.h"
#include "codec/raftpb_wire.h"
#include "codec/varint.h"

namespace hawser {
namespace {

namespace proto = raftpb_fields;

// Each Walk function below visits the fields of a message once. A Writer writes them and a Sizer
// computes their size, so the two cannot disagree.
class Sizer {
 public:
  void Number(uint32_t tag, uint64_t value) { size_ += 1 + VarintSize(value); }
  void Raw(absl::string_view bytes) { size_ += bytes.size(); }

  size_t size() const { return size_; }

 private:
  size_t size_ = 0;
};

class Writer {
 public:
  explicit Writer(char* out) : at_(out) {}

  void Number(uint32_t tag, uint64_t value) {
    *at_++ = static_cast<char>(tag);
    at_ = WriteVarint(value, at_);
  }
  void Raw(absl::string_view bytes) { at_ += bytes.copy(at_, bytes.size()); }
  char* at() const { return at_; }

 private:
  char* at_;
};

template <typename Out>
void OptionalNumber(uint32_t tag, uint64_t value, uint32_t zero_fields, Out* out) {
  if (value != 0 || (zero_fields & proto::ZeroBit(tag)) != 0) out->Number(tag, value);
}

template <typename Out>
void OptionalBytes(uint32_t tag, absl::string_view bytes, Out* out) {
  if (bytes.data() == nullptr) return;
  out->Number(tag, bytes.size());
  out->Raw(bytes);
}

template <typename Out>
void WalkEntry(const EntryView& entry, Out* out) {
  OptionalNumber(proto::entry::kType, static_cast<uint64_t>(entry.type), entry.zero_fields, out);
  OptionalNumber(proto::entry::kTerm, entry.term, entry.zero_fields, out);
  OptionalNumber(proto::entry::kIndex, entry.index, entry.zero_fields, out);
  OptionalBytes(proto::entry::kData, entry.data, out);
  out->Raw(entry.unknown_fields);
}

template <typename Out>
void WalkSnapshot(const SnapshotView& snapshot, Out* out) {
  OptionalBytes(proto::snapshot::kData, snapshot.data, out);
  OptionalBytes(proto::snapshot::kMetadata, snapshot.metadata, out);
  out->Raw(snapshot.unknown_fields);
}

size_t SnapshotSize(const SnapshotView& snapshot) {
  Sizer sizer;
  WalkSnapshot(snapshot, &sizer);
  return sizer.size();
}

void PutEntry(const EntryView& entry, Sizer* out) { out->Raw({nullptr, RaftpbSize(entry)}); }
void PutEntry(const EntryView& entry, Writer* out) { WalkEntry(entry, out); }

template <typename Out>
void WalkMessage(const MessageView& message, Out* out) {
  const uint32_t zeros = message.zero_fields;
  OptionalNumber(proto::message::kType, static_cast<uint64_t>(message.type), zeros, out);
  OptionalNumber(proto::message::kTo, message.to, zeros, out);
  OptionalNumber(proto::message::kFrom, message.from, zeros, out);
  OptionalNumber(proto::message::kTerm, message.term, zeros, out);
  OptionalNumber(proto::message::kLogTerm, message.log_term, zeros, out);
  OptionalNumber(proto::message::kIndex, message.index, zeros, out);
  for (const EntryView& entry : message.entries) {
    out->Number(proto::message::kEntries, RaftpbSize(entry));
    PutEntry(entry, out);
  }
  OptionalNumber(proto::message::kCommit, message.commit, zeros, out);
  if (message.snapshot != nullptr) {
    out->Number(proto::message::kSnapshot, SnapshotSize(*message.snapshot));
    WalkSnapshot(*message.snapshot, out);
  }
  OptionalNumber(proto::message::kReject, message.reject ? 1 : 0, zeros, out);
  OptionalNumber(proto::message::kRejectHint, message.reject_hint, zeros, out);
  OptionalBytes(proto::message::kContext, message.context, out);
  OptionalNumber(proto::message::kVote, message.vote, zeros, out);
  for (const absl::string_view response : message.responses) {
    out->Number(proto::message::kResponses, response.size());
    out->Raw(response);
  }
  out->Raw(message.unknown_fields);
}

}  // namespace

size_t RaftpbSize(const EntryView& entry) {
  Sizer sizer;
  WalkEntry(entry, &sizer);
  return sizer.size();
}

size_t RaftpbSize(const MessageView& message) {
  Sizer sizer;
  WalkMessage(message, &sizer);
  return sizer.size();
}

char* WriteRaftpb(const EntryView& entry, char* out) {
  Writer writer(out);
  WalkEntry(entry, &writer);
  return writer.at();
}

char* WriteRaftpb(const MessageView& message, char* out) {
  Writer writer(out);
  WalkMessage(message, &writer);
  return writer.at();
}

}  // namespace hawser
