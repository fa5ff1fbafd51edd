#ifndef HAWSER_ADMIN_PAGES_METRICS_H_
#define HAWSER_ADMIN_PAGES_METRICS_H_

// The figures of a node, for Prometheus.

#include <prometheus/metric_family.h>

#include <string>
#include <vector>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns all figures of a node. The tables in metrics.cc define them: a figure that is added there
// appears on /metrics, on the status page and in `hawserctl metrics`.
std::vector<prometheus::MetricFamily> MetricsOf(const StreamList& list);

// Returns the figures in the text format of Prometheus.
std::string MetricsText(const StreamList& list);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_METRICS_H_
