#ifndef HAWSER_TRANSPORT_PEER_RESUMPTION_H_
#define HAWSER_TRANSPORT_PEER_RESUMPTION_H_

// Resumption is the receiving side of a link that moves to another connection. See "Resuming a
// link" in docs/reference/wire_format.md.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "transport/close_reason.h"
#include "transport/link/link.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Counts the frames that have arrived, drops those that the peer sends a second time, and keeps
// old connections open until the peer has left them.
//
// Each Session has one instance. Loop thread only.
class Resumption {
 public:
  Resumption();
  ~Resumption();
  Resumption(const Resumption&) = delete;
  Resumption& operator=(const Resumption&) = delete;

  // Must be called for each frame that arrives. Returns false if the frame is not the next one of
  // the link: it is repeated, or awaits_peer().
  bool IsNext() {
    if (ignored_ == 0) {
      ++received_;
      return true;
    }
    --ignored_;
    return false;
  }

  uint64_t received() const { return received_; }

  // Returns how often the link has moved.
  uint64_t moves() const { return moves_; }
  // Records that this node has moved the link from the connection `old` before the peer did.
  // `seed` is that of the checksums in the handshake of the new connection.
  void OnOwnMove(Link* old, std::optional<uint32_t> seed);
  // Returns true if the next frame is the last one of the handshake of the new connection.
  bool awaits_peer() const { return awaits_peer_; }
  // Decodes the frame for which awaits_peer() is true. Returns kNone or kBadFrame.
  CloseReason DecodeAwaited(absl::string_view frame, FrameHeader* header,
                            absl::string_view* body) const;
  // Records that the peer continues at `point`. Returns false if frames would be missing.
  bool OnPeerMove(const ResumePoint& point);

  // Closes the connections that OnOwnMove has kept.
  void CloseOldConnections();

 private:
  class OldConnection;

  uint64_t received_ = 0;  // The frames of the link, including its HELLO.
  uint64_t ignored_ = 0;   // How many of the next frames are not new ones of the link.
  uint64_t moves_ = 0;
  bool awaits_peer_ = false;
  std::optional<uint32_t> seed_;
  std::vector<std::unique_ptr<OldConnection>> old_connections_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_RESUMPTION_H_
