#include "transport/link/rdma/verbs.h"

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "absl/base/call_once.h"
#include "absl/strings/str_cat.h"
#include "base/monotonic.h"
#include "base/one_thread.h"

namespace hawser {
namespace {

// The names of all functions of the libraries that are used.
#define HAWSER_IBVERBS_CALLS(X) \
  X(ibv_fork_init)              \
  X(ibv_query_device)           \
  X(ibv_alloc_pd)               \
  X(ibv_dealloc_pd)             \
  X(ibv_dereg_mr)               \
  X(ibv_create_comp_channel)    \
  X(ibv_destroy_comp_channel)   \
  X(ibv_create_cq)              \
  X(ibv_destroy_cq) X(ibv_get_cq_event) X(ibv_ack_cq_events) X(ibv_modify_qp) X(ibv_query_qp)
#define HAWSER_RDMACM_CALLS(X)  \
  X(rdma_create_event_channel)  \
  X(rdma_destroy_event_channel) \
  X(rdma_create_id)             \
  X(rdma_destroy_id)            \
  X(rdma_bind_addr)             \
  X(rdma_listen)                \
  X(rdma_resolve_addr)          \
  X(rdma_resolve_route)         \
  X(rdma_set_option)            \
  X(rdma_create_qp)             \
  X(rdma_destroy_qp)            \
  X(rdma_connect)               \
  X(rdma_accept)                \
  X(rdma_get_devices)           \
  X(rdma_free_devices)          \
  X(rdma_reject) X(rdma_disconnect) X(rdma_get_cm_event) X(rdma_ack_cm_event)

struct Calls {
// NOLINTNEXTLINE(bugprone-macro-parentheses): a name that is declared
#define HAWSER_DECLARE(name) decltype(&::name) name = nullptr;
  HAWSER_IBVERBS_CALLS(HAWSER_DECLARE)
  HAWSER_RDMACM_CALLS(HAWSER_DECLARE)
#undef HAWSER_DECLARE
  // ibv_reg_mr, which is not in the list because the header defines a macro of this name.
  ibv_mr* (*reg_mr)(ibv_pd* pd, void* memory, size_t bytes, int access) = nullptr;
  // nullptr in versions before 28, which do not support relaxed ordering.
  decltype(&::ibv_reg_mr_iova2) reg_mr_iova2 = nullptr;
  // ibv_query_port, which is a macro as well. Links can be made without it.
  int (*query_port)(ibv_context* device, uint8_t port, ibv_port_attr* attributes) = nullptr;
  // nullptr in versions before 35.
  decltype(&::ibv_is_fork_initialized) fork_status = nullptr;
};

int SetNonBlocking(int fd) {
  const int flags = fcntl(fd, F_GETFL);
  return flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0 ? errno : 0;
}

// Returns false and sets errno if this process may not open the connection manager. Without this
// check, librdmacm would wait 5 s for udev whenever it cannot open the device.
bool MayOpenConnectionManager() {
  // If the kernel module is not loaded, the library loads it.
  if (access("/sys/class/misc/rdma_cm", F_OK) != 0) return true;
  const int device = open("/dev/infiniband/rdma_cm", O_RDWR | O_CLOEXEC);
  if (device < 0) return false;
  close(device);
  return true;
}

// Counts how often the IP addresses of this host may have changed. Thread-safe.
class AddressChanges {
 public:
  AddressChanges() : socket_(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) {
    sockaddr_nl address{};
    address.nl_family = AF_NETLINK;
    address.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
    if (socket_ < 0) return;
    if (bind(socket_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0) return;
    close(std::exchange(socket_, -1));
  }
  AddressChanges(const AddressChanges&) = delete;
  AddressChanges& operator=(const AddressChanges&) = delete;

  uint64_t Count() {
    MutexLock lock(&mu_);
    // Without notifications, the addresses may have changed at any time.
    bool changed = socket_ < 0;
    char message[8192];
    // ENOBUFS means that notifications were lost.
    while (socket_ >= 0 && (recv(socket_, message, sizeof(message), 0) > 0 || errno == ENOBUFS)) {
      changed = true;
    }
    if (changed) ++count_;
    return count_;
  }

 private:
  int socket_;
  Mutex mu_;
  uint64_t count_ ABSL_GUARDED_BY(mu_) = 0;
};

class RealThread : public DeviceCalls::Thread {
 public:
  void Run(DeviceCalls::Work work) override { thread_.executor()(std::move(work)); }
  bool Wait(int64_t limit_ns) override { return thread_.Wait(std::chrono::nanoseconds(limit_ns)); }

