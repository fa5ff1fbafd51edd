#ifndef HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_H_
#define HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_H_

// FakeNic implements Verbs for tests. It simulates RDMA NICs and their network inside the process,
// with virtual time.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "tests/transport/link/rdma/card_profile.h"
#include "transport/link/rdma/verbs.h"

namespace hawser {

class FakeNic;
class FakeThread;
struct FakeCmId;
struct FakeCompChannel;
struct FakeEventChannel;
struct FakeQp;

// The behaviour of the simulated network and its NICs.
struct FakeFabricOptions {
  int64_t latency_ns = 1000;
  // The bandwidth, or 0 for no limit.
  int64_t bytes_per_second = 0;
  const CardProfile* card = default_card;
  // Completions that are due within this time after a request for notification arrive just before
  // the request, so that they cause no notification.
  int64_t land_before_arm_ns = 0;
  // The network silently drops larger frames, or none if this is 0. Stands for switches whose MTU
  // is smaller than that of the NICs.
  size_t frame_bytes_max = 0;
  // True if acceptors are not notified that a connection is established.
  bool lose_last_message = false;
  // True if slow calls are made on real threads. Only one thread runs at a time, but
  // ThreadSanitizer reports missing synchronization between the functions that call the NIC.
  bool real_threads = false;
  // True if the cards notify only of all completions, as Azure's MANA does.
  bool refuses_solicited = false;

  static const CardProfile* default_card;
};

// Simulates the time and the network between NICs.
//
// A send reads its memory when the frame leaves, not when the send is posted, except for inline
// data. Received bytes become visible when their completion is fetched. Until then, the memory of a
// posted receive starts with 256 bytes of 0xDD.
//
// Each test has one instance, which must outlive the users of its NICs. Events happen only inside
// calls of the fabric and its NICs. The simulation is deterministic. Not thread-safe.
class FakeFabric {
 public:
  explicit FakeFabric(const FakeFabricOptions& options = {});
  ~FakeFabric();
  FakeFabric(const FakeFabric&) = delete;
  FakeFabric& operator=(const FakeFabric&) = delete;

  // Adds a host with one RDMA device for each of the IPv4 `addresses`.
  FakeNic* AddNic(const std::vector<std::string>& addresses);

  int64_t now_ns() const { return now_ns_; }
  // Returns the time of the next event, or the maximum value if there is none.
  int64_t NextEventNs() const;
  // Runs all events that are due until `now_ns`, and sets the time to `now_ns`.
  void AdvanceTo(int64_t now_ns);
  void RunFor(int64_t ns) { AdvanceTo(now_ns_ + ns); }

  // If `cut`, silently drops all frames between the addresses `a` and `b` in both directions.
  // Otherwise delivers them again.
  void Cut(const std::string& a, const std::string& b, bool cut);
  // Drops the next frame from the address `from`. The NIC repeats the frame after the timeout of
  // the card, or as soon as the peer requests it because a later frame has arrived.
  void LoseNextFrame(const std::string& from) { loser_ = from; }
  bool has_lost_frame() const { return loser_.empty(); }

  FakeFabricOptions options;

  // Called with all bytes that a NIC transmits, which are frames and the private data of
  // connections. Can change them, like an attacker on the network. `from` is the IP address of the
  // sender. May be empty.
  std::function<void(const std::string& from, std::string* bytes)> on_transmit;

 private:
  friend class FakeNic;
  friend class FakeThread;
  friend struct FakeCmId;
  friend struct FakeQp;

  void At(int64_t at_ns, std::function<void()> action);
  void Transmit(const std::string& from, std::string* bytes) const {
    if (on_transmit) on_transmit(from, bytes);
  }
  bool IsCut(const std::string& a, const std::string& b) const;
  FakeNic* FindNic(const std::string& address) const;

  int64_t now_ns_ = 1000000000;
  uint64_t next_order_ = 0;
  std::map<std::pair<int64_t, uint64_t>, std::function<void()>> events_;
  std::map<std::pair<std::string, std::string>, bool> cuts_;
  std::string loser_;
  std::vector<std::unique_ptr<FakeNic>> nics_;
  uint16_t next_port_ = 20000;
};

// Counts the operations of a NIC and the objects that exist on it.
struct FakeNicCounters {
  uint64_t send_requests = 0;
  uint64_t send_doorbells = 0;
  uint64_t receive_requests = 0;
  uint64_t receive_doorbells = 0;
  uint64_t send_completions = 0;
  uint64_t receive_completions = 0;
  uint64_t polls = 0;
  uint64_t notify_requests = 0;
  uint64_t notifications = 0;
  uint64_t inlined = 0;
  uint64_t not_ready = 0;             // Frames that arrived when no receive was posted.
  uint64_t system_calls = 0;          // Calls for which a real device needs a system call.
  uint64_t registrations = 0;         // Calls of RegMr.
  uint64_t remote_registrations = 0;  // Calls of RegMr that allow remote access.
  uint64_t registered_bytes = 0;      // The size of the memory that is registered now.
  uint64_t registered_bytes_max = 0;
  uint64_t qps_destroyed = 0;
  uint64_t queue_pair_events = 0;  // Events of the queue that all users of a device share.
  // The number of objects that were created and not destroyed yet.
  int ids = 0;
  int qps = 0;
  int regions = 0;
  int pds = 0;
  int queues = 0;
  int comp_channels = 0;
  int event_channels = 0;

