#include <set>
#include <string>

#include "bench/check/check_report.h"
#include "bench/check/checked_data.h"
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

TEST(CheckReportTest, AddressesAreRemovedAndOtherNumbersStay) {
  EXPECT_EQ(WithoutAddresses("from 10.0.0.1:7001 to [fd77::2]:80, via 10.0.0.0/24 or ::1."),
            "from ADDRESS:7001 to [ADDRESS]:80, via ADDRESS/24 or ADDRESS.");
  EXPECT_EQ(WithoutAddresses("rocex0002c90300a1b2c3 port 1 is DOWN: ip link set enx0002c9a1b2c3"),
            "rocexADDRESS port 1 is DOWN: ip link set enxADDRESS");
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

}  // namespace
}  // namespace hawser::bench::check
