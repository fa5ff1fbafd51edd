// With HAWSER_TEST_LOOP=shared, gives LoopMode::kShared to each transport of a test program that
// would have LoopMode::kThread, and a thread that calls Poll and stays away at random.
//
// The linker redirects three functions of Transport here (--wrap in BUILD.bazel).

#include <atomic>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <thread>

#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "transport/transport.h"

namespace hawser {

using CreatedTransport = absl::StatusOr<std::unique_ptr<Transport>>;

#define HAWSER_CREATE "_ZN6hawser9Transport6CreateERKNS_7OptionsEPNS_11RaftHandlerE"
#define HAWSER_START "_ZN6hawser9Transport5StartEv"
#define HAWSER_DESTROY "_ZN6hawser9TransportD1Ev"
CreatedTransport RealCreate(const Options&, RaftHandler*) __asm__("__real_" HAWSER_CREATE);
CreatedTransport WrappedCreate(const Options&, RaftHandler*) __asm__("__wrap_" HAWSER_CREATE);
absl::Status RealStart(Transport*) __asm__("__real_" HAWSER_START);
absl::Status WrappedStart(Transport*) __asm__("__wrap_" HAWSER_START);
void RealDestroy(Transport*) __asm__("__real_" HAWSER_DESTROY);
void WrappedDestroy(Transport*) __asm__("__wrap_" HAWSER_DESTROY);

namespace {

// Plays the thread of a Raft from Start until its destruction.
class RandomPoller {
 public:
  explicit RandomPoller(Transport* transport) : transport_(transport) {}
  ~RandomPoller() {
    ends_ = true;
    transport_->Wake();
    if (thread_.joinable()) thread_.join();
  }

  void Start() {
    thread_ = std::thread([this] { Run(); });
  }

 private:
  void Run() {
    std::minstd_rand random;
    // Without a deadline, 0 means that the transport has stopped.
    while (!ends_ && transport_->Poll(absl::InfiniteFuture()) != 0) {
      if (random() % 64 == 0) absl::SleepFor(absl::Microseconds(random() % 4000));
    }
  }

  Transport* const transport_;
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

struct Pollers {
  std::mutex mu;
  std::map<const Transport*, std::unique_ptr<RandomPoller>> by_transport;
};

Pollers& AllPollers() {
  static auto* const pollers = new Pollers;
  return *pollers;
}

}  // namespace

CreatedTransport WrappedCreate(const Options& options, RaftHandler* handler) {
  static const bool shares = absl::NullSafeStringView(std::getenv("HAWSER_TEST_LOOP")) == "shared";
  if (!shares || options.loop_mode != LoopMode::kThread) return RealCreate(options, handler);
  Options shared = options;
  shared.loop_mode = LoopMode::kShared;
  CreatedTransport created = RealCreate(shared, handler);
  if (created.ok()) {
    const std::lock_guard<std::mutex> lock(AllPollers().mu);
    AllPollers().by_transport[created->get()] = std::make_unique<RandomPoller>(created->get());
  }
  return created;
}

absl::Status WrappedStart(Transport* transport) {
  absl::Status status = RealStart(transport);
  const std::lock_guard<std::mutex> lock(AllPollers().mu);
  const auto found = AllPollers().by_transport.find(transport);
  if (status.ok() && found != AllPollers().by_transport.end()) found->second->Start();
  return status;
}

void WrappedDestroy(Transport* transport) {
  {
    std::unique_lock<std::mutex> lock(AllPollers().mu);
    const auto poller = AllPollers().by_transport.extract(transport);
    lock.unlock();
    // The poller can be inside a callback that waits for the end of the delivery.
    if (!poller.empty()) transport->Stop(absl::ZeroDuration());
  }
  RealDestroy(transport);
}

}  // namespace hawser
