#include "transport/calls/call_message.h"

#include <utility>

namespace hawser {
namespace {

// Adds an entry with `bytes` to the message. Its other fields have the values that the codec
// encodes best.
void SetBytes(absl::string_view bytes, EntryView* entry, MessageView* message) {
  *entry = EntryView();
  entry->index = 1;
  entry->data = bytes.data() == nullptr ? absl::string_view("") : bytes;
  message->entries = absl::MakeConstSpan(entry, 1);
}

// Returns true if the message has no other fields than requests and responses have.
bool IsCarrier(const MessageView& message) {
  return message.commit != 0 && message.entries.size() == 1 && message.snapshot == nullptr &&
         message.responses.empty() && message.unknown_fields.empty() && message.zero_fields == 0;
}

}  // namespace

void EndCall(CallDone done, CallStatus status, absl::string_view text, SendResult refusal) {
  CallResult result;
  result.refusal = refusal;
  result.status = status;
  result.text = text;
  std::move(done)(std::move(result));
}

MessageView ViewOf(const CallRequest& request, EntryView* entry) {
  MessageView message;
  message.type = kCallType;
  message.commit = request.number;
  message.log_term = request.time_ms;
  message.context = request.endpoint;
  SetBytes(request.bytes, entry, &message);
  return message;
}

MessageView ViewOf(const CallResponse& response, EntryView* entry) {
  MessageView message;
  message.type = kCallResponseType;
  message.commit = response.number;
  message.log_term = static_cast<uint64_t>(response.status);
  message.reject = response.to_append;
  SetBytes(response.bytes, entry, &message);
  return message;
}

bool ReadCall(const MessageView& message, CallRequest* request) {
  if (!IsCarrier(message) || !IsEndpointName(message.context)) return false;
  request->number = message.commit;
  request->time_ms = message.log_term;
  request->endpoint = message.context;
  request->bytes = message.entries[0].data;
  return true;
}

bool ReadResponse(const MessageView& message, CallResponse* response) {
  // The other statuses are never sent: the calling node sets them itself.
  if (!IsCarrier(message) ||
      message.log_term > static_cast<uint64_t>(CallStatus::kPermissionDenied)) {
    return false;
  }
  response->number = message.commit;
  response->to_append = message.reject;
  response->status = static_cast<CallStatus>(message.log_term);
  response->bytes = message.entries[0].data;
  return true;
}

}  // namespace hawser
