// Tests many repetitions of one kind of fault under load, for which exact results are known.

#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <tuple>

#include "base/log.h"
#include "tests/sim/scenario.h"
#include "tests/sim/simulation.h"
#include "transport/stream/send_policy.h"

namespace hawser {
namespace {

// Returns a scenario of two nodes with default options and without faults.
Scenario WithoutFaults(uint64_t seed) {
  SetLogSink([](const LogLine&) {});
  Scenario scenario;
  scenario.seed = seed;
  scenario.nodes = 2;
  scenario.groups = 3;
  scenario.holds_percent = 50;
  return scenario;
}

uint32_t& Weight(Scenario* scenario, SimAction action) {
  return scenario->actions[static_cast<int>(action)];
}

uint32_t& Weight(Scenario* scenario, SimKind kind) {
  return scenario->kinds[static_cast<int>(kind)];
}

void SendAllKinds(Scenario* scenario) {
  for (uint32_t& weight : scenario->kinds) weight = 10;
  Weight(scenario, SimKind::kAppendLarge) = 2;
  Weight(scenario, SimKind::kAppendHuge) = 1;
  Weight(scenario, SimKind::kSnapshot) = 1;
}

uint64_t LostTotal(const SimCounts& counts) {
  uint64_t lost = 0;
  for (const uint64_t by_reason : counts.lost) lost += by_reason;
  return lost;
}

// Both ends notice failures of links immediately, so exactly the delivered messages are
// acknowledged.
TEST(DirectedTest, AllDeliveredMessagesAreAcknowledgedDespiteLinkFailures) {
  Scenario scenario = WithoutFaults(1);
  SendAllKinds(&scenario);
  Weight(&scenario, SimAction::kSend) = 20;
  Weight(&scenario, SimAction::kCut) = 1;
  // Appends must not expire before the peer has reported which ones it has consumed.
  scenario.options.tuning.no_link_append_ms = 60000;
  scenario.options.tuning.redial_delay_ms_max = 100;
  scenario.trouble_ms = 10000;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  std::printf(
      "%ju link failures, %ju accepted, %ju delivered (%ju bytes), %ju acknowledged (%ju bytes), "
      "%ju superseded, %ju lost\n",
      result.connections - 1, counts.accepted, counts.delivered, counts.delivered_bytes,
      counts.acknowledged, counts.acknowledged_bytes, counts.superseded, LostTotal(counts));
  EXPECT_GE(result.connections, 51u);
  EXPECT_EQ(counts.delivered, counts.acknowledged);
  EXPECT_EQ(counts.delivered_bytes, counts.acknowledged_bytes);
  EXPECT_GT(counts.lost[static_cast<int>(LossReason::kLinkLost)], 0u);
  EXPECT_EQ(counts.acknowledged + counts.superseded + LostTotal(counts), counts.accepted);
}

TEST(DirectedTest, MessagesThatTheFunctionsOfHoldsSendKeepTheirOrder) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    Scenario scenario = WithoutFaults(seed);
    SendAllKinds(&scenario);
    Weight(&scenario, SimAction::kSend) = 20;
    Weight(&scenario, SimAction::kCut) = seed % 2;
    if (seed % 4 == 0) scenario.options.compression = Compression::kOn;
    if (seed % 4 == 1) scenario.options.compression = Compression::kStream;
    scenario.options.tuning.redial_delay_ms_max = 100;
    scenario.holds_percent = 90;
    scenario.sending_holds_percent = 80;
    scenario.trouble_ms = 500;
    const SimResult result = Simulation(scenario, /*trace=*/false).Run();
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    EXPECT_GT(result.counts.delivered, 100u);
  }
}

// Prints the largest amounts of memory.
void PrintMemory(const SimResult& result) {
  std::printf(
      "  largest number of bytes: queued %ju, in flight %ju, leased %ju, receive buffers %ju\n",
      result.counts.queued_bytes_max, result.counts.in_flight_bytes_max,
      result.counts.leased_bytes_max, result.buffer_bytes_max);
}

