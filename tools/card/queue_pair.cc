#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <utility>

#include "tools/card/card.h"
#include "tools/card/counts.h"
#include "tools/card/fabric.h"
#include "tools/card/queues.h"
#include "tools/card/rules.h"

namespace hawser::card {
namespace {

// How long a card repeats a frame that is lost.
constexpr int64_t kRetriesNs = 500'000'000;

bool IsDue(int64_t due_ns) { return due_ns == 0 || due_ns <= NowNs(); }

size_t BytesOf(const ibv_send_wr& request) {
  size_t bytes = 0;
  for (int i = 0; i < request.num_sge; ++i) bytes += request.sg_list[i].length;
  return bytes;
}

bool IsValid(const ibv_send_wr& request, const ibv_qp_cap& limits) {
  const bool inlined = (request.send_flags & IBV_SEND_INLINE) != 0;
  return request.opcode == IBV_WR_SEND &&
         static_cast<uint32_t>(request.num_sge) <= limits.max_send_sge &&
         BytesOf(request) <= (inlined ? limits.max_inline_data : Inbox::kFrameBytesMax);
}

// Returns `error`, unless the card is strict.
int Refuse(int error) {
  Require(false, error == ENOMEM ? "a queue overflows" : "a request is invalid");
  return error;
}

}  // namespace

QueuePair::QueuePair(const ibv_qp_init_attr& attributes)
    : ibv_qp{},
      queue_(static_cast<CompletionQueue*>(attributes.send_cq)),
      limits_(attributes.cap),
      strict_(IsStrict()),
      receives_(attributes.cap.max_recv_wr) {
  static std::atomic<uint32_t> pairs{0};
  context = Device();
  qp_context = attributes.qp_context;
  send_cq = recv_cq = queue_;
  qp_num = ++pairs;
  qp_type = IBV_QPT_RC;
}

QueuePair::~QueuePair() {
  queue_->Remove(this);
  if (inbox_.is_open()) inbox_.closed() = true;
}

bool QueuePair::Open() {
  if (!inbox_.Create(limits_.max_recv_wr)) return false;
  Require(static_cast<uint32_t>(queue_->cqe) >= limits_.max_send_wr + limits_.max_recv_wr,
          "a flush would overrun the completion queue");
  if (strict_ && !late_sends_.emplace(this, &queue_->pairs_mutex()).Start()) return false;
  queue_->Add(this);
  return true;
}

std::array<int, QueuePair::kDescriptors> QueuePair::Descriptors() const {
  return {inbox_.fd(), queue_->notifier().memory_fd(), queue_->notifier().channel_fd()};
}

bool QueuePair::Connect(std::array<Descriptor, kDescriptors> peer, bool has_dialed) {
  const std::lock_guard<std::mutex> lock(queue_->pairs_mutex());
  has_dialed_ = has_dialed;
  return peer_notifier_.Open(std::move(peer[1]), std::move(peer[2])) &&
         peer_inbox_.Open(std::move(peer[0]));
}

bool QueuePair::CanDial() const {
  const Fault fault = CurrentFault();
  return fault == Fault::kNone || fault == Fault::kLargeFrames || fault == Fault::kPause;
}

Fault QueuePair::CurrentFault() const {
  const Fault fault = Fabric::Get()->switches().fault;
  return fault == Fault::kNone || (strict_ && fault <= Fault::kPause) ? fault : Fault::kCut;
}

bool QueuePair::Loses(Fault fault, size_t bytes) const {
  if (fault == Fault::kNone) return false;
  if (fault == Fault::kLargeFrames) return bytes > kSmallFrameBytesMax;
  return fault == Fault::kCut ||
         fault == (has_dialed_ ? Fault::kCutFromDialer : Fault::kCutToDialer);
}

void QueuePair::Disconnect() {
  const std::lock_guard<std::mutex> lock(queue_->pairs_mutex());
  // A real card needs far longer to change the state of a pair than to transmit its frames.
  if (strict_) late_sends_->TransmitAll();
  Fail();
}

void QueuePair::Fail() {
  if (std::exchange(failed_, true)) return;
  inbox_.closed() = true;
  if (strict_) late_sends_->OnFailed();
  if (received_ != receives_posted_) queue_->notifier().Notify(/*solicited=*/true, 0);
}

int QueuePair::PostSends(ibv_send_wr* requests, ibv_send_wr** bad) {
  Count(kDoorbells);
  const std::lock_guard<std::mutex> lock(queue_->pairs_mutex());
  const int64_t delay_ns = std::min(Fabric::Get()->switches().delay_ns.load(), kDelayNsMax);
  const int64_t due_ns = delay_ns == 0 ? 0 : NowNs() + delay_ns;
  for (ibv_send_wr* request = requests; request != nullptr; request = request->next) {
    *bad = request;
    if (!peer_inbox_.is_open() || !IsValid(*request, limits_)) return Refuse(EINVAL);
    if (sends_posted_ - sends_completed_ == limits_.max_send_wr) return Refuse(ENOMEM);
    Count(kWorkRequests);
    ++sends_posted_;
    if (strict_) {
      late_sends_->Post(*request, sends_posted_);
      continue;
    }
    const ibv_wc_status status = Transmit(*request, due_ns);
    if (status == IBV_WC_RESP_TIMEOUT_ERR) continue;
    // The acknowledgement takes as long as the frame.
    Complete(*request, sends_posted_, status, due_ns + delay_ns);
  }
  return 0;
}

void QueuePair::Complete(const ibv_send_wr& request, uint64_t number, ibv_wc_status status,
                         int64_t due_ns) {
  const bool succeeded = status == IBV_WC_SUCCESS;
  if (succeeded && (request.send_flags & IBV_SEND_SIGNALED) == 0) return;
  send_completions_.push_back({request.wr_id, status, due_ns, number});
  queue_->notifier().Notify(/*solicited=*/!succeeded, due_ns);
  if (!succeeded) Fail();
}

ibv_wc_status QueuePair::Transmit(const ibv_send_wr& request, int64_t due_ns) {
  if (failed_) return IBV_WC_WR_FLUSH_ERR;
  const Fault fault = CurrentFault();
  if (fault == Fault::kErrors) return IBV_WC_RETRY_EXC_ERR;
  if (fault == Fault::kPause) return IBV_WC_RESP_TIMEOUT_ERR;
  const size_t bytes = BytesOf(request);
  if (lost_ns_ == 0 && (Loses(fault, bytes) || peer_inbox_.closed())) lost_ns_ = NowNs();
  if (lost_ns_ != 0) {
    return IsDue(lost_ns_ + kRetriesNs) ? IBV_WC_RETRY_EXC_ERR : IBV_WC_RESP_TIMEOUT_ERR;
  }
  if (transmitted_ == peer_posted_) peer_posted_ = peer_inbox_.posted().load();
  // A real card would try again, but credit must prevent this case.
  if (transmitted_ == peer_posted_) return IBV_WC_RNR_RETRY_EXC_ERR;

  const bool solicited = (request.send_flags & IBV_SEND_SOLICITED) != 0;
  char* data = peer_inbox_.DataOf(transmitted_, bytes);
  for (int i = 0; i < request.num_sge; ++i) {
    const ibv_sge& segment = request.sg_list[i];
    std::memcpy(data, reinterpret_cast<const void*>(segment.addr), segment.length);
    data += segment.length;
  }
  Inbox::Cell& cell = peer_inbox_.CellOf(transmitted_);
  cell.due_ns = due_ns;
  cell.bytes = static_cast<uint32_t>(bytes);
  cell.solicited = solicited;
  // This store and the peer's Arm are sequentially consistent: either Notify sees that the queue is
  // armed, or the peer sees the frame after it has armed the queue.
  cell.frames.store(++transmitted_);
  peer_notifier_.Notify(solicited, due_ns);
  // A pair that has failed meanwhile may have flushed the frame, and must not acknowledge it.
  if (!peer_inbox_.closed()) return IBV_WC_SUCCESS;
  lost_ns_ = NowNs();
  return IBV_WC_RESP_TIMEOUT_ERR;
}

ibv_wc_status QueuePair::Confirm(int64_t due_ns) const {
  const Fault fault = CurrentFault();
  if (fault == Fault::kPause) return IBV_WC_RESP_TIMEOUT_ERR;
  if (fault != (has_dialed_ ? Fault::kCutToDialer : Fault::kCutFromDialer)) return IBV_WC_SUCCESS;
  return IsDue(due_ns + kRetriesNs) ? IBV_WC_RETRY_EXC_ERR : IBV_WC_RESP_TIMEOUT_ERR;
}

int QueuePair::PostReceives(ibv_recv_wr* requests, ibv_recv_wr** bad) {
  const std::lock_guard<std::mutex> lock(queue_->pairs_mutex());
  for (ibv_recv_wr* request = requests; request != nullptr; request = request->next) {
    *bad = request;
    if (request->num_sge != 1) return Refuse(EINVAL);
    if (receives_posted_ - received_ == receives_.size()) return Refuse(ENOMEM);
    const ibv_sge& segment = *request->sg_list;
    receives_[receives_posted_ % receives_.size()] = {request->wr_id, segment};
    if (strict_) {
      CheckKey(pd, segment, /*writes=*/true);
      std::memset(reinterpret_cast<void*>(segment.addr), 0xDD, segment.length);
    }
    inbox_.posted().store(++receives_posted_, std::memory_order_release);
    if (failed_) queue_->notifier().Notify(/*solicited=*/true, 0);
  }
  return 0;
}

int QueuePair::Poll(int count, ibv_wc* completions) {
  if (strict_) late_sends_->Advance();
  int found = 0;
  // The completions of the two directions have no common order.
  while (strict_ && found < count && RandomBelow(4) != 0 && PollReceive(&completions[found])) {
    ++found;
  }
  while (found < count && PollSend(&completions[found])) ++found;
  while (found < count && PollReceive(&completions[found])) ++found;
  for (int i = 0; i < found; ++i) {
    completions[i].qp_num = qp_num;
    if (!strict_ || completions[i].status == IBV_WC_SUCCESS) continue;
    // These fields of a failure are undefined.
    completions[i].opcode = RandomBelow(2) == 0 ? IBV_WC_SEND : IBV_WC_RECV;
    completions[i].byte_len = RandomBelow(1 << 30);
  }
  return found;
}

bool QueuePair::PollSend(ibv_wc* completion) {
  if (send_completions_.empty()) return false;
  const SendCompletion& send = send_completions_.front();
  if (!failed_ && !IsDue(send.due_ns)) return false;
  *completion = {};
  completion->wr_id = send.id;
  completion->status = send.status;
  completion->opcode = IBV_WC_SEND;
  sends_completed_ = send.sends;
  send_completions_.pop_front();
  return true;
}

bool QueuePair::PollReceive(ibv_wc* completion) {
  if (received_ == receives_posted_) return false;
  const Inbox::Cell* const cell = inbox_.Find(received_);
  if (!failed_ && (cell == nullptr || !IsDue(cell->due_ns))) return false;
  const Receive& receive = receives_[received_ % receives_.size()];
  *completion = {};
  completion->wr_id = receive.id;
  completion->opcode = IBV_WC_RECV;
  if (cell == nullptr || flushes_) {
    completion->status = IBV_WC_WR_FLUSH_ERR;
  } else if (cell->bytes > receive.segment.length) {
    completion->status = IBV_WC_LOC_LEN_ERR;
    Fail();
  } else {
    if (strict_) CheckKey(pd, receive.segment, /*writes=*/true);
    std::memcpy(reinterpret_cast<void*>(receive.segment.addr),
                inbox_.DataOf(received_, cell->bytes), cell->bytes);
    completion->byte_len = cell->bytes;
  }
  flushes_ = completion->status != IBV_WC_SUCCESS;
  ++received_;
  return true;
}

void QueuePair::NotifyOfDelayed() {
  for (const SendCompletion& send : send_completions_) {
    if (!IsDue(send.due_ns)) queue_->notifier().Notify(/*solicited=*/false, send.due_ns);
  }
  for (uint64_t frame = received_; frame != receives_posted_; ++frame) {
    const Inbox::Cell* const cell = inbox_.Find(frame);
    if (cell == nullptr) return;
    if (!IsDue(cell->due_ns)) queue_->notifier().Notify(cell->solicited, cell->due_ns);
  }
}

}  // namespace hawser::card
