// Tests how RdmaProvider follows the devices and addresses of its host, and what it asks of them.

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

constexpr char kHostA[] = "10.0.0.1";
constexpr char kHostB[] = "10.0.0.2";

using Lines = std::vector<std::string>;

// A NIC that records calls, and whose host changes as the test says. It cannot be dialed.
class ScriptedNic final : public FakeNic {
 public:
  explicit ScriptedNic(FakeFabric* fabric) : FakeNic(fabric, {kHostA}) {}

  uint64_t HostStamp() override { return stamp; }
  std::vector<LocalAddress> LocalAddresses() override {
    ++looks;
    std::vector<LocalAddress> all = FakeNic::LocalAddresses();
    for (LocalAddress& address : all) address.obstacle = obstacle;
    return has_address ? all : std::vector<LocalAddress>();
  }
  rdma_event_channel* CreateEventChannel() override {
    errno = channel_error;
    return channel_error == 0 ? FakeNic::CreateEventChannel() : nullptr;
  }
  int QueryPort(ibv_context* device, uint8_t port, ibv_port_attr* attributes) override {
    attributes->state = port_state;
    return FakeNic::QueryPort(device, port, attributes);
  }
  int BindAddr(rdma_cm_id* id, const sockaddr* address) override {
    return bind_error != 0 ? bind_error : FakeNic::BindAddr(id, address);
  }
  // Drivers write to the capabilities, also if they fail.
  int CreateQp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* attributes) override {
    ++queue_pair_attempts;
    EXPECT_EQ(attributes->qp_type, IBV_QPT_RC);
    const int error =
        queue_pair_error != 0 ? queue_pair_error : FakeNic::CreateQp(id, pd, attributes);
    if (error != 0) attributes->cap = {};
    return error;
  }
  int Disconnect(rdma_cm_id* id) override {
    ++disconnects;
    return FakeNic::Disconnect(id);
  }
  int GetCmEvent(rdma_event_channel* channel, rdma_cm_event** event) override {
    const int error = FakeNic::GetCmEvent(channel, event);
    if (error == 0) ++unacknowledged_events;
    return error;
  }
  void AckCmEvent(rdma_cm_event* event) override {
    --unacknowledged_events;
    FakeNic::AckCmEvent(event);
  }
  void AckCqEvents(ibv_cq* queue, unsigned events) override {
    ++notification_acks;
    FakeNic::AckCqEvents(queue, events);
  }
  void ForgetRemovedDevices() override {
    ++forgets;
    FakeNic::ForgetRemovedDevices();
  }

  uint64_t stamp = 1;
  bool has_address = true;
  int channel_error = 0;
  ibv_port_state port_state = IBV_PORT_ACTIVE;
  int bind_error = 0;
  int queue_pair_error = 0;
  std::string obstacle;

  int looks = 0;
  int queue_pair_attempts = 0;
  int disconnects = 0;
  int unacknowledged_events = 0;
  int notification_acks = 0;
  int forgets = 0;
};

// Host a has a ScriptedNic.
class RdmaDevicesTest : public ::testing::Test {
 protected:
  RdmaDevicesTest() {
    nic_ = std::make_unique<ScriptedNic>(&pair_.fabric);
    pair_.a.nic = nic_.get();
    pair_.a.options.rdma_listen_address = "10.0.0.1:7001";
    pair_.b.options.rdma_listen_address = "10.0.0.2:7002";
  }

  void RunMs(int64_t ms) {
    for (int64_t i = 0; i < ms; i += 50) {
      pair_.fabric.RunFor(50 * kMs);
      pair_.RunFor(1);
    }
  }
  bool Connect() {
    pair_.a.user = RecordingUser();
    pair_.b.user = RecordingUser();
    return pair_.Connect();
  }
  void Disconnect() {
    pair_.a.user.link->Close();
    pair_.RunFor(1000);
    ASSERT_EQ(pair_.a.provider->links() + pair_.b.provider->links(), 0u);
  }
  const std::string& absence() const { return pair_.a.provider->absence(); }
  RdmaProbe Probe() { return RdmaListeners(pair_.a.options, nic_.get()).Probe(); }

  Lines log_;
  const LogSink sink_ = [this](const LogLine& line) {
    log_.push_back(absl::StrCat(LogLevelName(line.level), " ", line.text));
  };
  const LogScope scope_{1, &sink_};
  std::unique_ptr<ScriptedNic> nic_;  // Outlives the provider.
  RdmaPair pair_;
};

TEST_F(RdmaDevicesTest, AbsenceIsExplainedBeforeDevicesAreOpened) {
  pair_.a.Open();
  EXPECT_EQ(absence(), "the RDMA devices of this host are still being opened");
  pair_.b.nic->Unplug(kHostB);
  pair_.b.Open();
  EXPECT_EQ(pair_.b.provider->absence(), kNoRdmaDevice);
}

