#include "transport/link/rdma/rdma_device.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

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

absl::StatusOr<int> HostMemory::Add(absl::Span<char> memory) {
  MutexLock lock(&mu_);
  const auto free = std::find_if(memory_.begin(), memory_.end(),
                                 [](absl::Span<char> region) { return region.empty(); });
  if (free == memory_.end()) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the maximum of ", kHostRegionsMax, " registered memory regions is reached"));
  }
  const int place = static_cast<int>(free - memory_.begin());
  *free = memory;
  int error = 0;
  bool known = devices_.empty();
  for (Device& device : devices_) {
    const int failed = Register(&device, place);
    known = known || failed == 0;
    if (failed != 0) error = failed;
  }
  if (known) return place;
  *free = {};
  return VerbsError(kRegisterMemory, error);
}

void HostMemory::Remove(int place) {
  MutexLock lock(&mu_);
  for (Device& device : devices_) Unregister(&device, place);
  memory_[place] = {};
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
    if (memory_[place].empty()) continue;
    const int error = Register(&devices_.back(), place);
    if (error == 0) continue;
    // Links also work without this region. They copy the payloads that it contains.
    Log(LogLevel::kWarning,
        absl::StrCat("rdma: payloads in a region of ", memory_[place].size(),
                     " bytes will be copied: ", VerbsError(kRegisterMemory, error).message()));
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

int HostMemory::Register(Device* device, int place) {
  const absl::Span<char> memory = memory_[place];
  ibv_mr* region = verbs_->RegMr(device->device->pd(), memory.data(), memory.size(), kReadOnly);
  if (region == nullptr) return errno;
  device->regions[place] = region;
  device->device->host_regions()->Set(place, memory, region->lkey);
  return 0;
}

void HostMemory::Unregister(Device* device, int place) {
  ibv_mr* const region = std::exchange(device->regions[place], nullptr);
  if (region == nullptr) return;
  device->device->host_regions()->Clear(place);
  verbs_->DeregMr(region);
}

absl::Status VerbsError(absl::string_view name, int error) {
  const bool locked = name == kRegisterMemory && (error == ENOMEM || error == EAGAIN);
  return absl::ResourceExhaustedError(absl::StrCat(
      "cannot ", name, ": ", std::strerror(error),
      locked ? "; raise the limit of locked memory (ulimit -l), or lower rdma_receive_slots" : ""));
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
