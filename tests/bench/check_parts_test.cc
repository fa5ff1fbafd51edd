#include <openssl/pem.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "bench/check/check_report.h"
#include "bench/check/checked_data.h"
#include "bench/check/machine_check.h"
#include "bench/support/tls_files.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::bench::check {
namespace {

TEST(CheckedDataTest, EachCycleHasAllOrdersOfSizeFromNothingToOneMiB) {
  const CheckedData data(1);
  std::set<size_t> sizes;
  for (uint64_t i = 0; i < SizeCycle(kSizeBitsMax); ++i) {
    sizes.insert(data.Entry(1000 + i, kSizeBitsMax).size());
  }
  EXPECT_EQ(sizes.size(), SizeCycle(kSizeBitsMax));
  EXPECT_EQ(*sizes.begin(), 0u);
  EXPECT_EQ(*sizes.rbegin(), size_t{1} << 20);
}

TEST(CheckedDataTest, EntryOfAnotherNodeOrCycleIsADifference) {
  const CheckedData data(1);
  const uint64_t largest = SizeCycle(8) - 1;
  EXPECT_EQ(DifferenceOf(CheckedData(1).Entry(largest, 8), data.Entry(largest, 8)), "");
  EXPECT_NE(DifferenceOf(CheckedData(2).Entry(largest, 8), data.Entry(largest, 8)), "");
  EXPECT_NE(DifferenceOf(data.Entry(largest + SizeCycle(8), 8), data.Entry(largest, 8)), "");
  EXPECT_EQ(DifferenceOf("ab", "abc"), "has 2 bytes instead of 3");
}

TEST(CheckedDataTest, OnlyTheSameDataHasTheSameHash) {
  EXPECT_EQ(CheckedData(1).Hash(), CheckedData(1).Hash());
  EXPECT_NE(CheckedData(1).Hash(), CheckedData(2).Hash());
}

TEST(CheckReportTest, AddressesAreRemovedAndOtherNumbersStay) {
  EXPECT_EQ(WithoutAddresses("from 10.0.0.1:7001 to [fd77::2]:80, via 10.0.0.0/24 or ::1."),
            "from ADDRESS:7001 to [ADDRESS]:80, via ADDRESS/24 or ADDRESS.");
  EXPECT_EQ(WithoutAddresses("rocex0002c90300a1b2c3 port 1 is DOWN: ip link set enx0002c9a1b2c3"),
            "rocexADDRESS port 1 is DOWN: ip link set enxADDRESS");
  EXPECT_EQ(WithoutAddresses("00:02:c9:a1:b2:c3: 0002:c903:00a1:b2c3, 00-02-C9-A1-B2-C3"),
            "ADDRESS: ADDRESS, ADDRESS");
  EXPECT_EQ(WithoutAddresses("2027-01-04T19:37:37Z"), "2027-01-04T19:37:37Z");
  EXPECT_EQ(WithoutAddresses("failed: 0.3.4 took 1.5 ms"), "failed: 0.3.4 took 1.5 ms");
}

TEST(CheckReportTest, FileBeginsWithTheVerdictAndKeepsTheFirmware) {
  CheckReport report("title", [](const std::string&) {});
  MachineFacts facts;
  facts.set_description("firmware 214.0.253.1\n");
  report.AddMachine(1, facts);
  report.Show("only on the terminal");
  report.Add("at 10.0.0.1");
  EXPECT_EQ(report.Finish(NotReady("no 10.0.0.2")).report(),
            "NOT READY: no ADDRESS\n\ntitle\n    Machine 1:\n      firmware 214.0.253.1\n"
            "    at ADDRESS\n");
}

TEST(CheckCredentialsTest, MachineWhoseClockIsADayBehindAcceptsThem) {
  const std::string text = IssueCredentials(/*followers=*/1)[0].certificate();
  BIO* const input = BIO_new_mem_buf(text.c_str(), -1);
  X509* const certificate = PEM_read_bio_X509(input, nullptr, nullptr, nullptr);
  ASSERT_NE(certificate, nullptr);
  time_t yesterday = std::time(nullptr) - 24L * 3600;
  EXPECT_LT(X509_cmp_time(X509_get0_notBefore(certificate), &yesterday), 0);
  X509_free(certificate);
  BIO_free(input);
}

// A machine with two cards. The first has two ports, and the second is named after its GUID.
class MachineCheckTest : public testing::Test {
 protected:
  static constexpr char kFirst[] = "mlx4_0";
  static constexpr char kSecond[] = "rocex0002c90300a1b2c3";

