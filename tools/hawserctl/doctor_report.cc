#include "tools/hawserctl/doctor_report.h"

#include <google/protobuf/struct.pb.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/json_text.h"

namespace hawser::ctl {
namespace {

// The memory that one link registers with default options: 256 receive slots, 32 spare slots and
// 64 send slots.
constexpr uint64_t kLinkBytes = (256 + 32 + 64) * 8192;
constexpr uint64_t kLinkBytesMin = kLinkBytes / 4;
constexpr char kRaiseLimit[] = "ulimit -l unlimited    # in a systemd unit: LimitMEMLOCK=infinity";
constexpr char kShowDevices[] =
    "docker run --device=/dev/infiniband ...    # in a systemd unit: PrivateDevices=no";
constexpr char kInstallDrivers[] =
    "apt-get install ibverbs-providers    # libibverbs may lack the driver of the card";
constexpr double kMiB = 1024 * 1024;

Finding Problem(std::string text, std::string command) {
  return {Finding::Kind::kBad, std::move(text), std::move(command)};
}

// Splits an error of the transport into its cause and its remedy.
Finding ProblemOf(const absl::Status& error) {
  const std::pair<std::string, std::string> parts =
      absl::StrSplit(error.message(), absl::MaxSplits("; ", 1));
  return Problem(parts.first, parts.second);
}

const Finding* FirstBad(const Report& report) {
  for (const Finding& finding : report.findings) {
    if (finding.kind == Finding::Kind::kBad) return &finding;
  }
  return nullptr;
}

class Examination {
 public:
  Examination(const HostFacts& facts, const RdmaProbe& probe) : facts_(facts), probe_(probe) {
    if (!probe.ok()) return;
    for (const ProbedAddress& address : *probe) {
      if (address.status.ok()) bound_.push_back(address);
    }
  }

  Report Take() {
    if (bound_.empty() && facts_.devices.empty()) {
      NoDevice();
      return report_;
    }
    Devices();
    if (bound_.empty()) ConnectionManager();
    Ports();
    SharedSubnets();
    TrafficClass();
    NumaNodes();
    if (bound_.empty()) Libraries();
    if (!probe_.ok() && FirstBad(report_) == nullptr) {
      report_.findings.push_back(ProblemOf(probe_.status()));
    }
    // The emulated card locks no memory.
    if (bound_.empty() || !bound_.front().emulated) LockedMemory();
    report_.rdma = !bound_.empty() && FirstBad(report_) == nullptr;
    return report_;
  }

 private:
  void Good(std::string text) {
    report_.findings.push_back({Finding::Kind::kGood, std::move(text), ""});
  }
  void Note(std::string text, std::string command) {
    report_.findings.push_back({Finding::Kind::kNote, std::move(text), std::move(command)});
  }
  void Bad(std::string text, std::string command) {
    report_.findings.push_back(Problem(std::move(text), std::move(command)));
  }

  void NumaNodes() {
    const std::vector<int>& own = facts_.numa_nodes;
    for (const RdmaDevice& device : facts_.devices) {
      const int node = device.numa_node;
      if (node < 0 || own.empty() || own == std::vector<int>{node} || IsForeign(device)) continue;
      Note(absl::StrCat(device.name, " is on NUMA node ", node, ", but this process runs on node ",
                        absl::StrJoin(own, " or "), "; a card is slower from another node"),
           absl::StrCat("numactl --cpunodebind=", node, " --preferred=", node, " PROGRAM"));
    }
  }

  KernelModule::State StateOf(const std::string& name) const {
    for (const KernelModule& module : facts_.modules) {
      if (module.name == name) return module.state;
    }
    return KernelModule::State::kMissing;
  }

  const NetworkInterface* FindInterface(const std::string& name) const {
    for (const NetworkInterface& interface : facts_.interfaces) {
      if (interface.name == name) return &interface;
    }
    return nullptr;
  }

  // Returns a network interface on which a soft-RoCE device can be created.
  std::string AnyInterface() const {
    for (const NetworkInterface& interface : facts_.interfaces) {
      if (interface.up && !interface.loopback && !interface.addresses.empty()) {
        return interface.name;
      }
    }
    return "INTERFACE";
  }

