#include "transport/link/rdma/rdma_device.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log.h"
#include "transport/link/address.h"

namespace hawser {
namespace {

// The access flags of memory that the NIC may read but not write.
constexpr int kReadOnly = 0;

}  // namespace

void HostRegions::Set(int place, absl::Span<const char> memory, uint32_t key) {
  version_.fetch_add(1);
  regions_[place].start.store(reinterpret_cast<uintptr_t>(memory.data()));
  regions_[place].bytes.store(memory.size());
  regions_[place].key.store(key);
  places_.store(std::max(places_.load(), place + 1));
  version_.fetch_add(1);
}

HostMemory::~HostMemory() {
  MutexLock lock(&mu_);
  HAWSER_CHECK(devices_.empty());
}

absl::StatusOr<int> HostMemory::AddRegion(Region region) {
  MutexLock lock(&mu_);
  const auto free = std::find_if(regions_.begin(), regions_.end(),
                                 [](const Region& other) { return other.memory.empty(); });
  if (free == regions_.end()) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the maximum of ", kHostRegionsMax, " registered memory regions is reached"));
  }
  const int place = static_cast<int>(free - regions_.begin());
  *free = region;
  absl::Status error;
  bool known = devices_.empty();
  for (Device& device : devices_) {
    const absl::Status status = Register(&device, place);
    known = known || status.ok();
    error.Update(status);
  }
  if (known) return place;
  *free = {};
  return error;
}

void HostMemory::Remove(int place) {
  MutexLock lock(&mu_);
  for (Device& device : devices_) Unregister(&device, place);
  regions_[place] = {};
}

bool HostMemory::Registered(int place) const {
  MutexLock lock(&mu_);
  return std::any_of(devices_.begin(), devices_.end(),
                     [place](const Device& device) { return device.regions[place] != nullptr; });
}

void HostMemory::AddDevice(RdmaDevice* device) {
  MutexLock lock(&mu_);
  devices_.emplace_back();
  devices_.back().device = device;
  for (int place = 0; place < kHostRegionsMax; ++place) {
    if (regions_[place].memory.empty()) continue;
    const absl::Status status = Register(&devices_.back(), place);
    if (status.ok()) continue;
    // Links also work without this region. They copy the payloads that it contains.
    Log(LogLevel::kWarning,
        absl::StrCat("rdma: payloads in a region of ", regions_[place].memory.size(),
                     " bytes will be copied: ", status.message()));
  }
}

void HostMemory::RemoveDevice(RdmaDevice* device) {
  MutexLock lock(&mu_);
  const auto found = std::find_if(devices_.begin(), devices_.end(),
                                  [device](const Device& other) { return other.device == device; });
  HAWSER_CHECK(found != devices_.end());
  for (int place = 0; place < kHostRegionsMax; ++place) Unregister(&*found, place);
  devices_.erase(found);
}

absl::Status HostMemory::Register(Device* device, int place) {
  const absl::Span<char> memory = regions_[place].memory;
  if (regions_[place].after_links && !budget_->HasRoomFor(memory.size())) {
    return absl::ResourceExhaustedError(
        "links need the memory that this process may lock; raise the limit of locked memory "
        "(ulimit -l), or lower rdma_pool_bytes");
  }
  ibv_mr* region = verbs_->RegMr(device->device->pd(), memory.data(), memory.size(), kReadOnly);
  if (region == nullptr) return VerbsError(kRegisterMemory, errno);
  device->regions[place] = region;
  device->device->host_regions()->Set(place, memory, region->lkey);
  return absl::OkStatus();
}

void HostMemory::Unregister(Device* device, int place) {
  ibv_mr* const region = std::exchange(device->regions[place], nullptr);
  if (region == nullptr) return;
  device->device->host_regions()->Clear(place);
  verbs_->DeregMr(region);
}

absl::Status VerbsError(absl::string_view name, int error) {
  const bool is_queue = name == kCreateCompletionQueue || name == kCreateQueuePair;
  const bool locked =
      is_queue ? error == ENOMEM : name == kRegisterMemory && IsOverLockLimit(error);
  return absl::ResourceExhaustedError(
      absl::StrCat("cannot ", name, ": ", std::strerror(error),
                   locked ? "; raise the limit of locked memory (ulimit -l)" : ""));
}

absl::StatusOr<std::unique_ptr<RdmaDevice>> RdmaDevice::Open(Verbs* verbs, const rdma_cm_id* id) {
  ibv_context* const context = id->verbs;
  std::unique_ptr<RdmaDevice> device(new RdmaDevice(verbs, context));
  if (const int error = device->Hold(id); error != 0) return VerbsError("use the device", error);
  ibv_device_attr attributes{};
  if (const int error = verbs->QueryDevice(context, &attributes); error != 0) {
    return VerbsError("query the device", error);
  }
  device->requests_max_ = static_cast<uint32_t>(attributes.max_qp_wr);
  device->segments_max_ = static_cast<uint32_t>(std::max(attributes.max_sge, 1));
  // iWARP may complete a send that its own TCP has only accepted. Soft-RoCE needs a core at both
  // ends, and has no vendor id on old kernels.
  constexpr uint32_t kSoftRoceVendor = 0xffffff;
  device->confirms_promptly_ = context->device->transport_type != IBV_TRANSPORT_IWARP &&
                               attributes.vendor_id != kSoftRoceVendor &&
                               !absl::StartsWith(device->name(), "rxe");
  device->pd_ = verbs->AllocPd(context);
  if (device->pd_ == nullptr) return VerbsError("allocate a protection domain", errno);
  return device;
}

int RdmaDevice::Hold(const rdma_cm_id* id) {
  SocketAddress address;
  if (!ToSocketAddress(HostOf(&id->route.addr.src_addr), 0, &address)) return EADDRNOTAVAIL;
  id_ = verbs_->CreateId(id->channel);
  if (id_ == nullptr) return errno;
  if (const int error = verbs_->BindAddr(id_, address.get()); error != 0) return error;
  return id_->verbs == context_ ? 0 : ENODEV;
}

RdmaDevice::~RdmaDevice() {
  if (pd_ != nullptr) verbs_->DeallocPd(pd_);
  if (id_ != nullptr) verbs_->DestroyId(id_);
}

std::string RdmaDevice::name() const { return context_->device->name; }

}  // namespace hawser
