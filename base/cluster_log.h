#ifndef HAWSER_BASE_CLUSTER_LOG_H_
#define HAWSER_BASE_CLUSTER_LOG_H_

// Tells the log lines of nodes apart that have the same id and run in one process.

#include <cstdint>
#include <string>

#include "base/log.h"

namespace hawser {

// Returns the sink for the log lines of `node` in `cluster`. The result passes each line to `sink`,
// or to the sink of the process if `sink` is empty. While such a result also exists for the same
// node id in another cluster, the text of each line ends with " (cluster NAME)". Thread-safe.
//
// A shared library that takes this function from libhawser.a compares only its own nodes.
LogSink ClusterLogSink(uint64_t node, std::string cluster, LogSink sink);

}  // namespace hawser

#endif  // HAWSER_BASE_CLUSTER_LOG_H_