TEST_F(RdmaDevicesTest, MissingDeviceIsLoggedOnce) {
  pair_.b.nic->Unplug(kHostB);
  pair_.Open();
  RunMs(5000);
  const std::string line =
      absl::StrCat("warning rdma_listen_address is set, but cannot be used: ", kNoRdmaDevice);
  EXPECT_EQ(log_, (Lines{line, "info rdma: accepts connections at 10.0.0.1:7001"}));
}

TEST_F(RdmaDevicesTest, AddressThatComesAndGoesIsLoggedOncePerChange) {
  pair_.Open();
  RunMs(5000);
  EXPECT_EQ(log_, (Lines{"info rdma: accepts connections at 10.0.0.1:7001",
                         "info rdma: accepts connections at 10.0.0.2:7002"}));
  log_.clear();
  for (const bool has_address : {false, true}) {
    nic_->has_address = has_address;
    ++nic_->stamp;
    RunMs(2000);
    EXPECT_EQ(pair_.a.Listens(), has_address);
    EXPECT_EQ(nic_->counters().ids, has_address ? 1 : 0);
  }
  ASSERT_EQ(log_.size(), 3u);
  EXPECT_EQ(log_[1].find("warning rdma_listen_address is set, but cannot be used: "), 0u);
  log_.erase(log_.begin() + 1);
  EXPECT_EQ(log_, (Lines{"warning rdma: no longer accepts connections at 10.0.0.1:7001",
                         "info rdma: accepts connections at 10.0.0.1:7001"}));
}

// A process without descriptors cannot list the addresses of its host.
TEST_F(RdmaDevicesTest, AddressThatIsMissingFromOneListIsFoundAgain) {
  pair_.Open();
  for (int seconds = 0; seconds < 6; ++seconds) {
    ++nic_->stamp;
    RunMs(seconds * 1000);
    nic_->has_address = false;
    RunMs(1100);
    nic_->has_address = true;
    RunMs(6000);
    EXPECT_TRUE(pair_.a.Listens()) << seconds;
  }
}

TEST_F(RdmaDevicesTest, AddressThatIsUsableLateIsFound) {
  nic_->bind_error = ENODEV;
  pair_.Open();
  RunMs(2000);
  nic_->bind_error = 0;
  RunMs(1100);
  EXPECT_TRUE(pair_.a.Listens());
}

TEST_F(RdmaDevicesTest, AddressThatIsUsableLateIsFoundAfterSlowCall) {
  nic_->bind_error = ENODEV;
  nic_->SlowCall(1);
  pair_.Open();
  RunMs(6000);
  nic_->bind_error = 0;
  RunMs(1100);
  EXPECT_TRUE(pair_.a.Listens());
}

TEST_F(RdmaDevicesTest, UnchangedHostWithoutRdmaAddressIsNotSearchedForever) {
  nic_->bind_error = ENODEV;
  pair_.Open();
  RunMs(5000);
  const int looks = nic_->looks;
  RunMs(5000);
  EXPECT_EQ(nic_->looks, looks);
}

TEST_F(RdmaDevicesTest, ListeningIsRetriedUntilErrorsHaveEnded) {
  nic_->channel_error = EMFILE;
  nic_->bind_error = EADDRINUSE;
  pair_.Open();
  RunMs(8000);
  EXPECT_TRUE(absl::StartsWith(absence(), "cannot open the connection manager")) << absence();
  nic_->channel_error = 0;
  RunMs(8000);
  EXPECT_TRUE(absl::StartsWith(absence(), "cannot bind 10.0.0.1")) << absence();
  nic_->bind_error = 0;
  RunMs(1100);
  EXPECT_TRUE(pair_.a.Listens());
  RunMs(5000);
  const int looks = nic_->looks;
  RunMs(5000);
  EXPECT_EQ(nic_->looks, looks);
}

TEST_F(RdmaDevicesTest, DeviceThatMayNotBeOpenedIsNamedAndUsedOncePermitted) {
  nic_->obstacle = "cannot open uverbs0";
  // Binding would wait for the device.
  nic_->bind_error = EIO;
  pair_.Open();
  RunMs(8000);
  EXPECT_EQ(absence(),
            "cannot open uverbs0; chmod 666 that file, or start the container with "
            "--device=/dev/infiniband");
  nic_->obstacle.clear();
  nic_->bind_error = 0;
  RunMs(1100);
  EXPECT_TRUE(pair_.a.Listens());
}

