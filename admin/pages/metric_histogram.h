#ifndef HAWSER_ADMIN_PAGES_METRIC_HISTOGRAM_H_
#define HAWSER_ADMIN_PAGES_METRIC_HISTOGRAM_H_

// Converts measured times to the histograms of Prometheus.

#include <prometheus/client_metric.h>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns a histogram in seconds, whose buckets are the same for all `durations`.
prometheus::ClientMetric::Histogram HistogramOf(const Durations& durations);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_METRIC_HISTOGRAM_H_
