// Tests that a fault of only the card loses nothing ("The fallback" in docs/failover.md).

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "tests/integration/relayed_pair.h"
#include "tools/card/card.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

using card::Fault;

constexpr GroupId kSentGroup = 1;
constexpr GroupId kCalledGroup = 2;
constexpr GroupId kBlockingGroup = 3;  // The handler of node 2 waits for the test.

// Frames of these sizes are inline, copied, gathered or fragments.
constexpr std::array<size_t, 5> kEntryBytes = {40, 3000, 700, 20'000, 90'000};
constexpr size_t kSlotBytes = 90'000;
constexpr size_t kSlots = 16;

// Returns the entry with this index. It can be compressed, but differs from all others.
std::string EntryOf(uint64_t index) {
  const size_t bytes = kEntryBytes[index % kEntryBytes.size()];
  std::string entry;
  while (entry.size() < bytes) entry += absl::StrCat(index, "@", entry.size(), ";", entry);
  entry.resize(bytes);
  return entry;
}

// The appends of one node to the other. Each has a Hold, whose release overwrites the entry.
class Flow {
 public:
  Flow(PinnedNode* from, PinnedNode* to) : from_(from), to_(to) {
    for (size_t i = 0; i < kSlots; ++i) slots_[i].data = &memory_[i * kSlotBytes];
    to->on_call_append = [](NodeId, GroupId, const MessageView& append, CallResponder responder) {
      std::move(responder).Reply(TestMessage(MessageType::kAppResp, append.index));
    };
  }

  absl::Span<char> memory() { return absl::MakeSpan(memory_); }
  uint64_t accepted() const { return accepted_; }

  // Sends the next append, unless too many are under way. One in three is a call.
  void Step() {
    Slot& slot = slots_[accepted_ % kSlots];
    if (slot.held || accepted_ >= to_->MessageCount() + kSlots) return;
    const uint64_t index = accepted_++;
    EntryView entry;
    entry.data = {slot.data, EntryOf(index).copy(slot.data, kSlotBytes)};
    MessageView append = TestMessage(MessageType::kApp, index);
    append.entries = absl::MakeConstSpan(&entry, 1);
    const Hold hold = {&Release, &slot};
    slot.held = true;
    if (GroupOf(index) == kSentGroup) {
      ASSERT_EQ(from_->transport->Send(from_->other, kSentGroup, append, hold),
                SendResult::kAccepted);
      return;
    }
    ++open_calls_;
    from_->transport->CallAppend(
        from_->other, kCalledGroup, append, hold, absl::InfiniteFuture(),
        [this, index](const CallResult& result) {
          if (result.status != CallStatus::kOk || result.message->index != index) ++failed_calls_;
          --open_calls_;
        });
  }

  // Returns true if each call has ended and each Hold was released.
  bool IsSettled() const {
    return open_calls_ == 0 &&
           std::none_of(slots_.begin(), slots_.end(), [](const Slot& s) { return s.held.load(); });
  }

  // Expects that the receiver has the first appends of each group. Returns how many it has.
  uint64_t CheckReceived() {
    std::array<uint64_t, 3> next = {};  // By group.
    uint64_t count = 0;
    for (const ReceivedMessage& message : to_->Seen().messages) {
      if (message.group != kSentGroup && message.group != kCalledGroup) continue;
      uint64_t& index = next[message.group];
      while (GroupOf(index) != message.group) ++index;
      if (message.index != index || message.data[0] != EntryOf(index)) {
        ADD_FAILURE() << "append " << message.index << " is not the expected append " << index;
        break;
      }
      ++index;
      ++count;
    }
    return count;
  }

  void ExpectNothingLost() {
    EXPECT_TRUE(WaitUntil([&] {
      // Only after the release of its Hold is an append sure to be in the ledger.
      if (!IsSettled()) return false;
      const Ledger ledger = from_->Peer().ledger;
      return ledger.queued.messages + ledger.in_flight.messages == 0;
    }));
    EXPECT_EQ(CheckReceived(), accepted_);
    EXPECT_EQ(failed_calls_, 0);
    EXPECT_EQ(from_->Seen().unreachable, 0u);
    const Ledger ledger = from_->Peer().ledger;
    EXPECT_TRUE(ledger.Balanced());
    EXPECT_EQ(ledger.lost_total().messages, 0u);
  }

 private:
  struct Slot {
    char* data = nullptr;
    std::atomic<bool> held{false};
  };

