// Polls the links and devices of an RdmaProvider, and destroys links that have ended.

#include "transport/link/rdma/rdma_provider.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/link/rdma/crypto.h"

namespace hawser {
namespace {

// How long a closed link may take to send its remaining frames.
constexpr int64_t kClosingNs = 200 * kMs;
// How often the provider looks for new devices and addresses.
constexpr int64_t kUpdateIntervalNs = 1000 * kMs;
// How many times the provider looks for RDMA addresses after a change, because a device can use its
// addresses only some time after it has appeared.
constexpr int kLooks = 4;
// How long Shutdown waits for devices.
constexpr int64_t kJoinNs = 1000 * kMs;

// Logs why a node with rdma_listen_address cannot listen there, unless `before` had that cause.
void WarnOfAbsence(const Options& options, const RdmaListeners::State& before,
                   absl::string_view cause) {
  if (options.rdma_listen_address.empty()) return;
  if (before.addresses.empty() && before.absence == cause) return;
  Log(LogLevel::kWarning, absl::StrCat("rdma_listen_address is set, but cannot be used: ", cause));
}

}  // namespace

absl::StatusOr<std::unique_ptr<RdmaProvider>> RdmaProvider::Create(const Options& options,
                                                                   Verbs* verbs, Poller* poller) {
  if (absl::Status status = RdmaListeners::CheckOptions(options); !status.ok()) return status;
  if (absl::Status status = CheckCryptography(); !status.ok()) return status;
  std::unique_ptr<RdmaProvider> provider(new RdmaProvider(options, verbs, poller));
  provider->UpdateListeners(verbs->NowNs());
  return provider;
}

RdmaProvider::RdmaProvider(const Options& options, Verbs* verbs, Poller* poller)
    : options_(options),
      verbs_(verbs),
      poller_(poller),
      spin_ns_max_(int64_t{std::min(options.tuning.rdma_spin_us_max, kBriefSpinUs)} * 1000),
      connector_(std::make_unique<RdmaConnector>(options, verbs)),
      device_calls_(
          std::make_unique<DeviceCalls>(verbs->StartThread(), [poller] { poller->Wake(); })),
      host_memory_(connector_->host_memory()),
      book_(options.tuning.rdma_ticket_ms) {
  listening_.absence = kDevicesAreBeingOpened;
}

RdmaProvider::~RdmaProvider() { Shutdown(); }

void RdmaProvider::WatchConnectionManager() {
  const absl::Status status = poller_->Watch(listening_.descriptor, EPOLLIN, this);
  if (!status.ok()) Log(LogLevel::kError, absl::StrCat("rdma: ", status.message()));
}

int RdmaProvider::OnReady(uint32_t /*events*/) {
  // The descriptor stays readable until the other thread has taken the events.
  poller_->Forget(listening_.descriptor, this);
  device_calls_->Run([connector = connector_.get()] { return connector->TakeEvents(); },
                     [this](const std::vector<RdmaConnector::Event>& events) {
                       WatchConnectionManager();
                       for (const RdmaConnector::Event& event : events) OnEvent(event);
                     });
  return 0;
}

int RdmaProvider::PollOnce(int64_t now_ns) {
  int handled = 0;
  bool over = std::exchange(sweep_due_, false);
  for (size_t i = 0; i < links_.size(); ++i) {
    RdmaLink* const link = links_[i].get();
    if (link->up() || link->failed()) handled += link->Poll();
  }
  if (device_calls_->has_results()) {
    handled += device_calls_->TakeResults();
    over = true;
  }
  if (over || sweep_due_ || now_ns >= next_deadline_ns_) Sweep(now_ns);
  return handled;
}

bool RdmaProvider::NeedsPoll() const {
  return HasWork() || std::any_of(links_.begin(), links_.end(),
                                  [](const auto& link) { return link->NeedsPoll(); });
}

int64_t RdmaProvider::SpinUntilNs(bool has_spare_core) const {
  int64_t until_ns = std::max(spin_.until_ns(), has_spare_core ? load_spin_.until_ns() : 0);
  for (const auto& link : links_) until_ns = std::max(until_ns, link->spin_until_ns());
  return until_ns;
}

int RdmaProvider::PrepareSleep() {
  int handled = 0;
  for (size_t i = 0; i < links_.size(); ++i) {
    RdmaLink* const link = links_[i].get();
    if (!link->up()) continue;
    link->Arm();
    // There is no notification for completions that were in the queue before Arm.
    handled += link->Poll();
    if (link->over()) handled = std::max(handled, 1);
  }
  return handled;
}

void RdmaProvider::Sweep(int64_t now_ns) {
  next_deadline_ns_ = kNever;
  for (const auto& link : links_) {
    if (link->closing() && link->deadline_ns == 0) link->deadline_ns = now_ns + kClosingNs;
    if (link->deadline_ns != 0 && now_ns >= link->deadline_ns && !link->over()) {
      link->Down("timeout while establishing or closing the connection");
    }
    if (!link->over() && link->deadline_ns != 0) {
      next_deadline_ns_ = std::min(next_deadline_ns_, link->deadline_ns);
    }
    if (link->over() && !link->released) Destroy(link.get());
  }
  UpdateListeners(now_ns);
}

void RdmaProvider::Destroy(RdmaLink* link) {
  if (link->watched) poller_->Forget(link->endpoint()->channel()->fd, link);
  link->Release();
  device_calls_->Run(
      [connector = connector_.get(), link] { connector->Close(link->endpoint()); },
      [this, link] {
        link->ReleasePayloads();
        links_.erase(std::find_if(links_.begin(), links_.end(),
                                  [link](const auto& owned) { return owned.get() == link; }));
      });
}

void RdmaProvider::UpdateListeners(int64_t now_ns) {
  if (now_ns >= next_update_ns_) {
    next_update_ns_ = now_ns + kUpdateIntervalNs;
    const uint64_t stamp = verbs_->HostStamp();
    if (std::exchange(host_stamp_, stamp) != stamp) looks_left_ = kLooks;
    if (stamp == 0 && listening_.descriptor < 0) {
      WarnOfAbsence(options_, listening_, kNoRdmaDevice);
      listening_.absence = kNoRdmaDevice;
    }
    if (looks_left_ > 0 && !updating_) {
      --looks_left_;
      updating_ = true;
      device_calls_->Run(
          [connector = connector_.get(), stamp] { return connector->UpdateListeners(stamp != 0); },
          [this](RdmaListeners::State listening) {
            updating_ = false;
            if (!listening.complete) looks_left_ = kLooks;
            const bool watched = listening_.descriptor >= 0;
            if (listening.addresses.empty()) WarnOfAbsence(options_, listening_, listening.absence);
            listening_ = std::move(listening);
            if (!watched && listening_.descriptor >= 0) WatchConnectionManager();
          });
    }
  }
  next_deadline_ns_ = std::min(next_deadline_ns_, next_update_ns_);
}

bool RdmaProvider::Lingers() const {
  return std::any_of(links_.begin(), links_.end(), [](const auto& l) { return l->closing(); });
}

void RdmaProvider::Shutdown() {
  if (std::exchange(shut_down_, true)) return;
  if (listening_.descriptor >= 0) poller_->Forget(listening_.descriptor, this);
  for (const auto& link : links_) {
    if (!link->released) Destroy(link.get());
  }
  device_calls_->Run([connector = connector_.get()] { connector->CloseAll(); });
  while (!device_calls_->Join(kJoinNs)) {
    // A device may send payloads of the application until its queue pairs are destroyed.
    const bool reads = std::any_of(links_.begin(), links_.end(),
                                   [](const auto& link) { return link->has_payloads(); });
    if (!reads) return AbandonCalls();
  }
  for (const auto& link : links_) link->ReleasePayloads();
  links_.clear();
}

void RdmaProvider::AbandonCalls() {
  Log(LogLevel::kError, "rdma: a device does not respond; its links are closed when it does");
  struct Kept {
    std::unique_ptr<RdmaConnector> connector;
    std::unique_ptr<DeviceCalls> calls;
    std::vector<std::unique_ptr<RdmaLink>> links;
    Kept* previous;
  };
  static std::atomic<Kept*> last{nullptr};
  auto* const kept =
      new Kept{std::move(connector_), std::move(device_calls_), std::move(links_), nullptr};
  kept->previous = last.exchange(kept);
}

}  // namespace hawser
