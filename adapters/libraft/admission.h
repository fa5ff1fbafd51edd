#ifndef HAWSER_ADAPTERS_LIBRAFT_ADMISSION_H_
#define HAWSER_ADAPTERS_LIBRAFT_ADMISSION_H_

// Makes the connections of a Transport with the application's raft_uv_transport.
//
// raft_uv receives only on connections that the application has accepted, and sends only on those
// that it has dialed. A link carries both directions, so its other end must pass both checks:
//
//   1. The caller connects, and sends a greeting 'A' (ask) with a random token.
//   2. The callee connects to the caller's address, and sends 'B' (back) with a second token.
//   3. The caller sends 'C' (confirm) on the first connection, which both then hand to Hawser.
//   4. The callee closes the second connection.
//
// A greeting has 48 bytes: "hawser1", its letter, 8 zero bytes, and the tokens of the caller and
// the callee, with 16 bytes each. raft_uv takes the zeros for an invalid length, and disconnects.

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/uv_transport.h"
#include "base/log_limiter.h"
#include "transport/transport.h"

namespace hawser::libraft {

// Returns the address under which the Transport knows a server that the application dials.
std::string AppAddressOf(raft_id server, absl::string_view address);
// Returns libraft's address from a result of AppAddressOf. Returns other addresses unchanged.
std::string RaftAddressOf(absl::string_view address);

// Runs the handshakes that precede Transport::AddConnection.
//
// A connect of the application cannot be cancelled, and may block a thread of libuv's pool, which
// the disk needs too. So each server has at most one open connect for step 1 and one for step 2,
// and the spare servers, which raft_uv would not dial, share one for each step.
//
// A ServerNetwork owns one if the application makes its connections. Must be used on the thread
// that runs the libuv loop.
class Admission {
 public:
  // Makes `connector` use `application`. All arguments must outlive the closing of `io`.
  Admission(raft_io* io, const Options* options, UvTransport* connector,
            raft_uv_transport* application);
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  void Start(Transport* transport) { transport_ = transport; }
  // Ends all handshakes, and closes the connections that arrive later.
  void Stop();

  // Implements RaftHandler::OnDial.
  bool Dial(const DialRequest& request);
  // Starts connects, and ends the handshakes that take too long. Call it before the loop sleeps.
  void Advance();

 private:
  using Token = std::array<char, 16>;
  struct Greeting {
    std::array<char, 7> mark = {'h', 'a', 'w', 's', 'e', 'r', '1'};
    char letter = 0;
    std::array<char, 8> zeros{};
    Token caller{};
    Token callee{};
  };
  static_assert(sizeof(Greeting) == 48);

  // A caller passes the first two stages, and a callee the next three.
  enum class Stage : uint8_t {
    kConnects,
    kAwaitsBack,
    kAccepted,
    kConnectsBack,
    kAwaitsConfirm,
    kEnded,
  };
  using Key = std::tuple<Stage, raft_id, std::string>;

  struct Handshake {
    Admission* owner = nullptr;
    Stage stage = Stage::kEnded;
    raft_time stage_since = 0;
    raft_id server = 0;
    std::string address;
    std::vector<uint64_t> dials;  // The DialRequests that wait for this handshake.
    UvStream stream;
    UvStream back;  // Stays open until the end, so that no proxy drops its greeting.
    Greeting sent;
    Greeting received;
    size_t received_bytes = 0;
  };

  Handshake* Add(Stage stage, raft_id server, const std::string& address);
  // Returns the newest handshake with these values, or nullptr.
  Handshake* Find(Stage stage, raft_id server, const std::string& address);
  void Enter(Handshake* handshake, Stage stage);
  void Connect(const Handshake& handshake);
  void OnConnected(Handshake* handshake, UvStream stream, int status);
  // Sends a greeting on `stream`. Returns false if that has failed and ended the handshake.
  bool Greet(Handshake* handshake, uv_stream_t* stream, char letter);
  void Watch(Handshake* handshake, UvStream stream);
  void WatchBack(Handshake* handshake, UvStream stream);
  void OnRead(Handshake* handshake, ssize_t bytes);
  void OnBack(Handshake* back);
  void HandOver(Handshake* handshake);
  // Like End, but logs `why` at a limited rate unless a dial reports it.
  void Fail(Handshake* handshake, absl::string_view why);
  // Closes the connections of `handshake`, and fails its dials.
  void End(Handshake* handshake, absl::string_view why = {});

  raft_io* const io_;
  const Options* const options_;
  UvTransport* const connector_;
  Transport* transport_ = nullptr;
  std::list<Handshake> handshakes_;  // Advance removes those that have ended.
  std::set<Key> connects_;           // A connect can outlive its handshake, and serve the next one.
  std::set<Stage> connects_to_spares_;
  LogLimiter log_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_ADMISSION_H_
