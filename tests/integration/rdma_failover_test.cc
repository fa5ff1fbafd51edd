// Tests that traffic moves to gRPC when the RDMA wire is cut under a steady load, and back when the
// wire is restored. Each accepted message must be delivered. The tests print
// how long each step took. They need the virtual machine of tools/rdma_vm and are skipped
// elsewhere.
//
// The environment variables HAWSER_FAILOVER_CYCLES, HAWSER_FAILOVER_PINS and
// HAWSER_FAILOVER_SILENT_MS set the number of cuts, the number of pins and Options::peer_silent_ms.
// These commands cut the wire 50 times, and print each interruption and its losses:
//
//   bazel build --config=opt //tests/integration:rdma_failover_test
//   test=(out/bin/tests/integration/rdma_failover_test --gtest_filter='*WireIsCut')
//   tools/rdma_vm run --timeout-s 900 -- env HAWSER_FAILOVER_CYCLES=50 "${test[@]}"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "codec/crc32c.h"
#include "tests/integration/rdma_failover_pair.h"
#include "tests/rdma_vm/guest.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

// Returns the integer in the environment variable `name`, or `otherwise` if it is not set. The
// defaults are for a slow, shared machine.
int FromEnvironment(const char* name, int otherwise) {
  const char* const text = std::getenv(name);
  int value;
  return text != nullptr && absl::SimpleAtoi(text, &value) ? value : otherwise;
}

void Wire(const std::string& command) { ASSERT_EQ(std::system(command.c_str()), 0) << command; }

size_t OpenFiles() {
  const std::filesystem::directory_iterator files("/proc/self/fd");
  return static_cast<size_t>(std::distance(begin(files), end(files)));
}

// Returns the resident memory of this process, without mapped files.
int64_t ResidentKib() {
  std::ifstream file("/proc/self/status");
  int64_t kib = 0;
  for (std::string word; file >> word;) {
    if (word == "RssAnon:") file >> kib;
  }
  return kib;
}

// Returns the kernel's counts of queue pairs, memory regions and other resources of all RDMA
// devices.
std::string RdmaResources() { return RunScript("rdma resource show").output; }

// The durations of one cycle, in milliseconds.
struct Cycle {
  double detection;   // From cutting the wire until a node has carried the link over and closed it.
  double resumption;  // From the detection to the next delivery, over gRPC.
  double blackout;    // The longest time between two deliveries.
  double back;        // From restoring the wire until RDMA is used again.
  uint64_t lost;
};

double Ms(int64_t ns) { return static_cast<double>(ns) / 1e6; }

void PrintColumn(const char* name, const std::vector<Cycle>& cycles, double Cycle::*column) {
  std::vector<double> values;
  for (const Cycle& cycle : cycles) values.push_back(cycle.*column);
  std::sort(values.begin(), values.end());
  std::printf("%-34s min %7.1f  median %7.1f  p90 %7.1f  max %7.1f\n", name, values.front(),
              values[values.size() / 2], values[values.size() * 9 / 10], values.back());
}

class RdmaFailoverTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (access("/sys/class/net/wire1", F_OK) != 0) {
      GTEST_SKIP() << "there is no virtual wire; run the test with tools/rdma_vm test";
    }
    pair_ = std::make_unique<RdmaFailoverPair>(FromEnvironment("HAWSER_FAILOVER_SILENT_MS", 2000));
    ASSERT_TRUE(pair_->UntilOn(LinkKind::kRdma)) << pair_->status().rdma_text;
    ASSERT_TRUE(pair_->Delivers(100));
  }
  void TearDown() override { pair_.reset(); }

  // Cuts the wire with the command `what` (cut or mute), waits until gRPC is used, restores the
  // wire and waits until RDMA is used.
  void RunCycle(const std::string& what) {
    const uint64_t lost_before = pair_->reported_lost();
    FailoverMarks* const marks = pair_->marks();
    pair_->ResetMarks();
    const int64_t cut_ns = SteadyNs();
    Wire("rdma_wire " + what + " 1");
    ASSERT_TRUE(pair_->Until([&](const PeerStatus& status) {
      return marks->resumed_ns != 0 && status.link == LinkKind::kGrpc;
    }));
    const PeerStatus down = pair_->status();
    EXPECT_EQ(down.link, LinkKind::kGrpc);
    EXPECT_FALSE(down.rdma_text.empty());
    EXPECT_TRUE(down.ledger.Balanced());
    ASSERT_TRUE(pair_->Delivers(50));
    Cycle cycle;
    cycle.detection = Ms(marks->detected_ns - cut_ns);
    cycle.resumption = Ms(marks->resumed_ns - marks->detected_ns);
    cycle.blackout = Ms(marks->blackout_ns);
    const int64_t restored_ns = SteadyNs();
    Wire("rdma_wire heal 1");
    ASSERT_TRUE(pair_->UntilOn(LinkKind::kRdma)) << pair_->status().rdma_text;
    cycle.back = Ms(SteadyNs() - restored_ns);
    ASSERT_TRUE(pair_->Delivers(50));
    cycle.lost = pair_->reported_lost() - lost_before;
    EXPECT_EQ(cycle.lost, 0u);
    cycles_.push_back(cycle);
    std::printf(
        "cycle %3zu %-4s detected %6.1f ms, resumed %6.1f ms later, blackout %6.1f ms, "
        "lost %llu, back on rdma %7.1f ms after restoring\n",
        cycles_.size(), what.c_str(), cycle.detection, cycle.resumption, cycle.blackout,
        static_cast<unsigned long long>(cycle.lost), cycle.back);
    std::fflush(stdout);
  }

  // Expects that each accepted message was delivered in order, once, or reported as lost.
  void ExpectAllMessagesAccountedFor() {
    ASSERT_TRUE(pair_->Quiesce());
    const PeerStatus status = pair_->status();
    const uint64_t lost = status.ledger.lost_total().messages;
    std::printf(
        "accepted %llu, delivered %llu, acknowledged %llu, lost %llu (reported %llu); "
        "upgrades %llu, fallbacks %llu\n",
        static_cast<unsigned long long>(pair_->accepted()),
        static_cast<unsigned long long>(pair_->delivered()),
        static_cast<unsigned long long>(status.ledger.acknowledged.messages),
        static_cast<unsigned long long>(lost),
        static_cast<unsigned long long>(pair_->reported_lost()),
        static_cast<unsigned long long>(status.upgrades),
        static_cast<unsigned long long>(status.fallbacks));
    EXPECT_TRUE(status.ledger.Balanced());
    EXPECT_EQ(status.ledger.accepted.messages, pair_->accepted());
    EXPECT_EQ(status.ledger.acknowledged.messages, pair_->delivered());
    EXPECT_EQ(status.ledger.superseded.messages, 0u);
    EXPECT_EQ(pair_->accepted(), pair_->delivered() + lost);
    EXPECT_EQ(pair_->reported_lost(), lost);
    EXPECT_EQ(pair_->out_of_order(), 0u);
    EXPECT_LE(pair_->missing(), lost);
    for (const std::string& line : pair_->seen()) std::printf("seen %s\n", line.c_str());
  }

  std::unique_ptr<RdmaFailoverPair> pair_;
  std::vector<Cycle> cycles_;
};

