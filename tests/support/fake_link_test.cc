// Tests that FakeNetwork implements the interface in link.h and simulates the faults it is set to.

#include "tests/support/fake_link.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

namespace hawser {
namespace {

// One end of a connection, which records its events.
class End : public LinkEvents, public LinkAcceptor {
 public:
  End(FakeNetwork* network, const std::string& address) : provider_(network, address) {
    provider_.Start(this);
  }

  void Dial(const std::string& address) { link = provider_.Dial(address, this); }
  void Send(const std::string& frame, bool flush = true) {
    FrameBuffer buffer = link->Allocate(frame.size());
    frame.copy(buffer.data, frame.size());
    link->Send(buffer, frame.size());
    if (flush) link->Flush();
  }
  int Poll() { return provider_.Poll(0); }
  int64_t NextEventNs() const { return provider_.NextEventNs(); }
  void Crash() { provider_.Crash(); }

  Link* link = nullptr;
  bool up = false;
  bool wanted = true;
  int writable = 0;
  std::vector<std::string> frames;
  std::string down;

 private:
  LinkEvents* OnAccepted(Link* accepted) override {
    if (!wanted) return nullptr;
    link = accepted;
    up = true;
    return this;
  }
  void BeforeEvents() override {}
  void OnLinkUp() override { up = true; }
  void OnFrame(ReceiveBuffer*, absl::string_view frame) override { frames.emplace_back(frame); }
  void OnProtocolError(absl::string_view) override {}
  void OnLinkWritable() override { ++writable; }
  void OnLinkDown(absl::string_view text) override {
    link = nullptr;
    up = false;
    down = std::string(text);
  }

  FakeProvider provider_;
};

class FakeLinkTest : public ::testing::Test {
 protected:
  // Handles the events of the next `ns` nanoseconds.
  void Run(int64_t ns = 10000000) {
    const int64_t until_ns = network_.now_ns() + ns;
    while (true) {
      End* first = a_.NextEventNs() <= b_.NextEventNs() ? &a_ : &b_;
      if (first->NextEventNs() > until_ns) break;
      if (first->NextEventNs() > network_.now_ns()) network_.AdvanceTo(first->NextEventNs());
      first->Poll();
    }
    network_.AdvanceTo(until_ns);
  }
  void Connect() {
    a_.Dial("b");
    Run();
    ASSERT_TRUE(a_.up && b_.up);
  }