  bool NothingLeft() const {
    return ids + qps + regions + pds + queues + comp_channels + event_channels == 0;
  }
};

// Simulates the RDMA devices and the RDMA libraries of one host. Each device has one address, and
// one context, which all ids on the device share.
//
// Reports an error completion for posted memory that is not registered, as a real NIC does. Aborts
// the test if a completion queue overruns, if an object is destroyed while others use it, or if an
// event is never acknowledged.
//
// Created and owned by the FakeFabric.
class FakeNic : public Verbs {
 public:
  FakeNic(FakeFabric* fabric, const std::vector<std::string>& addresses);
  ~FakeNic() override;

  // Simulates the death of the process: closes its connections and sends nothing more.
  void Kill();
  // Removes the device with `address`, or adds a new one. A removed device sends and receives
  // nothing, and each of its ids gets an event.
  void Unplug(const std::string& address);
  void Plug(const std::string& address);
  // Moves `address` to a new device, as a bond does. The old device stays without an address. If
  // `notify`, the ids of the address get RDMA_CM_EVENT_ADDR_CHANGE. Otherwise, HostStamp changes.
  void Move(const std::string& address, bool notify);
  // Makes the interface of `address` again, on the same device.
  void RemakeInterface(const std::string& address);
  // Sets the MTU of the device with `address`. A connection has the MTU of the device that dials,
  // and loses packets that are too large for one of its devices.
  void SetMtu(const std::string& address, ibv_mtu mtu);
  // Returns true if `descriptor` reports the asynchronous events of a device. It belongs to all
  // users of the device in this process, so links must not watch it.
  bool IsShared(int descriptor) const;
  // Raises a connection manager event for every connected id.
  void RaiseCm(rdma_cm_event_type type);

  // Makes one call fail with ENOMEM. `number` counts the calls that can fail, 1 is the next one. 0
  // means that no call fails.
  void FailCall(uint64_t number) { calls_until_failure_ = number; }
  bool failed() const { return failed_; }
  // Makes one call that a real driver may delay take 5 s. Such calls are all except those that send
  // and receive frames. `number` is counted like that of FailCall.
  void SlowCall(uint64_t number) { calls_until_slow_ = number; }
  bool slowed() const { return slowed_; }

  // Returns the traffic class of a listener or of a connection, or -1 if there is none.
  int TrafficClassOf(bool listening) const;
  // Returns true if `byte` is in registered memory.
  bool IsRegistered(const void* byte) const;

  const FakeNicCounters& counters() const { return counters_; }
  void ResetCounters();

  // Called with true when a call that sends or receives frames starts, and with false when it ends.
  // Tests use this to exclude the simulation from measurements. May be nullptr.
  void (*inside)(bool) = nullptr;

  // How many bytes may be registered, and whether LockableBytes knows this limit.
  uint64_t lock_limit = kNoLockLimit;
  bool lock_limit_known = true;

