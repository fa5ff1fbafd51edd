#include "transport/link/rdma/rdma_endpoint.h"

#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace hawser {
namespace {

// The sizes of inline data to try if a device refuses what RdmaDevice::inline_bytes returns. They
// suit Broadcom and Intel E810 (96), soft-iWARP (80) and Intel X722 (48).
constexpr uint32_t kInlineBytes[] = {96, 80, 48, 0};
// InfiniBand's code for 640 us, which is how long a sender waits if the receiver has posted no
// slot. The connection manager's default is 655 ms.
constexpr uint8_t kMinRnrTimer = 12;

}  // namespace

int SlotMemory::Register(ibv_pd* pd, const RdmaLinkOptions& options) {
  const uint32_t receive_slots = options.receive_slots + options.spare_slots;
  const size_t bytes = size_t{options.slot_bytes} * (receive_slots + options.send_slots);
  void* mapped = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return ENOMEM;
  const std::shared_ptr<void> memory(mapped, [bytes](void* start) { munmap(start, bytes); });
  region_ = verbs_->RegMr(pd, mapped, bytes, IBV_ACCESS_LOCAL_WRITE);
  if (region_ == nullptr) return errno;
  const auto slot = [&](size_t i) { return static_cast<char*>(mapped) + i * options.slot_bytes; };
  for (uint32_t i = receive_slots; i > 0; --i) {
    receive_slots_.push_back(new ReceiveSlot({memory, slot(i - 1)}, options.slot_bytes, pool_));
    pool_->Adopt();
    receive_slots_.back()->Unref();
  }
  for (uint32_t i = 0; i < options.send_slots; ++i) send_slots_.push_back(slot(receive_slots + i));
  return 0;
}

SlotMemory::~SlotMemory() {
  for (ReceiveSlot* const slot : receive_slots_) {
    if (slot->posted) slot->Unref();
  }
  if (region_ != nullptr) verbs_->DeregMr(region_);
  pool_->Close();
}

RdmaEndpoint::~RdmaEndpoint() { HAWSER_CHECK(id_ == nullptr && memory_ == nullptr); }

absl::Status RdmaEndpoint::Open(RdmaDevice* device, uint32_t receive_slots) {
  device_ = device;
  if (options_.receive_slots > device->requests_max()) {
    return absl::InvalidArgumentError(absl::StrCat("rdma_receive_slots is ", options_.receive_slots,
                                                   ", but ", device->name(), " supports at most ",
                                                   device->requests_max()));
  }
  if (const int error = RegisterSlots(receive_slots); error != 0) {
    return VerbsError(kRegisterMemory, error);
  }
  channel_ = verbs_->CreateCompChannel(device->context());
  if (channel_ == nullptr) return VerbsError("create a completion channel", errno);
  const int requests = static_cast<int>(options_.receive_slots + options_.send_slots);
  queue_ = verbs_->CreateCq(device->context(), requests, channel_);
  if (queue_ == nullptr) return VerbsError(kCreateCompletionQueue, errno);
  if (const int error = CreateQueuePair(); error != 0) {
    return VerbsError(kCreateQueuePair, error);
  }
  if (const int error = PostAllReceives(); error != 0) return VerbsError("post receives", error);
  return absl::OkStatus();
}

int RdmaEndpoint::RegisterSlots(uint32_t receive_slots) {
  // Other threads can lock memory at the same time, and not every limit is known.
  for (uint32_t slots = receive_slots;; slots = std::max(slots / 2, LockBudget::kSlotsMin)) {
    options_ = RdmaLinkOptions(options_.slot_bytes, slots);
    memory_ = std::make_unique<SlotMemory>(verbs_);
    const int error = memory_->Register(device_->pd(), options_);
    if (!IsOverLockLimit(error) || slots <= LockBudget::kSlotsMin) return error;
  }
}

