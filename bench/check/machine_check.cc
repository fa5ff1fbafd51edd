#include "bench/check/machine_check.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/replication/host.h"
#include "bench/support/network.h"
#include "tools/hawserctl/doctor_facts.h"
#include "tools/hawserctl/doctor_report.h"
#include "transport/link/rdma/rdma_probe.h"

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

// Returns the model of a card as its PCI numbers, and its driver.
std::string HardwareText(const std::string& device) {
  const std::filesystem::path path = absl::StrCat("/sys/class/infiniband/", device, "/device");
  std::string vendor = "unknown";
  std::string model = "unknown";
  std::ifstream(path / "vendor") >> vendor;
  std::ifstream(path / "device") >> model;
  std::error_code error;
  const std::string driver = std::filesystem::read_symlink(path / "driver", error).filename();
  return absl::StrCat("PCI ", vendor, ":", model, ", driver ", error ? "unknown" : driver);
}

void AddDevice(const ctl::HostFacts& machine, const ProbedAddress& address, MachineFacts* facts) {
  std::string* const text = facts->mutable_description();
  facts->set_emulated(address.emulated);
  if (address.emulated) return absl::StrAppend(text, "the emulated card\n");
  for (const ctl::RdmaDevice& device : machine.devices) {
    if (device.name != address.device) continue;
    facts->set_software(device.is_software);
    facts->set_iwarp(device.type == "RNIC");
    absl::StrAppend(text, WithoutAddresses(device.name), ": ",
                    device.is_software ? "a software driver" : HardwareText(device.name),
                    ", firmware ", device.firmware.empty() ? "unknown" : device.firmware);
    for (const ctl::RdmaPort& port : device.ports) {
      if (port.number != address.port) continue;
      absl::StrAppend(text, "; ", facts->iwarp() ? "iWARP" : port.link_layer, ", ", port.rate);
    }
    *text += "\n";
  }
}

// Returns the first problem that the doctor has found.
absl::Status ProblemOf(const ctl::Report& doctor) {
  for (const ctl::Finding& finding : doctor.findings) {
    if (finding.kind != ctl::Finding::Kind::kBad) continue;
    return NotReady(absl::StrCat(
        finding.text, finding.command.empty() ? "" : "\nTo solve this: ", finding.command));
  }
  return NotReady(
      "this machine has no RDMA device\nTo rehearse on the emulated card: hawser-card run "
      "DIRECTORY hawser-bench --check=rehearsal, or tools/benchmark --check=rehearsal");
}

}  // namespace

absl::Status CheckMachine(const std::string& host, MachineFacts* facts, CheckReport* report) {
  const ctl::HostFacts machine = ctl::GatherFacts();
  facts->set_description(SystemLines(machine));
  const ctl::Report doctor = ctl::Diagnose(machine, ProbeRdma("0.0.0.0"));
  if (!doctor.rdma) return ProblemOf(doctor);
  for (const ctl::Finding& finding : doctor.findings) {
    if (finding.kind != ctl::Finding::Kind::kNote) continue;
    report->Show(absl::StrCat("Note: ", finding.text));
    if (!finding.command.empty()) report->Show(absl::StrCat("      ", finding.command));
  }
  const RdmaProbe probe = ProbeRdma(HasEmulatedCard() ? kEmulatedCardHost : host);
  if (!probe.ok()) return NotReady(probe.status().message());
  if (probe->empty() || !probe->front().status.ok()) {
    report->Show(absl::StrCat("RDMA works at: ", absl::StrJoin(doctor.addresses, ", ")));
    return NotReady("no RDMA port of this machine has the first address of --check");
  }
  AddDevice(machine, probe->front(), facts);
  return absl::OkStatus();
}

}  // namespace hawser::bench::check
