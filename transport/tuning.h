#ifndef HAWSER_TRANSPORT_TUNING_H_
#define HAWSER_TRANSPORT_TUNING_H_

// The part of the options that tests and benchmarks change. Applications normally set only
// rdma_spin_us_max and rdma_silent_ms.

#include <cstdint>

namespace hawser {

// Limits and times of a node. Later versions keep the effects of rdma_spin_us_max and
// rdma_silent_ms. The defaults and effects of the other values can change with each version.
struct Tuning {
  // --- Sizes ---

  // The size of the largest frame that this node accepts on gRPC links. The default holds an entry
  // of 64 KiB, but is small enough that urgent messages do not wait long behind a frame.
  uint32_t grpc_frame_bytes_max = 128 * 1024;
  // The maximum number of groups that use the short forms of the codec, for each peer, lane and
  // direction. Each group that has sent needs about 64 bytes. Beyond 32768 groups or this limit,
  // new groups take the place of those that have long been silent. Messages of further groups are
  // encoded in full.
  uint32_t codec_groups_max = 131072;
  // The maximum number of queued messages for each lane of a peer, and the maximum payload of the
  // urgent ones. Send refuses further messages. Each queue must hold one message of every group
  // that shares the stream. Send also refuses messages of a lane while four times its limit wait
  // for the event loop, to all peers together.
  uint32_t urgent_queue_messages_max = 131072;
  uint32_t append_queue_messages_max = 131072;
  uint32_t bulk_queue_messages_max = 131072;
  uint64_t urgent_queue_bytes_max = 4 * 1024 * 1024;

  // --- Acknowledgements ---

  // When this node acknowledges received frames if it has nothing else to send: after this time,
  // this number of frames, or this number of bytes. On a slow link, it does so earlier.
  uint32_t ack_delay_ms = 5;
  uint32_t ack_frames_max = 64;
  uint32_t ack_bytes_max = 64 * 1024;

  // --- Connections ---

  // How long appends wait if there is no link. After this time, they are lost, and Send refuses new
  // ones.
  uint32_t no_link_append_ms = 100;
  // How long urgent messages wait if there is no link. Only the newest message of each group and
  // type is sent afterwards.
  uint32_t no_link_urgent_ms = 1000;
  // The time within which a new connection must exchange HELLOs. Otherwise, it is closed.
  uint32_t hello_timeout_ms = 2000;
  // The maximum number of accepted connections without a gRPC call, and of accepted gRPC calls
  // without a HELLO. If there are more, the oldest one is closed.
  uint32_t hello_connections_max = 64;
  // The delay between attempts to connect. Starts at the minimum and doubles up to the maximum,
  // with jitter. After the loss of a link, it grows to at most an eighth of the time since then.
  uint32_t redial_delay_ms_min = 20;
  uint32_t redial_delay_ms_max = 2000;
  // How long a node that is not a peer stays connected without sending a message. It can take twice
  // as long until the node is disconnected. 0 means that such nodes are refused.
  uint32_t provisional_peer_ms = 60000;
  // The time within which messages must switch to another link. Otherwise, the old link counts
  // as failed.
  uint32_t switch_timeout_ms = 5000;

  // --- Certificates ---

  // How often the TLS files are checked for changes. New files are used after two checks have found
  // the same ones.
  uint32_t tls_reload_ms = 1000;
  // How long a peer that new certificate files refuse keeps its links.
  uint32_t tls_renew_ms = 30000;

  // --- RDMA (docs/rdma.md) ---

  // How long the event loop polls for the next RDMA completion before it sleeps, at most; 0
  // disables that. With more than 50, the loop polls for as long as completions arrive within half
  // of this time. Set 500 only for a node that has a core of its own, and no CPU quota below its
  // cores.
  uint32_t rdma_spin_us_max = 50;
  // If a send is not acknowledged within 4.096 us * 2^rdma_ack_timeout_exponent, the device repeats
  // it up to rdma_retries times, and then the link has failed. With the defaults, this takes 0.5 to
  // 3 s, because some devices raise this timeout or ignore it (docs/rdma.md). It matters only if
  // nothing arrives on gRPC either. Some devices retry forever if rdma_retries is 7, so 6 is the
  // maximum.
  uint32_t rdma_ack_timeout_exponent = 14;
  uint32_t rdma_retries = 6;
  // How long a ticket for an RDMA connection is valid.
  uint32_t rdma_ticket_ms = 5000;
  // The delay before RDMA is tried again after it has failed, or was slower than gRPC. Starts at
  // the minimum and doubles up to the maximum, with jitter. Returns to the minimum after RDMA was
  // used for rdma_stable_ms.
  uint32_t rdma_retry_ms_min = 100;
  uint32_t rdma_retry_ms_max = 30000;
  uint32_t rdma_stable_ms = 10000;
  // If the RDMA link is lost rdma_flaps_max times within rdma_flap_window_ms, RDMA is not used for
  // rdma_quarantine_ms.
  uint32_t rdma_flaps_max = 5;
  uint32_t rdma_flap_window_ms = 60000;
  uint32_t rdma_quarantine_ms = 300000;
  // A stream falls back, without a loss, if the card confirms no message for this time and the
  // peer responds on gRPC. Raise it if your fabric pauses for more than two thirds of this time.
  // With 0, only keepalives notice a silent failure, after about 0.2 s (docs/failover.md).
  uint32_t rdma_silent_ms = 20;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TUNING_H_
