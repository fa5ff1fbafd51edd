#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_

// RdmaProvider creates RDMA links: it listens, dials, and owns all queue pairs.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/log_limiter.h"
#include "transport/link/link.h"
#include "transport/link/link_ticket.h"
#include "transport/link/poller.h"
#include "transport/link/rdma/rdma_connector.h"
#include "transport/link/rdma/rdma_device.h"
#include "transport/link/rdma/rdma_link.h"
#include "transport/link/rdma/spin.h"
#include "transport/link/rdma/ticket_book.h"
#include "transport/link/rdma/verbs.h"
#include "transport/options.h"

namespace hawser {

// Provides the RDMA links of a transport, with one queue pair for each link.
//
// Devices can appear and disappear at any time. Links on a device that was removed end immediately,
// and everything on the device is destroyed.
//
// Some drivers, such as soft-RoCE, remove a device only when all programs have closed it. librdmacm
// never closes the machine's last device, and opens the unused ones after a removal, so such a
// removal can wait until the process exits.
//
// The RdmaConnector makes the calls that can block, on a thread of its own. The loop thread polls
// the completion queues and makes all decisions.
//
// The event loop polls until SpinUntilNs (spin.h has the rules). After that, PrepareSleep requests
// notifications from all completion queues, and the poller sleeps.
//
// Keep these rules for connections and events:
// - Each event is acknowledged exactly once, or destroying its queue would hang.
// - A queue pair and its completion queue are destroyed together and never reused, so no completion
//   outlives its link.
// - A disconnect event ends the link, because the receive queue may not be flushed.
// - The first frame also establishes a link, because the last message of the setup can be lost.
// - Both sides set the timeout and the retries. Otherwise, noticing a dead host takes 17 s, and 7
//   retries can mean infinitely many. PINGs watch an idle link.
// - The MTU, the hop limit and the GID index come from the route. A link uses the smaller MTU of
//   its two ports.
// - Asynchronous events are not read, because that would take them from other users of the device
//   in the process.
// - ibv_fork_init hides registered pages from a child process. It is therefore called only if the
//   kernel needs it, and links have their own pages.
//
// rdma_connect.cc connects, and rdma_provider.cc does everything else.
//
// Each Transport with RDMA has one instance. Threads: see LinkProvider.
class RdmaProvider : public LinkProvider, public LinkTickets, private DescriptorEvents {
 public:
  // Listens on `options.rdma_listen_address`. If it is empty, listens on all RDMA addresses of the
  // host that `options.listen_address` covers. Succeeds also if there is no such address yet.
  // addresses() is filled soon afterwards.
  // Returns an error if the options do not permit RDMA. `verbs` and `poller` must outlive the
  // provider.
  static absl::StatusOr<std::unique_ptr<RdmaProvider>> Create(const Options& options, Verbs* verbs,
                                                              Poller* poller);
  ~RdmaProvider() override;

  // LinkProvider.
  // Returns the first of addresses(), or an empty text.
  const std::string& listen_address() const override {
    return addresses().empty() ? no_address_ : addresses()[0];
  }
  void Start(LinkAcceptor* acceptor) override { acceptor_ = acceptor; }
  // Returns nullptr, because RDMA links can only be dialed with a ticket. See Redeem.
  Link* Dial(const std::string& address, LinkEvents* events) override { return nullptr; }
  void Shutdown() override;
  int PollOnce(int64_t now_ns) override;
  bool HasWork() const override { return sweep_due_ || device_calls_->has_results(); }
  bool NeedsPoll() const override;
  int64_t SpinUntilNs(bool has_spare_core) const override;
  int PrepareSleep() override;
  int64_t NextDeadlineNs() const override { return next_deadline_ns_; }
  bool Lingers() const override;

