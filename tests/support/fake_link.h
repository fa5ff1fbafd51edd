#ifndef HAWSER_TESTS_SUPPORT_FAKE_LINK_H_
#define HAWSER_TESTS_SUPPORT_FAKE_LINK_H_

// An in-process network with virtual time, for tests and the simulation.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "tests/support/fake_tcp.h"
#include "transport/link/link.h"

namespace hawser {

class FakeBuffer;
class FakeLink;
class FakeProvider;

// What happens to a frame that is being sent.
struct FrameFate {
  enum class Cut : uint8_t { kNo, kBefore, kAfter };

  int64_t extra_delay_ns = 0;
  // Whether the connection fails just before or just after the frame arrives.
  Cut cut = Cut::kNo;
};

// The connection that carries a frame, and its direction.
struct FrameWay {
  const std::string& from;
  const std::string& to;
  uint64_t connection;  // Number of the connection on this network, starting at 1.
};

// Decides which faults occur. The default causes none.
//
// The order of the calls depends only on what the nodes do, so faults that are drawn from a seed
// can be reproduced.
class FakeFaults {
 public:
  virtual ~FakeFaults() = default;

  // Returns true if dialing `to` from `from` fails.
  virtual bool RefuseDial(const std::string& from, const std::string& to) { return false; }

  // Returns true if dialing `to` from `from` never completes, neither with success nor with an
  // error.
  virtual bool LoseDial(const std::string& from, const std::string& to) { return false; }

  // Called when `*frame` is sent. May damage or truncate it.
  virtual FrameFate OnFrame(const FrameWay& way, std::string* frame) { return {}; }

  // Called instead of OnFrame when `frame` is sent on a connection that has failed, or whose other
  // end is closed.
  virtual void OnDroppedFrame(const FrameWay& way, absl::string_view frame) {}

  // Called when `frame` arrives, before the receiving link delivers it.
  virtual void OnArrival(const FrameWay& way, absl::string_view frame) {}
};

// Counts received buffers that are still referenced. The network and its buffers share ownership,
// because buffers can outlive the network. Thread-safe.
struct FakeBuffersHeld {
  std::atomic<size_t> buffers{0};
  std::atomic<size_t> bytes{0};
};

// Delays on a path that do not depend on what the nodes send.
struct ForeignDelay {
  // Returns the delay of a packet that leaves at `leaves_ns`.
  int64_t At(int64_t leaves_ns) const;

  int64_t queue_ns = 0;   // Other TCP flows keep a queue between half of this and all of it.
  int64_t jitter_ns = 0;  // The limit of a further delay, which changes every 10 ms.
};

// Virtual time, the paths between addresses, and their faults.
//
// Each test has one instance, which must outlive its providers. A link delivers all frames in
// order, or fails as a whole. The network uses no random numbers: the same calls have the same
// results. Single-threaded, but buffers of received frames may be released on any thread.
class FakeNetwork final : public Clock {
 public:
  FakeNetwork();
  ~FakeNetwork();
  FakeNetwork(const FakeNetwork&) = delete;
  FakeNetwork& operator=(const FakeNetwork&) = delete;

  int64_t now_ns() const { return now_ns_; }
  int64_t NowNs() const override { return now_ns_; }
  // Sets the time. REQUIRES: `now_ns` is not before the current time.
  void AdvanceTo(int64_t now_ns);

  // Sets the object that causes faults; nullptr for none. It must exist while it is set.
  void set_faults(FakeFaults* faults) { faults_ = faults; }

  // --- Settings for one direction of the path between two addresses ---

  // Sets the latency of frames that are sent from now on. The default is 50 us.
  void SetDelay(const std::string& from, const std::string& to, int64_t delay_ns);
  void SetForeignDelay(const std::string& from, const std::string& to, ForeignDelay delay) {
    PathOf(from, to).foreign = delay;
  }
  // Makes later connections continue earlier attempts to connect, which have taken `attempts_ns`.
  void SetEarlierAttempts(const std::string& from, const std::string& to, int64_t attempts_ns);
  // Sets how long a link is not writable after a write. With 0, the default, the link is writable
  // again at the next event.
  void SetWriteTime(const std::string& from, const std::string& to, int64_t write_ns);
  // Sets the bandwidth. 0, the default, means no limit.
  void SetBandwidth(const std::string& from, const std::string& to, int64_t bytes_per_second);
  // Sets whether writes are buffered, as by the kernel: the link stays writable while the path is
  // busy. The default is false.
  void SetBuffered(const std::string& from, const std::string& to, bool buffered);
  // Gives later connections TCP's congestion control and limit of unsent bytes. REQUIRES: the
  // bandwidth is set.
  void SetTcp(const std::string& from, const std::string& to, const TcpShape& shape) {
    PathOf(from, to).tcp = shape;
  }
  // Delays everything that is sent from now on over the current connections, so that it arrives at
  // `until_ns` at the earliest, as if TCP had lost a segment. That includes the confirmations of a
  // card. Does not affect later connections.
  void HoldUp(const std::string& from, const std::string& to, int64_t until_ns);
  // Loses everything that is sent from now on over the current RDMA connections, without a notice.
  // Both cards give up after 500 ms.
  void Silence(const std::string& from, const std::string& to);
  // Stops the transmission of written frames, or resumes it. Stalled links are not writable.
  void Stall(const std::string& from, const std::string& to, bool stalled);
  // Makes connections fail that send a frame of more than `bytes` bytes, as over RDMA if the path
  // drops large packets: the frame and all later ones are lost, and the sender is notified after
  // 500 ms.
  void SetFrameBytesMax(const std::string& from, const std::string& to, size_t bytes);
  // Makes the connection fail after `frames` more frames have arrived.
  void CutAfterFrames(const std::string& from, const std::string& to, uint32_t frames);

