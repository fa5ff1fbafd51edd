#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_ENDPOINT_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_ENDPOINT_H_

// RdmaEndpoint contains the objects of the RDMA libraries that one link uses. SlotMemory is the
// registered memory of the link, with slots for received frames and slots for frames to send.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/return_pool.h"
#include "transport/link/link.h"
#include "transport/link/rdma/rdma_device.h"
#include "transport/link/rdma/verbs.h"
#include "transport/options.h"
#include "transport/ownership.h"

namespace hawser {

// The sizes of the memory of a link.
struct RdmaLinkOptions {
  explicit RdmaLinkOptions(const Options& options)
      : RdmaLinkOptions(options.rdma_slot_bytes, options.rdma_receive_slots) {}
  RdmaLinkOptions(uint32_t bytes, uint32_t slots) : slot_bytes(bytes), receive_slots(slots) {}

  uint32_t slot_bytes;
  uint32_t receive_slots;                    // Number of posted slots; the peer is granted fewer.
  uint32_t spare_slots = receive_slots / 8;  // Number of slots that replace leased ones.
  uint32_t send_slots = receive_slots / 4;
};

// A slot for one received frame. References to the frame may outlive the link.
class ReceiveSlot final : public ReceiveBuffer {
 public:
  ReceiveSlot(std::shared_ptr<char> data, uint32_t bytes, ReturnPool<ReceiveSlot>* pool)
      : data_(std::move(data)), bytes_(bytes), pool_(pool) {}

  char* data() const { return data_.get(); }
  size_t held_bytes() const override { return bytes_; }
  using ReceiveBuffer::ResetRefs;

  static void PoolDelete(ReceiveSlot* slot) { delete slot; }
  ReceiveSlot* pool_next = nullptr;
  bool posted = false;  // True while the slot is posted, which implies one reference.

 private:
  void Free() override { pool_->Give(this); }

  const std::shared_ptr<char> data_;  // Keeps the memory of all slots.
  const uint32_t bytes_;
  ReturnPool<ReceiveSlot>* const pool_;
};

// Contains slots of equal size in one registered region.
//
// The region is registered until the SlotMemory is destroyed. The queue pair must be destroyed
// before that, so that the NIC cannot write to memory that is used for something else. The memory
// itself is freed when the last reference to a slot is released. The memory shares no pages with
// the heap, because old kernels hide registered pages from a child process.
//
// Each RdmaLink owns one instance. Loop thread only, except that references to slots may be
// released on any thread.
class SlotMemory {
 public:
  explicit SlotMemory(Verbs* verbs) : verbs_(verbs) {}
  ~SlotMemory();
  SlotMemory(const SlotMemory&) = delete;
  SlotMemory& operator=(const SlotMemory&) = delete;

  // Allocates and registers the memory. Returns 0 or an errno.
  int Register(ibv_pd* pd, const RdmaLinkOptions& options);

  // Returns a slot with one reference, or nullptr if all slots are posted or referenced.
  ReceiveSlot* Take() {
    ReceiveSlot* const slot = pool_->Take();
    if (slot != nullptr) slot->ResetRefs();
    return slot;
  }
  const std::vector<char*>& send_slots() const { return send_slots_; }
  uint32_t key() const { return region_->lkey; }

 private:
  Verbs* const verbs_;
  ibv_mr* region_ = nullptr;
  ReturnPool<ReceiveSlot>* const pool_ = new ReturnPool<ReceiveSlot>;  // Owns the receive slots.
  std::vector<ReceiveSlot*> receive_slots_;
  std::vector<char*> send_slots_;
};

// The queue pair, completion queue and registered memory of a link.
//
// Each RdmaLink owns one instance. The thread for slow calls creates and destroys the objects. The
// loop thread uses them while the link is up, and then no other thread does.
class RdmaEndpoint {
 public:
  // How many receive requests share a doorbell.
  static constexpr uint32_t kRepostChain = 16;
  // The maximum number of memory segments of one send: its slot and the gathered payload.
  static constexpr uint32_t kSegmentsMax = 1 + kRdmaGatherSegmentsMax;

  RdmaEndpoint(Verbs* verbs, const RdmaLinkOptions& options) : verbs_(verbs), options_(options) {}
  // REQUIRES: Close was called, or there is no id.
  ~RdmaEndpoint();
  RdmaEndpoint(const RdmaEndpoint&) = delete;
  RdmaEndpoint& operator=(const RdmaEndpoint&) = delete;

  // --- Thread for slow calls ---

  // Takes ownership of the connection `id`.
  void Adopt(rdma_cm_id* id) {
    id_ = id;
    id->context = this;
  }
  // Destroys everything except the connection, and returns its ownership to the caller.
  rdma_cm_id* Abandon();
  // Creates the objects on `device` and posts `receive_slots` slots, or fewer if so many cannot be
  // registered. After an error, Close frees what was created.
  absl::Status Open(RdmaDevice* device, uint32_t receive_slots);
  // Must be called when this node has accepted the connection, or the peer has.
  void OnAccepted();
  // Disconnects and destroys everything. The NIC uses no memory of the link afterwards.
  void Close();
  rdma_cm_id* id() const { return id_; }

  // --- Loop thread ---

  // Returns the sizes that Open has chosen.
  const RdmaLinkOptions& options() const { return options_; }
  RdmaDevice* device() const { return device_; }
  ibv_qp* qp() const { return qp_; }
  ibv_cq* queue() const { return queue_; }
  ibv_comp_channel* channel() const { return channel_; }
  SlotMemory* memory() const { return memory_.get(); }
  uint32_t inline_bytes_max() const { return inline_bytes_max_; }
  // Returns how many memory segments one send may have.
  uint32_t segments_max() const { return segments_max_; }
  // Returns the largest packet of the path, or 0 if it is unknown.
  uint32_t path_mtu() const { return path_mtu_; }

  // Posts a receive request for `slot`, together with the next ones. Returns 0 or an errno.
  int Repost(ReceiveSlot* slot);

 private:
  int RegisterSlots(uint32_t receive_slots);
  int CreateQueuePair();
  int PostAllReceives();
  // Posts the requests that wait for others.
  int PostReposts();

  Verbs* const verbs_;
  RdmaLinkOptions options_;
  RdmaDevice* device_ = nullptr;
  rdma_cm_id* id_ = nullptr;
  ibv_qp* qp_ = nullptr;
  ibv_comp_channel* channel_ = nullptr;
  ibv_cq* queue_ = nullptr;
  std::unique_ptr<SlotMemory> memory_;
  bool accepted_ = false;
  uint32_t inline_bytes_max_ = 0;
  uint32_t segments_max_ = 1;
  uint32_t path_mtu_ = 0;

  uint32_t repost_count_ = 0;
  std::array<ibv_recv_wr, kRepostChain> requests_{};
  std::array<ibv_sge, kRepostChain> segments_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_ENDPOINT_H_
