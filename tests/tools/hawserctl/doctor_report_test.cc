#include "tools/hawserctl/doctor_report.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace hawser::ctl {
namespace {

constexpr uint64_t kMiB = 1024 * 1024;

// Returns the facts of a machine that can use RDMA.
HostFacts GoodHost() {
  HostFacts facts;
  RdmaPort port;
  port.number = 1;
  port.state = "ACTIVE";
  port.link_layer = "Ethernet";
  port.rate = "100 Gb/sec (4X EDR)";
  port.gids = {{0, "fe80::1", "IB/RoCE v1", "eth1"}, {3, "::ffff:10.0.0.1", "RoCE v2", "eth1"}};
  port.networks = {"eth1"};
  RdmaDevice device;
  device.name = "mlx5_0";
  device.type = "CA";
  device.firmware = "16.35.2000";
  device.node = "/dev/infiniband/uverbs0";
  device.may_be_opened = true;
  device.ports = {port};
  facts.devices = {device};
  facts.interfaces = {{"lo", true, true, {"127.0.0.1"}, {}},
                      {"eth0", true, false, {"192.168.0.5"}, {}},
                      {"eth1", true, false, {"10.0.0.1", "fd00::1"}, {}}};
  for (const char* name : {"ib_core", "ib_uverbs", "rdma_cm", "rdma_ucm"}) {
    facts.modules.push_back({name, KernelModule::State::kLoaded});
  }
  facts.modules.push_back({"rdma_rxe", KernelModule::State::kThere});
  facts.connection_manager = facts.connection_manager_may_be_opened = true;
  facts.locked_bytes_max = kUnlimited;
  facts.kernel = "6.1.0-56-amd64";
  return facts;
}

// Returns what the transport finds on GoodHost.
std::vector<ProbedAddress> GoodProbe() {
  return {{"192.168.0.5", absl::NotFoundError("no device"), "", 0},
          {"10.0.0.1", absl::OkStatus(), "mlx5_0", 1},
          {"fd00::1", absl::OkStatus(), "mlx5_0", 1}};
}

absl::Status Failure() { return absl::UnavailableError("the cause; the remedy"); }

SelfTest GoodTest() {
  SelfTest test;
  test.round_trips = 200;
  test.grpc = {true, 40, 55, ""};
  test.rdma = {true, 4, 6, ""};
  return test;
}

// Expects that RDMA cannot be used, and the text and the command of the first bad finding.
void ExpectFirstBad(const HostFacts& facts, const std::string& text, const std::string& command,
                    const RdmaProbe& probe = Failure()) {
  const Report report = Diagnose(facts, probe);
  EXPECT_FALSE(report.rdma);
  for (const Finding& finding : report.findings) {
    if (finding.kind != Finding::Kind::kBad) continue;
    EXPECT_EQ(finding.text, text);
    EXPECT_EQ(finding.command, command);
    return;
  }
  ADD_FAILURE() << "no bad finding; expected: " << text;
}

TEST(DoctorReportTest, HealthyMachineCanUseRdma) {
  const HostFacts facts = GoodHost();
  Report report = Diagnose(facts, GoodProbe());
  AddSelfTest(GoodTest(), &report);
  EXPECT_TRUE(report.rdma);
  EXPECT_EQ(ReportText(report, GoodTest()),
            "  ok    mlx5_0 port 1: ACTIVE, Ethernet, 100 Gb/sec (4X EDR); eth1 10.0.0.1, fd00::1; "
            "2 GIDs (IB/RoCE v1, RoCE v2)\n"
            "  note  RoCE is slow if the network loses packets; switches prevent this in one "
            "traffic class, with PFC (lossless) or ECN (senders slow down)\n"
            "        rdma_traffic_class=106    # an option of each node; DSCP 26 with ECN at most "
            "sites\n"
            "  ok    this process can lock any amount of memory; a service has a limit of its own\n"
            "Self-test: 200 round trips of an append and its response between two nodes in this "
            "process\n"
            "  grpc  minimum 40.0 us, median 55.0 us\n"
            "  rdma  minimum 4.0 us, median 6.0 us\n"
            "RDMA can be used. Set rdma_listen_address to 10.0.0.1 or "
            "fd00::1, with a port.\n");
}

// Expects that RDMA cannot be used, and that the only finding is a note.
void ExpectOnlyNote(const HostFacts& facts, const std::string& text, const std::string& command) {
  const Report report = Diagnose(facts, Failure());
  EXPECT_FALSE(report.rdma);
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_EQ(report.findings[0].kind, Finding::Kind::kNote);
  EXPECT_EQ(report.findings[0].text, text);
  EXPECT_EQ(report.findings[0].command, command);
}

TEST(DoctorReportTest, MissingDeviceIsReportedWithSoftRoceCommand) {
  HostFacts facts = GoodHost();
  facts.devices.clear();
  const char text[] = "there is no RDMA device; soft-RoCE can create one on any network interface";
  ExpectOnlyNote(facts, text, "modprobe rdma_rxe && rdma link add rxe0 type rxe netdev eth0");
  facts.modules.back().state = KernelModule::State::kLoaded;
  ExpectOnlyNote(facts, text, "rdma link add rxe0 type rxe netdev eth0");
  facts.modules.back().state = KernelModule::State::kMissing;
  ExpectOnlyNote(facts,
                 "there is no RDMA device, and kernel 6.1.0-56-amd64 has no module rdma_rxe "
                 "(soft-RoCE) to create one",
                 "apt-get install linux-image-amd64 && reboot    # Debian's cloud kernels lack the "
                 "module");
  facts.modules.back().state = KernelModule::State::kUnknown;
  ExpectOnlyNote(
      facts, "there is no RDMA device, and the modules of kernel 6.1.0-56-amd64 cannot be listed",
      "modprobe rdma_rxe && rdma link add rxe0 type rxe netdev eth0    # in a container: "
      "on the host");
}

TEST(DoctorReportTest, NothingIsBadOnAMachineWithoutDevice) {
  HostFacts facts = GoodHost();
  facts.devices.clear();
  facts.missing_libraries = {"libibverbs.so.1"};
  facts.locked_bytes_max = 0;
  const std::string text = ReportText(Diagnose(facts, Failure()), {});
  EXPECT_EQ(text.find("bad"), std::string::npos) << text;
  EXPECT_NE(text.find("\nHawser uses gRPC on this machine."), std::string::npos) << text;
  const std::string json = ReportJson(facts, Diagnose(facts, Failure()), {}).value();
  EXPECT_NE(json.find("\"why\": \"there is no RDMA device"), std::string::npos) << json;
}

TEST(DoctorReportTest, TextEndsWithReasonAndCommand) {
  HostFacts facts = GoodHost();
  facts.devices[0].ports[0].state = "DOWN";
  SelfTest test = GoodTest();
  test.rdma = LinkTimes();
  const std::string text = ReportText(Diagnose(facts, Failure()), test);
  const std::string end =
      "  grpc  minimum 40.0 us, median 55.0 us\n"
      "Only gRPC can be used: mlx5_0 port 1 is DOWN.\n"
      "To solve this: ip link set eth1 up    # and check the cable\n";
  ASSERT_GE(text.size(), end.size());
  EXPECT_EQ(text.substr(text.size() - end.size()), end);
}

TEST(DoctorReportTest, MissingAndInaccessibleDeviceFilesAreReported) {
  HostFacts facts = GoodHost();
  facts.devices[0].node.clear();
  facts.devices[0].may_be_opened = false;
  ExpectFirstBad(facts, "mlx5_0 has no device file in /dev/infiniband",
                 "modprobe ib_uverbs    # in a container: --device=/dev/infiniband");
  facts = GoodHost();
  facts.devices[0].may_be_opened = false;
  ExpectFirstBad(facts, "this user cannot open /dev/infiniband/uverbs0 (mlx5_0)",
                 "chmod 666 /dev/infiniband/uverbs0    # permanently: apt-get install rdma-core");
  facts = GoodHost();
  facts.connection_manager = false;
  ExpectFirstBad(facts, "the connection manager /dev/infiniband/rdma_cm does not exist",
                 "modprobe rdma_ucm    # in a container: --device=/dev/infiniband");
  facts = GoodHost();
  facts.connection_manager_may_be_opened = false;
  ExpectFirstBad(facts, "this user cannot open /dev/infiniband/rdma_cm",
                 "chmod 666 /dev/infiniband/rdma_cm    # permanently: apt-get install rdma-core");
}

TEST(DoctorReportTest, MissingLibrariesAreReported) {
  HostFacts facts = GoodHost();
  facts.missing_libraries = {"libibverbs.so.1", "librdmacm.so.1"};
  ExpectFirstBad(facts, "libibverbs.so.1 and librdmacm.so.1 cannot be loaded",
                 "apt-get install libibverbs1 ibverbs-providers librdmacm1");
}

TEST(DoctorReportTest, UnusablePortsAreReported) {
  HostFacts facts = GoodHost();
  facts.devices[0].ports[0].state = "DOWN";
  ExpectFirstBad(facts, "mlx5_0 port 1 is DOWN", "ip link set eth1 up    # and check the cable");
  facts = GoodHost();
  facts.interfaces[2].addresses.clear();
  ExpectFirstBad(facts, "mlx5_0 port 1 has no IP address, which connections need",
                 "ip address add ADDRESS/PREFIX dev eth1");
  facts = GoodHost();
  facts.devices[0].ports[0].networks.clear();
  ExpectFirstBad(facts, "mlx5_0 port 1 has no IP address, which connections need",
                 "ip address add ADDRESS/PREFIX dev INTERFACE");
  facts = GoodHost();
  facts.devices[0].ports.clear();
  ExpectFirstBad(facts, "no RDMA device has a port", "");
}

TEST(DoctorReportTest, OneUsablePortIsEnough) {
  HostFacts facts = GoodHost();
  facts.devices.push_back(facts.devices[0]);
  facts.devices[1].name = "mlx5_1";
  facts.devices[1].ports[0].state = "DOWN";
  const Report report = Diagnose(facts, GoodProbe());
  EXPECT_TRUE(report.rdma);
  EXPECT_NE(ReportText(report, {}).find("note  mlx5_1 port 1 is DOWN\n"), std::string::npos);
}

TEST(DoctorReportTest, FailureThatSysDoesNotExplainHasTheTransportsRemedy) {
  ExpectFirstBad(GoodHost(), "the cause", "the remedy");
  std::vector<ProbedAddress> probe = GoodProbe();
  probe[1].status = probe[2].status = Failure();
  ExpectFirstBad(GoodHost(), "the cause", "the remedy", probe);
  probe[1].status = absl::NotFoundError("no device");
  ExpectFirstBad(
      GoodHost(), "librdmacm does not find 10.0.0.1 on mlx5_0 port 1",
      "apt-get install ibverbs-providers    # libibverbs may lack the driver of the card", probe);
}

TEST(DoctorReportTest, TransportIsBelievedWhateverSysShows) {
  HostFacts facts = GoodHost();
  facts.devices[0].ports[0].networks.clear();
  facts.devices[0].node.clear();
  facts.devices[0].may_be_opened = facts.connection_manager = false;
  const Report report = Diagnose(facts, GoodProbe());
  EXPECT_TRUE(report.rdma);
  EXPECT_EQ(ReportText(report, {}), ReportText(Diagnose(GoodHost(), GoodProbe()), {}));
}

TEST(DoctorReportTest, DevicesOfOtherContainersAreNoProblem) {
  HostFacts facts = GoodHost();
  for (const char* name : {"mlx5_1", "mlx5_2"}) {
    RdmaDevice other = facts.devices.back();
    other.name = name;
    other.node.clear();
    other.may_be_opened = false;
    facts.devices.insert(facts.devices.begin(), other);
  }
  const Report report = Diagnose(facts, GoodProbe());
  EXPECT_TRUE(report.rdma);
  EXPECT_EQ(report.addresses, (std::vector<std::string>{"10.0.0.1", "fd00::1"}));
  EXPECT_EQ(report.findings[0].text.find("this process has no device file for mlx5_2, mlx5_1"), 0u);
  facts.interfaces[2].addresses.clear();
  ExpectFirstBad(facts, "mlx5_0 port 1 has no IP address, which connections need",
                 "ip address add ADDRESS/PREFIX dev eth1", std::vector<ProbedAddress>());
}

TEST(DoctorReportTest, StandbyPortOfBondIsOnlyNoted) {
  HostFacts facts = GoodHost();
  facts.devices.push_back(facts.devices[0]);
  facts.devices[1].name = "mlx5_1";
  const std::string text = ReportText(Diagnose(facts, GoodProbe()), {});
  EXPECT_NE(text.find("note  mlx5_1 port 1 is not used, because 10.0.0.1 is on mlx5_0 port 1\n"),
            std::string::npos)
      << text;
}

TEST(DoctorReportTest, LockedMemory) {
  HostFacts facts = GoodHost();
  facts.locked_bytes_max = 64 * 1024;
  ExpectFirstBad(facts, "this process can lock 0.06 MiB of memory; one link needs 0.69 MiB",
                 "ulimit -l unlimited    # in a systemd unit: LimitMEMLOCK=infinity", GoodProbe());
  facts.ignores_lock_limit = true;
  EXPECT_TRUE(Diagnose(facts, GoodProbe()).rdma);
  facts.ignores_lock_limit = false;
  facts.locked_bytes_max = 8 * kMiB;
  const Report report = Diagnose(facts, GoodProbe());
  EXPECT_TRUE(report.rdma);
  EXPECT_EQ(report.findings.back().text,
            "this process can lock 8.00 MiB of memory; with default options, each peer needs up to "
            "5.50 MiB, and payload_pool() 4 MiB; with less, links get smaller");
}

TEST(DoctorReportTest, FailedSelfTestMeansRdmaCannotBeUsed) {
  Report report = Diagnose(GoodHost(), GoodProbe());
  SelfTest test = GoodTest();
  test.rdma = {false, 0, 0, "cannot connect: event 8, status -110"};
  AddSelfTest(test, &report);
  EXPECT_FALSE(report.rdma);
  const std::string text = ReportText(report, test);
  EXPECT_NE(text.find("Only gRPC can be used: the RDMA self-test failed: cannot connect"),
            std::string::npos)
      << text;
  EXPECT_NE(text.find("  rdma  failed: cannot connect"), std::string::npos);
  EXPECT_NE(text.find("To solve this: ib_send_lat"), std::string::npos);
}

TEST(DoctorReportTest, SlowRdmaIsNoted) {
  Report report = Diagnose(GoodHost(), GoodProbe());
  SelfTest test = GoodTest();
  test.rdma.least_us = 100;
  AddSelfTest(test, &report);
  EXPECT_TRUE(report.rdma);
  EXPECT_EQ(report.findings.back().text.find("RDMA is slower than gRPC here"), 0u);
}

TEST(DoctorReportTest, JsonHasReasonFindingsAndDevices) {
  HostFacts facts = GoodHost();
  facts.interfaces[2].addresses.clear();
  google::protobuf::Struct json;
  const std::string text = ReportJson(facts, Diagnose(facts, Failure()), GoodTest()).value();
  ASSERT_TRUE(google::protobuf::util::JsonStringToMessage(text, &json).ok()) << text;
  const auto& fields = json.fields();
  EXPECT_EQ(fields.at("link").string_value(), "grpc");
  EXPECT_NE(fields.at("why").string_value().find("has no IP address"), std::string::npos);
  EXPECT_EQ(fields.at("findings").list_value().values_size(), 2);
  const auto& device = fields.at("devices").list_value().values(0).struct_value().fields();
  EXPECT_EQ(device.at("name").string_value(), "mlx5_0");
  const auto& port = device.at("ports").list_value().values(0).struct_value().fields();
  EXPECT_EQ(port.at("gids").list_value().values_size(), 2);
  const auto& times = fields.at("self_test").struct_value().fields().at("rdma").struct_value();
  EXPECT_EQ(times.fields().at("median_us").number_value(), 6);
  EXPECT_TRUE(device.at("may_be_opened").bool_value());
}

TEST(DoctorReportTest, CardOnAnotherNumaNodeIsNamed) {
  HostFacts facts = GoodHost();
  const auto mentions = [&facts](const char* text) {
    return ReportText(Diagnose(facts, GoodProbe()), GoodTest()).find(text) != std::string::npos;
  };
  facts.numa_nodes = {0};
  EXPECT_FALSE(mentions("NUMA"));
  facts.devices[0].numa_node = 0;
  EXPECT_FALSE(mentions("NUMA"));
  facts.devices[0].numa_node = 1;
  EXPECT_TRUE(mentions("mlx5_0 is on NUMA node 1, but this process runs on node 0;"));
  EXPECT_TRUE(mentions("numactl --cpunodebind=1 --preferred=1"));
  facts.numa_nodes = {0, 1};
  EXPECT_TRUE(mentions("runs on node 0 or 1;"));
  EXPECT_TRUE(Diagnose(facts, GoodProbe()).rdma);
}

}  // namespace
}  // namespace hawser::ctl
