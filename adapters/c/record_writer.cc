#include "adapters/c/record_writer.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/strings/str_cat.h"
#include "adapters/c/hawser.h"
#include "adapters/c/plain_record.h"
#include "adapters/c/records.h"
#include "base/check.h"
#include "base/log.h"
#include "base/partial_file.h"
#include "transport/content_io.h"
#include "transport/wire/clean_text.h"

namespace hawser {
namespace {

// The maximum number of log lines that wait for the program. Further lines are counted.
constexpr uint64_t kLogLinesMax = 1000;
constexpr size_t kEventTextBytesMax = 4096;

size_t SizeOf(const char* record) { return reinterpret_cast<const hawser_record*>(record)->bytes; }

bool HasLargeEntry(const MessageView& message) {
  return std::any_of(message.entries.begin(), message.entries.end(), [](const EntryView& entry) {
    return entry.data.size() >= kAtAddressBytesMin;
  });
}

std::string MessageRecord(NodeId node, GroupId group, const MessageView& message) {
  std::string record(RecordBytes(message), '\0');
  WriteRecord(node, group, message, record.data(), record.size());
  return record;
}

// Returns `header`, whose size is not set yet, followed by `raw_text` as UTF-8.
template <typename Header>
std::string RecordWithText(Header header, absl::string_view raw_text) {
  const std::string text = CleanText(raw_text, kEventTextBytesMax);
  header.text_bytes = static_cast<uint32_t>(text.size());
  std::string record(sizeof(header) + (text.size() + 7) / 8 * 8, '\0');
  std::memcpy(record.data(), &header, sizeof(header));
  reinterpret_cast<hawser_record*>(record.data())->bytes = static_cast<uint32_t>(record.size());
  std::copy(text.begin(), text.end(), record.begin() + sizeof(header));
  return record;
}

// Returns bytes that are equal for equal snapshots, whichever node sends them.
std::string SnapshotKey(GroupId group, MessageView message) {
  message.from = 0;
  message.term = 0;
  return MessageRecord(/*node=*/0, group, message);
}

// Creates `path` and its parents if they are missing. Creating a file there reports a failure.
void MakeDirectories(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::create_directories(path, ignored)) {
    std::filesystem::permissions(path, std::filesystem::perms::owner_all, ignored);
  }
}

// Returns the HAWSER_SNAPSHOT_FILE for the record of a MsgSnap whose data is in the file `path`.
std::string SnapshotFileRecord(const std::string& message_record, const std::string& path) {
  RecordReader reader;
  HAWSER_CHECK(reader.Read(message_record));
  MessageView message = reader.message();
  SnapshotView file = message.snapshot == nullptr ? SnapshotView() : *message.snapshot;
  file.data = path;
  message.snapshot = &file;
  const auto& header = *reinterpret_cast<const hawser_record*>(message_record.data());
  std::string record = MessageRecord(header.node, header.group, message);
  reinterpret_cast<hawser_record*>(record.data())->kind = HAWSER_SNAPSHOT_FILE;
  return record;
}

}  // namespace

std::string EventRecord(uint16_t kind, NodeId node, GroupId group, uint64_t messages, bool snapshot,
                        absl::string_view text, uint16_t reason) {
  hawser_event event = {};
  event.record.kind = kind;
  event.record.result = reason;
  event.record.node = node;
  event.record.group = group;
  event.messages = messages;
  event.snapshot = snapshot ? 1 : 0;
  return RecordWithText(event, text);
}

std::string CallRecord(const CallView& call) {
  std::string record(RecordBytes(call), '\0');
  WriteRecord(call, record.data());
  return record;
}

CallView ResponseOf(NodeId node, uint64_t tag, const CallResult& result) {
  CallView response;
  response.header.record.kind = HAWSER_RESPONSE;
  response.header.record.node = node;
  response.header.tag = tag;
  response.header.status = static_cast<uint32_t>(result.status);
  response.data = result.status == CallStatus::kOk ? result.response : result.text;
  response.header.record.group = result.other_node;
  response.header.record.result = static_cast<uint16_t>(result.refusal);
  return response;
}

void RecordWriter::WriteTo(char* out, size_t bytes) {
  out_ = out;
  room_ = bytes;
  written_ = 0;
  while (kept_read_ < kept_.size()) {
    const char* const record = kept_.data() + kept_read_;
    if (SizeOf(record) > room_ - written_) return;
    std::memcpy(out_ + written_, record, SizeOf(record));
    written_ += SizeOf(record);
    kept_read_ += SizeOf(record);
  }
  kept_.Clear();
  kept_read_ = 0;
}

int64_t RecordWriter::EndWriting() {
  const size_t written = written_;
  WriteTo(nullptr, 0);
  if (written > 0 || kept_.size() == 0) return static_cast<int64_t>(written);
  return -static_cast<int64_t>(SizeOf(kept_.data() + kept_read_));
}

