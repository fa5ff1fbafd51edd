// Checks that the card in shared memory behaves like verbs where Hawser's waiting depends on it.

#include "tools/card/card.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <infiniband/verbs.h>
#include <poll.h>
#include <rdma/rdma_cma.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::card {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

constexpr uint32_t kRequests = 4;
constexpr uint32_t kSlotBytes = 2000;
constexpr int kPatienceMs = 60'000;

bool IsReadable(int fd, int timeout_ms = 0) {
  pollfd polled = {fd, POLLIN, 0};
  return poll(&polled, 1, timeout_ms) == 1;
}

// One side of the connections of a test. All its queue pairs have the same completion queue.
class Side {
 public:
  Side() { fcntl(channel_->fd, F_SETFL, O_NONBLOCK); }
  ~Side() {
    for (rdma_cm_id* const id : ids_) {
      if (id->qp != nullptr) rdma_destroy_qp(id);
      rdma_destroy_id(id);
    }
    EXPECT_EQ(ibv_destroy_cq(queue_), 0);
    EXPECT_EQ(ibv_destroy_comp_channel(channel_), 0);
    rdma_destroy_event_channel(manager_);
    for (ibv_mr* const region : regions_) ibv_dereg_mr(region);
    ibv_dealloc_pd(domain_);
  }

  // Returns the key of a new memory region.
  uint32_t Register(char* memory, size_t bytes) {
    // The parentheses avoid the macro, which can call a function that the card lacks.
    regions_.push_back((ibv_reg_mr)(domain_, memory, bytes, IBV_ACCESS_LOCAL_WRITE));
    return regions_.back()->lkey;
  }

  rdma_cm_id* NewId() {
    EXPECT_EQ(rdma_create_id(manager_, &ids_.emplace_back(), nullptr, RDMA_PS_TCP), 0);
    return ids_.back();
  }

  // Returns the id of the next event, which must have this type.
  rdma_cm_id* Expect(rdma_cm_event_type type) {
    rdma_cm_event* event = nullptr;
    if (rdma_get_cm_event(manager_, &event) != 0) {
      ADD_FAILURE() << "there is no event " << type;
      return nullptr;
    }
    EXPECT_EQ(event->event, type);
    rdma_cm_id* const id = event->id;
    if (event->event == RDMA_CM_EVENT_CONNECT_REQUEST) ids_.push_back(id);
    rdma_ack_cm_event(event);
    return id;
  }

  // Creates a queue pair, and posts all its receive requests.
  void CreatePair(rdma_cm_id* id) {
    ASSERT_EQ(CreateEmptyPair(id), 0);
    for (uint32_t i = 0; i < kRequests; ++i) {
      const uint64_t number = slots_.size();
      char* const slot = slots_.emplace_back(kSlotBytes, '\0').data();
      ibv_sge segment = {reinterpret_cast<uint64_t>(slot), kSlotBytes, Register(slot, kSlotBytes)};
      ibv_recv_wr request = {number, nullptr, &segment, 1};
      ibv_recv_wr* bad;
      ASSERT_EQ(ibv_post_recv(id->qp, &request, &bad), 0);
    }
  }

  // Returns true if a queue pair can be created while files are limited to `bytes`.
  bool CanCreatePairWithin(rlim_t bytes) {
    rdma_cm_id* const id = NewId();
    rlimit usual = {};
    EXPECT_EQ(getrlimit(RLIMIT_FSIZE, &usual), 0);
    const rlimit limit = {bytes, usual.rlim_max};
    EXPECT_EQ(setrlimit(RLIMIT_FSIZE, &limit), 0);
    const bool created = CreateEmptyPair(id) == 0;
    EXPECT_EQ(setrlimit(RLIMIT_FSIZE, &usual), 0);
    return created;
  }

  void Arm(bool solicited_only) { ibv_req_notify_cq(queue_, solicited_only ? 1 : 0); }

  // Returns the number of notifications that have arrived.
  int TakeEvents() {
    int events = 0;
    ibv_cq* queue;
    void* context;
    while (IsReadable(channel_->fd) && ibv_get_cq_event(channel_, &queue, &context) == 0) ++events;
    return events;
  }

