#ifndef HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_
#define HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_

// ReportExchange sends the reports of a node to its peers, and receives theirs.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/report_store.h"
#include "base/mutex.h"
#include "transport/transport.h"

namespace hawser::admin {

// Reads the report of each connected peer every 2 s, through the transport.
//
// Each AdminServer has one instance. Responses may arrive after it is destroyed.
class ReportExchange {
 public:
  // Returns this node's view of a group, or nothing if the event loop does not respond.
  using ViewOf = std::function<std::optional<GroupView>(GroupId group)>;

  // `transport` must outlive the ReportExchange.
  ReportExchange(Transport* transport, ViewOf view_of)
      : transport_(transport), view_of_(std::move(view_of)), shared_(std::make_shared<Shared>()) {}

  // Adds the addresses of this node, which `addresses` contains, to all further reports. Any
  // thread.
  void set_addresses(const NodeReport& addresses);
  // Implements AdminServer::SetStatus. Any thread.
  void SetStatus(absl::string_view text);
  // Makes the other nodes add their views of `group` to their reports for a while. Any thread.
  void Want(GroupId group, int64_t now_ns);

  // Adds the status of the application and the state of the cluster to `list`, and sends the report
  // of this node. `now_ns` is a monotonic time. Only one thread may call this function.
  void Update(int64_t now_ns, absl::Time now, StreamList* list);
  // Returns the cluster of the last Update, on its thread.
  const Cluster& cluster() const { return cluster_; }

 private:
  // What responses of peers change.
  struct Shared {
    // The new report of each peer, and when it was asked for, in milliseconds.
    using Arrived = std::map<NodeId, std::pair<NodeReport, int64_t>>;
    Mutex mu;
    Arrived arrived ABSL_GUARDED_BY(mu);
  };

  void Ask(const StreamList& list, int64_t now_ns, absl::Time now);
  NodeReport OwnReport(int64_t now_ns, StreamList* list);
  // Adds this node's views of the groups that other nodes want to `own`.
  void AddViews(const NodeReports& others, NodeReport* own) const;

  Transport* const transport_;
  const ViewOf view_of_;
  int64_t asked_ns_ = 0;
  ReportStore reports_;
  Cluster cluster_;
  Mutex mu_;
  NodeReport addresses_ ABSL_GUARDED_BY(mu_);
  Application application_ ABSL_GUARDED_BY(mu_);
  std::map<GroupId, int64_t> wanted_ns_ ABSL_GUARDED_BY(mu_);
  const std::shared_ptr<Shared> shared_;
};

// Splits the argument of AdminServer::SetStatus into text and figures.
Application ParseStatus(absl::string_view text);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_