void RecordWriter::TakeKept(RecordBuffer* records) {
  records->Clear();
  kept_.RemovePrefix(std::exchange(kept_read_, 0));
  records->Swap(&kept_);
}

bool RecordWriter::AddCall(const CallView& call) {
  if (!IsOwner()) {
    AddLater(CallRecord(call));
    return true;
  }
  AddWhatWaited();
  char* const out = Extend(RecordBytes(call));
  if (out != nullptr) WriteRecord(call, out);
  return out != nullptr;
}

void RecordWriter::AddLater(std::string record) {
  MutexLock lock(&mu_);
  later_.push_back(std::move(record));
  has_later_.store(true);
  if (wake_) wake_();
}

void RecordWriter::AddLogLine(const LogLine& line) {
  {
    MutexLock lock(&mu_);
    has_later_.store(true);
    if (++log_lines_ > kLogLinesMax) return;
  }
  AddLater(
      EventRecord(HAWSER_LOG, line.node, 0, static_cast<uint64_t>(line.level), false, line.text));
}

void RecordWriter::TakeLater() {
  std::vector<std::string> records;
  uint64_t log_lines = 0;
  {
    MutexLock lock(&mu_);
    has_later_.store(false);
    records.swap(later_);
    std::swap(log_lines, log_lines_);
  }
  for (std::string& record : records) Append(std::move(record));
  if (log_lines > kLogLinesMax) {
    Append(EventRecord(HAWSER_LOG, 0, 0, static_cast<uint64_t>(LogLevel::kWarning), false,
                       absl::StrCat(log_lines - kLogLinesMax, " log lines were lost")));
  }
}

void RecordWriter::SetWake(std::function<void()> wake) {
  MutexLock lock(&mu_);
  wake_ = std::move(wake);
}

void RecordWriter::SetRemoved(std::vector<NodeId> nodes) {
  MutexLock lock(&mu_);
  removed_ = std::move(nodes);
}

absl::Status RecordWriter::StoreSnapshots(const std::string& directory, CallExecutor executor) {
  MakeDirectories(directory);
  // Creating a file also removes what a process that has died has left there.
  PartialFile file;
  if (absl::Status created = file.Create(directory); !created.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("snapshot_directory must be a directory in which this process can write: ",
                     created.message()));
  }
  snapshot_directory_ = directory;
  snapshot_executor_ = std::move(executor);
  return absl::OkStatus();
}

void RecordWriter::OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) {
  const size_t bytes = PlainRecordBytes(message);
  const bool is_next =
      bytes != 0 && IsOwner() && !limited_ && !has_later_.load(std::memory_order_relaxed);
  char* const out = is_next ? ExtendInPlace(bytes) : nullptr;
  if (out == nullptr) return AddMessage(from, group, message, &lease);
  WritePlainRecord(from, group, message, out, bytes);
}

ABSL_ATTRIBUTE_NOINLINE void RecordWriter::AddMessage(NodeId from, GroupId group,
                                                      const MessageView& message, Lease* lease) {
  if (!IsOwner()) return AddLater(MessageRecord(from, group, message));
  AddWhatWaited();
  if (limited_ && kept_.size() > kLimitedBytesMax) return;
  const bool lends = lent_ != nullptr && !lease->empty() && HasLargeEntry(message);
  const EntryData where = lends ? EntryData::kAtAddress : EntryData::kInRecord;
  const size_t bytes = RecordBytes(message, where);
  char* const out = Extend(bytes);
  if (out == nullptr) return reject_();
  WriteRecord(from, group, message, out, bytes, where);
  if (lends) lent_->Add(message, std::move(*lease));
}

void RecordWriter::OnUnreachable(NodeId node, const LossReport& report) {
  static_assert(HAWSER_LOSS_OVER_PEER_LIMIT - HAWSER_LOSS_LINK_LOST ==
                    static_cast<int>(LossReason::kOverPeerLimit),
                "the same order");
  if (report.groups.empty()) Add(EventRecord(HAWSER_UNREACHABLE, node, 0, 0, false, ""));
  for (const GroupLoss& loss : report.groups) {
    // Other losses pass with the outage. This one repeats until something is changed.
    const absl::string_view text = loss.reason == LossReason::kOverPeerLimit
                                       ? "over_peer_limit: a message exceeds message_bytes_max "
                                         "or message_entries_max of the peer"
                                       : LossReasonName(loss.reason);
    const auto reason =
        static_cast<uint16_t>(HAWSER_LOSS_LINK_LOST + static_cast<int>(loss.reason));
    Add(EventRecord(HAWSER_UNREACHABLE, node, loss.group, loss.messages, loss.snapshot, text,
                    reason));
  }
}