  static GroupId GroupOf(uint64_t index) { return index % 3 == 2 ? kCalledGroup : kSentGroup; }

  static void Release(void* argument) {
    auto* const slot = static_cast<Slot*>(argument);
    std::fill_n(slot->data, kSlotBytes, '?');
    EXPECT_TRUE(slot->held.exchange(false)) << "a Hold was released twice";
  }

  PinnedNode* const from_;
  PinnedNode* const to_;
  std::string memory_ = std::string(kSlots * kSlotBytes, '?');
  std::array<Slot, kSlots> slots_;
  uint64_t accepted_ = 0;
  std::atomic<int> open_calls_{0};
  std::atomic<int> failed_calls_{0};
};

// Two nodes with TLS that send to each other. Node 1 makes the RDMA links.
class CarryOverTest : public ::testing::Test {
 protected:
  CarryOverTest() {
    for (PinnedNode* const node : {&a_, &b_}) {
      node->Install(ca_.IssueNode(node->options.node_id));
      node->options.tuning.rdma_quarantine_ms = 200;
    }
    b_.on_message = [this](NodeId, GroupId group, const MessageView&, Lease*) {
      if (group != kBlockingGroup) return;
      blocked_.Notify();
      unblocked_.WaitForNotification();
    };
  }

  void TearDown() override {
    if (!unblocked_.HasBeenNotified()) unblocked_.Notify();
    for (PinnedNode* const node : {&a_, &b_}) {
      if (node->transport != nullptr) node->transport->Stop(absl::ZeroDuration());
    }
    registration_.reset();
  }

  void Connect() {
    b_.Start({});
    a_.Start({b_.transport->listen_address()});
    ASSERT_TRUE(WaitUntil([&] { return IsOnRdma(); })) << a_.Peer().rdma_text;
  }

  bool IsOnRdma() {
    return SendsOnTestedLink(a_.transport.get()) && SendsOnTestedLink(b_.transport.get());
  }
  uint64_t Fallbacks() { return a_.Peer().fallbacks + b_.Peer().fallbacks; }

  // Sends in both directions until `done` returns true.
  template <typename Done>
  bool SendUntil(Done done) {
    return WaitUntil([&] {
      forth_.Step();
      back_.Step();
      return done();
    });
  }

  // Sends more than kSlots appends in each direction, so some of them must arrive meanwhile.
  bool KeepsSending() {
    const uint64_t forth = forth_.accepted() + 2 * kSlots;
    const uint64_t back = back_.accepted() + 2 * kSlots;
    return SendUntil([&] { return forth_.accepted() >= forth && back_.accepted() >= back; });
  }

  void FallBack(Fault fault) {
    // An earlier fault or a busy machine can have ended RDMA, and the new fault would keep it down.
    uint64_t before = 0;
    ASSERT_TRUE(SendUntil([&] {
      before = Fallbacks();
      return IsOnRdma();
    }));
    card::SetFault(fault);
    ASSERT_TRUE(SendUntil([&] { return Fallbacks() > before; })) << a_.Peer().rdma_text;
    ASSERT_TRUE(KeepsSending());
  }

  void ReturnToRdma() {
    card::SetFault(Fault::kNone);
    ASSERT_TRUE(SendUntil([&] { return IsOnRdma(); })) << a_.Peer().rdma_text;
    ASSERT_TRUE(KeepsSending());
  }

  // Begins a carry-over with appends of node 1, which cannot end before `unblocked_` is notified.
  void BeginCarryOver() {
    ASSERT_EQ(a_.transport->Send(2, kBlockingGroup, TestMessage(MessageType::kVote)),
              SendResult::kAccepted);
    ASSERT_TRUE(blocked_.WaitForNotificationWithTimeout(absl::Seconds(60)));
    card::SetFault(Fault::kErrors);
    for (size_t i = 0; i < kSlots; ++i) forth_.Step();
    ASSERT_TRUE(WaitUntil([&] { return !a_.Peer().links[1].up; }));
  }

  void ExpectNothingLost() {
    forth_.ExpectNothingLost();
    back_.ExpectNothingLost();
    EXPECT_EQ(a_.Seen().downs.size() + b_.Seen().downs.size(), 0u);
  }

  const TestCa ca_;
  absl::Notification blocked_;
  absl::Notification unblocked_;
  PinnedNode a_{1};
  PinnedNode b_{2};
  Flow forth_{&a_, &b_};
  Flow back_{&b_, &a_};
  std::unique_ptr<MemoryRegistration> registration_;
  HoldCounter snapshot_holds_;
};

