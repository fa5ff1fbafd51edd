#include "admin/server/admin_service.h"

#include <grpc/grpc_security_constants.h>

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "admin/diagnosis/members.h"
#include "admin/pages/metrics.h"
#include "admin/server/device_counters.h"
#include "admin/server/stream_proto.h"
#include "admin/server/watch_call.h"
#include "base/log.h"

namespace hawser::admin {
namespace {

constexpr char kAuthorization[] = "authorization";

grpc::Status ToGrpc(const absl::Status& status) {
  // Abseil and gRPC both use the codes of google.rpc.Code.
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), std::string(status.message()));
}

Caller CallerOf(const grpc::CallbackServerContext& context) {
  Caller caller;
  caller.peer = context.peer();
  const auto range = context.client_metadata().equal_range(kAuthorization);
  for (auto it = range.first; it != range.second; ++it) {
    caller.authorizations.emplace_back(it->second.data(), it->second.size());
  }
  const std::shared_ptr<const grpc::AuthContext> auth = context.auth_context();
  if (auth == nullptr || !auth->IsPeerAuthenticated()) return caller;
  caller.has_certificate = true;
  for (const char* property : {GRPC_PEER_URI_PROPERTY_NAME, GRPC_PEER_DNS_PROPERTY_NAME}) {
    for (const grpc::string_ref& name : auth->FindPropertyValues(property)) {
      caller.names.emplace_back(name.data(), name.size());
    }
  }
  return caller;
}

// Finishes a WatchStreams call with an error.
class RefusedWatch : public grpc::ServerWriteReactor<StreamsUpdate> {
 public:
  explicit RefusedWatch(const grpc::Status& status) { Finish(status); }
  void OnDone() override { delete this; }
};

grpc::ServerUnaryReactor* FinishWith(grpc::CallbackServerContext* context,
                                     const grpc::Status& status) {
  grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
  reactor->Finish(status);
  return reactor;
}

}  // namespace

AdminService::AdminService(NodeId node, const LogSink* log_sink, const Permissions* permissions,
                           StatusPoller* poller, ViewOf view_of, Changes changes,
                           uint32_t stalled_ms)
    : node_(node),
      log_sink_(log_sink),
      permissions_(permissions),
      poller_(poller),
      view_of_(std::move(view_of)),
      changes_(std::move(changes)),
      stalled_ms_(stalled_ms) {}

void AdminService::WriteLog(LogLevel level, const std::string& text) const {
  const LogScope scope(node_, log_sink_);
  Log(level, text);
}

std::string AdminService::NodeName(NodeId node) const {
  const SharedSnapshot newest = poller_->newest();
  return newest == nullptr ? absl::StrCat(node) : NameIn(newest->list, node);
}

grpc::Status AdminService::NoSuchPeer(NodeId node) const {
  return grpc::Status(grpc::StatusCode::NOT_FOUND,
                      absl::StrCat("node ", NodeName(node), " is not a peer"));
}

grpc::Status AdminService::ResultFor(NodeId node, const absl::Status& status) const {
  return absl::IsNotFound(status) ? NoSuchPeer(node) : ToGrpc(status);
}

grpc::Status AdminService::Check(const grpc::CallbackServerContext& context, Rule rule,
                                 const char* call) {
  const absl::Status status = (permissions_->*rule)(CallerOf(context));
  if (status.ok()) return grpc::Status::OK;
  const uint64_t refused = refused_.fetch_add(1) + 1;
  if (refusal_log_.ShouldLog(status.message())) {
    WriteLog(LogLevel::kWarning, absl::StrCat("admin: refused ", call, " from ", context.peer(),
                                              " (", refused, " so far): ", status.message()));
  }
  return ToGrpc(status);
}

grpc::ServerUnaryReactor* AdminService::Respond(grpc::CallbackServerContext* context,
                                                std::function<grpc::Status(const Snapshot&)> fill) {
  grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
  const bool taken =
      poller_->Get([reactor, fill = std::move(fill)](const SharedSnapshot& snapshot) {
        reactor->Finish(snapshot == nullptr
                            ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "the server is stopping")
                            : fill(*snapshot));
      });
  if (!taken) {
    reactor->Finish(
        grpc::Status(grpc::StatusCode::RESOURCE_EXHAUSTED, "too many calls are waiting"));
  }
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::ListStreams(grpc::CallbackServerContext* context,
                                                    const ListStreamsRequest* /*request*/,
                                                    StreamList* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "ListStreams");
  if (!status.ok()) return FinishWith(context, status);
  return Respond(context, [response](const Snapshot& snapshot) {
    *response = snapshot.list;
    return grpc::Status::OK;
  });
}

grpc::ServerUnaryReactor* AdminService::GetStream(grpc::CallbackServerContext* context,
                                                  const GetStreamRequest* request,
                                                  Stream* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "GetStream");
  if (!status.ok()) return FinishWith(context, status);
  return Respond(context, [this, response, node = request->node()](const Snapshot& snapshot) {
    const Stream* const stream = StreamTo(snapshot.list, node);
    if (stream == nullptr) return NoSuchPeer(node);
    *response = *stream;
    return grpc::Status::OK;
  });
}

grpc::ServerUnaryReactor* AdminService::GetGroup(grpc::CallbackServerContext* context,
                                                 const GetGroupRequest* request,
                                                 GroupView* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "GetGroup");
  if (!status.ok()) return FinishWith(context, status);
  return Respond(context, [this, response, group = request->group()](const Snapshot& snapshot) {
    std::optional<GroupView> view = snapshot.responds ? view_of_(group) : std::nullopt;
    if (!view) return grpc::Status(grpc::StatusCode::UNAVAILABLE, "the event loop is blocked");
    *response = *std::move(view);
    return grpc::Status::OK;
  });
}