  void NoDevice() {
    const std::string add = absl::StrCat("rdma link add rxe0 type rxe netdev ", AnyInterface());
    if (StateOf("rdma_rxe") == KernelModule::State::kLoaded) {
      return Note("there is no RDMA device; soft-RoCE can create one on any network interface",
                  add);
    }
    if (StateOf("rdma_rxe") == KernelModule::State::kThere) {
      return Note("there is no RDMA device; soft-RoCE can create one on any network interface",
                  absl::StrCat("modprobe rdma_rxe && ", add));
    }
    if (StateOf("rdma_rxe") == KernelModule::State::kUnknown) {
      return Note(absl::StrCat("there is no RDMA device, and the modules of kernel ", facts_.kernel,
                               " cannot be listed"),
                  absl::StrCat("modprobe rdma_rxe && ", add, "    # in a container: on the host"));
    }
    Note(absl::StrCat("there is no RDMA device, and kernel ", facts_.kernel,
                      " has no module rdma_rxe (soft-RoCE) to create one"),
         "apt-get install linux-image-amd64 && reboot    # Debian's cloud kernels lack the module");
  }

  // Amazon's EFA has neither reliable connections nor a connection manager.
  static bool IsUsable(const RdmaDevice& device) { return device.type != "unspecified"; }

  bool CanOpen(const RdmaDevice& device) const {
    return device.may_be_opened || absl::c_any_of(bound_, [&device](const ProbedAddress& address) {
             return address.device == device.name;
           });
  }

  // Returns true if this process can open a device, but not this one. A container sees all devices
  // of the host in /sys, but can open only its own.
  bool IsForeign(const RdmaDevice& device) const {
    const auto is_own = [this](const RdmaDevice& any) { return IsUsable(any) && CanOpen(any); };
    return !CanOpen(device) && (!bound_.empty() || absl::c_any_of(facts_.devices, is_own));
  }

  void Devices() {
    std::vector<std::string> hidden;
    for (const RdmaDevice& device : facts_.devices) {
      if (!IsUsable(device) || CanOpen(device)) continue;
      if (IsForeign(device) && device.node.empty()) {
        hidden.push_back(device.name);
        continue;
      }
      report_.findings.push_back(DeviceProblem(device));
      if (IsForeign(device)) report_.findings.back().kind = Finding::Kind::kNote;
    }
    if (hidden.empty()) return;
    Note(absl::StrCat("this process has no device file for ", absl::StrJoin(hidden, ", "),
                      ", which is normal in a container that has a device of its own"),
         "");
  }

  Finding DeviceProblem(const RdmaDevice& device) const {
    if (!device.node.empty()) {
      return Problem(
          absl::StrCat("this user cannot open ", device.node, " (", device.name, ")"),
          absl::StrCat("chmod 666 ", device.node, "    # permanently: apt-get install rdma-core"));
    }
    if (facts_.device_files_hidden) {
      return Problem(absl::StrCat("this process does not see the device file of ", device.name),
                     kShowDevices);
    }
    return Problem(absl::StrCat(device.name, " has no device file in /dev/infiniband"),
                   "modprobe ib_uverbs    # in a container: --device=/dev/infiniband");
  }

  void ConnectionManager() {
    if (facts_.device_files_hidden) {
      Bad("this process does not see the connection manager /dev/infiniband/rdma_cm", kShowDevices);
    } else if (!facts_.connection_manager) {
      Bad("the connection manager /dev/infiniband/rdma_cm does not exist",
          "modprobe rdma_ucm    # in a container: --device=/dev/infiniband");
    } else if (!facts_.connection_manager_may_be_opened) {
      Bad("this user cannot open /dev/infiniband/rdma_cm",
          "chmod 666 /dev/infiniband/rdma_cm    # permanently: apt-get install rdma-core");
    }
  }

  void Ports() {
    std::vector<Finding> problems;
    for (const RdmaDevice& device : facts_.devices) {
      if (IsForeign(device)) continue;
      if (!IsUsable(device)) {
        problems.push_back(Problem(device.name + " has no reliable connections (EFA)", ""));
        continue;
      }
      for (const RdmaPort& port : device.ports) {
        if (std::optional<Finding> problem = Port(device, port)) problems.push_back(*problem);
      }
    }
    // The emulated card has no entry in /sys.
    for (const ProbedAddress& address : bound_) {
      if (absl::c_linear_search(report_.addresses, address.host)) continue;
      Good(absl::StrCat(address.device, " port ", address.port, ": ", address.host,
                        address.emulated ? " (emulated)" : ""));
      report_.addresses.push_back(address.host);
    }
    // Problems of other ports are only notes if there is a usable port.
    for (Finding& finding : problems) {
      if (!report_.addresses.empty()) finding.kind = Finding::Kind::kNote;
      report_.findings.push_back(finding);
    }
    if (report_.addresses.empty() && problems.empty()) Bad("no RDMA device has a port", "");
  }