// Returns how many bytes a node can queue for one peer. An empty queue accepts a message of any
// size.
uint64_t QueuedBytesBound(const Options& options) {
  return options.tuning.urgent_queue_bytes_max + options.append_queue_bytes_max +
         options.bulk_queue_bytes_max + uint64_t{kLaneCount} * kSimMessageBytesMax;
}

uint64_t LeasedBytesBound(const Options& options) {
  // The limit, plus what was granted before it was reached, plus the message that exceeds it.
  const uint64_t rdma_window_bytes =
      uint64_t{options.rdma_receive_slots - kRdmaUngrantedSlots} * options.rdma_slot_bytes;
  return options.leased_bytes_max +
         std::max<uint64_t>(options.receive_window_bytes, rdma_window_bytes) + kSimMessageBytesMax;
}

// The stream moves between two links under load, without losses or reports.
TEST(DirectedTest, SwitchingUnderLoadLosesNoMessage) {
  Scenario scenario = WithoutFaults(3);
  scenario.rdma_ports = 1;
  SendAllKinds(&scenario);
  Weight(&scenario, SimAction::kSend) = 10;
  Weight(&scenario, SimAction::kPinLink) = 1;
  scenario.trouble_ms = 15000;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  std::printf(
      "%ju switches, %ju accepted, %ju delivered in order, %ju superseded, %ju lost, %ju "
      "OnUnreachable\n",
      counts.switches, counts.accepted, counts.delivered, counts.superseded, LostTotal(counts),
      counts.reports);
  EXPECT_GE(counts.switches, 200u);
  EXPECT_EQ(LostTotal(counts), 0u);
  EXPECT_EQ(counts.reports, 0u);
  EXPECT_EQ(counts.delivered + counts.superseded, counts.accepted);
  EXPECT_EQ(counts.delivered, counts.acknowledged);
  // One for each kind of link. Both nodes dialed for gRPC, and one of the two was closed.
  EXPECT_LE(result.connections, 3u);
}

// A node drains its peer and connects again, many times. All messages in flight arrive. Only
// messages that the other node sends without a link expire, together with the appends behind them.
TEST(DirectedTest, DrainingUnderLoadLosesNoMessageInFlight) {
  Scenario scenario = WithoutFaults(7);
  scenario.rdma_ports = 1;
  SendAllKinds(&scenario);
  Weight(&scenario, SimAction::kSend) = 100;
  Weight(&scenario, SimAction::kDrainPeer) = 1;
  scenario.trouble_ms = 30000;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  const uint64_t expired = counts.lost[static_cast<int>(LossReason::kExpired)] +
                           counts.lost[static_cast<int>(LossReason::kBehindGap)];
  std::printf("%ju drains, %ju links, %ju refused, %ju delivered, %ju superseded, %ju expired\n",
              result.actions[static_cast<int>(SimAction::kDrainPeer)], result.connections,
              counts.refused, counts.delivered, counts.superseded, expired);
  EXPECT_GE(result.actions[static_cast<int>(SimAction::kDrainPeer)], 50u);
  EXPECT_GT(result.connections, 50u);
  EXPECT_GT(counts.refused, 0u);
  EXPECT_EQ(LostTotal(counts), expired);
  EXPECT_EQ(counts.delivered + counts.superseded + expired, counts.accepted);
  EXPECT_EQ(counts.delivered, counts.acknowledged);
}

