#ifndef HAWSER_TESTS_ADAPTERS_C_TURNING_NODE_H_
#define HAWSER_TESTS_ADAPTERS_C_TURNING_NODE_H_

// A node of the C interface with an edge-triggered event loop, like those of Go and Rust.

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"

namespace hawser {

// Calls hawser_turn on a thread of its own, and keeps copies of all records. Thread-safe.
class TurningNode {
 public:
  // `inspect` sees each record while it is valid.
  explicit TurningNode(int id, const std::string& options = "",
                       std::function<void(const std::string&)> inspect = nullptr)
      : id_(id), node_(CreateNode(id, options)), inspect_(std::move(inspect)) {
    thread_ = std::thread([this] { Run(); });
  }
  ~TurningNode() {
    Stop();
    hawser_destroy(node_);
  }
  TurningNode(const TurningNode&) = delete;
  TurningNode& operator=(const TurningNode&) = delete;

  hawser_node* get() const { return node_; }
  void AddPeer(const TurningNode& other) const {
    EXPECT_EQ(hawser_set_peer(node_, other.id_, hawser_listen_address(other.node_), nullptr, 0), 0);
  }
  // Like AddPeer, but this node also becomes a peer of `other`, and may call all of its endpoints.
  void Join(const TurningNode& other) const {
    EXPECT_EQ(hawser_set_peer(other.node_, id_, "", nullptr, 0), 0);
    AddPeer(other);
  }
  // Returns after HAWSER_END.
  void Stop() {
    hawser_stop(node_, 0);
    if (thread_.joinable()) thread_.join();
  }
  // Sends one record, and returns its result.
  int Send(std::string record) const {
    hawser_send(node_, record.data(), record.size());
    return PartOf<hawser_record>(record).result;
  }
  // Removes the oldest record of this kind. Returns "" if none arrives in time.
  std::string Take(int kind, int timeout_ms = kTimeoutMs) {
    std::unique_lock<std::mutex> lock(mu_);
    auto found = records_.end();
    arrived_.wait_for(lock, std::chrono::milliseconds(timeout_ms), [&] {
      found = std::find_if(records_.begin(), records_.end(), [kind](const std::string& record) {
        return PartOf<hawser_record>(record).kind == kind;
      });
      return found != records_.end();
    });
    if (found == records_.end()) return "";
    std::string record = std::move(*found);
    records_.erase(found);
    return record;
  }

 private:
  void Run() {
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    epoll_event event = {};
    event.events = EPOLLIN | EPOLLET;
    EXPECT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, hawser_descriptor(node_), &event), 0);
    int more = 0;
    for (int64_t bytes = 0; bytes != HAWSER_END;) {
      if (more == 0) epoll_wait(epoll, &event, 1, -1);
      const void* records = nullptr;
      bytes = hawser_turn(node_, &records, &more);
      ForEachRecord(records, std::max<int64_t>(bytes, 0),
                    [this](const char* at, const hawser_record& record) {
                      Keep({at, record.bytes});
                    });
    }
    close(epoll);
  }
  void Keep(std::string record) {
    if (inspect_) inspect_(record);
    const std::lock_guard<std::mutex> lock(mu_);
    records_.push_back(std::move(record));
    arrived_.notify_all();
  }

  const int id_;
  hawser_node* const node_;
  const std::function<void(const std::string&)> inspect_;
  std::mutex mu_;
  std::condition_variable arrived_;
  std::deque<std::string> records_;
  std::thread thread_;
};

// Returns a HAWSER_HELD_MESSAGE for `node` with `data` as its only entry.
inline std::string HeldRecord(uint64_t node, const std::string& data, uint64_t tag) {
  struct {
    hawser_message message;
    hawser_entry entry;
    uint64_t address;
    uint64_t tag;
  } held = {{},
            {1, 1, HAWSER_AT_ADDRESS, static_cast<uint32_t>(data.size())},
            reinterpret_cast<uintptr_t>(data.data()),
            tag};
  held.message.record = {sizeof held, HAWSER_HELD_MESSAGE, 0, node, 0};
  held.message.type = 3;
  held.message.entries = 1;
  return {reinterpret_cast<const char*>(&held), sizeof held};
}

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_C_TURNING_NODE_H_