TEST_F(RdmaFailoverTest, TrafficMovesToGrpcAndBackWhenWireIsCut) {
  const int count = FromEnvironment("HAWSER_FAILOVER_CYCLES", 4);
  size_t files = 0;
  int64_t resident_kib = 0;
  std::string resources;
  for (int i = 0; i < count; ++i) {
    ASSERT_NO_FATAL_FAILURE(RunCycle(i % 2 == 0 ? "cut" : "mute"));
    if (i != 1) continue;
    files = OpenFiles();
    resident_kib = ResidentKib();
    resources = RdmaResources();
  }
  PrintColumn("detection, ms", cycles_, &Cycle::detection);
  PrintColumn("on gRPC after detection, ms", cycles_, &Cycle::resumption);
  PrintColumn("blackout, ms", cycles_, &Cycle::blackout);
  PrintColumn("back on RDMA after restoring, ms", cycles_, &Cycle::back);
  std::printf("files %zu, then %zu; memory %lld KiB, then %lld KiB\n%s%s", files, OpenFiles(),
              static_cast<long long>(resident_kib), static_cast<long long>(ResidentKib()),
              resources.c_str(), RdmaResources().c_str());
  // Each RDMA link takes 2.75 MiB, so a leak of one link per cycle would exceed the limit.
  EXPECT_LE(ResidentKib() - resident_kib, 1024 * 8);
  EXPECT_LE(OpenFiles(), files + 2);
  EXPECT_EQ(RdmaResources(), resources);
  // The status must always give a reason for the link that is used.
  for (const std::string& line : pair_->seen()) {
    EXPECT_EQ(line.find("no link is up"), std::string::npos) << line;
  }
  ExpectAllMessagesAccountedFor();
}

TEST_F(RdmaFailoverTest, SnapshotContinuesOnOtherLink) {
  // Each cycle takes about 3 s, during which 6 MiB are sent.
  std::string content(size_t{6 << 20} * FromEnvironment("HAWSER_FAILOVER_CYCLES", 2), '\0');
  for (size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i * i >> 7);
  MessageView message;
  message.type = MessageType::kSnap;
  std::atomic<bool> ended{false};
  CallStatus status = CallStatus::kOk;
  const uint64_t bytes_before = pair_->status().frame_bytes_sent;
  pair_->sender()->SendSnapshot(2, 0, message, ReadMemory(content, {}), absl::InfiniteFuture(),
                                [&](CallResult result) {
                                  status = result.status;
                                  ended = true;
                                });
  while (!ended) ASSERT_NO_FATAL_FAILURE(RunCycle("cut"));
  EXPECT_EQ(status, CallStatus::kOk);
  EXPECT_EQ(pair_->snapshot_checksum(), Crc32c(content));
  std::printf("%zu cuts; %.1f MiB of content took %.1f MiB of frames, appends included\n",
              cycles_.size(), static_cast<double>(content.size()) / (1 << 20),
              static_cast<double>(pair_->status().frame_bytes_sent - bytes_before) / (1 << 20));
}

TEST_F(RdmaFailoverTest, RepeatedPinsUnderLoadLoseNothing) {
  const int count = FromEnvironment("HAWSER_FAILOVER_PINS", 20);
  pair_->ResetMarks();
  for (int i = 0; i < count; ++i) {
    const LinkKind kind = i % 2 == 0 ? LinkKind::kGrpc : LinkKind::kRdma;
    ASSERT_TRUE(pair_->sender()->PinLink(2, kind).ok());
    ASSERT_TRUE(pair_->UntilOn(kind)) << i << ": " << pair_->status().rdma_text;
    ASSERT_TRUE(pair_->Delivers(5));
  }
  std::printf("%d pins, longest time between two deliveries %.1f ms\n", count,
              Ms(pair_->marks()->blackout_ns));
  ExpectAllMessagesAccountedFor();
  EXPECT_EQ(pair_->reported_lost(), 0u);
  EXPECT_EQ(pair_->missing(), 0u);
}

}  // namespace
}  // namespace hawser