  MachineCheckTest() {
    Write("proc/self/status", "CapEff: 4000");  // The limit of locked memory does not apply.
    AddCard(kFirst, "0x1003", "mlx4_core", "2.42.5000");
    AddPort(kFirst, "1", "1: DOWN", "InfiniBand");
    AddPort(kFirst, "2", "4: ACTIVE", "InfiniBand");
    AddCard(kSecond, "0x101d", "mlx5_core", "22.39.1.2");
    AddPort(kSecond, "1", "4: ACTIVE", "Ethernet");
    Write("sys/bus/pci/drivers/mlx5_core/module/version", "24.10-1.1.4");
  }
  ~MachineCheckTest() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& file, const std::string& line) {
    std::filesystem::create_directories((root_ / file).parent_path());
    std::ofstream(root_ / file) << line << "\n";
  }

  void AddCard(const std::string& name, const std::string& model, const std::string& driver,
               const std::string& firmware) {
    const std::string card = "sys/class/infiniband/" + name;
    const std::string slot = "sys/devices/" + model;
    Write(card + "/fw_ver", firmware);
    Write(card + "/node_type", "1: CA");
    Write(slot + "/vendor", "0x15b3");
    Write(slot + "/device", model);
    std::filesystem::create_symlink("../../../../" + slot, root_ / card / "device");
    std::filesystem::create_symlink("../../bus/pci/drivers/" + driver, root_ / slot / "driver");
  }

  void AddPort(const std::string& card, const std::string& number, const std::string& state,
               const std::string& layer) {
    const std::string port = "sys/class/infiniband/" + card + "/ports/" + number;
    Write(port + "/state", state);
    Write(port + "/link_layer", layer);
    Write(port + "/rate", "40 Gb/sec");
  }

  // Returns the report of a check that ends after its first step.
  std::string ReportFor(const std::string& host) {
    const std::vector<ProbedAddress> probe = {
        {"192.0.2.9", absl::NotFoundError("no device"), "", 0, false},
        {"192.0.2.11", absl::UnavailableError("mlx4_0 port 1 is not active"), "", 0, false},
        {"192.0.2.12", absl::OkStatus(), kFirst, 2, false},
        {"2001:db8::21", absl::OkStatus(), kSecond, 1, false}};
    CheckReport report("title", [](const std::string&) {});
    MachineFacts facts;
    const absl::Status status = CheckMachine(host, probe, root_, &facts, &report);
    report.AddMachine(1, facts);
    return report.Finish(status).report();
  }

  const std::filesystem::path root_ = testing::TempDir() + "/machine_check";
};

TEST_F(MachineCheckTest, ReportNamesOnlyTheCardAndThePortOfTheAddress) {
  using testing::AllOf, testing::EndsWith, testing::StartsWith;
  EXPECT_THAT(ReportFor("192.0.2.12"),
              AllOf(StartsWith("PASSED"),
                    EndsWith("unlimited\n      mlx4_0: PCI 0x15b3:0x1003, driver mlx4_core, "
                             "firmware 2.42.5000; port 2: ACTIVE, InfiniBand, 40 Gb/sec\n")));
  EXPECT_THAT(ReportFor("2001:db8::21"),
              EndsWith("unlimited\n      rocexADDRESS: PCI 0x15b3:0x101d, driver mlx5_core "
                       "24.10-1.1.4, firmware 22.39.1.2; port 1: ACTIVE, Ethernet, 40 Gb/sec\n"));
}

TEST_F(MachineCheckTest, AddressThatCannotWorkHasItsCauseAndAllCards) {
  using testing::AllOf, testing::HasSubstr, testing::StartsWith;
  EXPECT_THAT(ReportFor("192.0.2.11"),
              AllOf(StartsWith("NOT READY: mlx4_0 port 1 is not active"),
                    HasSubstr("firmware 2.42.5000; port 1: DOWN"), HasSubstr("driver mlx5_core")));
  EXPECT_THAT(ReportFor("192.0.2.9"), StartsWith("NOT READY: no RDMA port of this machine has"));
}

}  // namespace
}  // namespace hawser::bench::check