  // Verbs.
  rdma_event_channel* CreateEventChannel() override;
  void DestroyEventChannel(rdma_event_channel* channel) override;
  rdma_cm_id* CreateId(rdma_event_channel* channel) override;
  void DestroyId(rdma_cm_id* id) override;
  int BindAddr(rdma_cm_id* id, const sockaddr* address) override;
  int Listen(rdma_cm_id* id, int backlog) override;
  int ResolveAddr(rdma_cm_id* id, const sockaddr* source, const sockaddr* target,
                  int timeout_ms) override;
  int ResolveRoute(rdma_cm_id* id, int timeout_ms) override;
  int SetRoute(rdma_cm_id* id, const ibv_sa_path_rec& route) override;
  int SetOption(rdma_cm_id* id, int option, uint8_t value) override;
  int CreateQp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* attributes) override;
  void DestroyQp(rdma_cm_id* id) override;
  int Connect(rdma_cm_id* id, rdma_conn_param* parameters) override;
  int Accept(rdma_cm_id* id, rdma_conn_param* parameters) override;
  int Reject(rdma_cm_id* id, const void* data, uint8_t bytes) override;
  int Disconnect(rdma_cm_id* id) override;
  int GetCmEvent(rdma_event_channel* channel, rdma_cm_event** event) override;
  void AckCmEvent(rdma_cm_event* event) override;
  int QueryDevice(ibv_context* device, ibv_device_attr* attributes) override;
  int QueryPort(ibv_context* device, uint8_t port, ibv_port_attr* attributes) override;
  ibv_pd* AllocPd(ibv_context* device) override;
  int DeallocPd(ibv_pd* pd) override;
  ibv_mr* RegMr(ibv_pd* pd, void* memory, size_t bytes, int access) override;
  int DeregMr(ibv_mr* region) override;
  ibv_comp_channel* CreateCompChannel(ibv_context* device) override;
  int DestroyCompChannel(ibv_comp_channel* channel) override;
  ibv_cq* CreateCq(ibv_context* device, int entries, ibv_comp_channel* channel) override;
  int DestroyCq(ibv_cq* queue) override;
  int GetCqEvent(ibv_comp_channel* channel, ibv_cq** queue) override;
  void AckCqEvents(ibv_cq* queue, unsigned events) override;
  int ModifyQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) override;
  int QueryQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) override;
  uint64_t HostStamp() override { return Addresses().empty() ? 0 : address_changes_; }
  // Aborts the test if objects of a removed device are left.
  void ForgetRemovedDevices() override;
  std::vector<LocalAddress> LocalAddresses() override;
  uint64_t LockableBytes() override;
  int64_t NowNs() override { return fabric_->now_ns(); }
  // The functions run in events of the fabric. A slow call delays the following functions.
  std::unique_ptr<DeviceCalls::Thread> StartThread() override;
  // Advances the time until one of `descriptors` is readable, `*woken` is true, or the deadline has
  // passed. Returns one bit for each readable descriptor. Real descriptors are checked with poll.
  uint64_t Wait(absl::Span<const int> descriptors, int64_t deadline_ns,
                const std::atomic<bool>* woken);

 private:
  friend class FakeFabric;
  friend struct FakeCmId;
  friend struct FakeCq;
  friend struct FakeQp;
  friend class FakeThread;

  static int OpPostSend(ibv_qp* qp, ibv_send_wr* requests, ibv_send_wr** bad);
  static int OpPostReceive(ibv_qp* qp, ibv_recv_wr* requests, ibv_recv_wr** bad);
  static int OpPollCq(ibv_cq* queue, int entries, ibv_wc* completions);
  static int OpRequestNotify(ibv_cq* queue, int solicited_only);

  struct Device {
    std::string address;  // Empty if it has moved to another device.
    uint32_t interface = 1;
    ibv_mtu mtu = IBV_MTU_4096;
    bool removed = false;
    int pds = 0;  // Protection domains that were not deallocated.
    ibv_device device{};
    ibv_context context{};
  };

  // Counts a call that can fail. If the call must fail, sets errno and returns true.
  bool Fails();
  // Counts a call that can take long.
  void TakeTime();
  bool SlowCallFails() {
    TakeTime();
    return Fails();
  }
  // Returns the device with `address`, or nullptr if there is none.
  Device* FindDevice(const std::string& address) const;
  Device* DeviceOf(const ibv_context* context) const;
  std::vector<std::string> Addresses() const;
  bool Owns(const std::string& address) const { return FindDevice(address) != nullptr; }
  const CardProfile& card() const { return *fabric_->options.card; }
  bool Readable(int descriptor) const;
  // Returns true if `key` permits `access` to `bytes` bytes at `address`.
  bool MayUse(const ibv_pd* pd, uint64_t address, uint64_t bytes, uint32_t key, int access) const;

  FakeFabric* const fabric_;
  std::vector<std::unique_ptr<Device>> devices_;  // Includes removed devices.
  bool dead_ = false;
  uint64_t calls_until_failure_ = 0;
  bool failed_ = false;
  uint64_t calls_until_slow_ = 0;
  bool slowed_ = false;
  // How long the calls of the running function of a FakeThread take, or nullptr if none is running.
  int64_t* thread_ns_ = nullptr;
  uint64_t address_changes_ = 1;
  uint32_t next_key_ = 1;
  uint32_t next_qp_number_ = 17;
  std::vector<FakeCmId*> ids_;
  std::vector<FakeEventChannel*> event_channels_;
  std::vector<FakeCompChannel*> comp_channels_;
  std::map<uint32_t, std::unique_ptr<ibv_mr>> regions_;
  std::map<uint32_t, int> region_access_;
  FakeNicCounters counters_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_H_