 private:
  OneThread thread_;
};

// Calls the libraries, which stay loaded until the process ends.
class RealVerbs : public Verbs {
 public:
  explicit RealVerbs(const Calls& calls) : calls_(calls) {}

  rdma_event_channel* CreateEventChannel() override {
    if (!MayOpenConnectionManager()) return nullptr;
    absl::call_once(fork_once_, [this] { PrepareFork(); });
    rdma_event_channel* channel = CreateWithVerbs(calls_.rdma_create_event_channel);
    if (channel == nullptr || SetNonBlocking(channel->fd) == 0) return channel;
    calls_.rdma_destroy_event_channel(channel);
    return nullptr;
  }
  void DestroyEventChannel(rdma_event_channel* channel) override {
    calls_.rdma_destroy_event_channel(channel);
  }
  rdma_cm_id* CreateId(rdma_event_channel* channel) override {
    rdma_cm_id* id = nullptr;
    return CallVerbs(calls_.rdma_create_id, channel, &id, nullptr, RDMA_PS_TCP) == 0 ? id : nullptr;
  }
  void DestroyId(rdma_cm_id* id) override { calls_.rdma_destroy_id(id); }
  int BindAddr(rdma_cm_id* id, const sockaddr* address) override {
    return CallVerbs(calls_.rdma_bind_addr, id, const_cast<sockaddr*>(address));
  }
  int Listen(rdma_cm_id* id, int backlog) override {
    return CallVerbs(calls_.rdma_listen, id, backlog);
  }
  int ResolveAddr(rdma_cm_id* id, const sockaddr* source, const sockaddr* target,
                  int timeout_ms) override {
    return CallVerbs(calls_.rdma_resolve_addr, id, const_cast<sockaddr*>(source),
                     const_cast<sockaddr*>(target), timeout_ms);
  }
  int ResolveRoute(rdma_cm_id* id, int timeout_ms) override {
    return CallVerbs(calls_.rdma_resolve_route, id, timeout_ms);
  }
  int SetRoute(rdma_cm_id* id, const ibv_sa_path_rec& route) override;
  int SetOption(rdma_cm_id* id, int option, uint8_t value) override {
    return CallVerbs(calls_.rdma_set_option, id, RDMA_OPTION_ID, option, &value, sizeof(value));
  }
  int CreateQp(rdma_cm_id* id, ibv_pd* pd, ibv_qp_init_attr* attributes) override {
    return CallVerbs(calls_.rdma_create_qp, id, pd, attributes);
  }
  void DestroyQp(rdma_cm_id* id) override { calls_.rdma_destroy_qp(id); }
  int Connect(rdma_cm_id* id, rdma_conn_param* parameters) override {
    return CallVerbs(calls_.rdma_connect, id, parameters);
  }
  int Accept(rdma_cm_id* id, rdma_conn_param* parameters) override {
    return CallVerbs(calls_.rdma_accept, id, parameters);
  }
  int Reject(rdma_cm_id* id, const void* data, uint8_t bytes) override {
    return CallVerbs(calls_.rdma_reject, id, data, bytes);
  }
  int Disconnect(rdma_cm_id* id) override { return CallVerbs(calls_.rdma_disconnect, id); }
  int GetCmEvent(rdma_event_channel* channel, rdma_cm_event** event) override {
    return CallVerbs(calls_.rdma_get_cm_event, channel, event);
  }
  void AckCmEvent(rdma_cm_event* event) override { calls_.rdma_ack_cm_event(event); }

  int QueryDevice(ibv_context* device, ibv_device_attr* attributes) override {
    return CallVerbs(calls_.ibv_query_device, device, attributes);
  }
  int QueryPort(ibv_context* device, uint8_t port, ibv_port_attr* attributes) override {
    if (calls_.query_port == nullptr) return ENOSYS;
    return CallVerbs(calls_.query_port, device, port, attributes);
  }

