#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_DEVICE_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_DEVICE_H_

// RdmaDevice contains the objects that all links on one RDMA device share. HostMemory registers
// memory of the application with the devices, so that payloads in this memory are sent without a
// copy.

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/mutex.h"
#include "transport/link/rdma/lock_budget.h"
#include "transport/link/rdma/verbs.h"

namespace hawser {

class RdmaDevice;

// The maximum number of registered regions. It is small because HostRegions::Find searches the
// regions linearly.
inline constexpr int kHostRegionsMax = 64;

// The registered memory regions of the application, with their keys for one device.
//
// Each RdmaDevice owns one instance. Find may be called from any thread and takes no lock. It finds
// nothing while another thread changes the regions. Only HostMemory calls Set and Clear, while it
// holds a lock.
class HostRegions {
 public:
  // If one region contains all of `bytes`, sets `*key` to its key and returns true.
  bool Find(absl::string_view bytes, uint32_t* key) const {
    const uint32_t version = version_.load();
    const auto from = reinterpret_cast<uintptr_t>(bytes.data());
    const int places = places_.load();
    for (int i = 0; i < places; ++i) {
      const uintptr_t behind_start = from - regions_[i].start.load();
      const size_t size = regions_[i].bytes.load();
      if (behind_start >= size || bytes.size() > size - behind_start) continue;
      *key = regions_[i].key.load();
      return version % 2 == 0 && version_.load() == version;
    }
    return false;
  }

  void Set(int place, absl::Span<const char> memory, uint32_t key);
  void Clear(int place) { Set(place, {}, 0); }

 private:
  struct Region {
    std::atomic<uintptr_t> start{0};
    std::atomic<size_t> bytes{0};  // 0 if the place is not in use.
    std::atomic<uint32_t> key{0};
  };

  std::atomic<uint32_t> version_{0};  // Odd while a region is being changed.
  std::atomic<int> places_{0};        // regions_[places_] and later ones were never used.
  std::array<Region, kHostRegionsMax> regions_;
};

// Registers memory regions of the application with every device in use, and with other devices when
// they are opened.
//
// Registration takes milliseconds. It happens in the thread that calls Add and when a device is
// opened, never while a message is sent.
//
// Each RdmaProvider owns one instance. Threads: any.
class HostMemory {
 public:
  HostMemory(Verbs* verbs, const LockBudget* budget) : verbs_(verbs), budget_(budget) {}
  ~HostMemory();
  HostMemory(const HostMemory&) = delete;
  HostMemory& operator=(const HostMemory&) = delete;

  // Registers `memory` and returns its place, which Remove takes. Returns an error if there are
  // devices and none of them can register the memory.
  absl::StatusOr<int> Add(absl::Span<char> memory) { return AddRegion({memory, false}); }
  // Registers `memory` like Add, but only if this leaves enough locked memory for links.
  absl::Status AddIfRoom(absl::Span<char> memory) { return AddRegion({memory, true}).status(); }
  // Unregisters the region at `place`. REQUIRES: the Holds of all payloads in the region were
  // released, so that no link reads the region any more.
  void Remove(int place);
  // Returns true if the region at `place` is registered with a device.
  bool Registered(int place) const;

  void AddDevice(RdmaDevice* device);
  // Unregisters all regions from `device`. REQUIRES: all links of the device were destroyed.
  void RemoveDevice(RdmaDevice* device);

 private:
  struct Device {
    RdmaDevice* device = nullptr;
    std::array<ibv_mr*, kHostRegionsMax> regions{};  // nullptr if not registered.
  };

  struct Region {
    absl::Span<char> memory;  // Empty if the place is not in use.
    bool after_links = false;
  };

  absl::StatusOr<int> AddRegion(Region region);
  absl::Status Register(Device* device, int place) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Unregister(Device* device, int place) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Verbs* const verbs_;
  const LockBudget* const budget_;
  mutable Mutex mu_;
  std::array<Region, kHostRegionsMax> regions_ ABSL_GUARDED_BY(mu_);
  std::vector<Device> devices_ ABSL_GUARDED_BY(mu_);
};

// The protection domain and the registered memory regions of one device.
//
// The RdmaConnector owns one instance for each device that its endpoints use. The instance outlives
// these endpoints.
class RdmaDevice {
 public:
  // Opens the device of `id`, which is bound to an address.
  static absl::StatusOr<std::unique_ptr<RdmaDevice>> Open(Verbs* verbs, const rdma_cm_id* id);
  ~RdmaDevice();
  RdmaDevice(const RdmaDevice&) = delete;
  RdmaDevice& operator=(const RdmaDevice&) = delete;

  ibv_context* context() const { return context_; }
  ibv_pd* pd() const { return pd_; }
  // Returns how many requests a queue can hold.
  uint32_t requests_max() const { return requests_max_; }
  // Returns how many memory segments one request may have.
  uint32_t segments_max() const { return segments_max_; }
  // See Card::confirms_promptly.
  bool confirms_promptly() const { return confirms_promptly_; }
  // The size of inline data to request for a queue pair. Reduced when the device refuses a size.
  uint32_t inline_bytes() const { return inline_bytes_; }
  void set_inline_bytes(uint32_t bytes) { inline_bytes_ = bytes; }
  HostRegions* host_regions() { return &host_regions_; }
  std::string name() const;

 private:
  RdmaDevice(Verbs* verbs, ibv_context* context) : verbs_(verbs), context_(context) {}

  // Makes id_. Returns 0 or an errno.
  int Hold(const rdma_cm_id* id);

  Verbs* const verbs_;
  ibv_context* const context_;
  // librdmacm closes the context of a removed device together with the last id that is bound to it.
  // This id is destroyed after everything else that needs the context.
  rdma_cm_id* id_ = nullptr;
  ibv_pd* pd_ = nullptr;
  uint32_t requests_max_ = 0;
  uint32_t segments_max_ = 1;
  bool confirms_promptly_ = false;
  uint32_t inline_bytes_ = 220;
  HostRegions host_regions_;
};

// The calls that lock memory. The queues of a card are locked, too.
inline constexpr char kRegisterMemory[] = "register memory";
inline constexpr char kCreateCompletionQueue[] = "create a completion queue";
inline constexpr char kCreateQueuePair[] = "create a queue pair";

// Returns true if the limit of locked memory can have caused this errno of a registration.
inline bool IsOverLockLimit(int error) {
  return error == ENOMEM || error == EAGAIN || error == EPERM;
}

// Returns an error with the text "cannot NAME: description of the errno", followed by a remedy if
// one is known.
absl::Status VerbsError(absl::string_view name, int error);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_DEVICE_H_
