#ifndef HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_PAIR_H_
#define HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_PAIR_H_

// RdmaPair runs two RdmaProviders on a FakeFabric and records the events of their links.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/support/raw_frames.h"
#include "tests/transport/link/rdma/fake_nic.h"
#include "tests/transport/link/rdma/fake_poller.h"
#include "transport/link/link.h"
#include "transport/link/poller.h"
#include "transport/link/rdma/rdma_provider.h"
#include "transport/wire/frame.h"

namespace hawser {

// The user of one link, which records its events.
class RecordingUser : public LinkEvents {
 public:
  void OnLinkUp() override { up = true; }
  void OnFrame(ReceiveBuffer* buffer, absl::string_view frame) override {
    ++frames_seen;
    if (keep_bytes) frames.emplace_back(frame);
    if (keep_buffers) {
      buffer->Ref();
      buffers.push_back(buffer);
    }
    if (on_frame) on_frame(frame);
  }
  void OnProtocolError(absl::string_view what) override { garbage = std::string(what); }
  void OnLinkWritable() override { ++writables; }
  void OnLinkDown(absl::string_view text) override {
    down = true;
    link = nullptr;
    down_text = std::string(text);
  }
  void OnLinkUnauthenticated(absl::string_view text) override {
    unauthenticated = true;
    OnLinkDown(text);
  }
  void ReleaseBuffers() {
    for (ReceiveBuffer* buffer : buffers) buffer->Unref();
    buffers.clear();
  }

  Link* link = nullptr;
  bool up = false;
  bool down = false;
  bool unauthenticated = false;
  bool keep_bytes = true;
  bool keep_buffers = false;
  uint64_t frames_seen = 0;
  int writables = 0;
  std::string down_text;
  std::string garbage;
  std::vector<std::string> frames;
  std::vector<ReceiveBuffer*> buffers;
  std::function<void(absl::string_view)> on_frame;
};

// One host with its NIC, its provider, and the user of its only link.
struct RdmaHost : public LinkAcceptor {
  LinkEvents* OnAccepted(Link* link) override {
    ++accepted;
    if (refuse) return nullptr;
    user.link = link;
    user.up = true;
    return &user;
  }
  void BeforeEvents() override { ++turns; }
  int64_t events_ns() const override { return poller->NowNs(); }

  // Sends a frame and flushes.
  void Send(absl::string_view frame);
  void SendUnflushed(absl::string_view frame);

  // Creates the provider.
  void Open();
  // Returns true if the provider has an address, which takes some time after Open.
  bool Listens() const { return !provider->addresses().empty(); }
  // Polls like the event loop of a node. Returns the number of events.
  int Poll(int64_t deadline_ns) { return links->Poll(deadline_ns); }

  FakeNic* nic = nullptr;
  Options options;
  std::unique_ptr<FakePoller> poller;
  std::unique_ptr<RdmaProvider> provider;
  std::unique_ptr<LinkPoller> links;
  RecordingUser user;
  bool refuse = false;
  int accepted = 0;
  int turns = 0;
};

// Two hosts. Host a is node 1 and dials, host b is node 2.
class RdmaPair {
 public:
  explicit RdmaPair(const FakeFabricOptions& fabric_options = {});
  ~RdmaPair();

  // Creates the providers, and waits until they listen. The options of the hosts may be changed
  // before.
  void Open();
  // Returns the path from host a to host b.
  LinkPath path() const { return {"10.0.0.1", b.provider->addresses()[0]}; }
  // Requests a ticket and dials with it. Returns false if one of these steps fails.
  bool Dial();
  // Dials, and waits until the link is up on both hosts. Returns false if it is not.
  bool Connect();
  // Polls both hosts and advances the virtual time until `done` returns true. Returns false after
  // `for_ms`.
  bool RunUntil(const std::function<bool()>& done, int64_t for_ms = 10000);
  void RunFor(int64_t us);
  // Polls each host once.
  void Poll();
  // Destroys the providers. Returns true if no objects are left on both NICs.
  bool NothingLeft();

  FakeFabric fabric;
  RdmaHost a;
  RdmaHost b;
  TicketParties parties;
  TicketRequest request;
  Ticket ticket;
};

// Runs each test with every card that links can use. Each derived class needs an instance of
// HAWSER_TEST_WITH_ALL_CARDS.
class RdmaCardTest : public ::testing::TestWithParam<const CardProfile*> {
 protected:
  RdmaCardTest() { FakeFabricOptions::default_card = GetParam(); }
  ~RdmaCardTest() override { FakeFabricOptions::default_card = &kRxe; }
};

#define HAWSER_TEST_WITH_ALL_CARDS(test)                                   \
  INSTANTIATE_TEST_SUITE_P(Cards, test, ::testing::ValuesIn(kUsableCards), \
                           [](const auto& info) { return std::string(info.param->name); })

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_PAIR_H_