TEST_F(RdmaDevicesTest, ProbeNamesTheDeviceOfAnAddressOrWhyThereIsNone) {
  ASSERT_EQ(Probe().value().size(), 1u);
  const ProbedAddress address = Probe().value()[0];
  EXPECT_TRUE(address.status.ok()) << address.status;
  EXPECT_EQ(address.host, kHostA);
  EXPECT_EQ(address.device, "fake0");
  nic_->port_state = IBV_PORT_DOWN;
  EXPECT_TRUE(absl::StrContains(Probe().value()[0].status.message(), "is not active; rdma link"));
  nic_->bind_error = ENODEV;
  EXPECT_TRUE(absl::IsNotFound(Probe().value()[0].status));
  nic_->stamp = 0;
  EXPECT_EQ(Probe().status().message(), kNoRdmaDevice);
}

TEST_F(RdmaDevicesTest, EachFailureOfTheConnectionManagerHasItsRemedy) {
  for (const auto& [error, remedy] : {std::pair{ENODEV, "; apt-get install ibverbs-providers"},
                                      {ENOENT, "; modprobe rdma_ucm"},
                                      {EACCES, "; chmod 666 /dev/infiniband/rdma_cm"},
                                      {EPERM, "--device=/dev/infiniband"},
                                      {EMFILE, "ulimit -n"}}) {
    nic_->channel_error = error;
    const std::string text = RdmaListeners(pair_.a.options, nic_.get()).Update(true).absence;
    EXPECT_TRUE(absl::StrContains(text, remedy)) << text;
    EXPECT_EQ(Probe().status().message(), text);
  }
}

TEST_F(RdmaDevicesTest, LinesOfOtherThreadAreLoggedByLoopAndNotAfterShutdown) {
  pair_.a.Open();
  pair_.fabric.RunFor(kMs);
  EXPECT_EQ(log_, Lines());
  pair_.a.Poll(0);
  EXPECT_EQ(log_, Lines{"info rdma: accepts connections at 10.0.0.1:7001"});

  log_.clear();
  nic_->Unplug(kHostA);
  nic_->SlowCall(1);
  pair_.a.Poll(0);
  pair_.a.provider->Shutdown();
  EXPECT_TRUE(pair_.NothingLeft());
  EXPECT_EQ(log_,
            Lines{"error rdma: a device does not respond; its links are closed when it does"});
}

// A driver that is reloaded leaves the same devices and addresses as before.
TEST_F(RdmaDevicesTest, ReplacedDeviceIsUsedAtOnce) {
  pair_.Open();
  ASSERT_TRUE(Connect());
  Disconnect();
  RunMs(5500);
  log_.clear();
  nic_->Unplug(kHostA);
  nic_->Plug(kHostA);
  pair_.RunFor(5000);
  EXPECT_EQ(log_, (Lines{"warning rdma: no longer accepts connections at 10.0.0.1:7001",
                         "warning rdma: a device was removed",
                         "info rdma: accepts connections at 10.0.0.1:7001"}));
  EXPECT_EQ(nic_->counters().pds, 0);
  EXPECT_EQ(nic_->forgets, 1);
  ASSERT_TRUE(Connect());
  Disconnect();
  EXPECT_EQ(nic_->forgets, 1);
}

TEST_F(RdmaDevicesTest, RemovedDeviceOfAcceptorIsClosedAfterItsLink) {
  pair_.Open();
  ASSERT_TRUE(Connect());
  pair_.b.nic->Unplug(kHostB);
  EXPECT_TRUE(pair_.RunUntil([&] { return pair_.b.nic->counters().pds == 0; }, 10));
  EXPECT_EQ(pair_.b.user.down_text, "the RDMA device was removed (RDMA_CM_EVENT_DEVICE_REMOVAL)");
}

// The connect request of host a has arrived, but host b has not looked at it.
class RdmaWaitingRequestTest : public RdmaDevicesTest {
 protected:
  void SetUp() override {
    pair_.Open();
    ASSERT_TRUE(Connect());
    Disconnect();
    ASSERT_TRUE(pair_.Dial());
    for (int i = 0; i < 20; ++i) {
      pair_.a.Poll(0);
      pair_.fabric.RunFor(kMs);
    }
    // The listener, the device and the request.
    ASSERT_EQ(pair_.b.nic->counters().ids, 3);
  }
};

TEST_F(RdmaWaitingRequestTest, RemovedDeviceIsClosedAfterRejection) {
  pair_.b.provider->Void(1);
  pair_.b.nic->Unplug(kHostB);
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.b.nic->counters().pds, 0);
  EXPECT_EQ(pair_.b.nic->counters().ids, 0);
}