TEST_F(CarryOverTest, FlappingLosesNothing) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  std::minstd_rand random(1);
  for (int i = 0; i < 24; ++i) {
    card::SetFault(i % 2 == 0 ? static_cast<Fault>(1 + i / 2 % 6) : Fault::kNone);
    const absl::Time end = absl::Now() + absl::Milliseconds(2 + random() % 80);
    ASSERT_TRUE(SendUntil([&] { return absl::Now() > end; }));
  }
  ASSERT_NO_FATAL_FAILURE(ReturnToRdma());
  ASSERT_NO_FATAL_FAILURE(FallBack(Fault::kCut));
  ExpectNothingLost();
}

// A pause has no error completion, so only the watch over the card or a keepalive can notice it.
TEST_F(CarryOverTest, SendOfAnotherThreadOnIdleStreamStartsTheWatch) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  // On a busy machine, a keepalive can come first.
  bool has_noticed = false;
  for (int attempt = 0; attempt < 20 && !has_noticed; ++attempt) {
    card::SetFault(Fault::kNone);
    ASSERT_TRUE(WaitUntil([&] { return IsOnRdma(); }));
    absl::SleepFor(absl::Milliseconds(30));  // All acknowledgements arrive, and the loops sleep.
    const uint64_t before = a_.Peer().fallbacks;
    card::SetFault(Fault::kPause);
    forth_.Step();
    // Describe would wake the event loop, so only the receiver's handler is watched.
    ASSERT_TRUE(WaitUntil([&] { return b_.MessageCount() == forth_.accepted(); }));
    ASSERT_TRUE(WaitUntil([&] { return a_.Peer().last_fallback.number > before; }));
    has_noticed = absl::StrContains(a_.Peer().last_fallback.cause, "has confirmed nothing");
  }
  EXPECT_TRUE(has_noticed) << a_.Peer().last_fallback.cause;
  ExpectNothingLost();
}

TEST_F(CarryOverTest, KeepalivesAloneLoseNothing) {
  a_.options.tuning.rdma_silent_ms = b_.options.tuning.rdma_silent_ms = 0;
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_NO_FATAL_FAILURE(FallBack(Fault::kPause));
  ExpectNothingLost();
  EXPECT_EQ(a_.Logged("has confirmed nothing") + b_.Logged("has confirmed nothing"), 0);
}

TEST_F(CarryOverTest, RenewalDuringCarryOverLosesNothing) {
  for (PinnedNode* const node : {&a_, &b_}) {
    node->options.tuning.hello_timeout_ms = 2000;
    node->options.tuning.tls_renew_ms = 6000;
  }
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  const uint64_t connects = a_.Peer().connects;
  a_.Install(ca_.IssueNode(1));
  ASSERT_TRUE(WaitUntil([&] { return a_.Logged("new certificate files are in use") > 0; }));
  unblocked_.Notify();
  ASSERT_TRUE(WaitUntil([&] { return a_.Peer().connects > connects; }));
  ASSERT_NO_FATAL_FAILURE(ReturnToRdma());
  ExpectNothingLost();
}

TEST_F(CarryOverTest, DrainDuringCarryOverLosesNothing) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  for (size_t i = 0; i < kSlots; ++i) back_.Step();
  ASSERT_TRUE(a_.transport->DrainPeer(2).ok());
  ASSERT_TRUE(WaitUntil([&] { return a_.Peer().drain != DrainState::kNone; }));
  unblocked_.Notify();
  ASSERT_TRUE(a_.WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
  EXPECT_EQ(a_.Seen().downs[0], CloseReason::kDrained);
  forth_.ExpectNothingLost();
  back_.ExpectNothingLost();
}

TEST_F(CarryOverTest, PatientStopDuringCarryOverDeliversEverything) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  std::thread stop([&] { a_.transport->Stop(absl::Seconds(60)); });
  EXPECT_TRUE(WaitUntil([&] {
    return a_.transport->Send(2, 0, TestMessage(MessageType::kApp)) == SendResult::kStopped;
  }));
  unblocked_.Notify();
  stop.join();
  EXPECT_TRUE(forth_.IsSettled());
  EXPECT_EQ(forth_.CheckReceived(), forth_.accepted());
  EXPECT_EQ(a_.Peer().ledger.lost_total().messages, 0u);
  EXPECT_EQ(a_.Seen().unreachable, 0u);
}

