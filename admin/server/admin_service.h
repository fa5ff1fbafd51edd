#ifndef HAWSER_ADMIN_SERVER_ADMIN_SERVICE_H_
#define HAWSER_ADMIN_SERVER_ADMIN_SERVICE_H_

// Implements the gRPC service of admin.proto.

#include <grpcpp/grpcpp.h>

#include <array>
#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "admin/admin.grpc.pb.h"
#include "admin/server/permissions.h"
#include "admin/server/status_poller.h"
#include "base/log.h"
#include "base/log_limiter.h"
#include "transport/types.h"

namespace hawser::admin {

// Checks the permissions of each caller. Then responds with data from a snapshot of the poller, or
// changes a stream with one of the functions in `Changes`.
//
// Each AdminServer owns one AdminService. gRPC calls the methods on its own threads.
class AdminService : public Admin::CallbackService {
 public:
  // The functions of Transport that change or measure a stream.
  struct Changes {
    std::function<absl::Status(NodeId, hawser::LinkKind)> pin;
    std::function<absl::Status(NodeId)> drain;
    std::function<absl::Status(NodeId, std::vector<std::string> addresses)> update;
    std::function<absl::Status(NodeId)> measure;
  };

  // Returns this node's view of a group, or nothing if the event loop does not respond.
  using ViewOf = std::function<std::optional<GroupView>(GroupId group)>;

  // `node` is the id of this node. All pointers must outlive the service.
  AdminService(NodeId node, const LogSink* log_sink, const Permissions* permissions,
               StatusPoller* poller, ViewOf view_of, Changes changes, uint32_t stalled_ms);

  // Returns the number of calls that were refused because the caller had no permission.
  uint64_t refused() const { return refused_.load(); }

 private:
  grpc::ServerUnaryReactor* ListStreams(grpc::CallbackServerContext* context,
                                        const ListStreamsRequest* request,
                                        StreamList* response) override;
  grpc::ServerUnaryReactor* GetStream(grpc::CallbackServerContext* context,
                                      const GetStreamRequest* request, Stream* response) override;
  grpc::ServerUnaryReactor* GetGroup(grpc::CallbackServerContext* context,
                                     const GetGroupRequest* request, GroupView* response) override;
  grpc::ServerWriteReactor<StreamsUpdate>* WatchStreams(
      grpc::CallbackServerContext* context, const WatchStreamsRequest* request) override;
  grpc::ServerUnaryReactor* GetHistory(grpc::CallbackServerContext* context,
                                       const GetHistoryRequest* request,
                                       History* response) override;
  grpc::ServerUnaryReactor* GetMetrics(grpc::CallbackServerContext* context,
                                       const GetMetricsRequest* request,
                                       Metrics* response) override;
  grpc::ServerUnaryReactor* DiagnoseStream(grpc::CallbackServerContext* context,
                                           const DiagnoseStreamRequest* request,
                                           Diagnosis* response) override;
  grpc::ServerUnaryReactor* PinStream(grpc::CallbackServerContext* context,
                                      const PinStreamRequest* request,
                                      PinStreamResponse* response) override;
  grpc::ServerUnaryReactor* ReleaseStream(grpc::CallbackServerContext* context,
                                          const ReleaseStreamRequest* request,
                                          ReleaseStreamResponse* response) override;
  grpc::ServerUnaryReactor* DrainStream(grpc::CallbackServerContext* context,
                                        const DrainStreamRequest* request,
                                        DrainStreamResponse* response) override;
  grpc::ServerUnaryReactor* ResumeStream(grpc::CallbackServerContext* context,
                                         const ResumeStreamRequest* request,
                                         ResumeStreamResponse* response) override;

  using Rule = absl::Status (Permissions::*)(const Caller&) const;
  // Returns OK if `rule` permits the call. Otherwise counts and logs the refusal.
  grpc::Status Check(const grpc::CallbackServerContext& context, Rule rule, const char* call);
  // Finishes the call with the status that `fill` returns for a current snapshot.
  grpc::ServerUnaryReactor* Respond(grpc::CallbackServerContext* context,
                                    std::function<grpc::Status(const Snapshot&)> fill);
  grpc::Status PinTo(const grpc::CallbackServerContext& context, NodeId node,
                     hawser::LinkKind link);

  // Returns the name of `node`, or its id if it has none.
  std::string NodeName(NodeId node) const;
  grpc::Status NoSuchPeer(NodeId node) const;
  // Converts the result of a function in Changes.
  grpc::Status ResultFor(NodeId node, const absl::Status& status) const;
  // Writes a log line in the name of this node.
  void WriteLog(LogLevel level, const std::string& text) const;

  const NodeId node_;
  const LogSink* const log_sink_;
  const Permissions* const permissions_;
  StatusPoller* const poller_;
  const ViewOf view_of_;
  const Changes changes_;
  const uint32_t stalled_ms_;
  std::atomic<uint64_t> refused_{0};
  LogLimiter refusal_log_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_ADMIN_SERVICE_H_
