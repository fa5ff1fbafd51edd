#ifndef HAWSER_TRANSPORT_PEER_KEEPALIVE_H_
#define HAWSER_TRANSPORT_PEER_KEEPALIVE_H_

// Keepalive finds out whether the peer still responds on a link.

#include <cstdint>

#include "transport/peer/frame_channel.h"
#include "transport/stream/link_counters.h"
#include "transport/stream/turn.h"

namespace hawser {

// Sends PINGs, and measures how long the peer has been silent.
//
// A PING is sent every 100 ms. While a PING waits for its PONG, an ACK is sent instead, which shows
// that this node is alive even if the peer responds slowly. At most one PING waits. If it waits for
// 1 s or longer, ACKs are sent every 500 ms, because the peer returns the credit that they cost
// only after it has handled everything before them.
//
// A PING and its PONG show both nodes that the other one is alive. On an idle link, one node
// can therefore leave the PINGs to the other, which saves both a third of their wake-ups.
//
// Without Options::fast_election, a gRPC link that carries little more than heartbeats is *quiet*,
// and hardly wakes the node. Any frame from the peer replaces the next PING, and timers wait up to
// 100 ms for a turn that happens anyway. A link without messages may be silent for a tenth of
// Options::peer_silent_ms. A PING is still sent once in ten beats, to measure the round trip.
//
// Keepalives delay the recovery from a brief outage on a long path. The connection of a stock
// transport falls silent, so Linux soon retransmits the last lost packet. Each keepalive restarts
// that timer. The old connection therefore recovers later, and a new one still needs its round
// trips.
//
// Each Session has one instance. Loop thread only.
class Keepalive {
 public:
  Keepalive(Turn* turn, FrameChannel* frames)
      : turn_(turn),
        frames_(frames),
        silence_(turn->now_ns()),
        busy_ns_(turn->now_ns()),
        used_ns_(turn->now_ns()) {}
  Keepalive(const Keepalive&) = delete;
  Keepalive& operator=(const Keepalive&) = delete;

  // Records that something has arrived, even if it is only a part of a frame.
  void OnArrival() { silence_.OnArrival(); }
  // Measures the silence, and sends the PING or ACK that is due. Must be called when the turn's
  // deadline has passed.
  void Tick();
  // Handles a PONG. Returns false if the PONG does not respond to the outstanding PING.
  bool OnPong(uint64_t timestamp);
  // Lets a PONG that was just sent replace the next regular PING, if the link stays idle. Only one
  // node of a link may call this.
  void SkipPing() { skips_ping_ = true; }
  // Sends a PING after the frames of this turn, and ends the quiet time.
  void PingSoon();
  // Sends an ACK if one is due, or if none was sent for some time. For turns that take long.
  void ShowLife();
  // Sends an ACK now, if there is credit for it.
  void SendAck();

  // Sends a PING now, or when the outstanding PING has its PONG. Returns a number for
  // HasPong().
  uint64_t RequestPing();
  // Returns true if the PING with this number, or a later one, has its PONG.
  bool HasPong(uint64_t ping) const { return pongs_ >= ping; }
  // Returns the number of the last PING that has its PONG.
  uint64_t pongs() const { return pongs_; }

  bool quiet() const { return quiet_; }
  // Returns the last measured round-trip time; 0 if there is none.
  int64_t rtt_ns() const { return rtt_ns_; }
  int64_t silent_ns() const { return silence_.silent_ns(); }
  // Returns for how long the outstanding PING has waited; 0 if no PING is outstanding.
  int64_t waiting_ns() const { return ping_sent_ns_ == 0 ? 0 : turn_->now_ns() - ping_sent_ns_; }
  // Returns true if the peer has sent no PONG for a long time. It may not have
  // read what this node has sent.
  bool PeerIsBusy() const;
  // Returns true if a PING has waited for 100 ms and nothing has arrived in that time, or if the
  // peer has been silent for longer than one without credit is.
  bool PingIsLate() const;
  // Returns true if the peer has sent neither a new acknowledgement nor a PONG for 10 s.
  bool Stalled() const;

 private:
  void SendPing();
  // Returns true if the PING of this beat is not needed.
  bool MaySkipPing();
  // Sends the regular PING, or the ACK that replaces it.
  void OnBeat();
  // Sends an ACK, and determines when the next one is due.
  void SendSignOfLife();

  Turn* const turn_;
  FrameChannel* const frames_;
  SilenceClock silence_;
  int64_t rtt_ns_ = 0;
  int64_t next_ping_ns_ = 0;
  int64_t ping_sent_ns_ = 0;  // 0 if no PING is outstanding.
  uint64_t pings_sent_ = 0;
  uint64_t pongs_ = 0;
  bool ping_requested_ = false;
  uint32_t arrivals_at_ping_ = 0;  // The number of arrivals before the outstanding PING.
  SilenceClock unanswered_{0};     // Since the last PING or new acknowledgement.
  uint32_t acked_seen_ = 0;        // The last acknowledgement that `unanswered_` accounts for.
  int64_t next_sign_ns_ = 0;       // When the next sign of life is due while a PING waits.
  bool skips_ping_ = false;
  bool quiet_ = false;
  int64_t busy_ns_;              // The last beat with more frames than a quiet link has.
  int64_t used_ns_;              // The last beat with any sequenced frame.
  int skipped_pings_ = 0;        // Since the last PING.
  uint32_t frames_at_beat_ = 0;  // The sequenced frames in both directions until the last beat.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_KEEPALIVE_H_
