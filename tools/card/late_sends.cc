#include "tools/card/late_sends.h"

#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <system_error>
#include <utility>

#include "tools/card/card.h"
#include "tools/card/queues.h"
#include "tools/card/rules.h"

namespace hawser::card {
namespace {

// Most frames leave at once, so that the card can win a comparison of round trips with TCP.
constexpr uint32_t kLateOneIn = 16;
constexpr uint32_t kTransmissionNsMax = 200'000;
constexpr uint32_t kCompletionNsMax = 2'000'000;
constexpr int64_t kRepetitionNs = 1'000'000;
constexpr int64_t kNever = INT64_MAX;

bool IsSignaled(const ibv_send_wr& request) {
  return (request.send_flags & IBV_SEND_SIGNALED) != 0;
}

}  // namespace

LateSends::~LateSends() {
  {
    const std::lock_guard<std::mutex> lock(*mutex_);
    for (const Send& send : sends_) CheckMemory(send);
    stops_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

bool LateSends::Start() {
  // The thread must not take the signals of the program.
  sigset_t all;
  sigset_t usual;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &usual);
  try {
    thread_ = std::thread([this] { Run(); });
  } catch (const std::system_error&) {
    errno = ENOMEM;
  }
  pthread_sigmask(SIG_SETMASK, &usual, nullptr);
  return thread_.joinable();
}

void LateSends::Post(const ibv_send_wr& request, uint64_t number) {
  const int64_t now_ns = NowNs();
  const bool is_late = RandomBelow(kLateOneIn) == 0;
  const int64_t leaves_ns = now_ns + (is_late ? RandomBelow(kTransmissionNsMax) : 0);
  Send send = {request, number, leaves_ns, leaves_ns + RandomBelow(kCompletionNsMax), {}, ""};
  for (int i = 0; i < request.num_sge; ++i) {
    const ibv_sge& segment = request.sg_list[i];
    Require(segment.length != 0, "a segment is empty, which means 2 GiB to some cards");
    send.frame.append(reinterpret_cast<const char*>(segment.addr), segment.length);
    if ((request.send_flags & IBV_SEND_INLINE) == 0) send.segments.push_back(segment);
  }
  sends_.push_back(std::move(send));
  if (TransmitUpTo(now_ns) != kNever || IsSignaled(request)) changed_.notify_one();
}

int64_t LateSends::Advance() {
  if (sends_.empty()) return kNever;
  const int64_t now_ns = NowNs();
  int64_t next_ns = TransmitUpTo(now_ns);
  if (!pair_->failed()) next_ns = std::min(next_ns, CompleteUpTo(now_ns));
  if (!pair_->failed()) return next_ns;
  // Sends that have arrived fail too, as if their acknowledgements were lost.
  while (!sends_.empty()) CompleteFirst(IBV_WC_WR_FLUSH_ERR);
  return kNever;
}

void LateSends::Run() {
  std::unique_lock<std::mutex> lock(*mutex_);
  while (!stops_) {
    const int64_t next_ns = Advance();
    if (next_ns == kNever) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, std::chrono::nanoseconds(next_ns - NowNs()));
    }
  }
}

int64_t LateSends::TransmitUpTo(int64_t ns) {
  for (; transmitted_ < sends_.size(); ++transmitted_) {
    Send& send = sends_[transmitted_];
    if (send.transmission_ns > ns || pair_->failed()) return send.transmission_ns;
    CheckMemory(send);
    ibv_sge frame = {reinterpret_cast<uint64_t>(send.frame.data()),
                     static_cast<uint32_t>(send.frame.size()), 0};
    ibv_send_wr request = send.request;
    request.sg_list = &frame;
    request.num_sge = 1;
    const ibv_wc_status status = pair_->Transmit(request, /*due_ns=*/0);
    Require(status != IBV_WC_RNR_RETRY_EXC_ERR, "the peer has posted no receive request");
    if (status != IBV_WC_SUCCESS) {
      if (status != IBV_WC_RESP_TIMEOUT_ERR) CompleteFirst(status);
      return NowNs() + kRepetitionNs;
    }
  }
  return kNever;
}

int64_t LateSends::CompleteUpTo(int64_t ns) {
  for (size_t count = 0; count < transmitted_;) {
    const Send& send = sends_[count++];
    if (!IsSignaled(send.request)) continue;
    if (send.completion_ns > ns) return send.completion_ns;
    if (const ibv_wc_status status = pair_->Confirm(send.completion_ns); status != IBV_WC_SUCCESS) {
      if (status != IBV_WC_RESP_TIMEOUT_ERR) CompleteFirst(status);
      return NowNs() + kRepetitionNs;
    }
    for (; count > 0; --count) CompleteFirst(IBV_WC_SUCCESS);
  }
  return kNever;
}

void LateSends::CompleteFirst(ibv_wc_status status) {
  const Send& send = sends_.front();
  // A card reads the memory again whenever it repeats a packet.
  CheckMemory(send);
  pair_->Complete(send.request, send.number, status, /*due_ns=*/0);
  sends_.pop_front();
  if (transmitted_ > 0) --transmitted_;
}

void LateSends::CheckMemory(const Send& send) const {
  const char* posted = send.frame.data();
  for (const ibv_sge& segment : send.segments) {
    CheckKey(pair_->pd, segment, /*writes=*/false);
    Require(std::memcmp(posted, reinterpret_cast<const void*>(segment.addr), segment.length) == 0,
            "the memory of a send has changed before its completion");
    posted += segment.length;
  }
}

}  // namespace hawser::card
