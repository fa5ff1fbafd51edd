#ifndef HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_PARTS_H_
#define HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_PARTS_H_

// The objects behind the handles of a FakeNic. Only for the implementation of FakeNic.

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "tests/transport/link/rdma/fake_nic.h"

namespace hawser {

// Returns a number that is not a file descriptor of the process.
int NextFakeDescriptor();

// Calls the `inside` function of a NIC at the start and at the end of a scope.
class InsideNic {
 public:
  explicit InsideNic(FakeNic* nic) : inside_(nic->inside) {
    if (inside_ != nullptr) inside_(true);
  }
  ~InsideNic() {
    if (inside_ != nullptr) inside_(false);
  }
  InsideNic(const InsideNic&) = delete;
  InsideNic& operator=(const InsideNic&) = delete;

 private:
  void (*const inside_)(bool);
};

// In the following structs, the handle must be the first member, because FakeOf casts it.

struct FakeCompChannel {
  ibv_comp_channel channel{};  // The handle.
  FakeNic* nic = nullptr;
  std::deque<ibv_cq*> events;
  int queues = 0;
};

struct FakeCq {
  ibv_cq queue{};  // The handle.
  FakeNic* nic = nullptr;
  int capacity = 0;
  int qps = 0;
  unsigned unacknowledged = 0;
  bool armed = false;
  bool armed_solicited = false;

  // A completion, and a function that is called when the completion is fetched.
  struct Entry {
    ibv_wc completion{};
    std::function<void()> fetched;
  };
  std::deque<Entry> entries;

  void Push(Entry entry, bool solicited);
};

struct FakeEventChannel {
  rdma_event_channel channel{};  // The handle.
  std::deque<rdma_cm_event*> events;
  int ids = 0;
};

// One end of a reliable connection, with a queue of sends and a queue of receives.
struct FakeQp {
  ibv_qp qp{};  // The handle.
  FakeNic* nic = nullptr;
  FakeCmId* id = nullptr;
  FakeCq* send_queue = nullptr;
  FakeCq* receive_queue = nullptr;
  ibv_qp_cap cap{};
  bool all_signalled = false;
  uint8_t ack_timeout = 19;
  uint8_t retry_count = 7;
  uint8_t rnr_retry = 7;
  uint8_t min_rnr_timer = 0;

  struct Send {
    ibv_send_wr request{};
    std::vector<ibv_sge> segments;
    std::string inlined;
    bool is_inline = false;
  };
  struct Receive {
    uint64_t wr_id = 0;
    ibv_sge segment{};
  };
  std::deque<Send> sends;        // Posted sends that the peer has not acknowledged.
  std::deque<Receive> receives;  // Posted receives.
  uint32_t send_slots_used = 0;  // Decreases when the completion of a signalled send is fetched.
  uint32_t unsignalled = 0;      // Number of finished sends without a completion.
  uint32_t left = 0;             // How many of `sends` were transmitted.
  uint32_t delivered = 0;        // How many of `sends` were received by the peer.
  bool leaving = false;          // True while the next send is being transmitted.
  uint32_t round = 0;            // Increases when sends must be transmitted again.
  bool gap = false;              // True if a frame of this round was lost.
  int rnr_tries = 0;
  bool in_error = false;
  bool received = false;  // True if a frame has arrived.
  std::shared_ptr<bool> alive = std::make_shared<bool>(true);

  int Post(ibv_send_wr* request);
  int Post(ibv_recv_wr* request);
  // Transmits the posted sends one after the other.
  void Pump();
  void Leave();
  void SendAgain(int64_t after_ns);
  size_t BytesOf(const Send& send) const;
  // Stores the payload of `send` in `*bytes`. Returns false if its memory is not registered.
  bool Gather(const Send& send, std::string* bytes) const;
  void Arrive(FakeQp* from, const std::string& bytes, bool solicited);
  void Acknowledged();
  void CompleteSend(ibv_wc_status status);
  // Moves the queue pair to the error state. Completes the first send with status `first`, and
  // flushes all other requests.
  void Fail(ibv_wc_status first);
  FakeQp* other() const;
  FakeFabric* fabric() const { return nic->fabric_; }
};

struct FakeCmId {
  rdma_cm_id id{};  // The handle.
  FakeNic* nic = nullptr;
  FakeEventChannel* channel = nullptr;
  FakeQp* qp = nullptr;
  FakeCmId* other = nullptr;  // The peer's id, or nullptr if there is none.
  std::string local_address;
  std::string remote_address;
  uint16_t port = 0;
  uint32_t interface = 0;  // To which the id was bound.
  ibv_sa_path_rec route{};
  uint8_t ack_timeout = 19;
  uint8_t traffic_class = 0;
  bool bound = false;
  bool listening = false;
  bool accepted = false;  // True if the peer has dialed.
  bool connected = false;
  bool disconnected = false;
  uint8_t retry_count = 7;
  uint8_t rnr_retry = 7;
  std::shared_ptr<bool> alive = std::make_shared<bool>(true);

  // Adds an event for this id to its channel.
  void Notify(rdma_cm_event_type type, int status = 0, const std::string& data = "",
              FakeCmId* listener = nullptr);
  // Calls Notify after `delay_ns`, unless the id was destroyed before.
  void TellLater(int64_t delay_ns, rdma_cm_event_type type, int status = 0,
                 const std::string& data = "");
  // Returns true if a frame of `bytes` bytes has packets that are too large for the peer's device.
  bool ExceedsMtu(size_t bytes) const;
  // Ends the connection and notifies the peer.
  void HangUp();
};

inline FakeCmId* FakeOf(rdma_cm_id* id) { return reinterpret_cast<FakeCmId*>(id); }
inline FakeQp* FakeOf(ibv_qp* qp) { return reinterpret_cast<FakeQp*>(qp); }
inline FakeCq* FakeOf(ibv_cq* queue) { return reinterpret_cast<FakeCq*>(queue); }
inline FakeCompChannel* FakeOf(ibv_comp_channel* channel) {
  return reinterpret_cast<FakeCompChannel*>(channel);
}
inline FakeEventChannel* FakeOf(rdma_event_channel* channel) {
  return reinterpret_cast<FakeEventChannel*>(channel);
}

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_RDMA_FAKE_NIC_PARTS_H_