grpc::ServerUnaryReactor* AdminService::GetHistory(grpc::CallbackServerContext* context,
                                                   const GetHistoryRequest* /*request*/,
                                                   History* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "GetHistory");
  if (status.ok()) *response = poller_->history().Get();
  return FinishWith(context, status);
}

grpc::ServerUnaryReactor* AdminService::GetMetrics(grpc::CallbackServerContext* context,
                                                   const GetMetricsRequest* /*request*/,
                                                   Metrics* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "GetMetrics");
  if (!status.ok()) return FinishWith(context, status);
  return Respond(context, [response](const Snapshot& snapshot) {
    response->set_text(MetricsText(snapshot.list));
    return grpc::Status::OK;
  });
}

grpc::ServerUnaryReactor* AdminService::DiagnoseStream(grpc::CallbackServerContext* context,
                                                       const DiagnoseStreamRequest* request,
                                                       Diagnosis* response) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "DiagnoseStream");
  if (!status.ok()) return FinishWith(context, status);
  if (request->measure()) {
    const absl::Status started = changes_.measure(request->node());
    if (!started.ok()) return FinishWith(context, ResultFor(request->node(), started));
  }
  AddDeviceCounters("", response);
  return Respond(context, [this, response, node = request->node()](const Snapshot& snapshot) {
    const Stream* const stream = StreamTo(snapshot.list, node);
    if (stream == nullptr) return NoSuchPeer(node);
    *response->mutable_node() = snapshot.list.node();
    *response->mutable_stream() = *stream;
    return grpc::Status::OK;
  });
}

grpc::ServerWriteReactor<StreamsUpdate>* AdminService::WatchStreams(
    grpc::CallbackServerContext* context, const WatchStreamsRequest* request) {
  const grpc::Status status = Check(*context, &Permissions::MayRead, "WatchStreams");
  if (!status.ok()) return new RefusedWatch(status);
  const auto call = std::make_shared<WatchCall>(context, request, poller_, stalled_ms_);
  call->Begin(call);
  return call.get();
}

grpc::Status AdminService::PinTo(const grpc::CallbackServerContext& context, NodeId node,
                                 hawser::LinkKind link) {
  const absl::Status status = changes_.pin(node, link);
  if (status.ok()) {
    const bool released = link == hawser::LinkKind::kNone;
    WriteLog(
        LogLevel::kInfo,
        absl::StrCat("admin: ", context.peer(), released ? " released" : " pinned", " node ",
                     NodeName(node), released ? "" : " to ", released ? "" : LinkKindName(link)));
  }
  return ResultFor(node, status);
}

grpc::ServerUnaryReactor* AdminService::PinStream(grpc::CallbackServerContext* context,
                                                  const PinStreamRequest* request,
                                                  PinStreamResponse* /*response*/) {
  const grpc::Status status = Check(*context, &Permissions::MayChange, "PinStream");
  if (!status.ok()) return FinishWith(context, status);
  const absl::optional<hawser::LinkKind> link = PinnableLink(request->link());
  if (!link) {
    return FinishWith(context, grpc::Status(grpc::StatusCode::INVALID_ARGUMENT,
                                            "link must be LINK_GRPC or LINK_RDMA"));
  }
  return FinishWith(context, PinTo(*context, request->node(), *link));
}

grpc::ServerUnaryReactor* AdminService::ReleaseStream(grpc::CallbackServerContext* context,
                                                      const ReleaseStreamRequest* request,
                                                      ReleaseStreamResponse* /*response*/) {
  const grpc::Status status = Check(*context, &Permissions::MayChange, "ReleaseStream");
  if (!status.ok()) return FinishWith(context, status);
  return FinishWith(context, PinTo(*context, request->node(), hawser::LinkKind::kNone));
}

grpc::ServerUnaryReactor* AdminService::DrainStream(grpc::CallbackServerContext* context,
                                                    const DrainStreamRequest* request,
                                                    DrainStreamResponse* /*response*/) {
  const grpc::Status status = Check(*context, &Permissions::MayChange, "DrainStream");
  if (!status.ok()) return FinishWith(context, status);
  const absl::Status drained = changes_.drain(request->node());
  if (drained.ok()) {
    WriteLog(LogLevel::kInfo, absl::StrCat("admin: ", context->peer(), " started to drain node ",
                                           NodeName(request->node())));
  }
  return FinishWith(context, ResultFor(request->node(), drained));
}

grpc::ServerUnaryReactor* AdminService::ResumeStream(grpc::CallbackServerContext* context,
                                                     const ResumeStreamRequest* request,
                                                     ResumeStreamResponse* /*response*/) {
  const grpc::Status status = Check(*context, &Permissions::MayChange, "ResumeStream");
  if (!status.ok()) return FinishWith(context, status);
  return Respond(context, [this, caller = context->peer(),
                           node = request->node()](const Snapshot& snapshot) {
    const Stream* const stream = StreamTo(snapshot.list, node);
    if (stream == nullptr) return NoSuchPeer(node);
    const absl::Status updated =
        changes_.update(node, {stream->addresses().begin(), stream->addresses().end()});
    if (updated.ok()) {
      WriteLog(LogLevel::kInfo, absl::StrCat("admin: ", caller, " resumed node ", NameOf(*stream)));
    }
    return ResultFor(node, updated);
  });
}

}  // namespace hawser::admin
