// The methods of Node that make and handle calls, and transfers of calls and snapshots with
// content.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "codec/raftpb_wire.h"
#include "transport/calls/call_message.h"
#include "transport/memory/checked_hold.h"
#include "transport/node/node.h"

namespace hawser {
namespace {

// Returns the time until `deadline_ns` in milliseconds, as it is sent to the peer; 0 if there is no
// deadline.
uint64_t TimeMs(int64_t now_ns, int64_t deadline_ns) {
  if (deadline_ns == kNever) return 0;
  return static_cast<uint64_t>(std::max<int64_t>(1, (deadline_ns - now_ns) / kMs));
}

// Limits the header of a transfer to 4 KiB, which includes the name of the endpoint.
constexpr size_t kRequestBytesMax = 3 * 1024;

// Keeps the name of a call as long as its bytes.
struct NamedHold {
  static void Release(void* argument) {
    const std::unique_ptr<NamedHold> named(static_cast<NamedHold*>(argument));
    named->hold.release(named->hold.argument);
  }

  std::string name;
  Hold hold;
};

}  // namespace

void Node::Refuse(Hold hold, CallDone done, const char* text, SendResult refusal) {
  auto shared_done = std::make_shared<CallDone>(std::move(done));
  const auto end = [hold, shared_done, text, refusal] {
    if (!hold.empty()) hold.release(hold.argument);
    EndCall(std::move(*shared_done), CallStatus::kNotSent, text, refusal);
  };
  const bool posted = loop_.Post([this, end] {
    core_.turn()->NoteCallback();
    end();
  });
  if (!posted) end();
}

CallId Node::StartCall(NodeId node, Sending sending, const MessageView& message, Hold hold,
                       int64_t deadline_ns, CallDone done) {
  auto call = std::make_unique<OutgoingCall>();
  const CallId id = message.type == kCallType ? message.commit : ++last_call_;
  call->id = id;
  call->append = sending.role == CallRole::kAppend;
  call->group = sending.group;
  call->deadline_ns = deadline_ns;
  call->done = std::move(done);
  sending.caller = call.get();
  SendResult result = SendResult::kStopped;
  AdmissionControl* const admission = directory_.Find(node);
  {
    Visit visit(this);
    if (state_.load() == State::kRunning) {
      const bool on_loop = IsSlowToCopy(message, hold) ? loop_.OnLoopThread() : visit.OnLoop();
      result = admission == nullptr ? SendResult::kUnknownPeer
                                    : Queue(admission, sending, message, hold, on_loop);
    }
  }
  if (result != SendResult::kAccepted) {
    Refuse(hold, std::move(call->done), result);
    return id;
  }
  // The peer owns the call now.
  call.release();  // NOLINT(bugprone-unused-return-value)
  return id;
}

CallId Node::Call(NodeId node, absl::string_view endpoint, absl::string_view request,
                  int64_t deadline_ns, CallDone done, Lane lane) {
  const CallId id = ++last_call_;
  EntryView entry;
  const MessageView message =
      ViewOf(CallRequest{id, TimeMs(clock_->NowNs(), deadline_ns), endpoint, request}, &entry);
  if (!IsEndpointName(endpoint)) {
    Refuse({}, std::move(done), "the name of an endpoint must have 1 to 64 bytes");
    return id;
  }
  const size_t size_bound = MessageEncoder::SizeBound(message);
  if (!CheckSize(directory_.Find(node), message, size_bound)) {
    Refuse({}, std::move(done), SendResult::kTooLarge);
    return id;
  }
  lane = LaneForBytes(lane, size_bound);
  return StartCall(node, {/*group=*/0, lane, CallRole::kCall, AdmissionControl::Kind::kCall},
                   message, {}, deadline_ns, std::move(done));
}

CallId Node::CallAppend(NodeId node, GroupId group, const MessageView& message, Hold hold,
                        int64_t deadline_ns, CallDone done) {
  SendResult checked = Check(directory_.Find(node), message, MessageEncoder::SizeBound(message));
  if (checked == SendResult::kAccepted && message.type != MessageType::kApp) {
    checked = SendResult::kMalformed;
  }
  if (checked != SendResult::kAccepted) {
    Refuse(hold, std::move(done), checked);
    return ++last_call_;
  }
  if (core_.turn()->checks_holds()) CheckPrediction(message);
  if (NeedsCheck(message, hold)) hold = CheckedHold(message, hold);
  MessageView of_call = message;
  of_call.zero_fields |= kCallBit;
  return StartCall(node, {group, Lane::kAppend, CallRole::kAppend, AdmissionControl::Kind::kCall},
                   of_call, hold, deadline_ns, std::move(done));
}

void Node::Cancel(CallId call) {
  if (call == 0) return;
  {
    Visit visit(this);
    // Inside a command, a later command of the backlog can be the one that starts the call.
    if (state_.load() == State::kRunning && visit.OnLoop() && !loop_.InboxWaits() &&
        backlog_.empty()) {
      core_.Cancel(call);
      return loop_.set_unsent();
    }
  }
  loop_.Post([this, call] {
    // A transfer must end before its reader reports the end of a pipe that the caller closes next.
    core_.Cancel(call);
    // The message of a call may still be in the inbox, which is taken before the next command.
    loop_.Post([this, call] { backlog_.RunAfterMessages([this, call] { core_.Cancel(call); }); });
  });
}

absl::Status Node::RegisterEndpoint(absl::string_view endpoint, Endpoints::Handler handler,
                                    EndpointOptions options) {
  if (state_.load() != State::kNew) {
    return absl::FailedPreconditionError("endpoints must be registered before Start");
  }
  return endpoints_.Add(endpoint, std::move(handler), std::move(options));
}

CallId Node::StartTransfer(NewTransfer transfer) {
  const CallId call = transfer.call;
  auto shared = std::make_shared<NewTransfer>(std::move(transfer));
  if (loop_.Post([this, shared] { transfers_.Start(std::move(*shared)); })) return call;
  Refuse({}, std::move(shared->done), SendResult::kStopped);
  return call;
}

CallId Node::CallWithContent(NodeId node, absl::string_view endpoint, absl::string_view request,
                             CallContent content, int64_t deadline_ns, CallDone done,
                             ContentTimeouts timeouts) {
  const CallId call = ++last_call_;
  if (!IsEndpointName(endpoint) || request.size() > kRequestBytesMax) {
    Refuse({}, std::move(done),
           "the name of an endpoint must have 1 to 64 bytes, and the request at most 3 KiB");
    return call;
  }
  transport::v1::TransferHeader header;
  header.set_endpoint(std::string(endpoint));
  header.set_request(std::string(request));
  header.set_sends(content.sent != nullptr);
  header.set_accepts(content.received != nullptr);
  return StartTransfer(
      {call, node, std::move(header), std::move(content), deadline_ns, std::move(done), timeouts});
}

CallId Node::SendSnapshot(NodeId node, GroupId group, const MessageView& message,
                          std::unique_ptr<ContentReader> content, int64_t deadline_ns,
                          CallDone done, ContentTimeouts timeouts) {
  const CallId call = ++last_call_;
  done = latest_snapshots_.Begin({node, group, message.to}, call, std::move(done));
  const bool valid = message.type == MessageType::kSnap && IsEncodable(message);
  if (!valid || RaftpbSize(message) > kRequestBytesMax) {
    Refuse({}, std::move(done), "the message must be a MsgSnap of at most 3 KiB");
    return call;
  }
  transport::v1::TransferHeader header;
  std::string* const snapshot = header.mutable_snapshot();
  snapshot->resize(RaftpbSize(message));
  WriteRaftpb(message, &(*snapshot)[0]);
  header.set_group(group);
  header.set_sends(true);
  return StartTransfer({call,
                        node,
                        std::move(header),
                        {std::move(content), nullptr},
                        deadline_ns,
                        std::move(done),
                        timeouts,
                        message.to,
                        message.term});
}

void Node::CallInBulk(NodeId node, absl::string_view name, absl::string_view request, Hold hold,
                      CallDone done) {
  if (!hold.empty()) {
    auto* const named = new NamedHold{std::string(name), hold};
    name = named->name;
    hold = {&NamedHold::Release, named};
  }
  EntryView entry;
  const MessageView message = ViewOf(CallRequest{++last_call_, 0, name, request}, &entry);
  StartCall(node, {/*group=*/0, Lane::kBulk, CallRole::kCall, AdmissionControl::Kind::kTransfer},
            message, hold, kNever, std::move(done));
}

}  // namespace hawser
