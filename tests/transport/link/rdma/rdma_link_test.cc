// Tests RdmaLink with simulated NICs: order of frames, slots, leases, and the ways in which links
// end.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_format.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

std::string Body(int i, size_t bytes) {
  std::string body(bytes, static_cast<char>('a' + i % 26));
  if (bytes >= 8) body.replace(0, 8, absl::StrFormat("%08d", i));
  return body;
}

class RdmaLinkTest : public RdmaCardTest {};
HAWSER_TEST_WITH_ALL_CARDS(RdmaLinkTest);

TEST_P(RdmaLinkTest, BothNodesSetTrafficClass) {
  RdmaPair pair;
  pair.a.options.rdma_traffic_class = pair.b.options.rdma_traffic_class = 106;
  pair.Open();
  EXPECT_EQ(pair.b.nic->TrafficClassOf(/*listening=*/true), 106);
  ASSERT_TRUE(pair.Connect());
  EXPECT_EQ(pair.a.nic->TrafficClassOf(/*listening=*/false), 106);
}

TEST_P(RdmaLinkTest, ConnectedLinkCarriesFramesInBothDirections) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  EXPECT_EQ(pair.a.user.link->kind(), LinkKind::kRdma);
  EXPECT_EQ(pair.a.user.link->identity().node, 2u);
  EXPECT_EQ(pair.b.user.link->identity().node, 1u);
  EXPECT_TRUE(pair.b.user.link->identity().required);
  EXPECT_EQ(pair.a.user.link->frame_bytes_max(), 8192u);
  const std::string small = TestFrame(FrameType::kData, "small");
  const std::string large = TestFrame(FrameType::kData, std::string(8192 - 16, 'x'));
  pair.a.Send(small);
  pair.b.Send(large);
  ASSERT_TRUE(
      pair.RunUntil([&] { return pair.a.user.frames_seen + pair.b.user.frames_seen == 2; }));
  EXPECT_EQ(pair.b.user.frames[0], small);
  EXPECT_EQ(pair.a.user.frames[0], large);
  EXPECT_TRUE(pair.NothingLeft());
}

TEST_P(RdmaLinkTest, FramesOfAllSizesArriveInOrder) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  int sent = 0;
  uint64_t next = 0;
  bool in_order = true;
  pair.b.user.keep_bytes = false;
  pair.b.user.on_frame = [&](absl::string_view frame) {
    const size_t bytes = 1 + (next * 7919) % 8000;
    in_order = in_order && frame.substr(kFrameHeaderBytes) == Body(static_cast<int>(next), bytes);
    ++next;
  };
  while (sent < 10000) {
    while (sent < 10000 && pair.a.user.link->writable() &&
           sent - static_cast<int>(pair.b.user.frames_seen) < 200) {
      const size_t bytes = 1 + (uint64_t{static_cast<unsigned>(sent)} * 7919) % 8000;
      pair.a.SendUnflushed(TestFrame(FrameType::kData, Body(sent, bytes)));
      ++sent;
    }
    pair.a.user.link->Flush();
    pair.RunFor(5);
  }
  ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 10000; }));
  EXPECT_TRUE(in_order);
  EXPECT_EQ(pair.b.nic->counters().not_ready, 0u);
}

// Sends as many frames as credit allows before the receiver polls.
TEST_P(RdmaLinkTest, FramesWithinCreditFindPostedSlots) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  const uint32_t window = pair.b.options.rdma_receive_slots - kRdmaUngrantedSlots;
  uint64_t expected = 0;
  for (int round = 0; round < 20; ++round) {
    // HELLO needs no credit, so there is one more frame in the first round.
    const uint32_t frames = window + (round == 0 ? 1 : 0);
    for (uint32_t i = 0; i < frames; ++i) {
      pair.a.Send(TestFrame(FrameType::kData, "x"));
      pair.a.Poll(0);
      pair.fabric.RunFor(3000);
    }
    expected += frames;
    ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == expected; }));
  }
  EXPECT_EQ(pair.b.nic->counters().not_ready, 0u);
}

