#ifndef HAWSER_TRANSPORT_LINK_RDMA_VERBS_H_
#define HAWSER_TRANSPORT_LINK_RDMA_VERBS_H_

// Verbs is the interface to the functions of libibverbs and librdmacm that RDMA links use.
// DeviceCalls keeps those that can block away from the loop thread.

#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/log.h"
#include "base/mutex.h"
#include "transport/link/rdma/local_host.h"

namespace hawser {

// Runs functions, one after the other, on another thread, and hands over their results to the loop
// thread. Their log lines are results, too, so that the sink of a node is not used after it has
// stopped.
//
// Each RdmaProvider has one instance. Loop thread only.
class DeviceCalls {
 public:
  using Work = absl::AnyInvocable<void() &&>;

  // Runs functions in order. The destructor waits until all of them have run.
  class Thread {
   public:
    virtual ~Thread() = default;
    virtual void Run(Work work) = 0;
    // Waits until all functions have run. Returns false if this takes longer than `limit_ns`.
    virtual bool Wait(int64_t limit_ns) = 0;
  };

  // Calls `wake` on the other thread when there are results.
  DeviceCalls(std::unique_ptr<Thread> thread, std::function<void()> wake);
  DeviceCalls(const DeviceCalls&) = delete;
  DeviceCalls& operator=(const DeviceCalls&) = delete;

  // Runs `call` on the other thread.
  void Run(Work call);
  // Runs `call` on the other thread, and then `done` with its result, if any, in TakeResults.
  template <typename Call, typename Done>
  void Run(Call call, Done done) {
    using Result = std::invoke_result_t<Call>;
    // The result is added by a function of its own, so that tests can let time pass before it.
    if constexpr (std::is_void_v<Result>) {
      Run(std::move(call));
      thread_->Run([this, done = std::move(done)]() mutable { Add(std::move(done)); });
    } else {
      auto result = std::make_shared<Result>();
      Run([call = std::move(call), result]() mutable { *result = call(); });
      thread_->Run([this, result, done = std::move(done)]() mutable {
        Add([result, done = std::move(done)]() mutable { done(std::move(*result)); });
      });
    }
  }

  // Returns true if TakeResults would do something.
  bool has_results() const { return has_results_.load(std::memory_order_relaxed); }
  // Returns the number of results.
  int TakeResults();

  // Waits until all calls have run, and drops their results. Nothing may be run afterwards. Returns
  // false if the calls take longer than `limit_ns`: they continue, but `wake` is not called again.
  bool Join(int64_t limit_ns);

 private:
  void Add(Work done);
  std::vector<Work> Exchange();

  const LogSink log_sink_;  // Of the other thread.
  std::atomic<bool> has_results_{false};
  Mutex mu_;
  std::function<void()> wake_ ABSL_GUARDED_BY(mu_);
  std::vector<Work> results_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<Thread> thread_;
};

// Gives access to the RDMA libraries, the addresses of the host, and the clock.
//
// The methods are named after the functions of the libraries. They return 0 or a positive errno.
// Methods that create an object return nullptr and set errno if they fail. GetCmEvent and
// GetCqEvent never block, but return EAGAIN if there is no event.
//
// There is no method for the asynchronous events of a device. librdmacm opens each device once per
// process, so all its users share one queue of events, and would take the events of each other's
// queue pairs. Failed completions, the connection manager and PINGs report the same failures.
//
// LoadVerbs returns the only instance of the process that uses the real libraries. Tests use
// simulated devices. Threads: any, but each object of the libraries must be used by one thread at a
// time.
class Verbs {
 public:
  virtual ~Verbs() = default;

  // --- Connection manager ---

  virtual rdma_event_channel* CreateEventChannel() = 0;
  virtual void DestroyEventChannel(rdma_event_channel* channel) = 0;
  // The context of a new id is nullptr, and so is that of the requests to a listener.
  virtual rdma_cm_id* CreateId(rdma_event_channel* channel) = 0;
  // Destroys `id` and drops its events that were not fetched. REQUIRES: all fetched events of `id`
  // were acknowledged.
  virtual void DestroyId(rdma_cm_id* id) = 0;
  virtual int BindAddr(rdma_cm_id* id, const sockaddr* address) = 0;
  virtual int Listen(rdma_cm_id* id, int backlog) = 0;
  virtual int ResolveAddr(rdma_cm_id* id, const sockaddr* source, const sockaddr* target,
                          int timeout_ms) = 0;
  virtual int ResolveRoute(rdma_cm_id* id, int timeout_ms) = 0;
  // Takes the place of ResolveRoute, with a route that is known.
  virtual int SetRoute(rdma_cm_id* id, const ibv_sa_path_rec& route) = 0;
  // Sets an option of a connection or of a listener that has one byte:
  // RDMA_OPTION_ID_ACK_TIMEOUT or RDMA_OPTION_ID_TOS.
  virtual int SetOption(rdma_cm_id* id, int option, uint8_t value) = 0;
  virtual int CreateQp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* attributes) = 0;
  virtual void DestroyQp(rdma_cm_id* id) = 0;
  virtual int Connect(rdma_cm_id* id, rdma_conn_param* parameters) = 0;
  virtual int Accept(rdma_cm_id* id, rdma_conn_param* parameters) = 0;
  virtual int Reject(rdma_cm_id* id, const void* data, uint8_t bytes) = 0;
  virtual int Disconnect(rdma_cm_id* id) = 0;
  virtual int GetCmEvent(rdma_event_channel* channel, rdma_cm_event** event) = 0;
  virtual void AckCmEvent(rdma_cm_event* event) = 0;