  FakeNetwork network_;
  End a_{&network_, "a"};
  End b_{&network_, "b"};
};

using Frames = std::vector<std::string>;

TEST_F(FakeLinkTest, FramesArriveInOrderAfterTheDelay) {
  network_.SetDelay("a", "b", 3000000);
  Connect();
  a_.Send("1", /*flush=*/false);
  Run();
  EXPECT_TRUE(b_.frames.empty());
  a_.Send("2");
  EXPECT_FALSE(a_.link->writable());
  Run(2999999);
  EXPECT_TRUE(b_.frames.empty());
  EXPECT_TRUE(a_.link->writable());
  network_.SetDelay("a", "b", 0);
  a_.Send("3");
  Run(1);
  EXPECT_EQ(b_.frames, (Frames{"1", "2", "3"}));
  b_.Send("back");
  Run();
  EXPECT_EQ(a_.frames, Frames{"back"});
}

TEST_F(FakeLinkTest, LinksTakeTurnsWhileNodeIsBehind) {
  End c(&network_, "c");
  Connect();
  c.Dial("b");
  while (!c.up) {
    network_.AdvanceTo(std::min(b_.NextEventNs(), c.NextEventNs()));
    b_.Poll();
    c.Poll();
  }
  for (int i = 0; i < 100; ++i) a_.Send("a", /*flush=*/false);
  a_.link->Flush();
  network_.AdvanceTo(network_.now_ns() + 1000);
  c.Send("c");
  network_.AdvanceTo(network_.now_ns() + 1000000);
  while (b_.Poll() > 0) {
  }
  ASSERT_EQ(b_.frames.size(), 101u);
  EXPECT_EQ(b_.frames[64], "c");
}

TEST_F(FakeLinkTest, DialToUnusedAddressFails) {
  a_.Dial("c");
  Run();
  EXPECT_EQ(a_.down, "connection to c refused");
}

TEST_F(FakeLinkTest, RefusedAndRejectedDialsFail) {
  network_.RefuseDials("b", true);
  a_.Dial("b");
  Run();
  EXPECT_EQ(a_.down, "connection to b refused");
  network_.RefuseDials("b", false);
  b_.wanted = false;
  a_.Dial("b");
  Run();
  EXPECT_EQ(a_.down, "the other end closed the link");
}

TEST_F(FakeLinkTest, FramesSentBeforeCloseArrive) {
  Connect();
  a_.Send("bye");
  a_.link->Close();
  Run();
  EXPECT_EQ(b_.frames, Frames{"bye"});
  EXPECT_EQ(b_.down, "the other end closed the link");
  EXPECT_EQ(a_.down, "");
}

TEST_F(FakeLinkTest, StalledFramesArriveAfterTheStall) {
  Connect();
  network_.Stall("a", "b", true);
  EXPECT_FALSE(a_.link->writable());
  a_.Send("1");
  Run();
  EXPECT_TRUE(b_.frames.empty());
  const int writable_before = a_.writable;
  network_.Stall("a", "b", false);
  Run();
  EXPECT_EQ(b_.frames, Frames{"1"});
  EXPECT_EQ(a_.writable, writable_before + 1);
}

TEST_F(FakeLinkTest, CutLosesFramesInFlight) {
  Connect();
  a_.Send("1");
  network_.Cut("a", "b", 0, 5000000);
  Run(1000000);
  EXPECT_EQ(a_.down, "the connection was cut");
  EXPECT_TRUE(b_.up);
  Run();
  EXPECT_FALSE(b_.up);
  EXPECT_TRUE(b_.frames.empty());
}

TEST_F(FakeLinkTest, ConnectionFailsAfterTheGivenNumberOfFrames) {
  Connect();
  network_.CutAfterFrames("a", "b", 2);
  for (const char* frame : {"1", "2", "3"}) a_.Send(frame, /*flush=*/false);
  a_.link->Flush();
  Run();
  EXPECT_EQ(b_.frames, (Frames{"1", "2"}));
  EXPECT_FALSE(a_.up);
  EXPECT_FALSE(b_.up);
}

TEST_F(FakeLinkTest, CrashClosesConnectionsAtTheOtherEnd) {
  Connect();
  a_.Crash();
  Run();
  EXPECT_EQ(b_.down, "the other process died");
  EXPECT_EQ(a_.down, "");
}

// Delays or truncates frames or cuts the connection, depending on the content of a frame.
class TestFaults : public FakeFaults {
 public:
  bool RefuseDial(const std::string&, const std::string&) override { return refuse; }
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override {
    seen.push_back(way.from + way.to + *frame);
    FrameFate fate;
    if (*frame == "late") fate.extra_delay_ns = 5000000;
    if (*frame == "damaged") frame->resize(3);
    if (*frame == "fatal") fate.cut = FrameFate::Cut::kBefore;
    return fate;
  }
  void OnArrival(const FrameWay& way, absl::string_view frame) override {
    arrived.push_back(way.from + way.to + std::string(frame));
    connection = way.connection;
  }
  bool LoseDial(const std::string&, const std::string&) override { return lose; }
  bool refuse = false;
  bool lose = false;
  uint64_t connection = 0;
  Frames seen;
  Frames arrived;
};

TEST_F(FakeLinkTest, FaultsApplyToEachFrameAndDial) {
  TestFaults faults;
  network_.set_faults(&faults);
  Connect();
  for (const char* frame : {"late", "damaged", "fatal", "after"}) a_.Send(frame, /*flush=*/false);
  a_.link->Flush();
  Run(1000000);
  EXPECT_TRUE(b_.frames.empty());
  Run();
  EXPECT_EQ(b_.frames, (Frames{"late", "dam"}));
  EXPECT_FALSE(a_.up);
  EXPECT_EQ(faults.seen[0], "ablate");
  EXPECT_EQ(faults.seen.size(), 4u);
  EXPECT_EQ(faults.arrived, (Frames{"ablate", "abdam"}));
  EXPECT_EQ(faults.connection, 1u);
  faults.refuse = true;
  a_.Dial("b");
  Run();
  EXPECT_EQ(a_.down, "connection to b refused");
  network_.set_faults(nullptr);
}

TEST_F(FakeLinkTest, LostDialNeverCompletes) {
  TestFaults faults;
  faults.lose = true;
  network_.set_faults(&faults);
  a_.Dial("b");
  Run(60 * int64_t{1000000000});
  EXPECT_FALSE(a_.up);
  EXPECT_EQ(a_.down, "");
  EXPECT_EQ(network_.connections(), 0u);
  network_.set_faults(nullptr);
}

TEST_F(FakeLinkTest, LimitedBandwidthDelaysLaterFrames) {
  Connect();
  network_.SetBandwidth("a", "b", 1000);
  a_.Send(std::string(10, 'x'), /*flush=*/false);
  a_.Send(std::string(20, 'y'));
  EXPECT_FALSE(a_.link->writable());
  Run(15 * 1000000);
  EXPECT_EQ(b_.frames.size(), 1u);
  EXPECT_EQ(a_.writable, 0);
  Run(20 * 1000000);
  EXPECT_EQ(b_.frames.size(), 2u);
  EXPECT_EQ(a_.writable, 1);
}

TEST_F(FakeLinkTest, LateCutDeliversFramesInFlight) {
  Connect();
  a_.Send("under way");
  network_.Cut("a", "b", /*a_notices_ns=*/0, /*b_notices_ns=*/1000000, /*late=*/true);
  Run();
  EXPECT_EQ(b_.frames, Frames{"under way"});
  EXPECT_FALSE(a_.up);
  EXPECT_FALSE(b_.up);
}

TEST_F(FakeLinkTest, LateCutDeliversNothingBehindLostFrame) {
  TestFaults faults;
  network_.set_faults(&faults);
  Connect();
  for (const char* frame : {"before", "fatal", "after"}) a_.Send(frame, /*flush=*/false);
  a_.link->Flush();
  network_.Cut("a", "b", /*a_notices_ns=*/0, /*b_notices_ns=*/1000000, /*late=*/true);
  Run();
  EXPECT_EQ(b_.frames, Frames{"before"});
  EXPECT_FALSE(b_.up);
  network_.set_faults(nullptr);
}

TEST_F(FakeLinkTest, ReleasedBuffersAreNotCountedAsHeld) {
  Connect();
  EXPECT_EQ(network_.connections(), 1u);
  a_.Send("1");
  Run();
  EXPECT_EQ(network_.buffers_held(), 0u);
}

}  // namespace
}  // namespace hawser