  ibv_pd* AllocPd(ibv_context* device) override {
    return CreateWithVerbs(calls_.ibv_alloc_pd, device);
  }
  int DeallocPd(ibv_pd* pd) override { return CallVerbs(calls_.ibv_dealloc_pd, pd); }
  ibv_mr* RegMr(ibv_pd* pd, void* memory, size_t bytes, int access) override {
    // Links look at received bytes only after their completion, which this flag does not affect.
    // The library ignores the flag if the device does not support it.
    if (calls_.reg_mr_iova2 != nullptr) {
      const auto address = reinterpret_cast<uint64_t>(memory);
      return CreateWithVerbs(calls_.reg_mr_iova2, pd, memory, bytes, address,
                             static_cast<unsigned>(access) | IBV_ACCESS_RELAXED_ORDERING);
    }
    return CreateWithVerbs(calls_.reg_mr, pd, memory, bytes, access);
  }
  int DeregMr(ibv_mr* region) override { return CallVerbs(calls_.ibv_dereg_mr, region); }
  ibv_comp_channel* CreateCompChannel(ibv_context* device) override {
    ibv_comp_channel* channel = CreateWithVerbs(calls_.ibv_create_comp_channel, device);
    if (channel == nullptr || SetNonBlocking(channel->fd) == 0) return channel;
    calls_.ibv_destroy_comp_channel(channel);
    return nullptr;
  }
  int DestroyCompChannel(ibv_comp_channel* channel) override {
    return CallVerbs(calls_.ibv_destroy_comp_channel, channel);
  }
  ibv_cq* CreateCq(ibv_context* device, int entries, ibv_comp_channel* channel) override {
    // Each queue gets another interrupt, so that not all wake-ups burden one core.
    const uint32_t vectors = static_cast<uint32_t>(std::max(device->num_comp_vectors, 1));
    const int vector = static_cast<int>(next_vector_.fetch_add(1) % vectors);
    return CreateWithVerbs(calls_.ibv_create_cq, device, entries, nullptr, channel, vector);
  }
  int DestroyCq(ibv_cq* queue) override { return CallVerbs(calls_.ibv_destroy_cq, queue); }
  int GetCqEvent(ibv_comp_channel* channel, ibv_cq** queue) override {
    void* user;
    return CallVerbs(calls_.ibv_get_cq_event, channel, queue, &user);
  }
  void AckCqEvents(ibv_cq* queue, unsigned events) override {
    calls_.ibv_ack_cq_events(queue, events);
  }
  int ModifyQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) override {
    return CallVerbs(calls_.ibv_modify_qp, qp, attributes, mask);
  }
  int QueryQp(ibv_qp* qp, ibv_qp_attr* attributes, int mask) override {
    ibv_qp_init_attr initial;
    return CallVerbs(calls_.ibv_query_qp, qp, attributes, mask, &initial);
  }

  uint64_t HostStamp() override;
  void ForgetRemovedDevices() override {
    // librdmacm looks for removed devices whenever it lists all devices.
    if (ibv_context** const devices = calls_.rdma_get_devices(nullptr)) {
      calls_.rdma_free_devices(devices);
    }
  }
  std::vector<LocalAddress> LocalAddresses() override { return ListLocalAddresses(); }
  uint64_t LockableBytes() override {
    rlimit limit{};
    const bool limited = getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    return LockableBytesWithin(limited ? limit.rlim_cur : kNoLockLimit);
  }
  int64_t NowNs() override { return MonotonicNs(); }
  std::unique_ptr<DeviceCalls::Thread> StartThread() override {
    return std::make_unique<RealThread>();
  }

 private:
  // In kernels before 5.12, a fork can move registered pages away from the NIC. ibv_fork_init
  // prevents this by hiding these pages from the child, together with all other data in them, and
  // for all users of the library. Later kernels copy the pages instead.
  void PrepareFork() const {
    if (calls_.fork_status != nullptr && calls_.fork_status() == IBV_FORK_UNNEEDED) return;
    calls_.ibv_fork_init();
  }