  // Returns the received frames, "sent" for each completed send, and the statuses of failures.
  std::vector<std::string> Poll() {
    std::vector<std::string> found;
    for (ibv_wc done; ibv_poll_cq(queue_, 1, &done) == 1;) {
      if (done.status != IBV_WC_SUCCESS) {
        found.push_back(std::to_string(done.status));
      } else {
        const bool received = done.opcode == IBV_WC_RECV;
        found.push_back(received ? slots_[done.wr_id].substr(0, done.byte_len) : "sent");
      }
    }
    return found;
  }

 private:
  int CreateEmptyPair(rdma_cm_id* id) {
    ibv_qp_init_attr attributes = {};
    attributes.send_cq = attributes.recv_cq = queue_;
    attributes.cap = {2 * kRequests, kRequests, 1, 1, 0};
    attributes.qp_type = IBV_QPT_RC;
    return rdma_create_qp(id, domain_, &attributes);
  }

  rdma_event_channel* const manager_ = rdma_create_event_channel();
  ibv_context* const device_ = rdma_get_devices(nullptr)[0];
  ibv_comp_channel* const channel_ = ibv_create_comp_channel(device_);
  ibv_cq* const queue_ = ibv_create_cq(device_, 64, nullptr, channel_, 0);
  ibv_pd* const domain_ = ibv_alloc_pd(device_);
  std::vector<ibv_mr*> regions_;
  std::vector<rdma_cm_id*> ids_;
  std::deque<std::string> slots_;
};

void Send(rdma_cm_id* id, const std::string& frame, unsigned flags = IBV_SEND_SOLICITED,
          uint32_t key = 0) {
  ibv_sge segment = {reinterpret_cast<uint64_t>(frame.data()), static_cast<uint32_t>(frame.size()),
                     key};
  ibv_send_wr request = {};
  request.sg_list = &segment;
  request.num_sge = 1;
  request.opcode = IBV_WR_SEND;
  request.send_flags = flags;
  ibv_send_wr* bad;
  ASSERT_EQ(ibv_post_send(id->qp, &request, &bad), 0);
}

// Returns what Side::Poll finds after a send has failed with `status`.
std::vector<std::string> FailureAndFlushes(ibv_wc_status status) {
  std::vector<std::string> found(1 + kRequests, std::to_string(IBV_WC_WR_FLUSH_ERR));
  found[0] = std::to_string(status);
  return found;
}

class CardTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { ASSERT_TRUE(PlugIn()); }

  CardTest() {
    SetCut(false);
    SetDelay(0);
    HoldTimers(false);
    sockaddr_in address = {AF_INET, 0, {inet_addr(kAddress)}, {}};
    EXPECT_EQ(rdma_bind_addr(listener_, reinterpret_cast<sockaddr*>(&address)), 0);
    EXPECT_EQ(rdma_listen(listener_, 1), 0);
  }

  rdma_cm_id* Dial() {
    rdma_cm_id* const id = sender_.NewId();
    EXPECT_EQ(rdma_resolve_addr(id, nullptr, &listener_->route.addr.src_addr, 0), 0);
    sender_.Expect(RDMA_CM_EVENT_ADDR_RESOLVED);
    sender_.CreatePair(id);
    rdma_conn_param parameters = {};
    EXPECT_EQ(rdma_connect(id, &parameters), 0);
    return id;
  }

  // Returns the sender's end of a new connection.
  rdma_cm_id* Connect() {
    rdma_cm_id* const id = Dial();
    accepted_ = receiver_.Expect(RDMA_CM_EVENT_CONNECT_REQUEST);
    receiver_.CreatePair(accepted_);
    rdma_conn_param parameters = {};
    EXPECT_EQ(rdma_accept(accepted_, &parameters), 0);
    receiver_.Expect(RDMA_CM_EVENT_ESTABLISHED);
    sender_.Expect(RDMA_CM_EVENT_ESTABLISHED);
    return id;
  }

  Side sender_;
  Side receiver_;
  rdma_cm_id* const listener_ = receiver_.NewId();
  rdma_cm_id* accepted_ = nullptr;  // The receiver's end of the last connection.
};

TEST_F(CardTest, SmallAndLargeFramesArriveInOrder) {
  rdma_cm_id* const id = Connect();
  const std::string large(kSlotBytes, 'x');
  Send(id, "first");
  Send(id, large, IBV_SEND_SIGNALED);
  Send(id, "last");
  EXPECT_THAT(receiver_.Poll(), ElementsAre("first", large, "last"));
  EXPECT_THAT(sender_.Poll(), ElementsAre("sent"));
}

