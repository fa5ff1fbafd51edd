#include "adapters/libraft/large_entry.h"

#include <cstdint>
#include <utility>

#include "adapters/libraft/growing_buffer.h"
#include "adapters/libraft/raft_messages.h"
#include "base/little_endian.h"

namespace hawser::libraft {
namespace {

constexpr size_t kLargeEntryRequestBytes = 8 * sizeof(uint64_t);

class LargeEntryWriter final : public ContentWriter {
 public:
  // `append` has one entry, which is empty and will have `bytes` bytes.
  LargeEntryWriter(const raft_message& append, size_t bytes,
                   absl::AnyInvocable<void(raft_message*)> receive)
      : append_(new raft_message(append)),
        entry_(append.append_entries.entries),
        bytes_(bytes),
        data_(&entry_->buf, bytes),
        receive_(std::move(receive)) {
    entry_->buf.base = entry_->batch;
  }

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    const absl::Status status = data_.Add(bytes);
    entry_->batch = entry_->buf.base;
    std::move(done)(status);
  }

  void Finish(Done done) override {
    if (entry_->buf.len != bytes_) {
      return std::move(done)(absl::InvalidArgumentError("the entry is shorter than announced"));
    }
    const std::unique_ptr<raft_message> append(append_.release());
    receive_(append.get());
    std::move(done)(absl::OkStatus());
  }

 private:
  OwnedRaftMessage append_;
  raft_entry* const entry_;
  const size_t bytes_;
  GrowingBuffer data_;
  absl::AnyInvocable<void(raft_message*)> receive_;
};

}  // namespace

std::string LargeEntryRequest(GroupId group, const MessageView& append) {
  const EntryView& entry = append.entries[0];
  std::string request(kLargeEntryRequestBytes, '\0');
  char* at = request.data();
  for (const uint64_t number : {group, append.term, append.index, append.log_term, append.commit,
                                entry.term, static_cast<uint64_t>(entry.type), entry.data.size()}) {
    StoreLittle(number, at);
    at += sizeof number;
  }
  return request;
}

uint64_t LargeEntryBytes(absl::string_view request) {
  if (request.size() != kLargeEntryRequestBytes) return 0;
  return LoadLittle<uint64_t>(request.data() + request.size() - sizeof(uint64_t));
}

absl::StatusOr<std::unique_ptr<ContentWriter>> MakeLargeEntryWriter(
    NodeId from, GroupId group, absl::string_view request,
    absl::AnyInvocable<void(raft_message*)> receive) {
  if (request.size() != kLargeEntryRequestBytes) {
    return absl::InvalidArgumentError("the request for an entry is malformed");
  }
  const auto next = [&request] {
    const auto number = LoadLittle<uint64_t>(request.data());
    request.remove_prefix(sizeof number);
    return number;
  };
  if (next() != group) return absl::InvalidArgumentError("the entry is for another group");
  MessageView view;
  view.type = MessageType::kApp;
  view.from = from;
  view.term = next();
  view.index = next();
  view.log_term = next();
  view.commit = next();
  EntryView entry;
  entry.index = view.index + 1;
  entry.term = next();
  const uint64_t type = next();
  if (type > static_cast<uint64_t>(EntryType::kConfChangeV2)) {
    return absl::InvalidArgumentError("the entry has an unknown type");
  }
  entry.type = static_cast<EntryType>(type);
  view.entries = absl::MakeConstSpan(&entry, 1);
  raft_message append;
  if (absl::Status status = RaftMessageOfView(view, "", &append); !status.ok()) return status;
  return std::make_unique<LargeEntryWriter>(append, next(), std::move(receive));
}

}  // namespace hawser::libraft
