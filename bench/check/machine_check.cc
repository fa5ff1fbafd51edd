#include "bench/check/machine_check.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/replication/host.h"
#include "tools/hawserctl/doctor_facts.h"
#include "tools/hawserctl/doctor_report.h"

namespace hawser::bench::check {
namespace {

std::string SystemLines(const ctl::HostFacts& machine) {
  const Host host = DescribeHost();
  utsname names{};
  uname(&names);
  const bool is_unlimited =
      machine.ignores_lock_limit || machine.locked_bytes_max == ctl::kUnlimited;
  return absl::StrCat(
      host.os(), ", Linux ", host.kernel(), " on ", names.machine, "; ", host.compiler(), ", ",
      host.build(), "\n", host.cpu_model(), ", ", host.cores(), " cores; pages of ",
      sysconf(_SC_PAGESIZE) / 1024, " KiB; locked memory: ",
      is_unlimited ? "unlimited" : absl::StrCat(machine.locked_bytes_max / 1024, " KiB"), "\n");
}

// Returns the model of a card as its PCI numbers, and its driver. `path` is its directory in /sys.
std::string HardwareText(const std::filesystem::path& path) {
  const auto word = [&path](const char* file, std::string otherwise) {
    std::ifstream(path / file) >> otherwise;
    return otherwise;
  };
  std::error_code error;
  const std::string driver = std::filesystem::read_symlink(path / "driver", error).filename();
  // Only a driver that is not part of the kernel has a version.
  const std::string version = word("driver/module/version", "");
  return absl::StrCat("PCI ", word("vendor", "unknown"), ":", word("device", "unknown"),
                      ", driver ", error ? "unknown" : driver, version.empty() ? "" : " ", version);
}

// Returns a line about a device and its port `number`, or all its ports if that is 0.
std::string DeviceLine(const std::string& root, const ctl::RdmaDevice& device, int number) {
  const std::string path = absl::StrCat(root, "/sys/class/infiniband/", device.name, "/device");
  std::string line =
      absl::StrCat(WithoutAddresses(device.name), ": ",
                   device.is_software ? "a software driver" : HardwareText(path), ", firmware ",
                   device.firmware.empty() ? "unknown" : device.firmware);
  for (const ctl::RdmaPort& port : device.ports) {
    if (number != 0 && port.number != number) continue;
    absl::StrAppend(&line, "; port ", port.number, ": ", port.state, ", ",
                    device.type == "RNIC" ? "iWARP" : port.link_layer, ", ", port.rate);
  }
  return line + "\n";
}

// Returns the first problem that the doctor has found.
absl::Status ProblemOf(const ctl::Report& doctor) {
  for (const ctl::Finding& finding : doctor.findings) {
    if (finding.kind != ctl::Finding::Kind::kBad) continue;
    return NotReady(absl::StrCat(
        finding.text, finding.command.empty() ? "" : "\nTo solve this: ", finding.command));
  }
  return NotReady(
      "this machine has no RDMA device\nIf it has a card, load its RDMA driver (such as mlx5_ib), "
      "until `rdma link` lists it.\nTo rehearse without a card: tools/benchmark --check=rehearsal, "
      "or hawser-card run NEW_DIRECTORY hawser-bench --check=rehearsal");
}

// Returns the port that has the address `host`, if RDMA can work there.
absl::StatusOr<ProbedAddress> FindPort(const std::string& host, const ctl::HostFacts& machine,
                                       const RdmaProbe& probe, CheckReport* report) {
  const ctl::Report doctor = ctl::Diagnose(machine, probe);
  if (!doctor.rdma) return ProblemOf(doctor);
  for (const ctl::Finding& finding : doctor.findings) {
    if (finding.kind != ctl::Finding::Kind::kNote) continue;
    report->Show(absl::StrCat("Note: ", finding.text));
    if (!finding.command.empty()) report->Show(absl::StrCat("      ", finding.command));
  }
  for (const ProbedAddress& address : *probe) {
    if (address.host != host || absl::IsNotFound(address.status)) continue;
    if (!address.status.ok()) return NotReady(address.status.message());
    return address;
  }
  report->Show(absl::StrCat("RDMA works at: ", absl::StrJoin(doctor.addresses, ", ")));
  return NotReady("no RDMA port of this machine has the first address of --check");
}

}  // namespace

absl::Status CheckMachine(const std::string& host, const RdmaProbe& probe, const std::string& root,
                          MachineFacts* facts, CheckReport* report) {
  const ctl::HostFacts machine = ctl::GatherFacts(root);
  const absl::StatusOr<ProbedAddress> port = FindPort(host, machine, probe, report);
  std::string* const text = facts->mutable_description();
  *text += SystemLines(machine);
  facts->set_emulated(port.ok() && port->emulated);
  if (facts->emulated()) *text += "the emulated card\n";
  for (const ctl::RdmaDevice& device : machine.devices) {
    if (!port.ok()) {
      *text += DeviceLine(root, device, /*number=*/0);
    } else if (device.name == port->device) {
      *text += DeviceLine(root, device, port->port);
      facts->set_iwarp(device.type == "RNIC");
    }
  }
  return port.status();
}

}  // namespace hawser::bench::check
