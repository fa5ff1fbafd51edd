#ifndef HAWSER_BENCH_REPORT_REPORT_H_
#define HAWSER_BENCH_REPORT_REPORT_H_

// Formats the results of bench/replicate as text. bench/report.py makes other formats from the JSON
// output.

#include <cstddef>
#include <string>

#include "bench/replicate.pb.h"

namespace hawser::bench {

// Returns the description of machines, build and options that is printed after the first
// measurement. `workload` is one of the workloads of the run.
std::string FormatHeader(const Results& run, const Workload& workload);

// Returns a line such as "[  3/45] round 1/3  64 B depth 16    grpc_batch       p50 21.4 us, 41200
// entries/s". `total` is the number of measurements of the run.
std::string FormatProgress(const Measurement& measurement, const Results& run, size_t total);

// Returns a table for each entry size and load, followed by an explanation of the columns.
std::string FormatTables(const Results& run);

// Returns a line for each reason why the times of the run are not reliable.
std::string FormatWarnings(const Results& run);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPORT_REPORT_H_