int RdmaEndpoint::CreateQueuePair() {
  ibv_qp_init_attr attributes{};
  attributes.send_cq = attributes.recv_cq = queue_;
  attributes.cap.max_send_wr = options_.send_slots;
  attributes.cap.max_recv_wr = options_.receive_slots;
  segments_max_ = std::min(kSegmentsMax, device_->segments_max());
  attributes.cap.max_send_sge = segments_max_;
  attributes.cap.max_recv_sge = 1;
  attributes.cap.max_inline_data = device_->inline_bytes();
  attributes.qp_type = IBV_QPT_RC;
  const ibv_qp_cap wanted = attributes.cap;
  int error = verbs_->CreateQp(id_, device_->pd(), &attributes);
  for (const uint32_t bytes : kInlineBytes) {
    if (error == 0) break;
    if (bytes >= device_->inline_bytes()) continue;
    const bool refused = error == EINVAL;
    attributes.cap = wanted;
    attributes.cap.max_inline_data = bytes;
    error = verbs_->CreateQp(id_, device_->pd(), &attributes);
    // Other errors, such as too little memory, say nothing about the next queue pair.
    if (error == 0 && refused) device_->set_inline_bytes(bytes);
  }
  if (error != 0) return error;
  qp_ = id_->qp;
  inline_bytes_max_ = attributes.cap.max_inline_data;
  return 0;
}

int RdmaEndpoint::PostAllReceives() {
  int error = 0;
  for (uint32_t i = 0; i < options_.receive_slots && error == 0; ++i) {
    error = Repost(memory_->Take());
  }
  return error == 0 ? PostReposts() : error;
}

int RdmaEndpoint::Repost(ReceiveSlot* slot) {
  slot->posted = true;
  ibv_sge& segment = segments_[repost_count_];
  segment.addr = reinterpret_cast<uint64_t>(slot->data());
  segment.length = options_.slot_bytes;
  segment.lkey = memory_->key();
  ibv_recv_wr& request = requests_[repost_count_];
  request.wr_id = reinterpret_cast<uint64_t>(slot);
  request.next = repost_count_ + 1 < kRepostChain ? &requests_[repost_count_ + 1] : nullptr;
  request.sg_list = &segment;
  request.num_sge = 1;
  return ++repost_count_ == kRepostChain ? PostReposts() : 0;
}

int RdmaEndpoint::PostReposts() {
  if (repost_count_ == 0) return 0;
  requests_[std::exchange(repost_count_, 0) - 1].next = nullptr;
  ibv_recv_wr* bad;
  return PostReceive(qp_, requests_.data(), &bad);
}

void RdmaEndpoint::OnAccepted() {
  if (std::exchange(accepted_, true)) return;
  ibv_qp_attr attributes{};
  attributes.min_rnr_timer = kMinRnrTimer;
  // Errors are ignored. With the default timer, senders would wait longer in a case that credit
  // prevents.
  verbs_->ModifyQp(qp_, &attributes, IBV_QP_MIN_RNR_TIMER);
  if (verbs_->QueryQp(qp_, &attributes, IBV_QP_PATH_MTU) == 0) {
    path_mtu_ = MtuBytes(attributes.path_mtu);
  }
}

rdma_cm_id* RdmaEndpoint::Abandon() {
  if (std::exchange(qp_, nullptr) != nullptr) verbs_->DestroyQp(id_);
  if (queue_ != nullptr) verbs_->DestroyCq(std::exchange(queue_, nullptr));
  if (channel_ != nullptr) verbs_->DestroyCompChannel(std::exchange(channel_, nullptr));
  // The queue pair is destroyed, so the NIC no longer uses the posted slots.
  memory_.reset();
  return std::exchange(id_, nullptr);
}

void RdmaEndpoint::Close() {
  if (id_ == nullptr) return;
  if (qp_ != nullptr && accepted_) verbs_->Disconnect(id_);
  verbs_->DestroyId(Abandon());
}

}  // namespace hawser
