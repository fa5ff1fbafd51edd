#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_

// Keeps groups whose followers hang from using up Options::calls_max.

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>

#include "transport/types.h"

namespace hawser {

// Counts the requests without a response, by node, group and rpc_client.
//
// NuRaft replaces a client that has had no response for 50 heartbeats, and repeats its request. Its
// own transport closes the connection then, but a call stays open until the follower responds. So
// only a few clients of a group can have open requests to a node. And the last quarter of the calls
// is left to groups that have none. Each NuRaftSender owns one instance.
//
// Threads: every method can be called on any thread.
class NuRaftOpenRequests {
 public:
  // The open requests of one rpc_client, which always has the same node and group.
  class Client {
    friend class NuRaftOpenRequests;
    size_t requests_ = 0;
  };

  // The reason of a request for which Add has returned false.
  static constexpr char kUnanswered[] =
      "the server has not responded to earlier requests of the group";

  explicit NuRaftOpenRequests(uint32_t calls_max) : shared_max_(calls_max - calls_max / 4) {}

  // Returns false if the request must not be sent. Otherwise, Remove must be called at its end.
  bool Add(NodeId node, GroupId group, Client* client) {
    const std::lock_guard<std::mutex> lock(mu_);
    Node& to = nodes_[node];
    size_t& clients = to.clients[group];
    if (clients > 0 && to.requests >= shared_max_) return false;
    if (client->requests_ == 0 && clients == kClientsMax) return false;
    if (client->requests_++ == 0) ++clients;
    ++to.requests;
    return true;
  }
  void Remove(NodeId node, GroupId group, Client* client) {
    const std::lock_guard<std::mutex> lock(mu_);
    Node& to = nodes_[node];
    if (--client->requests_ == 0) --to.clients[group];
    --to.requests;
  }

 private:
  static constexpr size_t kClientsMax = 4;

  struct Node {
    size_t requests = 0;
    std::map<GroupId, size_t> clients;  // How many clients of each group have open requests.
  };

  const size_t shared_max_;
  std::mutex mu_;  // Guards nodes_, and all Clients.
  std::map<NodeId, Node> nodes_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_OPEN_REQUESTS_H_