  static std::string NameOf(const RdmaDevice& device, const RdmaPort& port) {
    return absl::StrCat(device.name, " port ", port.number);
  }

  // Adds a port that has no problem to the report, or returns the problem.
  std::optional<Finding> Port(const RdmaDevice& device, const RdmaPort& port) {
    std::vector<std::string> addresses;
    for (const ProbedAddress& address : bound_) {
      if (address.device == device.name && address.port == port.number) {
        addresses.push_back(address.host);
      }
    }
    if (addresses.empty()) {
      const std::string name = NameOf(device, port);
      if (std::optional<Finding> problem = PortProblem(name, port, &addresses)) return problem;
      // Otherwise the transport has failed before it has tried the port.
      if (probe_.ok() && CanOpen(device)) return BindProblem(name, addresses[0]);
    }
    std::vector<std::string> networks;
    for (const NetworkInterface& interface : facts_.interfaces) {
      if (absl::c_find_first_of(addresses, interface.addresses) == addresses.end()) continue;
      networks.push_back(interface.name);
      subnets_.insert(subnets_.end(), interface.subnets.begin(), interface.subnets.end());
    }
    Good(absl::StrCat(NameOf(device, port), ": ", port.state, ", ", port.link_layer, ", ",
                      port.rate, "; ", absl::StrJoin(networks, ", "), " ",
                      absl::StrJoin(addresses, ", "), "; ", GidTypes(port)));
    report_.addresses.insert(report_.addresses.end(), addresses.begin(), addresses.end());
    uses_roce_ =
        uses_roce_ || (port.link_layer == "Ethernet" && device.type == "CA" && !device.is_software);
    return std::nullopt;
  }

  // Returns the problem of a port that /sys shows. If there is none, fills `addresses`.
  std::optional<Finding> PortProblem(const std::string& name, const RdmaPort& port,
                                     std::vector<std::string>* addresses) const {
    const std::string network = port.networks.empty() ? "INTERFACE" : port.networks[0];
    if (port.state == "INIT" && port.link_layer == "InfiniBand") {
      return Problem(name + " waits for a subnet manager",
                     "apt-get install opensm    # on one machine, if no switch has one");
    }
    if (port.state != "ACTIVE") {
      return Problem(absl::StrCat(name, " is ", port.state),
                     absl::StrCat("ip link set ", network, " up    # and check the cable"));
    }
    bool visible = port.networks.empty();
    for (const std::string& each : port.networks) {
      const NetworkInterface* interface = FindInterface(each);
      if (interface == nullptr) continue;
      visible = true;
      addresses->insert(addresses->end(), interface->addresses.begin(), interface->addresses.end());
    }
    if (!visible) {
      return Problem(
          absl::StrCat(name, " belongs to ", network, ", which is not in this network namespace"),
          "docker run --network=host ...");
    }
    if (!addresses->empty()) return std::nullopt;
    return Problem(name + " has no IP address, which connections need",
                   absl::StrCat("ip address add ADDRESS/PREFIX dev ", network));
  }

  // Explains why the transport does not use `host` on the port `name`, to which /sys assigns it.
  Finding BindProblem(const std::string& name, const std::string& host) const {
    for (const ProbedAddress& address : *probe_) {
      if (address.host != host || absl::IsNotFound(address.status)) continue;
      if (!address.status.ok()) return ProblemOf(address.status);
      // A bond uses one of its ports at a time.
      return Problem(absl::StrCat(name, " is not used, because ", host, " is on ", address.device,
                                  " port ", address.port),
                     "");
    }
    return Problem(absl::StrCat("librdmacm does not find ", host, " on ", name), kInstallDrivers);
  }

  void SharedSubnets() {
    std::sort(subnets_.begin(), subnets_.end());
    const auto shared = std::adjacent_find(subnets_.begin(), subnets_.end());
    const bool set = facts_.arp_ignore == 2 && facts_.arp_announce == 2 && facts_.rp_filter != 1;
    if (shared == subnets_.end() || set) return;
    Note(absl::StrCat("several RDMA ports are in ", *shared,
                      ", so Linux may answer ARP requests on the wrong port"),
         "sysctl -w net.ipv4.conf.all.arp_ignore=2 net.ipv4.conf.all.arp_announce=2 "
         "net.ipv4.conf.all.rp_filter=2");
  }