  // --- Settings for both directions ---

  // Makes the connections between `a` and `b` fail. Frames cannot be sent any more. Each end is
  // notified after its delay. Frames in flight are lost; with `late`, they still arrive until the
  // receiver is notified.
  void Cut(const std::string& a, const std::string& b, int64_t a_notices_ns = 0,
           int64_t b_notices_ns = 0, bool late = false);
  // Drops all packets between `a` and `b` until `until_ns`. As with TCP, a connection that loses a
  // packet continues at its first retransmission after that time, and the interval between
  // retransmissions doubles from 200 ms, or from 1 s for a request to connect.
  void DropPackets(const std::string& a, const std::string& b, int64_t until_ns);
  // Sets whether later gRPC links can move to another connection. The default is true. Without it,
  // nodes behave as towards a peer without the feature RESUME.
  void set_resumable(bool resumable) { resumable_ = resumable; }
  // Sets the exposure of the gRPC links that are made from now on.
  void set_exposure(Exposure exposure) { exposure_ = exposure; }
  bool resumable() const { return resumable_; }
  // Sets whether later RDMA links have a Card. The default is true. Without it, nodes behave as
  // towards a peer without the feature CARRY_OVER.
  void set_has_cards(bool has_cards) { has_cards_ = has_cards; }
  // Makes later links with a Card protect their frames, which must fit into slots of `slot_bytes`.
  // Only frames that are carried over look different.
  void ProtectCards(uint32_t slot_bytes) { protected_slot_bytes_ = slot_bytes; }
  // Sets whether a node that is behind reads a part of a frame from each link with a due event. The
  // default is true.
  void set_reads_parts(bool reads_parts) { reads_parts_ = reads_parts; }
  // Sets whether a proxy acknowledges all packets, so that TCP reports no delay or loss.
  void set_proxied(bool proxied) { proxied_ = proxied; }
  bool proxied() const { return proxied_; }
  // Sets whether dialing `to` fails.
  void RefuseDials(const std::string& to, bool refuse);

  // Returns the state of the best established connection that `from` has to `to`.
  enum class Health : uint8_t { kNone, kSilent, kWorks };
  Health HealthOf(const std::string& from, const std::string& to) const;
  // Returns the other end of `link`, or nullptr if that is closed or the connection has failed.
  // REQUIRES: a FakeProvider has made `link`.
  static const Link* OtherEndOf(const Link* link);

  // The number of received buffers that are still referenced, and their size in bytes.
  size_t buffers_held() const { return held_->buffers.load(); }
  size_t buffer_bytes_held() const { return held_->bytes.load(); }
  // The number of connections that were established so far.
  uint64_t connections() const { return connections_; }
  // The number of requests to connect so far, including repeated ones.
  uint64_t dials() const { return dials_; }

 private:
  friend class FakeLink;
  friend class FakeProvider;

  struct Path {
    int64_t delay_ns = 50000;
    ForeignDelay foreign;
    int64_t earlier_attempts_ns = 0;
    int64_t write_ns = 0;
    int64_t bytes_per_second = 0;
    bool buffered = false;
    std::optional<TcpShape> tcp;
    int64_t free_ns = 0;  // When the last buffered write will have been transmitted.
    bool stalled = false;
    int64_t drops_until_ns = 0;
    uint32_t frames_left = UINT32_MAX;
    size_t frame_bytes_max = SIZE_MAX;
  };

  // The returned reference stays valid.
  Path& PathOf(const std::string& from, const std::string& to) { return paths_[{from, to}]; }
  FakeProvider* FindProvider(const std::string& address) const;
  // Makes both ends of `link` fail.
  void Break(FakeLink* link, int64_t own_end_notices_ns, int64_t other_end_notices_ns,
             bool late = false);
  // Returns when a packet that is sent at `sent_ns` on `path` leaves without being dropped.
  static int64_t AfterDrops(const Path& path, int64_t sent_ns, int64_t timeout_ns);
  uint64_t NextOrder() { return next_order_++; }