  // --- Devices, their memory and completions ---

  virtual int QueryDevice(ibv_context* device, ibv_device_attr* attributes) = 0;
  virtual int QueryPort(ibv_context* device, uint8_t port, ibv_port_attr* attributes) = 0;
  virtual ibv_pd* AllocPd(ibv_context* device) = 0;
  virtual int DeallocPd(ibv_pd* pd) = 0;
  virtual ibv_mr* RegMr(ibv_pd* pd, void* memory, size_t bytes, int access) = 0;
  virtual int DeregMr(ibv_mr* region) = 0;
  virtual ibv_comp_channel* CreateCompChannel(ibv_context* device) = 0;
  virtual int DestroyCompChannel(ibv_comp_channel* channel) = 0;
  virtual ibv_cq* CreateCq(ibv_context* device, int entries, ibv_comp_channel* channel) = 0;
  virtual int DestroyCq(ibv_cq* queue) = 0;
  virtual int GetCqEvent(ibv_comp_channel* channel, ibv_cq** queue) = 0;
  virtual void AckCqEvents(ibv_cq* queue, unsigned events) = 0;
  virtual int ModifyQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) = 0;
  virtual int QueryQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) = 0;

  // --- The host ---

  // Returns 0 if this host has no RDMA device, otherwise a number that changes when devices or IP
  // addresses appear or disappear. Never blocks.
  virtual uint64_t HostStamp() = 0;
  // Releases what the libraries still keep of devices that were removed. All objects on these
  // devices must have been destroyed.
  virtual void ForgetRemovedDevices() = 0;
  // See ListLocalAddresses.
  virtual std::vector<LocalAddress> LocalAddresses() = 0;
  // Returns how many more bytes this process may register, or kNoLockLimit.
  virtual uint64_t LockableBytes() = 0;
  virtual int64_t NowNs() = 0;
  // Returns a thread for the other methods, most of which can block.
  virtual std::unique_ptr<DeviceCalls::Thread> StartThread() = 0;
};

// Returns the size of the largest packet. IBV_MTU_256 is 1, IBV_MTU_512 is 2, and so on.
constexpr uint32_t MtuBytes(int mtu) { return 128u << mtu; }

// Calls a function of the libraries. Returns 0 or a positive errno. A failed function returns -1
// and sets errno, or returns the errno itself, which is negative in some drivers. Returns EINVAL if
// a driver gives no reason.
template <typename Function, typename... Arguments>
int CallVerbs(Function function, Arguments... arguments) {
  errno = 0;
  const int result = function(arguments...);
  if (result == -1) return errno == 0 ? EINVAL : errno;
  return result < 0 ? -result : result;
}

// Calls a function that creates an object. Returns nullptr and sets errno if the function fails.
template <typename Function, typename... Arguments>
auto CreateWithVerbs(Function function, Arguments... arguments) {
  errno = 0;
  auto* const created = function(arguments...);
  if (created == nullptr && errno == 0) errno = EINVAL;
  return created;
}

// The functions below are used for every frame. Like the inline functions of libibverbs, they call
// the driver of the device directly.
inline int PostSend(ibv_qp* qp, ibv_send_wr* requests, ibv_send_wr** bad) {
  return qp->context->ops.post_send(qp, requests, bad);
}
inline int PostReceive(ibv_qp* qp, ibv_recv_wr* requests, ibv_recv_wr** bad) {
  return qp->context->ops.post_recv(qp, requests, bad);
}
inline int PollCq(ibv_cq* queue, int entries, ibv_wc* completions) {
  return queue->context->ops.poll_cq(queue, entries, completions);
}
inline int RequestNotify(ibv_cq* queue, bool solicited_only) {
  return queue->context->ops.req_notify_cq(queue, solicited_only ? 1 : 0);
}

// The explanation if the host has no RDMA device.
inline constexpr char kNoRdmaDevice[] =
    "this host has no RDMA device (/sys/class/infiniband is empty); check the card and its driver "
    "with "
    "hawserctl doctor, or add a software device: rdma link add rxe0 type rxe netdev INTERFACE";

// Loads libibverbs and librdmacm on the first call. Returns Unavailable, with a remedy in the text,
// if the libraries are missing.
absl::StatusOr<Verbs*> LoadVerbs();

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_VERBS_H_