TEST_P(RdmaLinkTest, FramesAreCopiedWhenAllSpareSlotsAreLeased) {
  RdmaPair pair;
  pair.b.options.rdma_receive_slots = 64;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.b.user.keep_buffers = true;
  for (int i = 0; i < 200; ++i) {
    pair.a.Send(TestFrame(FrameType::kData, Body(i, 4000)));
    ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == uint64_t(i + 1); }));
    ASSERT_TRUE(pair.b.user.frames.back() == TestFrame(FrameType::kData, Body(i, 4000))) << i;
  }
  // Eight frames were leased in their slots, and all others were copied. The sender did not wait.
  EXPECT_EQ(pair.b.provider->counters().copied_out, 192u);
  EXPECT_EQ(pair.b.nic->counters().not_ready, 0u);
  const std::string first = pair.b.user.frames[0];
  auto* const slot = static_cast<ReceiveSlot*>(pair.b.user.buffers[0]);
  EXPECT_EQ(absl::string_view(slot->data(), first.size()), first);
  // A reference keeps the memory allocated after link, provider and device were destroyed.
  const std::string kept = pair.b.user.frames[7];
  auto* const late = static_cast<ReceiveSlot*>(pair.b.user.buffers[7]);
  pair.a.provider.reset();
  pair.b.provider.reset();
  EXPECT_TRUE(pair.b.nic->counters().NothingLeft());
  EXPECT_EQ(absl::string_view(late->data(), kept.size()), kept);
}

TEST_P(RdmaLinkTest, ReleasedSlotsAreReused) {
  RdmaPair pair;
  pair.b.options.rdma_receive_slots = 64;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.b.user.keep_buffers = true;
  for (int i = 0; i < 400; ++i) {
    pair.a.Send(TestFrame(FrameType::kData, "x"));
    ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == uint64_t(i + 1); }));
    if (pair.b.user.buffers.size() == 6) pair.b.user.ReleaseBuffers();
  }
  EXPECT_EQ(pair.b.provider->counters().copied_out, 0u);
}

// With a high latency, frames first wait in the ring of send slots, then in the backlog.
TEST_P(RdmaLinkTest, ControlFramesStayInOrderWhenSendRingIsFull) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.fabric.options.latency_ns = 1000000;
  const uint32_t slots = pair.a.options.rdma_receive_slots / 4;
  uint32_t sent = 0;
  for (; pair.a.user.link->writable(); ++sent) {
    pair.a.Send(TestFrame(FrameType::kData, Body(static_cast<int>(sent), 500)));
  }
  EXPECT_EQ(sent, slots - RdmaLink::kSendSlotsReserved);
  for (int i = 0; i < 20; ++i, ++sent) {
    pair.a.Send(TestFrame(FrameType::kData, Body(static_cast<int>(sent), 500)));
  }
  ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == sent; }));
  for (uint32_t i = 0; i < sent; ++i) {
    ASSERT_EQ(pair.b.user.frames[i].substr(16, 8), Body(static_cast<int>(i), 500).substr(0, 8));
  }
  EXPECT_EQ(pair.a.provider->counters().backlogged, 16u);
  EXPECT_GE(pair.a.user.writables, 1);
  EXPECT_TRUE(pair.a.user.link->writable());
}

