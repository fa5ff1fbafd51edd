#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_

// Keeps groups whose followers hang from using up Options::calls_max.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "transport/types.h"

namespace hawser {

// Counts the requests without a response, by node, group and rpc_client.
//
// NuRaft replaces a client that has had no response for 50 heartbeats, and repeats its request. Its
// own transport closes the connection then, but a call stays open until the follower responds. So
// only a few clients of a group can have open requests to a node. And the last quarter of the calls
// is left to groups that have none. Each NuRaftSender owns one instance.
//
// An append of a replaced client can arrive after the next client has found a short log. That
// client must not send a snapshot, because a leader exits if its follower's log goes beyond the
// snapshot that it receives. Nor must its successor before another request: a background read can
// outlast a client. After the error, NuRaft asks the follower again.
//
// Threads: every method can be called on any thread.
class NuRaftOpenRequests {
 public:
  // The open requests of one rpc_client, which always has the same node and group.
  class Client {
   public:
    // True if the client sends no snapshot, because an append may have outdated what it knows.
    bool overlapped() const { return overlapped_; }

   private:
    friend class NuRaftOpenRequests;
    size_t requests_ = 0;
    bool appends_ = false;  // True from an append with entries until no request is open.
    std::atomic<bool> overlapped_{false};
  };
  enum class Kind : uint8_t { kEntries, kSnapshot, kOther };

  // The reason of a request for which Add has returned false.
  static constexpr char kUnanswered[] =
      "the server has not responded to earlier requests of the group";

  explicit NuRaftOpenRequests(uint32_t calls_max) : shared_max_(calls_max - calls_max / 4) {}

  // Returns false if the request must not be sent. Otherwise, Remove must be called at its end.
  bool Add(NodeId node, GroupId group, Client* client, Kind kind = Kind::kOther) {
    const std::lock_guard<std::mutex> lock(mu_);
    Node& to = nodes_[node];
    Clients& clients = to.clients[group];
    if (!client->appends_ && clients.appending > 0) client->overlapped_ = true;
    if (kind == Kind::kSnapshot && clients.last_overlapped) client->overlapped_ = true;
    // NuRaft repeats the snapshot of a joining server without another request.
    clients.last_overlapped = client->overlapped_ && kind != Kind::kSnapshot;
    if (kind == Kind::kSnapshot && client->overlapped_) return false;
    if (clients.open > 0 && to.requests >= shared_max_) return false;
    if (client->requests_ == 0 && clients.open == kClientsMax) return false;
    if (client->requests_++ == 0) ++clients.open;
    if (kind == Kind::kEntries && !std::exchange(client->appends_, true)) ++clients.appending;
    ++to.requests;
    return true;
  }
  void Remove(NodeId node, GroupId group, Client* client) {
    const std::lock_guard<std::mutex> lock(mu_);
    Node& to = nodes_[node];
    --to.requests;
    if (--client->requests_ > 0) return;
    Clients& clients = to.clients[group];
    --clients.open;
    if (std::exchange(client->appends_, false)) --clients.appending;
  }

 private:
  static constexpr size_t kClientsMax = 4;

  // How many clients of a group have open requests, and how many of these append.
  struct Clients {
    size_t open = 0;
    size_t appending = 0;
    bool last_overlapped = false;  // Of the latest request's client, until a snapshot is refused.
  };
  struct Node {
    size_t requests = 0;
    std::map<GroupId, Clients> clients;
  };

  const size_t shared_max_;
  std::mutex mu_;  // Guards nodes_, and all Clients.
  std::map<NodeId, Node> nodes_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_
