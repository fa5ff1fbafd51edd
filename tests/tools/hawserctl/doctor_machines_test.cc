// Tests what `hawserctl doctor` reports on machines whose files are in machines/. Each line of such
// a file is "PATH = TEXT".

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tools/hawserctl/doctor_facts.h"
#include "tools/hawserctl/doctor_report.h"

namespace hawser::ctl {
namespace {

namespace fs = std::filesystem;

// Returns the facts of the machine `name`. Its network interfaces are `interfaces`.
HostFacts FactsOf(const std::string& name, std::vector<NetworkInterface> interfaces) {
  const fs::path root = fs::path(::testing::TempDir()) / ("machine_" + name);
  fs::remove_all(root);
  std::ifstream file("tests/tools/hawserctl/machines/" + name + ".txt");
  EXPECT_TRUE(file.is_open()) << name;
  for (std::string line; std::getline(file, line);) {
    const size_t equals = line.find(" =");
    if (line[0] == '#' || equals == std::string::npos) continue;
    const fs::path path = root / line.substr(0, equals);
    fs::create_directories(path.parent_path());
    std::ofstream(path) << line.substr(std::min(equals + 3, line.size())) << "\n";
  }
  HostFacts facts = GatherFacts(root);
  facts.interfaces = std::move(interfaces);
  facts.missing_libraries.clear();
  facts.locked_bytes_max = kUnlimited;
  return facts;
}

constexpr char kUnexplained[] = "an error of the transport";

// Returns the report if the transport has failed, so that the facts must explain why.
Report Explain(const HostFacts& facts) {
  return Diagnose(facts, absl::UnavailableError(kUnexplained));
}

// Returns the first bad finding, or an empty text if the facts show no problem.
std::string WhyNot(const HostFacts& facts) {
  for (const Finding& finding : Explain(facts).findings) {
    if (finding.kind == Finding::Kind::kBad) {
      return finding.text == kUnexplained ? "" : finding.text;
    }
  }
  return "nothing is bad";
}

TEST(DoctorMachinesTest, InfinibandIsUsedWithAddressOfIpoib) {
  const HostFacts facts = FactsOf("infiniband", {{"ib0", true, false, {"10.1.0.1"}, {}}});
  EXPECT_EQ(WhyNot(facts), "");
  EXPECT_EQ(Explain(facts).addresses, std::vector<std::string>{"10.1.0.1"});
}

TEST(DoctorMachinesTest, InfinibandPortHasTheAddressOfItsBond) {
  const HostFacts facts = FactsOf(
      "ipoib_bond", {{"ib0", true, false, {}, {}}, {"bond0", true, false, {"10.1.0.1"}, {}}});
  EXPECT_EQ(WhyNot(facts), "");
  EXPECT_EQ(Explain(facts).addresses, std::vector<std::string>{"10.1.0.1"});
}

TEST(DoctorMachinesTest, InfinibandWithoutSubnetManagerIsReported) {
  HostFacts facts = FactsOf("infiniband", {{"ib0", true, false, {"10.1.0.1"}, {}}});
  facts.devices[0].ports[0].state = "INIT";
  EXPECT_EQ(WhyNot(facts), "mlx5_0 port 1 waits for a subnet manager");
}

TEST(DoctorMachinesTest, ArpSettingsMatterIfPortsShareSubnet) {
  HostFacts facts =
      FactsOf("roce_two_ports", {{"eth1", true, false, {"10.0.0.1"}, {"10.0.0.0/24"}},
                                 {"eth2", true, false, {"10.0.0.2"}, {"10.0.0.0/24"}}});
  const auto warns = [&facts] {
    const std::vector<ProbedAddress> probe = {{"10.0.0.1", {}, facts.devices[0].name, 1},
                                              {"10.0.0.2", {}, facts.devices[1].name, 1}};
    const Report report = Diagnose(facts, probe);
    EXPECT_TRUE(report.rdma);
    EXPECT_EQ(report.addresses.size(), 2u);
    return ReportText(report, {}).find("several RDMA ports are in 10.0.0.0/24") !=
           std::string::npos;
  };
  EXPECT_TRUE(warns());
  facts.arp_ignore = facts.arp_announce = facts.rp_filter = 2;
  EXPECT_FALSE(warns());
  facts.arp_ignore = 0;
  facts.interfaces[1].subnets = {"10.0.1.0/24"};
  EXPECT_FALSE(warns());
}

// The traffic class has no effect on InfiniBand and iWARP, and soft-RoCE is only for tests.
TEST(DoctorMachinesTest, TrafficClassIsExplainedForRoceCardsOnly) {
  const auto explains = [](const std::string& machine, const std::string& interface, bool up) {
    HostFacts facts = FactsOf(machine, {{interface, true, false, {"10.0.0.1"}, {}}});
    if (up) facts.devices[0].ports[0].state = "ACTIVE";
    EXPECT_EQ(WhyNot(facts), "");
    return ReportText(Explain(facts), {}).find("rdma_traffic_class") != std::string::npos;
  };
  EXPECT_TRUE(explains("roce_two_ports", "eth1", false));
  EXPECT_FALSE(explains("infiniband", "ib0", false));
  EXPECT_FALSE(explains("iwarp", "eno1", false));
  EXPECT_FALSE(explains("soft_roce", "eth1", /*up=*/true));
}

TEST(DoctorMachinesTest, IwarpIsUsed) {
  const HostFacts facts = FactsOf("iwarp", {{"eno1", true, false, {"10.0.0.1"}, {}}});
  EXPECT_EQ(WhyNot(facts), "");
  EXPECT_EQ(Explain(facts).addresses, std::vector<std::string>{"10.0.0.1"});
}

TEST(DoctorMachinesTest, EfaCannotBeUsed) {
  HostFacts facts = FactsOf("efa", {{"ens5", true, false, {"172.31.0.5"}, {}}});
  EXPECT_EQ(WhyNot(facts), "rdmap0s31 has no reliable connections (EFA)");
  // Another card on the same machine can be used nevertheless.
  const HostFacts other = FactsOf("iwarp", {});
  facts.devices.push_back(other.devices[0]);
  facts.interfaces.push_back({"eno1", true, false, {"10.0.0.1"}, {}});
  EXPECT_EQ(WhyNot(facts), "");
}

TEST(DoctorMachinesTest, ContainerWithoutDevicesAndNetworkIsReported) {
  HostFacts facts = FactsOf("container", {{"eth0", true, false, {"172.17.0.2"}, {}}});
  EXPECT_EQ(WhyNot(facts), "this process does not see the device file of bnxt_re0");
  EXPECT_FALSE(facts.ignores_lock_limit) << "the capability holds only in the container";
  facts.device_files_hidden = false;
  facts.connection_manager = facts.connection_manager_may_be_opened = true;
  facts.devices[0].node = "/dev/infiniband/uverbs0";
  facts.devices[0].may_be_opened = true;
  EXPECT_EQ(WhyNot(facts),
            "bnxt_re0 port 1 belongs to ens2f0np0, which is not in this network namespace");
}

TEST(DoctorMachinesTest, SystemdUnitWithPrivateDevicesIsReported) {
  const HostFacts facts = FactsOf("private_devices", {{"eth1", true, false, {"10.0.0.1"}, {}}});
  EXPECT_EQ(WhyNot(facts), "this process does not see the device file of rocep24s0f0");
  const std::string text = ReportText(Explain(facts), {});
  EXPECT_NE(text.find("PrivateDevices=no"), std::string::npos) << text;
}

TEST(DoctorMachinesTest, InterfaceOfInactivePortIsNamed) {
  const HostFacts facts = FactsOf("soft_roce", {{"eth1", false, false, {"10.0.0.1"}, {}}});
  EXPECT_EQ(WhyNot(facts), "rxe0 port 1 is DOWN");
  const std::string text = ReportText(Explain(facts), {});
  EXPECT_NE(text.find("ip link set eth1 up"), std::string::npos) << text;
}

}  // namespace
}  // namespace hawser::ctl