TEST_P(RdmaLinkTest, FramesSentBeforeCloseAreDelivered) {
  for (const RdmaSecurity security : {RdmaSecurity::kTrustFabric, RdmaSecurity::kAead}) {
    for (const uint64_t frames : {40, 70}) {
      RdmaPair pair;
      pair.a.options.rdma_security = security;
      pair.Open();
      ASSERT_TRUE(pair.Connect());
      // The ring has 64 send slots, so 70 frames do not fit.
      for (uint64_t i = 0; i < frames; ++i) {
        pair.a.SendUnflushed(TestFrame(FrameType::kData, Body(static_cast<int>(i), 300)));
      }
      pair.a.Send(TestFrame(FrameType::kGoaway, ""));
      pair.a.user.link->Close();
      // The link waits for the completion that it has requested for GOAWAY.
      EXPECT_TRUE(static_cast<RdmaLink*>(pair.a.user.link)->closing());
      ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.down; }));
      EXPECT_EQ(pair.b.user.frames_seen, frames + 1);
      EXPECT_TRUE(pair.RunUntil([&] { return pair.a.provider->links() == 0; }));
      EXPECT_TRUE(pair.RunUntil([&] { return pair.b.provider->links() == 0; }));
      EXPECT_TRUE(pair.NothingLeft());
    }
  }
}

TEST_P(RdmaLinkTest, CloseEndsInTimeIfPeerHostIsDead) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.fabric.Cut("10.0.0.1", "10.0.0.2", true);
  pair.a.Send(TestFrame(FrameType::kGoaway, ""));
  pair.a.user.link->Close();
  const int64_t began_ns = pair.fabric.now_ns();
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.provider->links() == 0; }));
  EXPECT_LE(pair.fabric.now_ns() - began_ns, 350 * 1000000);
}

TEST_P(RdmaLinkTest, LinkFailsWhenPeerProcessIsKilled) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.nic->Kill();
  ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.down; }, 100));
  EXPECT_EQ(pair.b.user.down_text.find("the peer disconnected"), 0u);
}

// A cut wire causes no event. The link fails when a send is not acknowledged in time, if the card
// notices that.
TEST_P(RdmaLinkTest, LinkFailsAfterWireIsCut) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.fabric.Cut("10.0.0.1", "10.0.0.2", true);
  for (int i = 0; i < 10; ++i) pair.a.Send(TestFrame(FrameType::kData, "x"));
  const int64_t began_ns = pair.fabric.now_ns();
  const bool down = pair.RunUntil([&] { return pair.a.user.down; });
  ASSERT_EQ(down, GetParam()->obeys_ack_timeout);
  if (!down) return;
  EXPECT_LE(pair.fabric.now_ns() - began_ns,
            (GetParam() == &kMlx5 ? 3500 : 500) * int64_t{1000000});
  EXPECT_EQ(pair.a.user.down_text.find("no response from the peer"), 0u) << pair.a.user.down_text;
  EXPECT_TRUE(pair.RunUntil([&] { return pair.a.provider->links() == 0; }));
}

TEST_P(RdmaLinkTest, FrameLargerThanSlotFailsLinkOnBothSides) {
  RdmaPair pair;
  pair.a.options.rdma_slot_bytes = 16 * 1024;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  // Links limit frames to the smaller slot size of both members. The NIC refuses larger frames.
  EXPECT_EQ(pair.a.user.link->frame_bytes_max(), 8192u);
  EXPECT_EQ(pair.b.user.link->frame_bytes_max(), 8192u);
  pair.a.Send(TestFrame(FrameType::kData, std::string(9000, 'x')));
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down && pair.b.user.down; }));
  EXPECT_EQ(pair.b.user.frames_seen, 0u);
  EXPECT_EQ(pair.b.user.down_text.find("a frame is larger than its slot"), 0u);
}

TEST_P(RdmaLinkTest, RepeatedConnectAndCloseLeaksNothing) {
  RdmaPair pair;
  pair.Open();
  for (int i = 0; i < 100; ++i) {
    pair.a.user = RecordingUser();
    pair.b.user = RecordingUser();
    ASSERT_TRUE(pair.Connect()) << i;
    pair.a.Send(TestFrame(FrameType::kData, "x"));
    RdmaHost& closer = i % 2 == 0 ? pair.a : pair.b;
    closer.Send(TestFrame(FrameType::kGoaway, ""));
    closer.user.link->Close();
    ASSERT_TRUE(
        pair.RunUntil([&] { return pair.a.provider->links() + pair.b.provider->links() == 0; }));
    EXPECT_EQ(pair.a.nic->counters().qps, 0);
    EXPECT_EQ(pair.a.nic->counters().regions, 0);
    EXPECT_EQ(pair.a.nic->counters().ids, 2);  // The listener, and the id of the device.
  }
  EXPECT_TRUE(pair.NothingLeft());
}

