#ifndef HAWSER_TESTS_TRANSPORT_LINK_GRPC_PROVIDER_FIXTURE_H_
#define HAWSER_TESTS_TRANSPORT_LINK_GRPC_PROVIDER_FIXTURE_H_

// ProviderFixture is a fixture with a GrpcProvider that the thread of the test polls, and with link
// users that record their events. In StoppedClockFixture, the test also controls the time.

#include <gtest/gtest.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "transport/link/grpc/grpc_provider.h"
#include "transport/link/link.h"
#include "transport/link/poller.h"

namespace hawser {

// The user of one link, which records its events.
class LinkUser : public LinkEvents {
 public:
  void OnLinkUp() override { up = true; }
  void OnFrame(ReceiveBuffer* buffer, absl::string_view frame) override {
    frames.emplace_back(frame);
    if (on_frame) on_frame(buffer);
  }
  void OnPartialFrame() override { ++partial; }
  void OnProtocolError(absl::string_view what) override {
    garbage = std::string(what);
    Close();
  }
  void OnLinkWritable() override { ++writable; }
  void OnLinkExpiring() override { ++expiring; }
  void OnLinkUnauthenticated(absl::string_view text) override {
    unauthenticated = true;
    OnLinkDown(text);
  }
  void OnLinkDown(absl::string_view text) override {
    link = nullptr;
    down = std::string(text);
    if (on_down) on_down();
  }

  void Send(absl::string_view bytes) const {
    const FrameBuffer frame = link->Allocate(bytes.size());
    bytes.copy(frame.data, bytes.size());
    link->Send(frame, bytes.size());
    link->Flush();
  }
  void Close() {
    link->Close();
    link = nullptr;
  }

  Link* link = nullptr;  // nullptr after the link has ended.
  bool up = false;
  std::vector<std::string> frames;
  std::string garbage;
  std::string down;
  int writable = 0;
  int expiring = 0;
  int partial = 0;
  bool unauthenticated = false;
  std::function<void(ReceiveBuffer*)> on_frame;
  std::function<void()> on_down;
};

// Passes all calls to another poller, but reports the time `*stopped_ns` unless that is 0.
class ClockPoller : public Poller {
 public:
  ClockPoller(Poller* real, const int64_t* stopped_ns) : real_(real), stopped_ns_(stopped_ns) {}

  absl::Status Watch(int descriptor, uint32_t events, DescriptorEvents* user) override {
    return real_->Watch(descriptor, events, user);
  }
  void Forget(int descriptor, DescriptorEvents* user) override { real_->Forget(descriptor, user); }
  int Wait(int64_t deadline_ns) override { return real_->Wait(deadline_ns); }
  bool woken() const override { return real_->woken(); }
  int Dispatch() override { return real_->Dispatch(); }
  void Wake() override { real_->Wake(); }
  int descriptor() const override { return real_->descriptor(); }
  void SetTimer(int64_t deadline_ns) override { real_->SetTimer(deadline_ns); }
  int64_t NowNs() const override { return *stopped_ns_ != 0 ? *stopped_ns_ : real_->NowNs(); }

 private:
  Poller* const real_;
  const int64_t* const stopped_ns_;
};

// Runs a provider that listens on 127.0.0.1.
class ProviderFixture : public ::testing::Test, private LinkAcceptor {
 protected:
  // Creates and starts the provider. Tests call this first, but may change options_ before.
  void Start() {
    poller_ = *EpollPoller::Create();
    clock_ = std::make_unique<ClockPoller>(poller_.get(), &stopped_ns_);
    auto provider = GrpcProvider::Create(options_, clock_.get());
    ASSERT_TRUE(provider.ok()) << provider.status();
    provider_ = *std::move(provider);
    LinkAcceptor* const acceptor = this;
    provider_->Start(acceptor);
  }

  // Polls until `done` returns true. Returns false after 10 s.
  bool PollUntil(const std::function<bool()>& done) {
    const int64_t end_ns = poller_->NowNs() + int64_t{10000000000};
    while (!done()) {
      const int64_t now_ns = poller_->NowNs();
      if (now_ns >= end_ns) return false;
      // The timeout is short because `done` may depend on events that do not wake the provider.
      PollOnce(now_ns + 1000000);
    }
    return true;
  }