TEST_F(CarryOverTest, ImpatientStopDuringCarryOverReleasesHoldsAndCountsLosses) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  a_.transport->Stop(absl::ZeroDuration());
  EXPECT_TRUE(forth_.IsSettled());
  const Ledger ledger = a_.Peer().ledger;
  EXPECT_TRUE(ledger.Balanced());
  EXPECT_GE(ledger.lost_total().messages, forth_.accepted());
  unblocked_.Notify();
  ASSERT_TRUE(b_.WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
  // The released entries were overwritten, which must not show in those that still arrive.
  EXPECT_LE(forth_.CheckReceived(), forth_.accepted());
}

// What a test adds to the appends and calls.
enum class Variant { kAead, kMac, kTrustFabric, kRegisteredMemory, kCompression, kSnapshot };

class CardFaultTest : public CarryOverTest,
                      public ::testing::WithParamInterface<std::tuple<Fault, Variant>> {
 protected:
  CardFaultTest() {
    for (Options* const options : {&a_.options, &b_.options}) {
      options->rdma_security = variant_ == Variant::kAead  ? RdmaSecurity::kAead
                               : variant_ == Variant::kMac ? RdmaSecurity::kMac
                                                           : RdmaSecurity::kTrustFabric;
      if (variant_ == Variant::kCompression) options->compression = Compression::kStream;
    }
    for (uint64_t i = 0; content_.size() < 3'000'000; ++i) content_ += EntryOf(i);
    a_.options.content_bytes_per_s_max = 8 << 20;
    b_.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return WriteMemory(content_.size(), [this](const std::string& bytes, auto done) {
        std::move(done)(bytes == content_ ? absl::OkStatus() : absl::DataLossError("other bytes"));
      });
    };
  }

  // Returns when a part of the snapshot is sent. Its rate is limited, so that a fault can hit it.
  void BeginSnapshot() {
    const uint64_t before = a_.Peer().frame_bytes_sent;
    a_.transport->SendSnapshot(2, 0, TestMessage(MessageType::kSnap),
                               ReadMemory(content_, snapshot_holds_.Next()), absl::InfiniteFuture(),
                               [this](const CallResult& result) {
                                 EXPECT_EQ(result.status, CallStatus::kOk) << result.text;
                                 has_snapshot_ended_ = true;
                               });
    ASSERT_TRUE(
        WaitUntil([&] { return a_.Peer().frame_bytes_sent > before + content_.size() / 8; }));
  }

  const Fault fault_ = std::get<0>(GetParam());
  const Variant variant_ = std::get<1>(GetParam());
  std::string content_;
  std::atomic<bool> has_snapshot_ended_{false};
};

TEST_P(CardFaultTest, FallbackAndReturnLoseNothing) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  if (variant_ == Variant::kRegisteredMemory) {
    registration_ = a_.transport->RegisterMemory(forth_.memory()).value();
    ASSERT_TRUE(registration_->registered());
  }
  ASSERT_TRUE(KeepsSending());
  if (variant_ == Variant::kSnapshot) BeginSnapshot();
  ASSERT_NO_FATAL_FAILURE(FallBack(fault_));
  ASSERT_NO_FATAL_FAILURE(ReturnToRdma());
  if (variant_ == Variant::kSnapshot) {
    EXPECT_TRUE(WaitUntil([&] { return has_snapshot_ended_ && snapshot_holds_.released() == 1; }));
  }
  ExpectNothingLost();
}

std::string CaseName(const ::testing::TestParamInfo<CardFaultTest::ParamType>& info) {
  constexpr const char* kFaults[] = {"None",   "Cut",         "CutFromDialer", "CutToDialer",
                                     "Errors", "LargeFrames", "Pause"};
  constexpr const char* kVariants[] = {"Aead",        "Mac",     "TrustFabric", "RegisteredMemory",
                                       "Compression", "Snapshot"};
  return absl::StrCat(kFaults[static_cast<int>(std::get<0>(info.param))], "With",
                      kVariants[static_cast<int>(std::get<1>(info.param))]);
}

INSTANTIATE_TEST_SUITE_P(
    Card, CardFaultTest,
    ::testing::Combine(::testing::Values(Fault::kCut, Fault::kCutFromDialer, Fault::kCutToDialer,
                                         Fault::kErrors, Fault::kLargeFrames, Fault::kPause),
                       ::testing::Values(Variant::kAead, Variant::kMac, Variant::kTrustFabric,
                                         Variant::kRegisteredMemory, Variant::kCompression,
                                         Variant::kSnapshot)),
    CaseName);

}  // namespace
}  // namespace hawser