// Both nodes keep all received messages. Only urgent messages arrive while the limit is reached,
// and the others arrive after the leases were released.
TEST(DirectedTest, UrgentMessagesArriveWhileBothNodesKeepAllLeases) {
  Scenario scenario = WithoutFaults(4);
  scenario.rdma_ports = 1;
  SendAllKinds(&scenario);
  // Superseded heartbeats would not be delivered.
  Weight(&scenario, SimKind::kHeartbeat) = 0;
  Weight(&scenario, SimAction::kSend) = 1;
  scenario.action_gap_us = 10000;
  scenario.leases_percent = 100;
  scenario.lease_ms_min = scenario.lease_ms_max = 60000;
  scenario.trouble_ms = 62000;
  scenario.options.leased_bytes_max = 1024 * 1024;
  scenario.options.receive_window_bytes = 512 * 1024;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  const int64_t urgent_ms = counts.longest_ns[0] / kMs;
  const int64_t append_ms = counts.longest_ns[1] / kMs;
  std::printf("%ju accepted, %ju delivered, %ju urgent; longest: urgent %jd ms, append %jd ms\n",
              counts.accepted, counts.delivered, counts.delivered_in[0], urgent_ms, append_ms);
  PrintMemory(result);
  EXPECT_EQ(LostTotal(counts), 0u);
  EXPECT_EQ(counts.reports, 0u);
  EXPECT_EQ(counts.delivered + counts.superseded, counts.accepted);
  EXPECT_GT(counts.delivered_in[0], 500u);
  // If all credit is used up, the next PING grants new credit.
  EXPECT_LE(urgent_ms, 100);
  EXPECT_GE(append_ms, 30000);
  EXPECT_GE(counts.leased_bytes_max, scenario.options.leased_bytes_max);
  EXPECT_LE(counts.leased_bytes_max, LeasedBytesBound(scenario.options));
  EXPECT_LE(result.buffer_bytes_max, 2 * LeasedBytesBound(scenario.options));
  EXPECT_LE(counts.queued_bytes_max, QueuedBytesBound(scenario.options));
}

// The handlers of both nodes block for seconds under load. Windows and queues fill up and Send
// accepts nothing more, but all accepted messages arrive in the end.
TEST(DirectedTest, BlockedHandlersLoseNoMessage) {
  Scenario scenario = WithoutFaults(6);
  scenario.rdma_ports = 1;
  SendAllKinds(&scenario);
  Weight(&scenario, SimKind::kHeartbeat) = 0;
  Weight(&scenario, SimAction::kSend) = 2000;
  Weight(&scenario, SimAction::kPause) = 1;
  scenario.pause_ms_min = scenario.pause_ms_max = 5000;
  // A longer silence than peer_silent_ms would close the links.
  scenario.options.peer_silent_ms = 60000;
  scenario.options.message_bytes_max = 1024 * 1024;
  scenario.options.receive_window_bytes = 512 * 1024;
  scenario.options.append_queue_bytes_max = 1024 * 1024;
  scenario.options.bulk_queue_bytes_max = 1024 * 1024;
  scenario.trouble_ms = 30000;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  std::printf(
      "%ju pauses of 5 s, %ju accepted, %ju refused, %ju delivered, %ju superseded, %ju lost\n",
      result.actions[static_cast<int>(SimAction::kPause)], counts.accepted, counts.refused,
      counts.delivered, counts.superseded, LostTotal(counts));
  PrintMemory(result);
  EXPECT_GT(counts.refused, 0u);
  EXPECT_EQ(LostTotal(counts), 0u);
  EXPECT_EQ(counts.reports, 0u);
  EXPECT_EQ(counts.delivered + counts.superseded, counts.accepted);
  EXPECT_LE(counts.queued_bytes_max, QueuedBytesBound(scenario.options));
}

// A handler blocks for longer than the timeouts. The other nodes continue without it.
TEST(DirectedTest, HandlerThatBlocksForLongDoesNotStopOtherNodes) {
  Scenario scenario = WithoutFaults(5);
  scenario.nodes = 3;
  scenario.rdma_ports = 1;
  SendAllKinds(&scenario);
  // Few enough pauses that the other nodes are often awake meanwhile.
  Weight(&scenario, SimAction::kSend) = 3000;
  Weight(&scenario, SimAction::kPause) = 1;
  // After 5 s of silence a peer is reported as down.
  scenario.pause_ms_min = 10000;
  scenario.pause_ms_max = 30000;
  scenario.trouble_ms = 60000;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  const SimCounts& counts = result.counts;
  std::printf("%ju pauses, %ju accepted, %ju delivered, %ju lost, %ju loss reports\n",
              result.actions[static_cast<int>(SimAction::kPause)], counts.accepted,
              counts.delivered, LostTotal(counts), counts.reports);
  PrintMemory(result);
  EXPECT_LE(counts.queued_bytes_max, QueuedBytesBound(scenario.options));
  EXPECT_GT(counts.reports, 0u);
  EXPECT_GT(counts.delivered, 1000u);
}

