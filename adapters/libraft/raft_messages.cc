#include "adapters/libraft/raft_messages.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/little_endian.h"

namespace hawser::libraft {
namespace {

// The context of a vote request that a live leader must obey by stepping down; etcd-raft uses the
// same string.
constexpr absl::string_view kDisruptLeader = "CampaignTransfer";
// The context of a vote result that does not state whether the request was a pre-vote.
constexpr absl::string_view kPreVoteUnknown = "pre-vote unknown";

// libraft encodes a configuration as a version, the number of servers, and for each server its id,
// its address, a zero byte and its role.
constexpr char kConfigurationVersion = 1;
constexpr size_t kConfigurationHeadBytes = 1 + sizeof(uint64_t);
constexpr uint64_t kServersMax = 4096;

// An upper bound of the encoded size of an entry without its data.
constexpr size_t kEntryOverheadBytes = 64;

absl::Status NoMemory() {
  return absl::ResourceExhaustedError("out of memory while copying a libraft message");
}

absl::string_view BytesOf(const raft_buffer& buffer) {
  // Empty data must not be a null string_view: the codec encodes absent data differently.
  return buffer.len == 0 ? absl::string_view("", 0)
                         : absl::string_view(static_cast<const char*>(buffer.base), buffer.len);
}

// Returns a copy of `bytes` in memory from raft_malloc, or nullptr if there is not enough memory.
// Returns a valid pointer if `bytes` is empty.
void* CopyOf(absl::string_view bytes) {
  void* copy = raft_malloc(std::max<size_t>(bytes.size(), 1));
  if (copy != nullptr && !bytes.empty()) std::memcpy(copy, bytes.data(), bytes.size());
  return copy;
}

bool IsChange(const EntryView& entry) {
  return static_cast<int>(entry.type) + RAFT_COMMAND == RAFT_CHANGE;
}

// Returns the commit index of `append`, but at most the index of its last entry.
//
// libraft 0.15 always sends its log up to the end, and a follower relies on that: it commits all
// that it has stored up to the commit index. After the end of an append that was cut, the follower
// can have entries of an earlier leader. Both ends apply this limit.
uint64_t CommitWithin(const MessageView& append) {
  return std::min<uint64_t>(append.commit, append.index + append.entries.size());
}

absl::Status ViewAppend(const raft_append_entries& in, unsigned entry_count, ViewParts* parts,
                        MessageView* out) {
  out->type = MessageType::kApp;
  out->term = in.term;
  out->index = in.prev_log_index;
  out->log_term = in.prev_log_term;
  out->commit = in.leader_commit;
  parts->entries.resize(std::min(entry_count, in.n_entries));
  for (unsigned i = 0; i < parts->entries.size(); ++i) {
    const raft_entry& entry = in.entries[i];
    if (entry.type < RAFT_COMMAND || entry.type > RAFT_CHANGE) {
      return absl::InvalidArgumentError(absl::StrCat("unknown entry type ", entry.type));
    }
    EntryView& view = parts->entries[i];
    view = EntryView();
    view.term = entry.term;
    view.index = in.prev_log_index + 1 + i;
    view.type = static_cast<EntryType>(entry.type - RAFT_COMMAND);
    view.data = BytesOf(entry.buf);
  }
  out->entries = parts->entries;
  out->commit = CommitWithin(*out);
  return absl::OkStatus();
}

absl::Status ViewSnapshot(const raft_install_snapshot& in, ViewParts* parts, MessageView* out) {
  if (in.conf.n == 0) return absl::InvalidArgumentError("the snapshot has no configuration");
  raft_buffer configuration;
  if (raft_configuration_encode(&in.conf, &configuration) != 0) return NoMemory();
  // libraft pads the encoding to a multiple of 8 with uninitialized memory. The padding must not be
  // sent.
  size_t length = kConfigurationHeadBytes;
  for (unsigned i = 0; i < in.conf.n; ++i) {
    length += sizeof(uint64_t) + std::strlen(in.conf.servers[i].address) + 2;
  }
  parts->configuration.assign(static_cast<const char*>(configuration.base), length);
  raft_free(configuration.base);
  parts->snapshot = SnapshotView();
  parts->snapshot.metadata = parts->configuration;
  parts->snapshot.data = BytesOf(in.data);
  out->type = MessageType::kSnap;
  out->term = in.term;
  out->index = in.last_index;
  out->log_term = in.last_term;
  out->commit = in.conf_index;
  out->snapshot = &parts->snapshot;
  return absl::OkStatus();
}

void ViewVote(const raft_request_vote& in, MessageView* out) {
  out->type = in.pre_vote ? MessageType::kPreVote : MessageType::kVote;
  out->term = in.term;
  out->vote = in.candidate_id;
  out->index = in.last_log_index;
  out->log_term = in.last_log_term;
  if (in.disrupt_leader) out->context = kDisruptLeader;
}

void ViewVoteResult(const raft_request_vote_result& in, MessageView* out) {
#ifdef HAWSER_LIBRAFT_0_22
  constexpr bool raft_tribool_true = true;
#endif
  out->type = in.pre_vote == raft_tribool_true ? MessageType::kPreVoteResp : MessageType::kVoteResp;
  out->term = in.term;
  out->reject = !in.vote_granted;
#ifndef HAWSER_LIBRAFT_0_22
  if (in.pre_vote == raft_tribool_unknown) out->context = kPreVoteUnknown;
#endif
}

void ViewAppendResult(const raft_append_entries_result& in, MessageView* out) {
  out->type = MessageType::kAppResp;
  out->term = in.term;
  out->reject = in.rejected != 0;
  out->index = out->reject ? in.rejected : in.last_log_index;
  if (out->reject) out->reject_hint = in.last_log_index;
}

// Copies the entries of `in` to `out`. The data of all entries is in one batch, because libraft
// frees only the batch of the first entry when it rejects an append.
absl::Status CopyEntries(const MessageView& in, raft_append_entries* out) {
  if (in.entries.empty()) return absl::OkStatus();
  size_t bytes = 0;
  uint64_t index = in.index;
  for (const EntryView& entry : in.entries) {
    if (entry.index != ++index || entry.type > EntryType::kConfChangeV2) {
      return absl::InvalidArgumentError("the entries are not consecutive or have an unknown type");
    }
    bytes += entry.data.size();
  }
  auto* entries = static_cast<raft_entry*>(raft_malloc(in.entries.size() * sizeof(raft_entry)));
  auto* batch = static_cast<char*>(raft_malloc(std::max<size_t>(bytes, 1)));
  if (entries == nullptr || batch == nullptr) {
    raft_free(entries);
    raft_free(batch);
    return NoMemory();
  }
  char* at = batch;
  for (size_t i = 0; i < in.entries.size(); ++i) {
    const EntryView& view = in.entries[i];
    raft_entry& entry = entries[i];
    entry.term = view.term;
    entry.type = static_cast<decltype(entry.type)>(static_cast<int>(view.type) + RAFT_COMMAND);
    entry.buf.len = view.data.size();
    entry.buf.base = view.data.empty() ? nullptr : at;
    entry.batch = batch;
    if (!view.data.empty()) std::memcpy(at, view.data.data(), view.data.size());
    at += view.data.size();
  }
  out->entries = entries;
  out->n_entries = static_cast<unsigned>(in.entries.size());
  return absl::OkStatus();
}

// Decodes the server at the front of `bytes`, removes it from `bytes` and adds it to `out`. Returns
// false if it is malformed.
bool ReadServer(absl::string_view* bytes, raft_configuration* out) {
  if (bytes->size() < 8) return false;
  const raft_id id = LoadLittle<uint64_t>(bytes->data());
  if (id == 0) return false;
  bytes->remove_prefix(8);
  const size_t length = bytes->find('\0');
  if (length == absl::string_view::npos || bytes->size() < length + 2) return false;
  const int role = static_cast<unsigned char>((*bytes)[length + 1]);
  // raft_configuration_add refuses unknown roles and duplicate ids and addresses.
  if (raft_configuration_add(out, id, bytes->data(), role) != 0) return false;
  bytes->remove_prefix(length + 2);
  return true;
}

absl::Status ReadConfiguration(absl::string_view bytes, raft_configuration* out) {
  raft_configuration_init(out);
  bool good = bytes.size() >= kConfigurationHeadBytes && bytes[0] == kConfigurationVersion;
  if (good) {
    uint64_t count = LoadLittle<uint64_t>(bytes.data() + 1);
    bytes.remove_prefix(kConfigurationHeadBytes);
    good = count > 0 && count <= kServersMax;
    for (; good && count > 0; --count) good = ReadServer(&bytes, out);
    good = good && bytes.empty();
  }
  if (good) return absl::OkStatus();
  raft_configuration_close(out);
  return absl::InvalidArgumentError("the configuration of the snapshot is malformed");
}

absl::Status CopySnapshot(const MessageView& in, raft_install_snapshot* out) {
  if (in.snapshot == nullptr) return absl::InvalidArgumentError("MsgSnap has no snapshot");
  *out = {};
  if (absl::Status status = ReadConfiguration(in.snapshot->metadata, &out->conf); !status.ok()) {
    return status;
  }
  out->term = in.term;
  out->last_index = in.index;
  out->last_term = in.log_term;
  out->conf_index = in.commit;
  out->data.len = in.snapshot->data.size();
  out->data.base = CopyOf(in.snapshot->data);
  if (out->data.base != nullptr) return absl::OkStatus();
  raft_configuration_close(&out->conf);
  return NoMemory();
}

#ifdef HAWSER_LIBRAFT_0_22
bool PreVoteOf(const MessageView& in) { return in.type == MessageType::kPreVoteResp; }

// The version of votes that state whether they are votes for a pre-vote. libraft 0.22 counts votes
// of an earlier version in every election, so that a late response to a pre-vote would be a real
// vote.
constexpr unsigned char kStatesPreVote = 2;
constexpr unsigned char kDoesNotStatePreVote = 1;
#else
raft_tribool PreVoteOf(const MessageView& in) {
  if (in.type == MessageType::kPreVoteResp) return raft_tribool_true;
  return in.context == kPreVoteUnknown ? raft_tribool_unknown : raft_tribool_false;
}
#endif

}  // namespace

unsigned EntriesWithin(const raft_append_entries& append, size_t bytes_max,
                       absl::FunctionRef<int64_t(size_t entries)> payload_bytes_max) {
  size_t payload = 0;
  unsigned count = 0;
  for (; count < append.n_entries; ++count) {
    const size_t entries = count + 1;
    payload += append.entries[count].buf.len;
    if (static_cast<int64_t>(payload) > payload_bytes_max(entries)) break;
    if (count > 0 && payload + entries * kEntryOverheadBytes > bytes_max) break;
  }
  return count;
}

absl::Status ViewOfRaftMessage(raft_id from, const raft_message& message, unsigned entry_count,
                               ViewParts* parts, MessageView* view) {
  *view = MessageView();
  view->from = from;
  view->to = message.server_id;
  switch (message.type) {
    case RAFT_IO_APPEND_ENTRIES:
      return ViewAppend(message.append_entries, entry_count, parts, view);
    case RAFT_IO_APPEND_ENTRIES_RESULT:
      ViewAppendResult(message.append_entries_result, view);
      return absl::OkStatus();
    case RAFT_IO_REQUEST_VOTE:
      ViewVote(message.request_vote, view);
      return absl::OkStatus();
    case RAFT_IO_REQUEST_VOTE_RESULT:
      ViewVoteResult(message.request_vote_result, view);
      return absl::OkStatus();
    case RAFT_IO_INSTALL_SNAPSHOT:
      return ViewSnapshot(message.install_snapshot, parts, view);
    case RAFT_IO_TIMEOUT_NOW:
      view->type = MessageType::kTimeoutNow;
      view->term = message.timeout_now.term;
      view->index = message.timeout_now.last_log_index;
      view->log_term = message.timeout_now.last_log_term;
      return absl::OkStatus();
    default:
      return absl::InvalidArgumentError(absl::StrCat("unknown message type ", message.type));
  }
}

absl::Status RaftMessageOfView(const MessageView& view, const char* address,
                               raft_message* message) {
  *message = {};
  message->server_id = view.from;
  message->server_address = address;
  switch (view.type) {
    case MessageType::kApp:
      message->type = RAFT_IO_APPEND_ENTRIES;
      message->append_entries.term = view.term;
      message->append_entries.prev_log_index = view.index;
      message->append_entries.prev_log_term = view.log_term;
      message->append_entries.leader_commit = CommitWithin(view);
      return CopyEntries(view, &message->append_entries);
    case MessageType::kHeartbeat:
      message->type = RAFT_IO_APPEND_ENTRIES;
      message->append_entries = {};
      message->append_entries.term = view.term;
      return absl::OkStatus();
    case MessageType::kAppResp:
      message->type = RAFT_IO_APPEND_ENTRIES_RESULT;
      message->append_entries_result.term = view.term;
      message->append_entries_result.rejected = view.reject ? view.index : 0;
      message->append_entries_result.last_log_index = view.reject ? view.reject_hint : view.index;
      return absl::OkStatus();
    case MessageType::kVote:
    case MessageType::kPreVote:
      message->type = RAFT_IO_REQUEST_VOTE;
      message->request_vote.term = view.term;
      message->request_vote.candidate_id = view.vote;
      message->request_vote.last_log_index = view.index;
      message->request_vote.last_log_term = view.log_term;
      message->request_vote.disrupt_leader = view.context == kDisruptLeader;
      message->request_vote.pre_vote = view.type == MessageType::kPreVote;
#ifdef HAWSER_LIBRAFT_0_22
      message->request_vote.version = kStatesPreVote;
#endif
      return absl::OkStatus();
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
      message->type = RAFT_IO_REQUEST_VOTE_RESULT;
      message->request_vote_result.term = view.term;
      message->request_vote_result.vote_granted = !view.reject;
      message->request_vote_result.pre_vote = PreVoteOf(view);
#ifdef HAWSER_LIBRAFT_0_22
      message->request_vote_result.version =
          view.context == kPreVoteUnknown ? kDoesNotStatePreVote : kStatesPreVote;
#endif
      return absl::OkStatus();
    case MessageType::kSnap:
      message->type = RAFT_IO_INSTALL_SNAPSHOT;
      return CopySnapshot(view, &message->install_snapshot);
    case MessageType::kTimeoutNow:
      message->type = RAFT_IO_TIMEOUT_NOW;
      message->timeout_now.term = view.term;
      message->timeout_now.last_log_index = view.index;
      message->timeout_now.last_log_term = view.log_term;
      return absl::OkStatus();
    default:
      return absl::InvalidArgumentError(
          absl::StrCat("libraft has no message of type ", MessageTypeName(view.type)));
  }
}

bool BeginsWithChange(const MessageView& message) {
  return message.type == MessageType::kApp && !message.entries.empty() &&
         IsChange(message.entries.front());
}

std::optional<MessageView> SplitBeforeChange(MessageView* message) {
  if (message->type != MessageType::kApp) return std::nullopt;
  for (size_t i = 1; i < message->entries.size(); ++i) {
    if (!IsChange(message->entries[i])) continue;
    MessageView before = *message;
    before.entries = message->entries.first(i);
    message->index += i;
    message->log_term = before.entries.back().term;
    message->entries.remove_prefix(i);
    return before;
  }
  return std::nullopt;
}

std::optional<MessageView> HeartbeatBeforeChange(const MessageView& append,
                                                 raft_index uncommitted) {
  // The response to a needless heartbeat could make a leader send TimeoutNow too early.
  if (uncommitted == 0 || !BeginsWithChange(append)) return std::nullopt;
  MessageView heartbeat = append;
  heartbeat.entries = {};
  if (uncommitted <= append.index) {
    heartbeat.commit = std::max<uint64_t>(append.commit, uncommitted);
  }
  return heartbeat;
}

void FreeRaftMessage(raft_message* message) {
  if (message->type == RAFT_IO_APPEND_ENTRIES && message->append_entries.n_entries > 0) {
    raft_free(message->append_entries.entries[0].batch);
    raft_free(message->append_entries.entries);
  } else if (message->type == RAFT_IO_INSTALL_SNAPSHOT) {
    raft_configuration_close(&message->install_snapshot.conf);
    raft_free(message->install_snapshot.data.base);
  }
}

}  // namespace hawser::libraft