TEST_F(RdmaWaitingRequestTest, ShutdownDestroysRequestOnce) {
  pair_.b.Poll(0);
  pair_.b.provider->Shutdown();
  EXPECT_TRUE(pair_.b.nic->counters().NothingLeft());
  EXPECT_TRUE(pair_.NothingLeft());
}

TEST_F(RdmaDevicesTest, LinksShareDeviceAndWhatItHasRefused) {
  pair_.fabric.options.card = &kSiw;
  pair_.Open();
  ASSERT_TRUE(Connect());
  EXPECT_GT(nic_->queue_pair_attempts, 1);
  Disconnect();
  nic_->queue_pair_attempts = 0;
  ASSERT_TRUE(Connect());
  EXPECT_EQ(nic_->queue_pair_attempts, 1);
  EXPECT_EQ(nic_->counters().pds, 1);
}

TEST_F(RdmaDevicesTest, ClosedLinkIsDisconnectedAndLeavesNothingBehind) {
  pair_.Open();
  const size_t watched = pair_.a.poller->watched();
  ASSERT_TRUE(Connect());
  uintptr_t slot = 0;
  pair_.a.user.on_frame = [&](absl::string_view frame) {
    slot = reinterpret_cast<uintptr_t>(frame.data());
  };
  pair_.b.Send(TestFrame(FrameType::kData, "x"));
  ASSERT_TRUE(pair_.RunUntil([&] { return slot != 0; }));
  // msync fails for pages that are not mapped. The first slot starts a page.
  const auto is_mapped = [&] { return msync(reinterpret_cast<void*>(slot), 1, MS_ASYNC) == 0; };
  EXPECT_TRUE(is_mapped());
  Disconnect();
  EXPECT_FALSE(is_mapped());
  EXPECT_EQ(nic_->disconnects, 1);
  EXPECT_EQ(nic_->unacknowledged_events, 0);
  EXPECT_EQ(pair_.a.poller->watched(), watched);
}

TEST_F(RdmaDevicesTest, ShutdownReleasesEverything) {
  pair_.Open();
  ASSERT_TRUE(Connect());
  pair_.a.provider->Shutdown();
  EXPECT_TRUE(nic_->counters().NothingLeft());
  EXPECT_EQ(pair_.a.provider->links(), 0u);
  EXPECT_EQ(pair_.a.poller->watched(), 0u);
}

TEST_F(RdmaDevicesTest, ShutdownReportsDeviceThatDoesNotRespond) {
  pair_.Open();
  ASSERT_TRUE(Connect());
  log_.clear();
  nic_->SlowCall(1);
  pair_.a.provider->Shutdown();
  EXPECT_EQ(log_,
            Lines{"error rdma: a device does not respond; its links are closed when it does"});
  EXPECT_TRUE(pair_.NothingLeft());
}

TEST_F(RdmaDevicesTest, QueuePairBeyondTheLimitOfLockedMemoryNamesTheRemedy) {
  nic_->queue_pair_error = ENOMEM;
  pair_.Open();
  ASSERT_TRUE(pair_.Dial());
  pair_.RunFor(5000);
  EXPECT_TRUE(absl::StrContains(pair_.a.user.down_text, "cannot create a queue pair"));
  EXPECT_TRUE(absl::StrContains(pair_.a.user.down_text, "ulimit -l")) << pair_.a.user.down_text;
}

TEST_F(RdmaDevicesTest, AcceptorWithoutResourcesRejectsRequest) {
  pair_.fabric.options.card = &kIrdmaRoce;
  pair_.b.options.rdma_receive_slots = 4096;
  pair_.Open();
  ASSERT_TRUE(pair_.Dial());
  pair_.RunFor(5000);
  EXPECT_EQ(pair_.a.user.down_text,
            "the peer refuses the connection: resource_exhausted; its log has the cause, usually "
            "its limit of locked memory (ulimit -l)");
  EXPECT_EQ(pair_.b.provider->links(), 0u);
  EXPECT_TRUE(absl::StartsWith(log_.back(), "warning rdma: cannot accept a link from node 1"));
}

TEST_F(RdmaDevicesTest, EachWakeUpIsCountedAndManyAreAcknowledgedTogether) {
  pair_.Open();
  ASSERT_TRUE(Connect());
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(pair_.a.provider->PrepareSleep(), 0);
    pair_.b.Send(TestFrame(FrameType::kData, "x"));
    pair_.fabric.RunFor(kMs);
    ASSERT_EQ(nic_->counters().notifications, uint64_t{1} + i);
    pair_.Poll();
  }
  EXPECT_EQ(pair_.a.provider->counters().wakes, 100u);
  EXPECT_GE(nic_->notification_acks, 1);
  EXPECT_LE(nic_->notification_acks, 10);
}

}  // namespace
}  // namespace hawser
