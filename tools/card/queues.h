#ifndef HAWSER_TOOLS_CARD_QUEUES_H_
#define HAWSER_TOOLS_CARD_QUEUES_H_

// The completion channels, completion queues and queue pairs of the card. Each class extends the
// struct of libibverbs that the program sees. All are thread-safe, like those of a real driver.

#include <infiniband/verbs.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <vector>

#include "tools/card/card.h"
#include "tools/card/inbox.h"
#include "tools/card/late_sends.h"
#include "tools/card/notifier.h"
#include "tools/card/shared_memory.h"

namespace hawser::card {

class CompletionQueue;
class QueuePair;

// Returns the only device of the process.
ibv_context* Device();

// The limits of a queue pair.
inline constexpr uint32_t kRequestsMax = 32768;
inline constexpr uint32_t kSegmentsMax = 30;

// A CompletionChannel is an eventfd that counts the events of its completion queues.
class CompletionChannel : public ibv_comp_channel {
 public:
  explicit CompletionChannel(Descriptor events);

  void Add(CompletionQueue* queue);
  // Forgets `queue` and its events.
  void Remove(CompletionQueue* queue);
  bool InUse();

  // Returns the queue of the next event. Returns nullptr and sets errno if reading fails.
  CompletionQueue* TakeEvent();

 private:
  const Descriptor events_;
  std::mutex mutex_;
  std::vector<CompletionQueue*> queues_;
};

// A CompletionQueue collects the completions of its queue pairs when it is polled. It cannot
// overrun, and the completions of a queue pair disappear with the pair.
class CompletionQueue : public ibv_cq {
 public:
  CompletionQueue() : ibv_cq{} {}

  void Add(QueuePair* pair);
  void Remove(QueuePair* pair);
  bool InUse();

  int Poll(int count, ibv_wc* completions);
  void Arm(bool solicited_only);

  Notifier& notifier() { return notifier_; }
  std::atomic<unsigned>& unacknowledged_events() { return unacknowledged_events_; }
  // Returns the lock of this queue and of its queue pairs.
  std::mutex& pairs_mutex() { return mutex_; }

 private:
  Notifier notifier_;
  std::atomic<unsigned> unacknowledged_events_{0};
  std::mutex mutex_;
  std::vector<QueuePair*> pairs_;
  size_t next_pair_ = 0;
};

// A QueuePair is one end of a reliable connection. It supports only IBV_WR_SEND, one segment for
// each receive request, and one completion queue for both directions. A send copies the frame to
// the inbox of the peer, and a poll copies it from there to the memory of a receive request.
class QueuePair : public ibv_qp {
 public:
  // The descriptors that a peer needs: the inbox, and the two of the notifier.
  static constexpr size_t kDescriptors = 3;

  explicit QueuePair(const ibv_qp_init_attr& attributes);
  ~QueuePair();

  // Creates the inbox, and adds the pair to its queue. Returns false and sets errno on failure.
  bool Open();
  std::array<int, kDescriptors> Descriptors() const;
  // Takes the result of the peer's Descriptors. Returns false and sets errno on failure.
  bool Connect(std::array<Descriptor, kDescriptors> peer, bool has_dialed);
  // Returns true if the wire lets this pair make a connection.
  bool CanDial() const;
  // Enters the error state, in which all requests are flushed.
  void Disconnect();

  // Return 0, or an errno and the first request that was not posted.
  int PostSends(ibv_send_wr* requests, ibv_send_wr** bad);
  int PostReceives(ibv_recv_wr* requests, ibv_recv_wr** bad);

  // --- For the completion queue, which holds the lock ---

  int Poll(int count, ibv_wc* completions);
  // Notifies the queue of the completions that are not due yet, and therefore follow its Arm.
  void NotifyOfDelayed();

  // --- For LateSends, which holds the lock ---

  // Returns how the send completes, or IBV_WC_RESP_TIMEOUT_ERR if it does not complete yet.
  ibv_wc_status Transmit(const ibv_send_wr& request, int64_t due_ns);
  // Returns the same for a transmitted send whose acknowledgement was due at `due_ns`.
  ibv_wc_status Confirm(int64_t due_ns) const;
  // Completes the send with this number. After an error, the pair has failed.
  void Complete(const ibv_send_wr& request, uint64_t number, ibv_wc_status status, int64_t due_ns);
  bool failed() const { return failed_; }

 private:
  struct Receive {
    uint64_t id;
    ibv_sge segment;
  };
  struct SendCompletion {
    uint64_t id;
    ibv_wc_status status;
    int64_t due_ns;
    uint64_t sends;  // The number of sends up to this one, whose places it frees.
  };

  // Returns the fault of the wire as it affects this pair.
  Fault CurrentFault() const;
  // Returns true if a frame is lost that is sent now.
  bool Loses(Fault fault, size_t bytes) const;
  bool PollSend(ibv_wc* completion);
  bool PollReceive(ibv_wc* completion);
  void Fail();

  CompletionQueue* const queue_;
  const ibv_qp_cap limits_;
  const bool strict_;
  bool failed_ = false;

  Inbox inbox_;
  std::vector<Receive> receives_;  // A ring, by the number of the frame.
  uint64_t receives_posted_ = 0;
  uint64_t received_ = 0;
  bool flushes_ = false;  // True if a receive request has failed, so that all later ones fail.

  bool has_dialed_ = false;
  Inbox peer_inbox_;
  Notifier peer_notifier_;
  uint64_t peer_posted_ = 0;  // At most peer_inbox_.posted(), which is costly to read.
  uint64_t transmitted_ = 0;
  uint64_t sends_posted_ = 0;
  uint64_t sends_completed_ = 0;
  std::deque<SendCompletion> send_completions_;
  int64_t lost_ns_ = 0;  // When the first frame was lost, or 0.

  // Exists only on the strict card. Its thread uses the other members, so it is the last one.
  std::optional<LateSends> late_sends_;
};

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_QUEUES_H_