  // Handles all pending events. If there are none, waits for events until `deadline_ns`.
  void PollOnce(int64_t deadline_ns) {
    provider_->PollOnce(clock_->NowNs());
    if (stopped_ns_ == 0) deadline_ns = std::min(deadline_ns, provider_->NextDeadlineNs());
    ++waits_;
    if (poller_->Wait(Due() ? 0 : deadline_ns) > 0) poller_->Dispatch();
  }

  // Returns true if the provider wants to be polled now.
  bool Due() const {
    return provider_->HasWork() || provider_->NextDeadlineNs() <= clock_->NowNs();
  }

  const std::string& address() const { return provider_->listen_address(); }

  Options options_;
  std::unique_ptr<EpollPoller> poller_;
  int64_t stopped_ns_ = 0;  // The time for the provider; 0 for the real time.
  std::unique_ptr<ClockPoller> clock_;
  bool accepts_ = true;  // False if the links that clients open are closed.
  int before_events_ = 0;
  std::vector<std::unique_ptr<LinkUser>> users_;  // The users of accepted links.
  std::vector<CloseReason> refused_;
  int waits_ = 0;
  std::unique_ptr<GrpcProvider> provider_;

 private:
  LinkEvents* OnAccepted(Link* link) override {
    if (!accepts_) return nullptr;
    users_.push_back(std::make_unique<LinkUser>());
    users_.back()->link = link;
    return users_.back().get();
  }
  void BeforeEvents() override { ++before_events_; }
  void OnRefused(CloseReason reason) override { refused_.push_back(reason); }
};

// Time passes for the provider only when the test says so. hello_timeout_ms is 1000.
class StoppedClockFixture : public ProviderFixture {
 protected:
  StoppedClockFixture() {
    stopped_ns_ = 1000000 * kMs;
    options_.tuning.hello_timeout_ms = 1000;
  }

  // Polls until the provider would sleep.
  void Settle() {
    for (int i = 0; i < 1000; ++i) {
      PollOnce(0);
      if (!Due() && !Has(poller_->descriptor(), POLLIN)) return;
    }
    ADD_FAILURE() << "the provider never sleeps";
  }
  void Advance(int64_t ms) {
    Settle();
    stopped_ns_ += ms * kMs;
    Settle();
  }

  // Waits until a socket of the provider is ready, but does not handle the event. Returns false
  // after 10 s.
  bool AwaitEvent() {
    const int64_t end_ns = poller_->NowNs() + 10000 * kMs;
    while (poller_->Wait(end_ns) == 0) {
      if (poller_->NowNs() >= end_ns) return false;
    }
    return true;
  }
  // Waits until another thread wakes the provider. Returns false after 10 s.
  bool AwaitWake() {
    const int64_t end_ns = poller_->NowNs() + 10000 * kMs;
    do {
      if (poller_->Wait(end_ns) > 0) poller_->Dispatch();
    } while (!poller_->woken() && poller_->NowNs() < end_ns);
    return poller_->woken();
  }

  // Waits until the provider's kernel has all bytes of the other end, `socket`. Returns false after
  // 10 s. The provider is not polled.
  bool AwaitDelivery(int socket) {
    return Repeat([socket] {
      int bytes = 0;
      return ioctl(socket, SIOCOUTQ, &bytes) == 0 && bytes == 0;
    });
  }
  // Sends frames until a write finds that the other end has closed the connection. Returns false
  // after 10 s. The provider is not polled.
  bool SendUntilUnwritable(const LinkUser& user) {
    return Repeat([&] {
      user.Send("x");
      return !user.link->writable();
    });
  }
  bool Repeat(const std::function<bool()>& done) {
    const int64_t end_ns = poller_->NowNs() + 10000 * kMs;
    while (!done()) {
      if (poller_->NowNs() >= end_ns) return false;
      poll(nullptr, 0, /*timeout=*/1);
    }
    return true;
  }

  static bool Has(int descriptor, int16_t events) {
    pollfd event = {descriptor, events, 0};
    return poll(&event, 1, 0) > 0;
  }
  // Returns true if the provider has closed the connection whose other end is `socket`.
  static bool IsClosed(int socket) { return Has(socket, POLLRDHUP); }
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_GRPC_PROVIDER_FIXTURE_H_