// The delay of urgent messages has a limit that does not depend on the messages in other lanes.
class UrgentBoundTest : public ::testing::TestWithParam<std::tuple<std::string, bool, int>> {};

TEST_P(UrgentBoundTest, UrgentMessagesArriveWithinLimitAtTwoMegabytesPerSecond) {
  Scenario scenario = WithoutFaults(std::get<2>(GetParam()));
  scenario.rdma_ports = std::get<1>(GetParam()) ? 1 : 0;
  scenario.bytes_per_second = 2 * 1000 * 1000;
  scenario.trouble_ms = 3000;
  scenario.action_gap_us = 1000;
  scenario.burst_max = 3;
  scenario.options.message_bytes_max = 1024 * 1024;
  scenario.options.append_queue_bytes_max = 4 * 1024 * 1024;
  scenario.options.bulk_queue_bytes_max = 4 * 1024 * 1024;
  Weight(&scenario, SimAction::kSend) = 1;
  const std::string& mix = std::get<0>(GetParam());
  const bool bulk = mix.find("bulk") != std::string::npos;
  const bool appends = mix != "alone" && mix != "bulk";
  Weight(&scenario, SimKind::kHeartbeatWithContext) = 1;
  Weight(&scenario, SimKind::kVote) = 1;
  if (mix.find("small") != std::string::npos) Weight(&scenario, SimKind::kAppendSmall) = 20;
  if (mix.find("large") != std::string::npos) Weight(&scenario, SimKind::kAppendLarge) = 20;
  if (mix.find("huge") != std::string::npos) Weight(&scenario, SimKind::kAppendHuge) = 4;
  if (bulk) Weight(&scenario, SimKind::kSnapshot) = 4;
  const SimResult result = Simulation(scenario, /*trace=*/false).Run();
  ASSERT_TRUE(result.ok) << result.failure;
  // Without other lanes, only urgent messages and the latency are ahead. With them, the bound is
  // not that of the first window, because the window grows until it has seen a queue.
  const int64_t alone_ns =
      int64_t{8192} * 1000000000 / scenario.bytes_per_second + 2 * scenario.delay_us * 1000;
  const int64_t bound_ns = appends || bulk ? 250 * kMs : alone_ns;
  const int64_t longest_ns = result.counts.longest_ns[static_cast<int>(Lane::kUrgent)];
  std::printf("%s on %s: urgent took up to %.3f ms with a limit of %.3f ms; append %.3f ms\n",
              mix.c_str(), scenario.rdma_ports > 0 ? "RDMA" : "gRPC",
              static_cast<double>(longest_ns) / kMs, static_cast<double>(bound_ns) / kMs,
              static_cast<double>(result.counts.longest_ns[1]) / kMs);
  EXPECT_LE(longest_ns, bound_ns);
  EXPECT_GT(result.counts.delivered_in[static_cast<int>(Lane::kUrgent)], 100u);
  EXPECT_EQ(LostTotal(result.counts), 0u);
}

INSTANTIATE_TEST_SUITE_P(Mixes, UrgentBoundTest,
                         ::testing::Combine(::testing::Values("alone", "small", "large", "huge",
                                                              "bulk", "small+bulk", "large+bulk",
                                                              "huge+bulk"),
                                            ::testing::Bool(), ::testing::Range(1, 4)));

}  // namespace
}  // namespace hawser
