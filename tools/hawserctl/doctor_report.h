#ifndef HAWSER_TOOLS_HAWSERCTL_DOCTOR_REPORT_H_
#define HAWSER_TOOLS_HAWSERCTL_DOCTOR_REPORT_H_

// Reports whether the transport can use RDMA on a machine, and how to solve problems.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/hawserctl/doctor_facts.h"
#include "transport/link/rdma/rdma_probe.h"

namespace hawser::ctl {

struct Finding {
  enum class Kind : uint8_t { kGood, kNote, kBad };

  Kind kind = Kind::kGood;
  std::string text;
  std::string command;  // The command that solves the problem, or empty.
};

// Round-trip times of one link in microseconds.
struct LinkTimes {
  bool measured = false;
  double least_us = 0;
  double median_us = 0;
  std::string failure;  // Why the measurement failed. Empty if there was no measurement.
};

struct SelfTest {
  int round_trips = 0;
  LinkTimes grpc;
  LinkTimes rdma;
};

struct Report {
  // True if RDMA can be used.
  bool rdma = false;
  // The IP addresses of active RDMA ports.
  std::vector<std::string> addresses;
  std::vector<Finding> findings;
};

// Returns the findings. `probe` decides which addresses work, and `facts` explain its failures. If
// RDMA cannot be used, the first finding of kind kBad is the reason. Nothing is bad on a machine
// without an RDMA device: its only finding is a note.
Report Diagnose(const HostFacts& facts, const RdmaProbe& probe);

// Adds the results of the self-test. If RDMA failed in the self-test, it cannot be used.
void AddSelfTest(const SelfTest& test, Report* report);

std::string ReportText(const Report& report, const SelfTest& test);
absl::StatusOr<std::string> ReportJson(const HostFacts& facts, const Report& report,
                                       const SelfTest& test);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_DOCTOR_REPORT_H_