TEST_F(CardTest, ArmCausesOneEventAndOnlyForALaterCompletion) {
  rdma_cm_id* const id = Connect();
  Send(id, "before");
  receiver_.Arm(/*solicited_only=*/false);
  EXPECT_EQ(receiver_.TakeEvents(), 0);
  Send(id, "after", /*flags=*/0);
  Send(id, "unarmed");
  EXPECT_EQ(receiver_.TakeEvents(), 1);
}

TEST_F(CardTest, ArmForSolicitedIgnoresOtherFramesAndSends) {
  rdma_cm_id* const id = Connect();
  sender_.Arm(/*solicited_only=*/true);
  receiver_.Arm(/*solicited_only=*/true);
  Send(id, "plain", IBV_SEND_SIGNALED);
  EXPECT_EQ(sender_.TakeEvents() + receiver_.TakeEvents(), 0);
  sender_.Arm(/*solicited_only=*/false);
  sender_.Arm(/*solicited_only=*/true);
  Send(id, "solicited", IBV_SEND_SIGNALED | IBV_SEND_SOLICITED);
  EXPECT_EQ(sender_.TakeEvents(), 1);
  EXPECT_EQ(receiver_.TakeEvents(), 1);
}

TEST_F(CardTest, QueuePairsShareACompletionQueueAndItsEvent) {
  rdma_cm_id* const one = Connect();
  rdma_cm_id* const two = Connect();
  receiver_.Arm(/*solicited_only=*/true);
  Send(two, "two");
  Send(one, "one");
  EXPECT_EQ(receiver_.TakeEvents(), 1);
  EXPECT_THAT(receiver_.Poll(), UnorderedElementsAre("one", "two"));
}

TEST_F(CardTest, DelayedFrameArrivesLateAndCausesAnEventIfArmedMeanwhile) {
  rdma_cm_id* const id = Connect();
  SetDelay(kDelayNsMax);
  const int64_t sent_ns = NowNs();
  Send(id, "slow");
  receiver_.Arm(/*solicited_only=*/true);
  std::vector<std::string> found = receiver_.Poll();
  // On a slow machine, the frame has arrived already.
  if (found.empty()) {
    EXPECT_EQ(receiver_.TakeEvents(), 1);
    found = receiver_.Poll();
  }
  EXPECT_THAT(found, ElementsAre("slow"));
  EXPECT_GE(NowNs() - sent_ns, kDelayNsMax);
}

TEST_F(CardTest, SendWithoutAReceiveRequestFails) {
  rdma_cm_id* const id = Connect();
  sender_.Arm(/*solicited_only=*/true);
  for (uint32_t i = 0; i <= kRequests; ++i) Send(id, "frame");
  EXPECT_EQ(sender_.TakeEvents(), 1);
  EXPECT_EQ(sender_.Poll(), FailureAndFlushes(IBV_WC_RNR_RETRY_EXC_ERR));
}

TEST_F(CardTest, CutLosesFramesAndConnectionsUntilItIsRepaired) {
  rdma_cm_id* const id = Connect();
  SetCut(true);
  Send(id, "lost", IBV_SEND_SIGNALED);
  const int64_t lost_ns = NowNs();
  EXPECT_THAT(sender_.Poll(), IsEmpty());
  Dial();
  sender_.Expect(RDMA_CM_EVENT_UNREACHABLE);
  SetCut(false);
  while (NowNs() - lost_ns < 500'000'000) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  Send(id, "too late");
  EXPECT_EQ(sender_.Poll(), FailureAndFlushes(IBV_WC_RETRY_EXC_ERR));
  Send(Connect(), "again");
  EXPECT_THAT(receiver_.Poll(), ElementsAre("again"));
}

TEST_F(CardTest, DisconnectionAndRejectionReachThePeer) {
  EXPECT_EQ(rdma_disconnect(Connect()), 0);
  sender_.Expect(RDMA_CM_EVENT_DISCONNECTED);
  receiver_.Expect(RDMA_CM_EVENT_DISCONNECTED);
  Dial();
  EXPECT_EQ(rdma_reject(receiver_.Expect(RDMA_CM_EVENT_CONNECT_REQUEST), "no", 2), 0);
  sender_.Expect(RDMA_CM_EVENT_REJECTED);
}

