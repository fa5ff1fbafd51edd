#ifndef HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_
#define HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_

// Brings the puts of a server's clients to the leader.

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/libraft/raft_io.h"
#include "tools/kv_demo/kv.pb.h"
#include "transport/transport.h"

namespace hawser::kv {

// The endpoints to which followers forward a Put without an id, and a PutOnce.
inline constexpr char kPutEndpoint[] = "put";
inline constexpr char kPutOnceEndpoint[] = "put_once";

// Receives the result of one attempt: kOk with the index of the entry, kRequestError if the leader
// cannot find out whether the put was applied before, kNotSent, or an error that leaves it open.
using PutEnd = std::function<void(CallStatus status, absl::string_view text, uint64_t index)>;

// Sends each put to the leader, ends the attempt when that leader is lost, and repeats the put at
// the next one. A leader that cannot recognize repetitions gets a put without its id, which is not
// repeated.
//
// The next leader first looks for the put's id among the last 16,384 puts (recent_puts.h), so no
// put is applied twice. If that leader cannot check, for example after restoring a snapshot, the
// put fails but may have been applied.
//
// Each KvServer owns one, which outlives its transport. Must be used on the thread of the loop.
class PutForwarder {
 public:
  // Called once, with the line for the client.
  using Respond = std::function<void(const std::string&)>;
  // Executes a put on this server.
  using Execute = std::function<void(const PutOnce&, PutEnd)>;

  // `server` must outlive this object, and Close must be called before the loop ends.
  PutForwarder(uv_loop_t* loop, raft* server, Execute execute);
  PutForwarder(const PutForwarder&) = delete;
  PutForwarder& operator=(const PutForwarder&) = delete;

  // Repeats `put` for up to 5 s, also while there is no leader.
  void Forward(Put put, Respond respond);
  // Makes one attempt, for a client that repeats `request` by itself.
  void ForwardOnce(PutOnce request, Respond respond);

  // Ends the puts that wait for a leader, and repeats no others. Must precede raft_close.
  void Close();

 private:
  struct Pending {
    PutOnce request;
    Respond respond;
    bool repeats = false;
    absl::Time deadline;
    bool is_open = false;  // True during an attempt.
    CallId call = 0;       // The call of that attempt; 0 if this server is the leader.
    std::string failure;   // Empty until an attempt has failed that may have been executed.
  };

  void Add(PutOnce request, Respond respond, bool repeats);
  // Ends the calls to a server that is no longer the leader. Returns true if the leader is another.
  bool FollowLeader();
  // Repeats or ends the puts that have no open attempt.
  void Continue();
  void Attempt(uint64_t number);
  void OnEnd(uint64_t number, CallStatus status, absl::string_view text, uint64_t index);
  void GiveUp(uint64_t number);
  void Finish(uint64_t number, const std::string& line);

  raft* const server_;
  const Execute execute_;
  uv_check_t check_{};  // Looks at the leader in each turn of the loop.
  uv_timer_t timer_{};  // Runs while there are puts.
  bool closed_ = false;
  raft_id leader_ = 0;  // Can be this server.
  uint64_t last_number_ = 0;
  std::map<uint64_t, Pending> puts_;  // By number.
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_PUT_FORWARDER_H_
