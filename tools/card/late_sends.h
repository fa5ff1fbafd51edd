#ifndef HAWSER_TOOLS_CARD_LATE_SENDS_H_
#define HAWSER_TOOLS_CARD_LATE_SENDS_H_

// The send queue of the strict card (card.h).

#include <infiniband/verbs.h>

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace hawser::card {

class QueuePair;

// Transmits and completes sends after random delays, and requires that their memory stays
// registered and unchanged until then. A send without a signal completes with the next signaled
// one.
//
// Hardware needs no core, so the times of a send are fixed when it is posted, and each poll does
// what is due. A thread does the same for a program that sleeps.
//
// Each strict queue pair has one instance, which owns that thread. Post, Advance, TransmitAll and
// OnFailed require the lock of the queue pair, and the destructor takes it.
class LateSends {
 public:
  LateSends(QueuePair* pair, std::mutex* mutex) : pair_(pair), mutex_(mutex) {}
  ~LateSends();

  // Starts the thread. Returns false and sets errno on failure.
  bool Start();

  // Takes the send with this number, counted from 1.
  void Post(const ibv_send_wr& request, uint64_t number);
  // Transmits, completes or flushes the sends that are due. Returns when the next one is due.
  int64_t Advance();
  void TransmitAll() { TransmitUpTo(INT64_MAX); }
  // Lets the thread flush the sends of a queue pair that has failed.
  void OnFailed() { changed_.notify_one(); }

 private:
  struct Send {
    ibv_send_wr request;
    uint64_t number;
    int64_t transmission_ns;
    int64_t completion_ns;
    std::vector<ibv_sge> segments;  // Empty if the frame is inline.
    std::string frame;              // As it was posted.
  };

  void Run();
  // Transmit or complete the sends that are due at `ns`. Return when the next one is due.
  int64_t TransmitUpTo(int64_t ns);
  int64_t CompleteUpTo(int64_t ns);
  void CompleteFirst(ibv_wc_status status);
  void CheckMemory(const Send& send) const;

  QueuePair* const pair_;
  std::mutex* const mutex_;
  std::deque<Send> sends_;  // Those that are not complete.
  size_t transmitted_ = 0;  // How many of them have left.
  bool stops_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_LATE_SENDS_H_
