// The methods of CNode that send messages, calls and snapshots.

#include <unistd.h>

#include <cstring>
#include <utility>

#include "absl/base/attributes.h"
#include "adapters/c/file_call.h"
#include "adapters/c/node.h"
#include "adapters/c/plain_record.h"
#include "adapters/c/record_fields.h"
#include "transport/internal/adapter_api.h"

namespace hawser {
namespace {

static_assert(HAWSER_MALFORMED == static_cast<int>(SendResult::kMalformed), "the same numbers");
static_assert(HAWSER_CALL_SUPERSEDED == static_cast<int>(CallStatus::kSuperseded),
              "the same numbers");
static_assert(HAWSER_REASON_DRAINED == static_cast<int>(CloseReason::kDrained), "the same numbers");
static_assert(sizeof(hawser_message) == 112 && sizeof(hawser_event) == 40 &&
                  sizeof(hawser_call) == 64,
              "no padding");

// Copying this many bytes can take a millisecond.
constexpr size_t kSlowCopyBytes = 2 << 20;

// Finds the lane of a call. Returns false if there is no such lane.
bool ReadLane(uint32_t number, Lane* lane) {
  switch (number) {
    case HAWSER_LANE_NORMAL:
      *lane = Lane::kAppend;
      return true;
    case HAWSER_LANE_URGENT:
      *lane = Lane::kUrgent;
      return true;
    case HAWSER_LANE_BULK:
      *lane = Lane::kBulk;
      return true;
    default:
      return false;
  }
}

// Returns a timeout of the C interface, where 0 means no limit.
absl::Duration LimitOf(uint32_t ms) {
  return ms == 0 ? absl::InfiniteDuration() : absl::Milliseconds(ms);
}

// Write and read a part of a record, which need not be aligned.
template <typename T>
void Store(const T& value, char* out) {
  std::memcpy(out, &value, sizeof(value));
}

template <typename T>
T Load(const char* in) {
  T value;
  std::memcpy(&value, in, sizeof(value));
  return value;
}

// Returns the size of the first of `records`, or 0 if they do not begin with a record.
size_t FirstRecordBytes(absl::string_view records) {
  if (records.size() < sizeof(hawser_record)) return 0;
  const size_t bytes = Load<hawser_record>(records.data()).bytes;
  return bytes >= sizeof(hawser_record) && bytes <= records.size() && bytes % 8 == 0 ? bytes : 0;
}

// Read the record of a transfer. Return false if it is malformed, or of another kind.
bool ReadContentCall(const char* record, CallView* call) {
  const auto header = Load<hawser_record>(record);
  return header.kind == HAWSER_CALL && ReadCall({record, header.bytes}, call) &&
         call->endpoint.size() <= kFileCallNameBytesMax;
}

bool ReadSnapshot(const char* record, RecordReader* reader) {
  const auto header = Load<hawser_record>(record);
  if (header.kind != HAWSER_MESSAGE || !reader->Read({record, header.bytes})) return false;
  return reader->message().type == MessageType::kSnap;
}

// Returns a transfer without its content, whose end `writer` reports with `response_id`.
ContentCaller::Request RequestOf(NodeId node, const CallView& call, uint32_t stall_ms,
                                 uint64_t response_id, RecordWriter* writer) {
  ContentCaller::Request request;
  request.node = node;
  request.endpoint = std::string(call.endpoint);
  request.bytes = std::string(call.data);
  request.timeouts = {LimitOf(stall_ms), LimitOf(call.header.timeout_ms)};
  request.done = [writer, node, response_id, tag = call.header.tag](const CallResult& result,
                                                                    bool content_lost) {
    CallView response = ResponseOf(node, tag, result);
    response.header.id = response_id;
    if (content_lost) response.header.record.result = HAWSER_CONTENT_LOST;
    writer->AddLater(CallRecord(response));
  };
  return request;
}

// A HAWSER_HELD_MESSAGE that the transport uses.
struct HeldMessage {
  // Implements Hold::release, which runs inside the event loop.
  static void Release(void* argument) {
    const std::unique_ptr<HeldMessage> held(static_cast<HeldMessage*>(argument));
    held->writer->Add(
        EventRecord(HAWSER_RELEASED, held->header.node, held->header.group, held->tag, false, ""));
  }