void RecordWriter::OnSnapshotAcknowledged(NodeId node, GroupId group) {
  Add(EventRecord(HAWSER_SNAPSHOT_HANDLED, node, group, 0, false, ""));
}

std::unique_ptr<ContentWriter> RecordWriter::OnSnapshot(NodeId from, GroupId group,
                                                        const MessageView& message) {
  if (snapshot_directory_.empty()) {
    if (LogThis(++snapshots_)) {
      Log(LogLevel::kError, absl::StrCat("refused a snapshot of node ", from,
                                         ", because the option snapshot_directory is not set"));
    }
    return nullptr;
  }
  // Programs that clean up old files remove an empty directory, too.
  snapshot_executor_([directory = snapshot_directory_] { MakeDirectories(directory); });
  if (take_diverted_ && group == diverted_group_) {
    const auto divert = [this, from, index = message.index](const std::string& path,
                                                            ContentWriter::Done done) {
      take_diverted_(from, index, path);
      std::move(done)(absl::OkStatus());
    };
    return WriteNewFile(snapshot_directory_, snapshot_executor_, divert);
  }
  const auto record = std::make_shared<std::string>(MessageRecord(from, group, message));
  absl::erase_if(snapshot_records_, [](const auto& entry) { return entry.second.expired(); });
  snapshot_records_[SnapshotKey(group, message)] = record;
  return WriteNewFile(snapshot_directory_, snapshot_executor_,
                      [this, record](const std::string& path, ContentWriter::Done done) {
                        AddLater(SnapshotFileRecord(*record, path));
                        std::move(done)(absl::OkStatus());
                      });
}

void RecordWriter::OnSnapshotResumed(NodeId from, GroupId group, const MessageView& message) {
  const auto found = snapshot_records_.find(SnapshotKey(group, message));
  if (found == snapshot_records_.end()) return;
  // The executor reads the record only when the content is complete.
  if (const std::shared_ptr<std::string> record = found->second.lock()) {
    auto* const header = reinterpret_cast<hawser_message*>(record->data());
    header->record.node = from;
    header->from = message.from;
    header->term = message.term;
  }
}

void RecordWriter::OnWritable(NodeId node) {
  Add(EventRecord(HAWSER_WRITABLE, node, 0, 0, false, ""));
}

void RecordWriter::OnPeerChange(NodeId node, bool up, LinkKind /*link*/, CloseReason reason) {
  if (up) return;  // CNode adds HAWSER_CONNECTED, which also says who has dialed.
  Add(EventRecord(HAWSER_DISCONNECTED, node, 0, 0, false, CloseReasonName(reason),
                  static_cast<uint16_t>(reason)));
}

void RecordWriter::OnRefused(NodeId node, CloseReason reason, absl::string_view text) {
  Add(EventRecord(HAWSER_REFUSED, node, 0, 0, false,
                  absl::StrCat(CloseReasonName(reason), ": ", text),
                  static_cast<uint16_t>(reason)));
}

void RecordWriter::OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) {
  Add(EventRecord(HAWSER_EVIDENCE, node, 0, incarnation, false, EvidenceName(evidence),
                  static_cast<uint16_t>(evidence)));
}

void RecordWriter::OnCampaign(GroupId group, uint64_t term) {
  Add(EventRecord(HAWSER_CAMPAIGN, 0, group, term, false, ""));
}

void RecordWriter::OnLeaderLost(const LeaderLoss& loss) {
  Add(EventRecord(HAWSER_LEADER_LOST, loss.leader, loss.group, loss.term, false, "",
                  static_cast<uint16_t>(loss.evidence)));
}

void RecordWriter::OnUnwatched(NodeId node, uint64_t incarnation) {
  Add(EventRecord(HAWSER_UNWATCHED, node, 0, incarnation, false, ""));
}

bool RecordWriter::OnDial(const DialRequest& request) {
  hawser_dial dial = {};
  dial.kind = HAWSER_DIAL;
  dial.timeout_ms = static_cast<uint64_t>(absl::ToInt64Milliseconds(request.timeout));
  dial.id = request.id;
  Add(RecordWithText(dial, request.address));
  return true;
}

bool RecordWriter::IsRemoved(NodeId node) {
  MutexLock lock(&mu_);
  return std::find(removed_.begin(), removed_.end(), node) != removed_.end();
}

void RecordWriter::Add(std::string record) {
  if (!IsOwner()) return AddLater(std::move(record));
  AddWhatWaited();
  Append(std::move(record));
}

void RecordWriter::Append(std::string record) {
  char* const out = Extend(record.size());
  if (out == nullptr) return AddLater(std::move(record));
  record.copy(out, record.size());
}

}  // namespace hawser