  const Calls calls_;
  absl::once_flag fork_once_;
  AddressChanges address_changes_;
  std::atomic<uint32_t> next_vector_{static_cast<uint32_t>(getpid())};
};

uint64_t RealVerbs::HostStamp() {
  DIR* const directory = opendir("/sys/class/infiniband");
  if (directory == nullptr) return 0;
  uint64_t stamp = 0;
  while (const dirent* const entry = readdir(directory)) {
    // A device that is removed and added again has a new inode. The sum does not depend on the
    // order of the entries.
    if (entry->d_name[0] != '.') stamp += entry->d_ino * 0x9E3779B97F4A7C15;
  }
  closedir(directory);
  return stamp == 0 ? 0 : stamp + address_changes_.Count();
}

int RealVerbs::SetRoute(rdma_cm_id* id, const ibv_sa_path_rec& route) {
  // Precedes a value that must be used as it is, and is not a bound.
  constexpr uint8_t kExactly = 2 << 6;
  ibv_path_data data{};
  data.flags = IBV_PATH_FLAG_GMP | IBV_PATH_FLAG_PRIMARY | IBV_PATH_FLAG_BIDIRECTIONAL;
  ibv_path_record& path = data.path;
  path.dgid = route.dgid;
  path.sgid = route.sgid;
  path.dlid = route.dlid;
  path.slid = route.slid;
  path.flowlabel_hoplimit = htonl(ntohl(route.flow_label) << 8 | route.hop_limit);
  path.tclass = route.traffic_class;
  path.reversible_numpath = IBV_PATH_RECORD_REVERSIBLE | 1;
  path.pkey = route.pkey;
  path.qosclass_sl = htons(route.sl);
  path.mtu = kExactly | route.mtu;
  path.rate = kExactly | route.rate;
  path.packetlifetime = kExactly | route.packet_life_time;
  path.preference = route.preference;
  return CallVerbs(calls_.rdma_set_option, id, RDMA_OPTION_IB, RDMA_OPTION_IB_PATH, &data,
                   sizeof(data));
}

absl::StatusOr<void*> OpenLibrary(const char* library, const char* package) {
  void* handle = dlopen(library, RTLD_NOW | RTLD_GLOBAL);
  if (handle != nullptr) return handle;
  return absl::UnavailableError(
      absl::StrCat("cannot open ", library, "; install ", package, " (", dlerror(), ")"));
}

template <typename Function>
bool Find(void* handle, const char* name, Function* function) {
  *function = reinterpret_cast<Function>(dlsym(handle, name));
  return *function != nullptr;
}

absl::StatusOr<Verbs*> Load() {
  absl::StatusOr<void*> verbs = OpenLibrary("libibverbs.so.1", "libibverbs1 and ibverbs-providers");
  if (!verbs.ok()) return verbs.status();
  absl::StatusOr<void*> cm = OpenLibrary("librdmacm.so.1", "librdmacm1");
  if (!cm.ok()) return cm.status();
  Calls calls;
  std::string missing;
  void* library = *verbs;
#define HAWSER_FIND(name) \
  if (!Find(library, #name, &calls.name)) missing = #name;
  HAWSER_IBVERBS_CALLS(HAWSER_FIND)
  library = *cm;
  HAWSER_RDMACM_CALLS(HAWSER_FIND)
#undef HAWSER_FIND
  if (!Find(*verbs, "ibv_reg_mr", &calls.reg_mr)) missing = "ibv_reg_mr";
  Find(*verbs, "ibv_reg_mr_iova2", &calls.reg_mr_iova2);
  Find(*verbs, "ibv_query_port", &calls.query_port);
  Find(*verbs, "ibv_is_fork_initialized", &calls.fork_status);
  if (!missing.empty()) {
    return absl::UnavailableError(
        absl::StrCat("the installed RDMA libraries are too old: they have no function ", missing));
  }
  return new RealVerbs(calls);
}

}  // namespace

DeviceCalls::DeviceCalls(std::unique_ptr<Thread> thread, std::function<void()> wake)
    : log_sink_([this](const LogLine& line) {
        Add([level = line.level, text = std::string(line.text)] { Log(level, text); });
      }),
      wake_(std::move(wake)),
      thread_(std::move(thread)) {}

void DeviceCalls::Run(Work call) {
  thread_->Run([this, call = std::move(call)]() mutable {
    const LogScope log(/*node=*/0, &log_sink_);
    std::move(call)();
  });
}

void DeviceCalls::Add(Work done) {
  MutexLock lock(&mu_);
  results_.push_back(std::move(done));
  has_results_.store(true, std::memory_order_relaxed);
  if (wake_) wake_();
}

std::vector<DeviceCalls::Work> DeviceCalls::Exchange() {
  MutexLock lock(&mu_);
  has_results_.store(false, std::memory_order_relaxed);
  return std::exchange(results_, {});
}

int DeviceCalls::TakeResults() {
  std::vector<Work> results = Exchange();
  for (Work& done : results) std::move(done)();
  return static_cast<int>(results.size());
}

bool DeviceCalls::Join(int64_t limit_ns) {
  if (thread_->Wait(limit_ns)) {
    thread_.reset();
    Exchange();
    return true;
  }
  MutexLock lock(&mu_);
  wake_ = nullptr;
  return false;
}

absl::StatusOr<Verbs*> LoadVerbs() {
  static const auto* const loaded = new absl::StatusOr<Verbs*>(Load());
  return *loaded;
}

}  // namespace hawser