  void TrafficClass() {
    if (!uses_roce_) return;
    Note(
        "RoCE is slow if the network loses packets; switches prevent this in one traffic class, "
        "with PFC (lossless) or ECN (senders slow down)",
        "rdma_traffic_class=106    # an option of each node; DSCP 26 with ECN at most sites");
  }

  // Returns the number of GIDs and their types: "2 GIDs (IB/RoCE v1, RoCE v2)".
  static std::string GidTypes(const RdmaPort& port) {
    std::vector<std::string> types;
    for (const RdmaGid& gid : port.gids) {
      if (std::count(types.begin(), types.end(), gid.type) == 0) types.push_back(gid.type);
    }
    return absl::StrCat(port.gids.size(), port.gids.size() == 1 ? " GID (" : " GIDs (",
                        absl::StrJoin(types, ", "), ")");
  }

  void Libraries() {
    if (facts_.missing_libraries.empty()) return;
    const std::string text =
        absl::StrCat(absl::StrJoin(facts_.missing_libraries, " and "), " cannot be loaded");
    Bad(text, "apt-get install libibverbs1 ibverbs-providers librdmacm1");
  }

  void LockedMemory() {
    if (facts_.ignores_lock_limit || facts_.locked_bytes_max == kUnlimited) {
      return Good("this process can lock any amount of memory; a service has a limit of its own");
    }
    const double have_mib = facts_.locked_bytes_max / kMiB;
    if (facts_.locked_bytes_max < kLinkBytesMin) {
      return Bad(
          absl::StrFormat("this process can lock %.2f MiB of memory; one link needs %.2f MiB",
                          have_mib, kLinkBytesMin / kMiB),
          kRaiseLimit);
    }
    // While a link is replaced, a peer has two.
    Note(absl::StrFormat(
             "this process can lock %.2f MiB of memory; with default options, each peer "
             "needs up to %.2f MiB, and payload_pool() 4 MiB; with less, links get smaller",
             have_mib, 2 * kLinkBytes / kMiB),
         kRaiseLimit);
  }

