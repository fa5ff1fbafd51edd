// Arranges a bottleneck for each reason to wait, and reads what `hawserctl stream` says about it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "admin/diagnosis/append_delay.h"
#include "admin/server/stream_proto.h"
#include "tests/support/loaded_line.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
namespace {

class BottlenecksTest : public ::testing::Test {
 protected:
  void ExpectLimit(const std::string& pattern) {
    line_.warm_up_s = 0;
    line_.seconds = 4;
    admin::AppendDelay delay;
    TransportStatus status;
    status.peers.emplace_back().node = 2;
    delay.Update(status, 0);
    status.peers[0] = Measure(line_).status;
    delay.Update(status, 1000 * line_.seconds);
    admin::Stream stream;
    admin::FillStream(status.peers[0], &stream);
    delay.FillWaits(&stream);
    EXPECT_THAT(StreamText(stream), ::testing::ContainsRegex("limited by: " + pattern));
  }

  LoadedLine line_;
};

TEST_F(BottlenecksTest, LightLoadWaitsForNothing) {
  line_.entry_bytes = 1000;
  line_.clients = 1;
  ExpectLimit("nothing in the last seconds\nwindow: 256.* KiB, starting");
}

TEST_F(BottlenecksTest, FullPathIsTheNetwork) { ExpectLimit("network (9.|100) %.*follows_tcp"); }

TEST_F(BottlenecksTest, SlowHandlerIsTheWindow) {
  line_.mbit = 1000;
  line_.round_trip_ms = 1;
  line_.handler_mbit = 20;
  ExpectLimit("window (9.|100) %");
}

TEST_F(BottlenecksTest, SmallReceiveWindowOnALongPathIsCredit) {
  line_.mbit = 1000;
  line_.tcp.reset();
  line_.round_trip_ms = 100;
  line_.receiver.receive_window_bytes = 1 << 20;
  ExpectLimit("credit (9.|100) %");
}

TEST_F(BottlenecksTest, LateCompletionsAreTheSendRing) {
  line_.link = LinkKind::kRdma;
  line_.tcp.reset();
  line_.mbit = 1000;
  line_.round_trip_ms = 0;
  line_.write_ms = 20;
  ExpectLimit("send_ring (9.|100) %");
}

TEST_F(BottlenecksTest, RefusalsOfTheBudgetAreMemory) {
  line_.clients = 2000;
  line_.sender.append_queue_bytes_max = 256 << 20;
  line_.sender.memory_bytes_max = 64 << 20;
  ExpectLimit("[^\n]*memory (9.|100) %");
}

}  // namespace
}  // namespace hawser::ctl