  int64_t now_ns_;
  uint64_t next_order_ = 0;
  uint64_t connections_ = 0;
  uint64_t dials_ = 0;
  bool resumable_ = true;
  Exposure exposure_ = Exposure::kNone;
  bool has_cards_ = true;
  bool proxied_ = false;
  bool reads_parts_ = true;
  uint32_t protected_slot_bytes_ = 0;  // 0 if frames are not protected.
  FakeFaults* faults_ = nullptr;
  std::map<std::pair<std::string, std::string>, Path> paths_;
  std::map<std::string, bool> refused_dials_;
  std::map<std::string, FakeProvider*> providers_;
  std::shared_ptr<FakeBuffersHeld> held_;
};

// The links of one kind that a node has.
//
// Poll handles one due event and never waits. The test advances the time.
class FakeProvider : public LinkProvider {
 public:
  // Accepts connections at `address` after Start.
  FakeProvider(FakeNetwork* network, std::string address, LinkKind kind = LinkKind::kGrpc);
  ~FakeProvider() override;

  // Implements LinkProvider.
  const std::string& listen_address() const override { return address_; }
  void Start(LinkAcceptor* acceptor) override { acceptor_ = acceptor; }
  Link* Dial(const std::string& address, LinkEvents* events) override {
    return DialWithTicket(address, /*ticket=*/0, events);
  }
  void Shutdown() override;

  // Connects to a provider that accepts only connections with a ticket.
  Link* DialWithTicket(const std::string& address, uint64_t ticket, LinkEvents* events);
  // Refuses connections unless `check(ticket)` returns true. By default, all are accepted.
  void set_ticket_check(std::function<bool(uint64_t)> check) { ticket_check_ = std::move(check); }

  // Simulates new certificates: reports all links as expiring, and closes those that still exist
  // after `renew_ms`.
  void ExpireLinks(int64_t renew_ms);

  // Handles one due event. Returns the number of handled events.
  int Poll(int64_t deadline_ns);

  // Makes frames leave at the time of `clock`, which may be ahead of the network's time. The
  // default is the time of the network.
  void set_clock(const Clock* clock) { clock_ = clock; }

  // Ends the links as if the process had died: nothing more is sent, and the connections fail at
  // the other ends.
  void Crash();

  // Returns when Poll has something to do; the largest int64_t if no event is scheduled.
  int64_t NextEventNs() const;
  // Returns the order in which the next event was scheduled, to compare events at the same time.
  uint64_t NextEventOrder() const;

 private:
  friend class FakeLink;
  friend class FakeNetwork;

  // How many events of a link a node handles before those of others. As for RDMA links.
  static constexpr int kEventsMax = 64;

  enum class EventKind : uint8_t {
    kAccept,    // `link` dials this provider.
    kRedial,    // The system repeats the lost request of `link` to connect.
    kUp,        // `link` is connected.
    kRefused,   // Dialing failed.
    kFrame,     // `buffer` arrives on `link`.
    kPart,      // A part of a frame arrives on `link`.
    kWritten,   // A write of `link` is complete.
    kWritable,  // The user of `link` must be notified that the link is writable.
    kHungUp,    // The other end closed `link`.
    kFailed,    // `link` failed.
    kExpiring,  // `link` must be replaced.
  };
  struct Event {
    EventKind kind = EventKind::kAccept;
    FrameFate::Cut cut = FrameFate::Cut::kNo;
    std::shared_ptr<FakeLink> link;
    FakeBuffer* buffer = nullptr;  // Owned.
    const char* text = "";
  };
  // An entry of the heap. It refers to an event in slots_, so that sorting moves little memory.
  struct Due {
    int64_t at_ns;
    uint64_t order;
    uint32_t slot;
    bool operator<(const Due& other) const {
      return at_ns != other.at_ns ? at_ns > other.at_ns : order > other.order;
    }
  };

  void Schedule(int64_t at_ns, Event event);
  // Removes the next event from the heap, and returns its slot. If the node is behind, its links
  // take turns, as in an event loop that reads from each socket what it can have at once. Such a
  // loop reads a part of what waits on every link in each of its turns.
  uint32_t TakeNext();
  void Handle(const Event& event);
  // Returns the first event that delivers a frame to `link` and is due, or the end of due_.
  std::vector<Due>::iterator FindDueFrame(const FakeLink* link);
  // Handles the events with the frames that have arrived on `link`.
  void DeliverDueFrames(const FakeLink* link);
  void Connect(std::shared_ptr<FakeLink> dialer, const std::string& to);
  void Accept(const std::shared_ptr<FakeLink>& dialer);
  void Forget(const FakeLink* link);
  void DropEvents();

  FakeNetwork* const network_;
  const Clock* clock_ = network_;
  const std::string address_;
  const LinkKind kind_;
  LinkAcceptor* acceptor_ = nullptr;
  std::function<bool(uint64_t)> ticket_check_;
  bool down_ = false;
  std::vector<std::shared_ptr<FakeLink>> links_;
  const FakeLink* reading_ = nullptr;  // The link whose turn it is. Only compared, never used.
  int events_left_ = 0;                // How many events it may handle before other links.
  std::vector<Due> due_;               // Heap with the first event at the front.
  std::vector<Event> slots_;
  std::vector<uint32_t> free_slots_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_FAKE_LINK_H_