  // LinkTickets.
  const std::vector<std::string>& addresses() const override { return listening_.addresses; }
  const std::string& absence() const override { return listening_.absence; }
  bool emulated() const override { return listening_.emulated; }
  absl::StatusOr<TicketRequest> Ask(const LinkPath& path, uint32_t epoch) override;
  Link* Redeem(const TicketParties& parties, const TicketRequest& request, const Ticket& ticket,
               LinkEvents* events) override;
  CloseReason Issue(const TicketParties& parties, const TicketRequest& request, Ticket* ticket,
                    std::string* text) override;
  void Void(NodeId dialer) override { book_.Void(dialer); }
  void set_peers(size_t peers) override { connector_->set_peers(peers); }

  // Returns the memory whose payloads links send without a copy.
  HostMemory* host_memory() { return host_memory_; }

  // --- For the links ---

  // Must be called before a link notifies its user of events.
  void BeforeEvents() { acceptor_->BeforeEvents(); }
  // Returns true if another thread has ended the last wait.
  bool is_woken() const { return poller_->woken(); }
  // Returns LinkAcceptor::events_ns.
  int64_t events_ns() const { return acceptor_->events_ns(); }
  // Must be called when a link has found completions.
  void OnCompletions(int64_t now_ns) {
    spin_.OnCompletions(now_ns);
    load_spin_.OnCompletions(now_ns);
  }
  // Must be called when a link has failed, was closed, or is over.
  void OnEnding() { sweep_due_ = true; }
  int64_t spin_ns_max() const { return spin_ns_max_; }
  RdmaCounters* mutable_counters() { return &counters_; }
  // Finds the user of a link that the peer has dialed. Does nothing if the link has one.
  void OnAccepted(RdmaLink* link);

  // --- For tests and benchmarks ---

  // Returns the counts of all links so far.
  const RdmaCounters& counters() const { return counters_; }
  size_t links() const { return links_.size(); }

 private:
  RdmaProvider(const Options& options, Verbs* verbs, Poller* poller);

  // rdma_provider.cc
  // Handles the events of the connection manager.
  int OnReady(uint32_t events) override;
  void WatchConnectionManager();
  void Sweep(int64_t now_ns);
  // Closes the endpoint of a link that is over, and then destroys the link.
  void Destroy(RdmaLink* link);
  // Looks for changes of the host's devices and addresses, if this is due.
  void UpdateListeners(int64_t now_ns);
  // Keeps everything that the calls use for the rest of the process.
  void AbandonCalls();

  // rdma_connect.cc
  void OnEvent(const RdmaConnector::Event& event);
  void OnAcceptFailed(RdmaLink* link, const absl::Status& status);
  void OnRejected(RdmaLink* link, const RdmaConnector::Event& event);
  // Accepts the connect request and returns kNone, or returns why it must be rejected.
  CloseReason Accept(const RdmaConnector::Event& event);
  void OnEstablished(RdmaLink* link, const std::string& data);
  // Starts to use a link whose endpoint is connected.
  void Use(RdmaLink* link);

  const Options options_;
  Verbs* const verbs_;
  Poller* const poller_;
  const int64_t spin_ns_max_;
  LinkAcceptor* acceptor_ = nullptr;
  const std::string no_address_;
  std::unique_ptr<RdmaConnector> connector_;  // Only used by calls of device_calls_.
  std::unique_ptr<DeviceCalls> device_calls_;
  std::vector<std::unique_ptr<RdmaLink>> links_;
  HostMemory* const host_memory_;
  TicketBook book_;
  uint32_t next_request_ = 1;
  bool sweep_due_ = false;  // True if OnEnding was called since the last PollOnce.
  bool shut_down_ = false;

  RdmaListeners::State listening_;
  uint64_t host_stamp_ = 0;
  int looks_left_ = 0;  // How many more times to look for RDMA addresses.
  bool updating_ = false;
  int64_t next_update_ns_ = 0;

  TrafficSpin spin_{spin_ns_max_};
  LoadSpin load_spin_{int64_t{options_.tuning.rdma_spin_us_max} * 1000};
  int64_t next_deadline_ns_ = 0;

  RdmaCounters counters_;
  uint64_t failed_accepts_ = 0;
  LogLimiter accept_log_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_
