#ifndef HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_POLLER_H_
#define HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_POLLER_H_

// FakePoller is a Poller that waits in the virtual time of a FakeFabric.

#include <atomic>
#include <cstdint>
#include <vector>

#include "base/check.h"
#include "tests/transport/link/rdma/fake_nic.h"
#include "transport/link/poller.h"

namespace hawser {

// Watches the descriptors of one FakeNic. Each node of a test has one instance. Not thread-safe.
class FakePoller final : public Poller {
 public:
  explicit FakePoller(FakeNic* nic) : nic_(nic) {}

  absl::Status Watch(int descriptor, uint32_t /*events*/, DescriptorEvents* user) override {
    HAWSER_CHECK(!nic_->IsShared(descriptor));
    descriptors_.push_back(descriptor);
    users_.push_back(user);
    return absl::OkStatus();
  }
  void Forget(int /*descriptor*/, DescriptorEvents* user) override {
    for (size_t i = 0; i < users_.size(); ++i) {
      if (users_[i] != user) continue;
      users_.erase(users_.begin() + static_cast<std::ptrdiff_t>(i));
      descriptors_.erase(descriptors_.begin() + static_cast<std::ptrdiff_t>(i));
      return;
    }
  }
  int Wait(int64_t deadline_ns) override {
    was_woken_ = woken_.exchange(false);
    if (was_woken_) return 0;
    ready_ = nic_->Wait(descriptors_, deadline_ns, &woken_);
    return __builtin_popcountll(ready_);
  }
  int Dispatch() override {
    int handled = 0;
    const std::vector<DescriptorEvents*> users = users_;
    for (size_t i = 0; i < users.size(); ++i) {
      if ((ready_ >> i & 1) != 0) handled += users[i]->OnReady(EPOLLIN);
    }
    return handled;
  }
  bool woken() const override { return was_woken_; }
  void Wake() override { woken_ = true; }
  int descriptor() const override { return -1; }
  void SetTimer(int64_t /*deadline_ns*/) override {}
  int64_t NowNs() const override { return nic_->NowNs(); }

  // Returns the number of watched descriptors.
  size_t watched() const { return descriptors_.size(); }

 private:
  FakeNic* const nic_;
  std::vector<int> descriptors_;
  std::vector<DescriptorEvents*> users_;
  uint64_t ready_ = 0;
  std::atomic<bool> woken_{false};
  bool was_woken_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_POLLER_H_
