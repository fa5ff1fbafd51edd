#ifndef HAWSER_BENCH_LINKS_LINK_END_H_
#define HAWSER_BENCH_LINKS_LINK_END_H_

// One side of a link, used directly: without session, credit or codec.

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "bench/links/link_case.h"
#include "bench/replication/control_channel.h"
#include "transport/link/link.h"
#include "transport/link/poller.h"
#include "transport/link/rdma/rdma_link.h"
#include "transport/options.h"

namespace hawser {
class RdmaProvider;
}  // namespace hawser

namespace hawser::bench {

// A LinkEnd sends messages of one size as frames without useful content, and counts received bytes.
//
// There is one per process. It owns its provider, which owns the link. The two processes exchange
// addresses and the RDMA ticket over a control channel. (In the transport, a Session uses its gRPC
// link for this.)
// Threads: not thread-safe.
class LinkEnd : private LinkEvents, private LinkAcceptor {
 public:
  explicit LinkEnd(const LinkCase& c) : case_(c) {}
  ~LinkEnd() override;

  // Establish the link: one process calls Dial(), the other one Accept(). Both block for at most 20
  // s.
  absl::Status Dial(ControlChannel* other);
  absl::Status Accept(ControlChannel* other);

  // Queues `count` messages of `bytes` bytes. Turn() sends them when the link is writable.
  void Send(uint64_t count, size_t bytes);
  // Sends as many queued messages as the link accepts, then handles received frames. Waits for
  // frames in the way that the case specifies.
  void Turn();

  uint64_t received_bytes() const { return received_bytes_; }
  // The number of received frames that consist only of a header. The other process sends them as
  // acknowledgements.
  uint64_t received_acks() const { return received_acks_; }
  bool sending() const { return left_bytes_ > 0; }
  bool down() const { return down_; }
  RdmaCounters counters() const;

 private:
  absl::Status Start();
  absl::Status WaitForLink();
  Options ProviderOptions(const std::string& host) const;
  void Pump();

  // LinkEvents.
  void OnLinkUp() override { up_ = true; }
  void OnFrame(ReceiveBuffer* buffer, absl::string_view frame) override;
  void OnProtocolError(absl::string_view what) override { down_ = true; }
  void OnLinkWritable() override {}
  void OnLinkDown(absl::string_view text) override;

  // LinkAcceptor.
  LinkEvents* OnAccepted(Link* link) override;
  void BeforeEvents() override {}
  int64_t events_ns() const override { return poller_->NowNs(); }

  const LinkCase case_;
  bool accepts_ = false;
  std::unique_ptr<Poller> poller_;
  std::unique_ptr<LinkProvider> provider_;
  std::unique_ptr<LinkPoller> link_poller_;
  RdmaProvider* rdma_ = nullptr;  // provider_ if the link uses RDMA, or null.
  Link* link_ = nullptr;
  bool up_ = false;
  bool down_ = false;
  std::string down_text_;
  size_t frame_bytes_max_ = 0;
  bool sent_ = false;  // True once the first frame was sent.

  // The size of a message, the unsent bytes of all queued messages, and those of the current
  // message.
  size_t message_bytes_ = 0;
  uint64_t left_bytes_ = 0;
  size_t left_of_message_ = 0;

  uint64_t received_bytes_ = 0;
  uint64_t received_acks_ = 0;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_LINKS_LINK_END_H_
