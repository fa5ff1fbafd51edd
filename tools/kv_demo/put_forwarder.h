#ifndef HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_
#define HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_

// Forwards the puts of a follower's clients to the leader.

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "transport/transport.h"

namespace hawser::kv {

// The endpoint to which followers forward puts.
inline constexpr char kPutEndpoint[] = "put";

// Makes a call for each put, and ends the calls to a server that is no longer the leader.
//
// Each KvServer owns one, which outlives its transport. Must be used on the thread of the loop.
class PutForwarder {
 public:
  // Sends `command`, a log entry, to `leader`. Calls `respond` once with the line for the client.
  void Forward(Transport* transport, NodeId leader, const std::string& command,
               std::function<void(const std::string&)> respond);

  // Ends the puts that wait for a server other than `leader`, which can be 0.
  void SetLeader(Transport* transport, NodeId leader);

 private:
  NodeId leader_ = 0;
  uint64_t puts_ = 0;
  std::map<uint64_t, CallId> calls_;  // The calls that wait for `leader_`, by the put's number.
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_
