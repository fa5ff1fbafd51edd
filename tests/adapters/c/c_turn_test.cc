// Tests hawser_turn, entries at addresses, and the numbers in events.

#include <sched.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "adapters/c/hawser.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"

namespace hawser {
namespace {

// Returns the only entry of a message.
hawser_entry EntryOf(const std::string& message) {
  return PartOf<hawser_entry>(message.substr(sizeof(hawser_message)));
}

// Returns the data of that entry. The record must still be valid.
std::string EntryDataOf(const std::string& message) {
  const hawser_entry entry = EntryOf(message);
  const std::string rest = message.substr(sizeof(hawser_message) + sizeof entry);
  if ((entry.type & HAWSER_AT_ADDRESS) == 0) return rest.substr(0, entry.data_bytes);
  return {PartOf<const char*>(rest), entry.data_bytes};
}

void Connect(TurningNode* a, const TurningNode& b) {
  a->Join(b);
  ASSERT_NE(a->Take(HAWSER_CONNECTED), "");
}

TEST(CTurnTest, CallsOfManyThreadsLoseNoEvent) {
  constexpr int kThreads = 4;
  constexpr int kCalls = 300;
  std::atomic<const TurningNode*> server{nullptr};
  const TurningNode b(2, "endpoints=echo", [&](const std::string& record) {
    const auto call = PartOf<hawser_call>(record);
    if (call.record.kind != HAWSER_CALL) return;
    EXPECT_EQ(server.load()->Send(CallRecord(HAWSER_RESPONSE, call, "", "")), HAWSER_ACCEPTED);
  });
  server = &b;
  TurningNode a(1);
  Connect(&a, b);
  hawser_call fields = {};
  fields.record.node = 2;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      for (int call = 0; call < kCalls; ++call) {
        a.Send(CallRecord(HAWSER_CALL, fields, "echo", std::string(call * 100, 'x')));
        const std::string response = a.Take(HAWSER_RESPONSE);
        ASSERT_NE(response, "");
        ASSERT_EQ(PartOf<hawser_call>(response).status, HAWSER_CALL_OK);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
}

TEST(CTurnTest, HeldEntriesArriveUnchangedAndOnlyLargeOnesAtAnAddress) {
  std::vector<std::string> received;
  // The largest entry exceeds the limit for leases.
  TurningNode b(2, "leased_bytes_max=1048576", [&](const std::string& record) {
    if (PartOf<hawser_record>(record).kind == HAWSER_MESSAGE) {
      received.push_back(EntryDataOf(record));
    }
  });
  TurningNode a(1);
  Connect(&a, b);
  for (const size_t bytes : {0, 1, 16383, 16384, 3'000'001, 70'000}) {
    const std::string data(bytes, static_cast<char>('a' + bytes % 26));
    ASSERT_EQ(a.Send(HeldRecord(2, data, /*tag=*/bytes)), HAWSER_ACCEPTED);
    EXPECT_EQ(EntryOf(b.Take(HAWSER_MESSAGE)).type, bytes < 16384 ? 0 : HAWSER_AT_ADDRESS);
    EXPECT_TRUE(received.back() == data) << bytes;
    const std::string released = a.Take(HAWSER_RELEASED);
    ASSERT_NE(released, "");
    EXPECT_EQ(PartOf<hawser_event>(released).messages, bytes);
  }
}

TEST(CTurnTest, AdoptedEntriesStopNoAppendsAndOutliveTheirNode) {
  const std::string large(HAWSER_ADOPT_BYTES_MIN, 'x');
  const std::string small(HAWSER_ADOPT_BYTES_MIN - 1, 'y');
  std::vector<const char*> adopted;
  {
    std::atomic<hawser_node*> receiver{nullptr};
    const auto adopt = [&](const std::string& record) {
      if (PartOf<hawser_record>(record).kind != HAWSER_MESSAGE) return;
      const char* const data =
          PartOf<const char*>(record.substr(sizeof(hawser_message) + sizeof(hawser_entry)));
      EXPECT_EQ(hawser_adopt_entry(receiver, data + 1), 0);
      if (hawser_adopt_entry(receiver, data) == 1) adopted.push_back(data);
      EXPECT_EQ(hawser_adopt_entry(receiver, data), 0);
    };
    TurningNode b(2, "leased_bytes_max=1048576", adopt);
    receiver = b.get();
    TurningNode a(1);
    Connect(&a, b);
    // Together, the entries far exceed the limit for leases and the receive window.
    for (uint64_t tag = 0; tag < 20; ++tag) {
      ASSERT_EQ(a.Send(HeldRecord(2, tag % 2 == 0 ? large : small, tag)), HAWSER_ACCEPTED);
      ASSERT_NE(b.Take(HAWSER_MESSAGE), "");
    }
  }
  EXPECT_EQ(adopted.size(), 10u);
  for (const char* const data : adopted) {
    EXPECT_EQ(large.compare(0, large.size(), data, large.size()), 0);
    hawser_free_entry(data);
    hawser_free_entry(data);
  }
  hawser_free_entry(nullptr);
  EXPECT_EQ(hawser_adopt_entry(nullptr, large.data()), 0);
}

TEST(CTurnTest, BorrowNeverReturnsAnAddress) {
  hawser_node* const b = CreateNode(2);
  TurningNode a(1, "no_link_append_ms=60000");
  hawser_set_peer(a.get(), 2, hawser_listen_address(b), nullptr, 0);
  const std::string data(100'000, 'x');
  ASSERT_EQ(a.Send(HeldRecord(2, data, 1)), HAWSER_ACCEPTED);
  const std::string message = RecordOfKind(b, HAWSER_MESSAGE);
  EXPECT_EQ(EntryOf(message).type, 0u);
  EXPECT_TRUE(EntryDataOf(message) == data);
  a.Stop();
  hawser_destroy(b);
}

TEST(CTurnTest, AcceptedHeldMessagesAreReleasedOnceBeforeTheEnd) {
  TurningNode a(1, "no_link_append_ms=60000");
  hawser_set_peer(a.get(), 2, "", nullptr, 0);
  const std::string data(100'000, 'x');
  for (const uint64_t tag : {1, 2, 3}) ASSERT_EQ(a.Send(HeldRecord(2, data, tag)), HAWSER_ACCEPTED);
  EXPECT_EQ(a.Send(HeldRecord(9, data, 4)), HAWSER_UNKNOWN_PEER);
  a.Stop();
  std::multiset<uint64_t> tags;
  for (std::string event; !(event = a.Take(HAWSER_RELEASED, 0)).empty();) {
    tags.insert(PartOf<hawser_event>(event).messages);
  }
  EXPECT_THAT(tags, ::testing::ElementsAre(1, 2, 3));
}

TEST(CTurnTest, AddressThatIsNullOrInAPlainMessageIsMalformed) {
  const TurningNode a(1);
  const std::string data = "data";
  std::string record = HeldRecord(2, data, 0);
  record.replace(record.size() - 16, 8, 8, '\0');
  EXPECT_EQ(a.Send(record), HAWSER_MALFORMED);
  record = HeldRecord(2, data, 0);
  record.resize(record.size() - 8);
  const hawser_record plain = {static_cast<uint32_t>(record.size()), HAWSER_MESSAGE, 0, 2, 0};
  std::memcpy(record.data(), &plain, sizeof plain);
  EXPECT_EQ(a.Send(record), HAWSER_MALFORMED);
  const hawser_record empty = {sizeof empty, HAWSER_HELD_MESSAGE, 0, 2, 0};
  EXPECT_EQ(a.Send({reinterpret_cast<const char*>(&empty), sizeof empty}), HAWSER_MALFORMED);
}

TEST(CTurnTest, EventsHaveTheirReasonAsANumber) {
  TurningNode a(1);
  TurningNode b(2);
  Connect(&a, b);
  ASSERT_NE(b.Take(HAWSER_CONNECTED), "");
  b.Stop();
  EXPECT_EQ(PartOf<hawser_record>(a.Take(HAWSER_DISCONNECTED)).result, HAWSER_REASON_PEER_STOP);

  const TurningNode other(3, "cluster_id=other");
  a.AddPeer(other);
  EXPECT_EQ(PartOf<hawser_record>(a.Take(HAWSER_REFUSED)).result, HAWSER_REASON_WRONG_CLUSTER);

  hawser_call fields = {};
  fields.record.node = 9;
  a.Send(CallRecord(HAWSER_CALL, fields, "echo", ""));
  const auto response = PartOf<hawser_call>(a.Take(HAWSER_RESPONSE));
  EXPECT_EQ(response.status, HAWSER_CALL_NOT_SENT);
  EXPECT_EQ(response.record.result, HAWSER_UNKNOWN_PEER);
}

TEST(CTurnTest, OnlyPeersOnDemandCanExceedPeersMax) {
  TurningNode a(1, "peers_max=1\npeer_idle_ms=5000");
  const TurningNode b(2);
  char error[200];
  EXPECT_EQ(hawser_set_peer(a.get(), 3, "", error, sizeof error), 0);
  EXPECT_EQ(hawser_set_peer_on_demand(a.get(), 2, hawser_listen_address(b.get()), nullptr, 0), 0);
  EXPECT_NE(a.Take(HAWSER_CONNECTED), "");
  EXPECT_EQ(hawser_set_peer(a.get(), 2, "", error, sizeof error), -1);
  EXPECT_THAT(error, ::testing::HasSubstr("peers_max"));
  EXPECT_EQ(hawser_set_peer_on_demand(a.get(), 4, "no port", error, sizeof error), -1);
  EXPECT_THAT(error, ::testing::HasSubstr("no port"));
}

TEST(CTurnTest, CallToAddressOfAnotherNodeNamesThatNode) {
  TurningNode a(1);
  const TurningNode b(2);
  ASSERT_EQ(hawser_set_peer(a.get(), 3, hawser_listen_address(b.get()), nullptr, 0), 0);
  hawser_call fields = {};
  fields.record.node = 3;
  a.Send(CallRecord(HAWSER_CALL, fields, "echo", ""));
  const auto response = PartOf<hawser_call>(a.Take(HAWSER_RESPONSE));
  EXPECT_EQ(response.status, HAWSER_CALL_NOT_SENT);
  EXPECT_EQ(response.record.group, 2u);
}

// Memory whose first writer stops in a signal handler until Continue. One can exist at a time.
class StoppingPage {
 public:
  explicit StoppingPage(const std::string& content) {
    page = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    content.copy(static_cast<char*>(page.load()), kBytes);
    mprotect(page, kBytes, PROT_READ);
    has_writer = continues = false;
    struct sigaction action = {};
    action.sa_handler = [](int) {
      has_writer = true;
      while (!continues) sched_yield();
      mprotect(page, kBytes, PROT_READ | PROT_WRITE);
    };
    sigaction(SIGSEGV, &action, &earlier_);
  }
  ~StoppingPage() {
    sigaction(SIGSEGV, &earlier_, nullptr);
    munmap(page, kBytes);
  }
  StoppingPage(const StoppingPage&) = delete;
  StoppingPage& operator=(const StoppingPage&) = delete;

  static void Continue() { continues = true; }

  static inline std::atomic<void*> page{nullptr};
  static inline std::atomic<bool> has_writer{false};

 private:
  static constexpr size_t kBytes = 4096;
  static inline std::atomic<bool> continues{false};
  struct sigaction earlier_ = {};
};

TEST(CTurnTest, TurnDoesNotWaitForSenderAndGetsAnotherEvent) {
  hawser_node* const node = CreateNode(1, "");
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  epoll_event event = {};
  event.events = EPOLLIN | EPOLLET;
  ASSERT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, hawser_descriptor(node), &event), 0);
  ASSERT_EQ(epoll_wait(epoll, &event, 1, kTimeoutMs), 1);

  // The sender writes the result of the record while it is inside the event loop.
  const std::string record = CallRecord(HAWSER_RESPONSE, {}, "", "");
  const StoppingPage memory(record);
  std::thread sender([&] { hawser_send(node, StoppingPage::page, record.size()); });
  while (!StoppingPage::has_writer) std::this_thread::yield();
  const void* records = nullptr;
  int more = 1;
  EXPECT_EQ(hawser_turn(node, &records, &more), 0);
  EXPECT_EQ(more, 0);
  StoppingPage::Continue();
  sender.join();
  EXPECT_EQ(epoll_wait(epoll, &event, 1, 0), 1);
  close(epoll);
  hawser_destroy(node);
}

}  // namespace
}  // namespace hawser