  const HostFacts& facts_;
  const RdmaProbe& probe_;
  std::vector<ProbedAddress> bound_;  // The addresses at which the transport can listen.
  std::vector<std::string> subnets_;  // Of all usable ports.
  bool uses_roce_ = false;            // True if a usable port of a card speaks RoCE.
  Report report_;
};

std::string TimesText(const char* name, const LinkTimes& times) {
  if (!times.measured && times.failure.empty()) return "";
  if (!times.measured) return absl::StrCat("  ", name, "  failed: ", times.failure, "\n");
  return absl::StrFormat("  %s  minimum %.1f us, median %.1f us\n", name, times.least_us,
                         times.median_us);
}

const char* KindName(Finding::Kind kind) {
  constexpr const char* kNames[] = {"ok", "note", "bad"};
  return kNames[static_cast<int>(kind)];
}

using google::protobuf::ListValue;
using google::protobuf::Struct;
using google::protobuf::Value;

void Set(const char* name, const std::string& text, Struct* to) {
  (*to->mutable_fields())[name].set_string_value(text);
}
void Set(const char* name, double number, Struct* to) {
  (*to->mutable_fields())[name].set_number_value(number);
}
void SetBool(const char* name, bool value, Struct* to) {
  (*to->mutable_fields())[name].set_bool_value(value);
}
ListValue* List(const char* name, Struct* to) {
  return (*to->mutable_fields())[name].mutable_list_value();
}

void TimesJson(const char* name, const LinkTimes& times, Struct* to) {
  if (!times.measured && times.failure.empty()) return;
  Struct* const out = (*to->mutable_fields())[name].mutable_struct_value();
  if (!times.measured) return Set("failure", times.failure, out);
  Set("least_us", times.least_us, out);
  Set("median_us", times.median_us, out);
}

void DeviceJson(const RdmaDevice& device, Struct* out) {
  Set("name", device.name, out);
  Set("firmware", device.firmware, out);
  Set("type", device.type, out);
  Set("file", device.node, out);
  SetBool("may_be_opened", device.may_be_opened, out);
  ListValue* const ports = List("ports", out);
  for (const RdmaPort& port : device.ports) {
    Struct* const port_out = ports->add_values()->mutable_struct_value();
    Set("number", port.number, port_out);
    Set("state", port.state, port_out);
    Set("link_layer", port.link_layer, port_out);
    Set("rate", port.rate, port_out);
    for (const std::string& network : port.networks) {
      List("interfaces", port_out)->add_values()->set_string_value(network);
    }
    ListValue* const gids = List("gids", port_out);
    for (const RdmaGid& gid : port.gids) {
      Struct* const gid_out = gids->add_values()->mutable_struct_value();
      Set("index", gid.index, gid_out);
      Set("gid", gid.text, gid_out);
      Set("type", gid.type, gid_out);
      Set("interface", gid.network, gid_out);
    }
  }
}

}  // namespace

Report Diagnose(const HostFacts& facts, const RdmaProbe& probe) {
  return Examination(facts, probe).Take();
}

void AddSelfTest(const SelfTest& test, Report* report) {
  if (report->rdma && !test.rdma.failure.empty()) {
    report->rdma = false;
    report->findings.push_back(
        Problem(absl::StrCat("the RDMA self-test failed: ", test.rdma.failure),
                "ib_send_lat -R & sleep 1; ib_send_lat -R ADDRESS    # of the package perftest; "
                "tests the card without Hawser"));
  }
  const bool both = test.grpc.measured && test.rdma.measured;
  if (both && test.rdma.least_us > test.grpc.least_us) {
    report->findings.push_back(
        {Finding::Kind::kNote,
         "RDMA is slower than gRPC here, which is common with soft-RoCE; peers will use gRPC", ""});
  }
}

std::string ReportText(const Report& report, const SelfTest& test) {
  std::string text;
  for (const Finding& finding : report.findings) {
    absl::StrAppend(&text, absl::StrFormat("  %-4s  %s\n", KindName(finding.kind), finding.text));
    if (finding.command.empty()) continue;
    absl::StrAppend(&text, "        ", finding.command, "\n");
  }
  const std::string times = TimesText("grpc", test.grpc) + TimesText("rdma", test.rdma);
  if (!times.empty()) {
    absl::StrAppend(
        &text, "Self-test: ", test.round_trips,
        " round trips of an append and its response between two nodes in this process\n", times);
  }
  if (report.rdma) {
    absl::StrAppend(&text, "RDMA can be used. Set rdma_listen_address to ",
                    absl::StrJoin(report.addresses, " or "), ", with a port.\n");
    return text;
  }
  const Finding* const why = FirstBad(report);
  if (why == nullptr) return text + "Hawser uses gRPC on this machine. It does not need RDMA.\n";
  absl::StrAppend(&text, "Only gRPC can be used: ", why->text, ".\n");
  if (!why->command.empty()) absl::StrAppend(&text, "To solve this: ", why->command, "\n");
  return text;
}

absl::StatusOr<std::string> ReportJson(const HostFacts& facts, const Report& report,
                                       const SelfTest& test) {
  Value json;
  Struct& out = *json.mutable_struct_value();
  Set("link", report.rdma ? "rdma" : "grpc", &out);
  if (!report.rdma) {
    const Finding* const bad = FirstBad(report);
    Set("why", bad != nullptr ? bad->text : report.findings.front().text, &out);
  }
  ListValue* const findings = List("findings", &out);
  for (const Finding& finding : report.findings) {
    Struct* const each = findings->add_values()->mutable_struct_value();
    Set("kind", KindName(finding.kind), each);
    Set("text", finding.text, each);
    if (!finding.command.empty()) Set("command", finding.command, each);
  }
  ListValue* const addresses = List("addresses", &out);
  for (const auto& each : report.addresses) addresses->add_values()->set_string_value(each);
  ListValue* const devices = List("devices", &out);
  for (const RdmaDevice& device : facts.devices) {
    DeviceJson(device, devices->add_values()->mutable_struct_value());
  }
  Struct* const times = (*out.mutable_fields())["self_test"].mutable_struct_value();
  Set("round_trips", test.round_trips, times);
  TimesJson("grpc", test.grpc, times);
  TimesJson("rdma", test.rdma, times);
  return JsonText(json, /*compact=*/false);
}

}  // namespace hawser::ctl