TEST_F(CardTest, CountsHaveTheCallsOfTheProgramButNotThoseOfTheCard) {
  rdma_cm_id* const id = Connect();
  SetDelay(1);
  const Counts before = ReadCounts();
  receiver_.Arm(/*solicited_only=*/true);
  Send(id, "one");
  Send(id, "two");
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  receiver_.TakeEvents();
  const Counts counts = ReadCounts() - before;
  EXPECT_EQ(counts.work_requests, 2u);
  EXPECT_EQ(counts.arms, 1u);
  EXPECT_EQ(counts.notifications, 1u);
  EXPECT_EQ(counts.system_calls, 3u);  // poll, read, poll
  EXPECT_EQ(counts.clock_reads, 1u);
}

// Returns a timerfd that is due at this time.
int TimerAt(int64_t ns) {
  const int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  const itimerspec time = {{}, {ns / 1'000'000'000, ns % 1'000'000'000}};
  EXPECT_EQ(timerfd_settime(timer, TFD_TIMER_ABSTIME, &time, nullptr), 0);
  return timer;
}

// Holds the timers, and returns one that is due by now but was not when it was set.
int OverdueTimer() {
  HoldTimers(true);
  for (int ms = 10;; ms *= 2) {
    const int64_t due_ns = NowNs() + int64_t{ms} * 1'000'000;
    const int timer = TimerAt(due_ns);
    if (NowNs() < due_ns) {
      EXPECT_FALSE(IsReadable(timer, 2 * ms));
      return timer;
    }
    close(timer);
  }
}

TEST_F(CardTest, HeldTimerExpiresWhenTheClockIsRead) {
  const int timer = OverdueTimer();
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  EXPECT_TRUE(IsReadable(timer, kPatienceMs));
  close(timer);
}

TEST_F(CardTest, HeldTimerExpiresWhenTheHoldEnds) {
  const int timer = OverdueTimer();
  HoldTimers(false);
  EXPECT_TRUE(IsReadable(timer, kPatienceMs));
  close(timer);
}

TEST_F(CardTest, TimerInThePastIsNotHeld) {
  HoldTimers(true);
  const int timer = TimerAt(1);
  EXPECT_TRUE(IsReadable(timer, kPatienceMs));
  close(timer);
}

// Waits until the strict card must have completed the sends that were posted before.
void AwaitDueTimes() {
  for (const int64_t end_ns = NowNs() + 2'200'000; NowNs() < end_ns;) {
  }
}

// Returns the completions of `side` as soon as there are any.
std::vector<std::string> AwaitCompletions(Side* side) {
  const int64_t end_ns = NowNs() + int64_t{kPatienceMs} * 1'000'000;
  std::vector<std::string> found;
  while (found.empty() && NowNs() < end_ns) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    found = side->Poll();
  }
  return found;
}

class StrictCardTest : public CardTest {
 protected:
  StrictCardTest() {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    SetStrict(true);
  }
  ~StrictCardTest() override { SetStrict(false); }

  // Sends `frame_`, and waits until all sends are complete.
  void SendAndComplete(rdma_cm_id* id, uint32_t key) {
    Send(id, frame_, IBV_SEND_SIGNALED, key);
    EXPECT_THAT(AwaitCompletions(&sender_), ElementsAre("sent"));
  }

  std::string frame_ = "frame";
  const uint32_t key_ = sender_.Register(frame_.data(), frame_.size());
};

TEST_F(StrictCardTest, MemoryMayChangeOnlyAfterItsCompletion) {
  rdma_cm_id* const id = Connect();
  SendAndComplete(id, key_);
  frame_[0] = 'F';
  Send(id, frame_, /*flags=*/0, key_);
  EXPECT_DEATH((frame_[0] = '?', SendAndComplete(id, key_)), "has changed before its completion");
  SendAndComplete(id, key_);
  EXPECT_THAT(receiver_.Poll(), ElementsAre("frame", "Frame", "Frame"));
}

