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

// Owns the memory and the ReceiveSlots of a SlotMemory. Deleted when its last ReceiveSlot is.
class SlotBlock {
 public:
  // Returns nullptr if there is no memory.
  static SlotBlock* Make(const SlotMemory::Sizes& sizes) {
    const size_t bytes = size_t{sizes.slot_bytes} * (sizes.receive_slots + sizes.send_slots);
    void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? nullptr : new SlotBlock(static_cast<char*>(memory), bytes, sizes);
  }

  char* memory() const { return memory_; }
  size_t bytes() const { return bytes_; }

  // Adds all receive slots to `pool`.
  void Fill(ReturnPool<ReceiveSlot>* pool) {
    for (uint32_t i = 0; i < count_; ++i) {
      slots_[i].pool_ = pool;
      pool->Adopt();
    }
    for (uint32_t i = count_; i > 0; --i) pool->Give(&slots_[i - 1]);
  }

  void TakeBackPosted() {
    for (uint32_t i = 0; i < count_; ++i) {
      if (std::exchange(slots_[i].posted, false)) slots_[i].Unref();
    }
  }

  void Unref() {
    if (left_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
  }

 private:
  SlotBlock(char* memory, size_t bytes, const SlotMemory::Sizes& sizes)
      : memory_(memory),
        bytes_(bytes),
        count_(sizes.receive_slots),
        slots_(new ReceiveSlot[sizes.receive_slots]),
        left_(sizes.receive_slots) {
    for (uint32_t i = 0; i < count_; ++i) {
      slots_[i].block_ = this;
      slots_[i].data_ = memory + size_t{i} * sizes.slot_bytes;
      slots_[i].bytes_ = sizes.slot_bytes;
    }
  }
  ~SlotBlock() { munmap(memory_, bytes_); }

  char* const memory_;
  const size_t bytes_;
  const uint32_t count_;
  const std::unique_ptr<ReceiveSlot[]> slots_;
  std::atomic<uint32_t> left_;
};

void ReceiveSlot::PoolDelete(ReceiveSlot* slot) { slot->block_->Unref(); }

std::unique_ptr<SlotMemory> SlotMemory::Make(Verbs* verbs, ibv_pd* pd, const Sizes& sizes) {
  SlotBlock* block = SlotBlock::Make(sizes);
  if (block == nullptr) {
    errno = ENOMEM;
    return nullptr;
  }
  ibv_mr* region = verbs->RegMr(pd, block->memory(), block->bytes(), IBV_ACCESS_LOCAL_WRITE);
  if (region == nullptr) {
    const int error = errno;
    for (uint32_t i = 0; i < sizes.receive_slots; ++i) block->Unref();
    errno = error;
    return nullptr;
  }
  return std::unique_ptr<SlotMemory>(new SlotMemory(verbs, region, block, sizes));
}

SlotMemory::SlotMemory(Verbs* verbs, ibv_mr* region, SlotBlock* block, const Sizes& sizes)
    : verbs_(verbs),
      region_(region),
      block_(block),
      pool_(new ReturnPool<ReceiveSlot>()),
      send_(block->memory() + size_t{sizes.slot_bytes} * sizes.receive_slots),
      slot_bytes_(sizes.slot_bytes) {
  block_->Fill(pool_);
}

SlotMemory::~SlotMemory() {
  verbs_->DeregMr(region_);
  pool_->Close();
}

void SlotMemory::TakeBackPosted() { block_->TakeBackPosted(); }

ReceiveSlot* SlotMemory::Take() {
  ReceiveSlot* slot = pool_->Take();
  if (slot != nullptr) slot->ResetRefs();
  return slot;
}

RdmaEndpoint::~RdmaEndpoint() { HAWSER_CHECK(id_ == nullptr && memory_ == nullptr); }

absl::Status RdmaEndpoint::Open(RdmaDevice* device) {
  device_ = device;
  if (options_.receive_slots > device->requests_max()) {
    return absl::InvalidArgumentError(absl::StrCat("rdma_receive_slots is ", options_.receive_slots,
                                                   ", but ", device->name(), " supports at most ",
                                                   device->requests_max()));
  }
  const SlotMemory::Sizes sizes = {
      options_.slot_bytes, options_.receive_slots + options_.spare_slots, options_.send_slots};
  memory_ = SlotMemory::Make(verbs_, device->pd(), sizes);
  if (memory_ == nullptr) return VerbsError(kRegisterMemory, errno);
  channel_ = verbs_->CreateCompChannel(device->context());
  if (channel_ == nullptr) return VerbsError("create a completion channel", errno);
  const int requests = static_cast<int>(options_.receive_slots + options_.send_slots);
  queue_ = verbs_->CreateCq(device->context(), requests, channel_);
  if (queue_ == nullptr) return VerbsError("create a completion queue", errno);
  if (const int error = CreateQueuePair(); error != 0) {
    return VerbsError("create a queue pair", error);
  }
  if (const int error = PostAllReceives(); error != 0) return VerbsError("post receives", error);
  return absl::OkStatus();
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
  // IBV_MTU_256 is 1, IBV_MTU_512 is 2, and so on.
  if (verbs_->QueryQp(qp_, &attributes, IBV_QP_PATH_MTU) == 0) {
    path_mtu_ = 128u << attributes.path_mtu;
  }
}

rdma_cm_id* RdmaEndpoint::Abandon() {
  if (qp_ != nullptr) {
    verbs_->DestroyQp(id_);
    qp_ = nullptr;
  }
  if (queue_ != nullptr) verbs_->DestroyCq(std::exchange(queue_, nullptr));
  if (channel_ != nullptr) verbs_->DestroyCompChannel(std::exchange(channel_, nullptr));
  // The queue pair is destroyed, so the NIC no longer uses the posted slots.
  if (memory_ != nullptr) memory_->TakeBackPosted();
  memory_.reset();
  return std::exchange(id_, nullptr);
}

void RdmaEndpoint::Close() {
  if (id_ == nullptr) return;
  if (qp_ != nullptr && accepted_) verbs_->Disconnect(id_);
  verbs_->DestroyId(Abandon());
}

}  // namespace hawser