TEST_P(RdmaLinkTest, LinkFailsWhenAddressMoves) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.nic->RaiseCm(RDMA_CM_EVENT_ADDR_CHANGE);
  EXPECT_TRUE(pair.RunUntil([&] { return pair.a.user.down && pair.b.user.down; }));
  EXPECT_TRUE(pair.NothingLeft());
}

TEST_P(RdmaLinkTest, EverythingOnRemovedDeviceIsDestroyed) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.nic->Unplug("10.0.0.1");
  EXPECT_TRUE(pair.RunUntil([&] { return pair.a.nic->counters().pds == 0; }, 1));
  EXPECT_EQ(pair.a.user.down_text, "the RDMA device was removed (RDMA_CM_EVENT_DEVICE_REMOVAL)");
  EXPECT_EQ(pair.a.nic->counters().ids, 0);
  EXPECT_TRUE(pair.NothingLeft());
}

TEST_P(RdmaLinkTest, IrrelevantEventsAreIgnored) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.nic->RaiseCm(RDMA_CM_EVENT_TIMEWAIT_EXIT);
  pair.RunFor(1000);
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  EXPECT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 1; }));
}

// Small frames are sent inline with the largest size that the card supports.
TEST_P(RdmaLinkTest, SmallFramesAreInlinedAsFarAsCardSupportsIt) {
  RdmaPair pair;
  pair.Open();
  for (int i = 0; i < 2; ++i) {
    pair.a.user = RecordingUser();
    pair.b.user = RecordingUser();
    ASSERT_TRUE(pair.Connect());
    const uint64_t inlined = pair.a.nic->counters().inlined;
    const uint32_t bytes = std::min(GetParam()->inline_bytes_max, 220u);
    // Links try the sizes 220, 96, 80 and 48.
    const uint32_t expected = bytes == 101 ? 96 : bytes;
    pair.a.Send(TestFrame(FrameType::kData, std::string(expected - kFrameHeaderBytes, 'x')));
    EXPECT_EQ(pair.a.nic->counters().inlined, inlined + 1);
    pair.a.Send(TestFrame(FrameType::kData, std::string(300, 'x')));
    EXPECT_EQ(pair.a.nic->counters().inlined, inlined + 1);
  }
}

// The numbers of the frames pass 2^32, which these numbers of slots do not divide.
TEST(RdmaLinkNumbersTest, FramesKeepTheirSlotsWithAnyNumberOfSlots) {
  for (const uint32_t slots : {100, 192, 1000}) {
    RdmaPair pair;
    pair.a.options.rdma_receive_slots = slots;
    pair.b.options.rdma_receive_slots = 1000;
    pair.Open();
    ASSERT_TRUE(pair.Connect());
    size_t sent = 0;
    while (RdmaLink::kFirstNumber + sent < (uint64_t{1} << 32) + slots) {
      for (; pair.a.user.link->writable(); ++sent) {
        pair.a.SendUnflushed(TestFrame(FrameType::kData, Body(static_cast<int>(sent), 500)));
      }
      pair.a.user.link->Flush();
      ASSERT_TRUE(pair.RunUntil(
          [&] { return pair.b.user.frames_seen == sent && pair.a.user.link->writable(); }));
    }
    for (size_t i = 0; i < sent; ++i) {
      ASSERT_EQ(pair.b.user.frames[i].substr(kFrameHeaderBytes), Body(static_cast<int>(i), 500))
          << slots << " slots";
    }
  }
}

}  // namespace
}  // namespace hawser