TEST_F(StrictCardTest, WrongKeyAborts) {
  EXPECT_DEATH(SendAndComplete(Connect(), /*key=*/0), "the key is not registered");
  const uint32_t too_short = sender_.Register(frame_.data(), frame_.size() - 1);
  const uint32_t of_other_domain = receiver_.Register(frame_.data(), frame_.size());
  EXPECT_DEATH(SendAndComplete(Connect(), too_short), "the key does not allow this access");
  EXPECT_DEATH(SendAndComplete(Connect(), of_other_domain), "the key does not allow this access");
}

TEST_F(StrictCardTest, PollCompletesDueSendsWithoutWaitingForTheThread) {
  for (int i = 0; i < 40; ++i) {
    rdma_cm_id* const id = Connect();
    Send(id, frame_, IBV_SEND_SIGNALED, key_);
    AwaitDueTimes();
    ASSERT_THAT(sender_.Poll(), ElementsAre("sent")) << i;
    ASSERT_THAT(receiver_.Poll(), ElementsAre("frame")) << i;
  }
}

TEST_F(StrictCardTest, PauseDelaysFramesAndLosesNothing) {
  SetFault(Fault::kPause);
  Send(Connect(), frame_, IBV_SEND_SIGNALED, key_);
  AwaitDueTimes();
  EXPECT_THAT(sender_.Poll(), IsEmpty());
  EXPECT_THAT(receiver_.Poll(), IsEmpty());
  SetFault(Fault::kNone);
  EXPECT_THAT(sender_.Poll(), ElementsAre("sent"));
  EXPECT_THAT(receiver_.Poll(), ElementsAre("frame"));
}

TEST_F(StrictCardTest, CutOfOneDirectionLosesItsFramesAndAcknowledgements) {
  const uint32_t receiver_key = receiver_.Register(frame_.data(), frame_.size());
  for (const Fault fault : {Fault::kCutFromDialer, Fault::kCutToDialer}) {
    SetFault(Fault::kNone);
    rdma_cm_id* const id = Connect();
    SetFault(fault);
    // The frame that arrives goes first, because a pair that has failed receives nothing.
    const bool dialer_is_heard = fault == Fault::kCutToDialer;
    Side* const heard = dialer_is_heard ? &sender_ : &receiver_;
    Side* const unheard = dialer_is_heard ? &receiver_ : &sender_;
    const auto send = [&](const Side* from) {
      Send(from == &sender_ ? id : accepted_, frame_, IBV_SEND_SIGNALED,
           from == &sender_ ? key_ : receiver_key);
    };
    send(heard);
    EXPECT_THAT(AwaitCompletions(unheard), ElementsAre("frame"));
    send(unheard);
    for (Side* const side : {heard, unheard}) {
      EXPECT_THAT(AwaitCompletions(side),
                  AllOf(Contains(std::to_string(IBV_WC_RETRY_EXC_ERR)), Not(Contains("frame"))));
    }
  }
}

TEST_F(StrictCardTest, ErrorsFailSendsAtOnceAndPreventConnections) {
  rdma_cm_id* const id = Connect();
  SetFault(Fault::kErrors);
  Send(id, frame_, /*flags=*/0, key_);
  AwaitDueTimes();
  EXPECT_THAT(sender_.Poll(), Contains(std::to_string(IBV_WC_RETRY_EXC_ERR)));
  EXPECT_THAT(receiver_.Poll(), IsEmpty());
  Dial();
  sender_.Expect(RDMA_CM_EVENT_UNREACHABLE);
}

TEST_F(StrictCardTest, LostLargeFrameStopsTheSmallOnesBehindIt) {
  SetFault(Fault::kLargeFrames);
  rdma_cm_id* const id = Connect();
  SendAndComplete(id, key_);
  std::string large(kSmallFrameBytesMax + 1, 'x');
  Send(id, large, /*flags=*/0, sender_.Register(large.data(), large.size()));
  Send(id, frame_, IBV_SEND_SIGNALED, key_);
  EXPECT_THAT(AwaitCompletions(&sender_), Contains(std::to_string(IBV_WC_RETRY_EXC_ERR)));
  EXPECT_THAT(receiver_.Poll(), ElementsAre("frame"));
}

// The soak limits the files of a member to let the writes to its disk fail.
TEST(CardLimitTest, LimitForFilesDoesNotEndTheProcess) {
  Side side;
  EXPECT_FALSE(side.CanCreatePairWithin(4096));
  EXPECT_TRUE(side.CanCreatePairWithin(1 << 30));
}

}  // namespace
}  // namespace hawser::card
