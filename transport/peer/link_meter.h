#ifndef HAWSER_TRANSPORT_PEER_LINK_METER_H_
#define HAWSER_TRANSPORT_PEER_LINK_METER_H_

// LinkMeter measures the links to a peer when an operator asks for it.

#include <array>
#include <cstddef>
#include <cstdint>

#include "transport/peer/link_set.h"
#include "transport/peer/session.h"
#include "transport/status.h"
#include "transport/stream/turn.h"

namespace hawser {

// Measures the shortest round trip and the bandwidth of each link with PINGs, some of which follow
// a burst of probes ("Probes" in docs/reference/wire_format.md).
//
// At most 640 KiB are sent on each link, and at most 128 KiB at the same time. Bursts grow only
// while they take less than 2 ms, so that messages never wait long. Each Peer has one instance.
// Loop thread only.
class LinkMeter {
 public:
  LinkMeter(Turn* turn, const LinkSet* links) : turn_(turn), links_(links) {}
  LinkMeter(const LinkMeter&) = delete;
  LinkMeter& operator=(const LinkMeter&) = delete;

  // Starts to measure all links, unless the last measurement has started less than 1 s ago.
  void Start();
  // Handles the response to a PING on `link`, which may be part of a measurement.
  void OnPong(Session* link);
  // Ends the measurement of `link`, which is gone.
  void OnLinkGone(const Session* link);

  // Returns the measurement of the link with this index in LinkSet.
  const LinkMeasurement& result(int index) const { return meters_[index].result; }

 private:
  struct Meter {
    LinkMeasurement result;
    const Session* link = nullptr;  // nullptr if the link is not being measured.
    uint64_t ping = 0;              // The PING whose response is awaited.
    int round = 0;                  // The number of responses.
    size_t burst_frames = 0;        // The number of probes before the PING.
    int64_t sent_ns = 0;            // When the first of them was sent.
  };

  void Send(Session* link, Meter* meter);

  Turn* const turn_;
  const LinkSet* const links_;
  int64_t started_ns_ = 0;
  std::array<Meter, LinkSet::kKinds> meters_;  // By kind.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_LINK_METER_H_