  RecordWriter* writer = nullptr;
  hawser_record header = {};
  uint64_t tag = 0;
  RecordBuffer record;  // A copy without the tag.
};

// Sends a HAWSER_MESSAGE. Returns the result of the record.
uint16_t SendMessage(absl::string_view record, RecordReader* reader, Transport* transport) {
  if (!reader->Read(record)) return HAWSER_MALFORMED;
  const auto header = Load<hawser_record>(record.data());
  return static_cast<uint16_t>(transport->Send(header.node, header.group, reader->message()));
}

// Sends a HAWSER_HELD_MESSAGE, whose release `writer` reports. Returns the result of the record.
uint16_t SendHeld(absl::string_view record, RecordReader* reader, RecordWriter* writer,
                  Transport* transport) {
  const auto header = Load<hawser_record>(record.data());
  const size_t message_bytes = record.size() - sizeof(uint64_t);
  auto held = std::make_unique<HeldMessage>();
  held->writer = writer;
  held->header = header;
  held->tag = Load<uint64_t>(record.data() + message_bytes);
  char* const copy = held->record.Extend(message_bytes);
  if (copy == nullptr) return HAWSER_QUEUE_BYTES;
  std::memcpy(copy, record.data(), message_bytes);
  if (!reader->Read({copy, message_bytes}, EntryData::kAtAddress)) return HAWSER_MALFORMED;
  const Hold hold = {&HeldMessage::Release, held.release()};
  const SendResult result = transport->Send(header.node, header.group, reader->message(), hold);
  if (result != SendResult::kAccepted) held.reset(static_cast<HeldMessage*>(hold.argument));
  return static_cast<uint16_t>(result);
}

}  // namespace

int64_t CNode::Send(char* records, size_t bytes) {
  // Another thread can run the event loop while large messages are copied.
  if (bytes >= kSlowCopyBytes) {
    const int64_t refused = SendAll(records, bytes);
    AdapterApi(transport()).SendTogether([] {});
    return refused;
  }
  // Messages are sent at once, unless another thread runs the event loop and sends them.
  int64_t refused = 0;
  const auto send = [&] { refused = SendAll(records, bytes); };
  if (!AdapterApi(transport()).SendTogether(send)) send();
  return refused;
}

int64_t CNode::SendAll(char* records, size_t bytes) {
  using record_fields::Get;
  int64_t refused = 0;
  PlainReader plain;
  for (char* const end = records + bytes; records != end;) {
    const absl::string_view rest(records, static_cast<size_t>(end - records));
    size_t record_bytes = plain.Read(rest);
    uint16_t result;
    if (record_bytes != 0) {
      result = static_cast<uint16_t>(
          transport_->Send(Get<NodeId>(records, offsetof(hawser_record, node)),
                           Get<GroupId>(records, offsetof(hawser_record, group)), plain.message()));
    } else {
      record_bytes = FirstRecordBytes(rest);
      if (record_bytes == 0) return -1;
      result = SendRecord({records, record_bytes});
    }
    Store(result, records + offsetof(hawser_record, result));
    if (result != HAWSER_ACCEPTED) ++refused;
    records += record_bytes;
  }
  return refused;
}

ABSL_ATTRIBUTE_NOINLINE uint16_t CNode::SendRecord(absl::string_view record) {
  thread_local RecordReader reader;
  const auto header = Load<hawser_record>(record.data());
  if (header.kind == HAWSER_MESSAGE) return SendMessage(record, &reader, transport());
  if (header.kind == HAWSER_HELD_MESSAGE) return SendHeld(record, &reader, &writer_, transport());
  CallView call;
  if (header.kind < HAWSER_CALL || header.kind > HAWSER_CANCEL || !ReadCall(record, &call)) {
    return HAWSER_MALFORMED;
  }
  if (header.kind == HAWSER_RESPONSE) return SendResponse(call);
  if (header.kind == HAWSER_CANCEL) {
    Cancel(call);
    return HAWSER_ACCEPTED;
  }
  const uint16_t result = SendCall(&call);
  // The record belongs to the caller of hawser_send, who has passed it as writable memory.
  Store(call.header.id, const_cast<char*>(record.data()) + offsetof(hawser_call, id));
  return result;
}

uint16_t CNode::SendCall(CallView* call) {
  const hawser_call& header = call->header;
  Lane lane;
  if (!ReadLane(header.lane, &lane)) return HAWSER_MALFORMED;
  // The response could come after hawser_receive has returned HAWSER_END.
  if (stopping_) return HAWSER_STOPPED;
  const absl::Time deadline = header.timeout_ms == 0
                                  ? absl::InfiniteFuture()
                                  : absl::Now() + absl::Milliseconds(header.timeout_ms);
  const auto done = [this, node = header.record.node, tag = header.tag](const CallResult& result) {
    CallView response = ResponseOf(node, tag, result);
    // A call that was not sent can end on any thread.
    if (result.status != CallStatus::kNotSent && writer_.AddCall(response)) return;
    if (result.status == CallStatus::kOk) {
      response.header.status = HAWSER_CALL_UNAVAILABLE;
      response.data = "the call was executed, but there is no memory for its response";
    }
    writer_.AddLater(CallRecord(response));
  };
  call->header.id =
      transport_->Call(header.record.node, call->endpoint, call->data, deadline, done, lane);
  return HAWSER_ACCEPTED;
}

uint16_t CNode::SendResponse(const CallView& response) {
  if (response.header.status > HAWSER_CALL_NOT_SENT) return HAWSER_MALFORMED;
  const bool content_failed = open_calls_.HasContentFailed(response.header.id);
  std::optional<CallResponder> responder = open_calls_.TakeReceived(response.header.id);
  if (!responder.has_value()) return HAWSER_UNKNOWN_CALL;
  const auto status = static_cast<CallStatus>(response.header.status);
  if (status == CallStatus::kOk && content_failed) {
    std::move(*responder).Fail(CallStatus::kServerError, "the content of the call has failed");
    return HAWSER_CONTENT_LOST;
  }
  if (status == CallStatus::kOk) {
    std::move(*responder).Reply(response.data);
  } else {
    std::move(*responder).Fail(status, response.data);
  }
  return HAWSER_ACCEPTED;
}

void CNode::Cancel(const CallView& cancellation) {
  const hawser_call& header = cancellation.header;
  const auto cancel = [this](CallId id) {
    if (!content_caller_->Cancel(id)) transport_->Cancel(id);
  };
  if (header.id != 0) return cancel(header.id);
  for (const CallId id : open_calls_.SnapshotsTo(header.record.node, header.record.group)) {
    cancel(id);
  }
}

absl::Status CNode::RegisterEndpoints(const NodeOptions& options) {
  for (const std::string& name : options.endpoints) {
    if (options.takes_content && name == kFileCallEndpoint) continue;
    const auto handle = [this, name](const Caller& caller, absl::string_view request,
                                     const Lease& /*lease*/, CallResponder responder) {
      // The program could not respond before the node has stopped.
      if (stopping_) {
        return std::move(responder).Fail(CallStatus::kServerError, "the node is stopping");
      }
      CallView call;
      call.header.record.kind = HAWSER_CALL;
      call.header.record.node = caller.node;
      call.header.id = open_calls_.AddReceived(std::move(responder));
      call.endpoint = name;
      call.data = request;
      if (writer_.AddCall(call)) return;
      if (std::optional<CallResponder> failed = open_calls_.TakeReceived(call.header.id)) {
        std::move(*failed).Fail(CallStatus::kServerError, "there is no memory for the request");
      }
    };
    absl::Status status =
        transport_->RegisterEndpoint(name, handle, options.OptionsOfEndpoint(name));
    if (!status.ok()) return status;
  }
  return options.takes_content ? content_server_.Register(options, transport_.get())
                               : absl::OkStatus();
}

uint16_t CNode::StartContent(char* record, int fd, uint32_t stall_ms, uint64_t* id) {
  CallView call;
  RecordReader reader;
  const bool is_snapshot = ReadSnapshot(record, &reader);
  const bool valid = fd >= 0 && id != nullptr && (is_snapshot || ReadContentCall(record, &call));
  if (!valid || stopping_) {
    if (fd >= 0) close(fd);
    return valid ? HAWSER_STOPPED : HAWSER_MALFORMED;
  }
  const auto header = Load<hawser_record>(record);
  const CallId transfer = *id = content_caller_->NewId();
  ContentCaller::Request request = RequestOf(header.node, call, stall_ms, transfer, &writer_);
  request.content =
      std::make_shared<ConfirmedReader>(fd, stall_ms == 0 ? absl::Minutes(1) : LimitOf(stall_ms));
  if (is_snapshot) {
    request.snapshot = &reader.message();
    request.group = header.group;
    const uint64_t number = open_calls_.AddSnapshot(header.node, header.group);
    open_calls_.SetCall(number, transfer);
    request.done = [this, number, report = std::move(request.done)](const CallResult& result,
                                                                    bool content_lost) mutable {
      open_calls_.RemoveSnapshot(number);
      std::move(report)(result, content_lost);
    };
  } else {
    Store(transfer, record + offsetof(hawser_call, id));
  }
  content_caller_->Start(transfer, std::move(request));
  return HAWSER_ACCEPTED;
}

}  // namespace hawser
