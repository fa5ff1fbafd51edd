#ifndef HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_
#define HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_

// ReportExchange sends the reports of a node to its peers, and receives theirs.

#include <cstdint>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/cluster.h"
#include "base/mutex.h"
#include "transport/transport.h"

namespace hawser::admin {

// Reads the report of each connected peer every 2 s, through the transport.
//
// Each AdminServer has one instance. Responses may arrive after it is destroyed.
class ReportExchange {
 public:
  // `transport` must outlive the ReportExchange.
  explicit ReportExchange(Transport* transport)
      : transport_(transport), shared_(std::make_shared<Shared>()) {}

  // Adds the addresses of this node, which `addresses` contains, to all further reports. Any
  // thread.
  void set_addresses(const NodeReport& addresses);
  // Implements AdminServer::SetStatus. Any thread.
  void SetStatus(absl::string_view text);

  // Adds the status of the application and the state of the cluster to `list`, and sends the report
  // of this node. `now_ns` is a monotonic time. Only one thread may call this function.
  void Update(int64_t now_ns, absl::Time now, StreamList* list);

 private:
  // What responses of peers change.
  struct Shared {
    struct Received {
      NodeReport report;
      int64_t time_ns = 0;  // When it was asked for.
    };
    Mutex mu;
    absl::flat_hash_map<NodeId, Received> reports ABSL_GUARDED_BY(mu);
  };

  void Ask(const StreamList& list, int64_t now_ns, absl::Time now);
  // Returns the reports that are not too old.
  NodeReports Reports(int64_t now_ns) const;

  Transport* const transport_;
  int64_t asked_ns_ = 0;
  Mutex mu_;
  NodeReport addresses_ ABSL_GUARDED_BY(mu_);
  Application application_ ABSL_GUARDED_BY(mu_);
  const std::shared_ptr<Shared> shared_;
};

// Splits the argument of AdminServer::SetStatus into text and figures.
Application ParseStatus(absl::string_view text);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_REPORT_EXCHANGE_H_
