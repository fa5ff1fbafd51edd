#ifndef HAWSER_TRANSPORT_OPTIONS_H_
#define HAWSER_TRANSPORT_OPTIONS_H_

// The options of a transport, with their units, defaults and limits.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/log.h"
#include "transport/connection.h"
#include "transport/tuning.h"
#include "transport/types.h"

namespace hawser {

// Assigns certificates to a node: those that contain `name` as a URI or DNS name belong to `node`.
struct TlsIdentity {
  std::string name;
  NodeId node = 0;
};

// Which thread runs the event loop and the callbacks.
enum class LoopMode : uint8_t {
  kThread,  // A thread of the transport.
  kPoll,    // The threads of the application that call Transport::Poll.
  kShared,  // A thread that waits in Transport::Poll, and otherwise a thread of the transport.
};

// Which kinds of links can carry messages.
enum class LinkPolicy : uint8_t {
  kAuto,  // The better one of those that both nodes have.
  kGrpc,  // Only gRPC.
  kRdma,  // Only RDMA. If there is no RDMA link, no message is sent in either direction.
};

// How frames on RDMA links are protected. If two nodes differ, the stricter value applies.
enum class RdmaSecurity : uint8_t {
  kUnset,        // kAead with TLS or without a listener, and otherwise kTrustFabric.
  kTrustFabric,  // Frames are not protected. Nobody on the fabric may read or forge them.
  kMac,          // Each frame has a keyed MAC. Eavesdroppers can read the frames.
  kAead,         // Frames are encrypted and authenticated with AES-256-GCM.
};
static_assert(static_cast<int>(RdmaSecurity::kAead) == 3, "the numbers are sent on the wire");

// Whether payloads are compressed with zstd. Both nodes must have a value other than kOff.
enum class Compression : uint8_t {
  kOff,
  kAuto,    // While the network is the limit.
  kOn,      // Always, except on RDMA links.
  kStream,  // Always, and appends against earlier ones if the peer has this value too.
};

// Whether evidence about the leader's process starts elections (docs/elections.md).
enum class FastElection : uint8_t {
  kOff,
  kOn,      // A stop, a restart and silence count. Safe behind proxies and sidecars.
  kDirect,  // A refused connection counts too. Only the machine of the peer may refuse one.
};

// The largest value of Options::message_bytes_max. It holds an entry of 2 GiB less 1 MiB.
inline constexpr uint32_t kLargestMessageBytes = 4095 * 512 * 1024;

struct Options {
  // --- Identity ---

  // The id of this node. Must be unique in the cluster, and not 0.
  NodeId node_id = 0;
  // The name of the cluster: 1 to 64 letters, digits, '.', '_' or '-'. Nodes of other clusters are
  // refused.
  std::string cluster_id;

  // --- Addresses ---

  // Where to listen, as "host:port". With port 0, the kernel chooses a port, which
  // Transport::listen_address returns. Without TLS, the host must be a loopback address unless
  // allow_insecure_network is set. A node in several networks can have several addresses with the
  // same port, separated by commas. The first one is its listen address. With "none", the node
  // opens no port, and gets its connections from the application (docs/connections.md). "auto"
  // is like "127.0.0.1:0", but refuses such connections, whose checks the port would bypass.
  std::string listen_address = kAutoListener;
  // The addresses at which peers can connect to this node, at most 8. If empty, this is the listen
  // address.
  std::vector<std::string> advertised_addresses;
  // Allows connections without TLS on addresses other than loopback.
  bool allow_insecure_network = false;

  // --- Authentication and encryption (docs/security.md) ---

  // PEM files with the certificate of this node (and intermediate certificates), its key, and the
  // CA that signs the certificates of all nodes. If all three are set, connections use TLS, and
  // both nodes prove their ids. If none is set, connections use plain text.
  std::string tls_certificate_file;
  std::string tls_key_file;
  std::string tls_ca_file;
  // The nodes whose certificates do not contain the URI hawser://<cluster>/<node>.
  std::vector<TlsIdentity> tls_identities;
  // With TLS, also accepts connections in plain text, and uses plain text with peers that have no
  // TLS. Lets a cluster change between the two one node at a time (docs/security.md). While it is
  // set, TLS keeps nobody out, and the status has a warning.
  bool tls_optional = false;
  // The allowed versions of TLS, "1.2" and "1.3". If empty, both are allowed.
  std::vector<std::string> tls_versions;
  // Limits the cipher suites to those with these IANA names, such as TLS_AES_256_GCM_SHA384. A
  // version of TLS of which no suite is named keeps all of its suites. Never adds a suite.
  std::vector<std::string> tls_cipher_suites;

  // --- Operation ---

  LoopMode loop_mode = LoopMode::kThread;
  LinkPolicy link_policy = LinkPolicy::kAuto;
  RdmaSecurity rdma_security = RdmaSecurity::kUnset;
  // How long the event loop polls for work before it sleeps. Polling saves the time of a wake-up,
  // but needs a core of its own. If there is a free core, use more than the usual time between two
  // messages, and otherwise 0. See "Polling and sleeping" in docs/rdma.md.
  uint32_t spin_us = 0;
  // Adds a CRC-32C to each frame of all links, if the peer has set this option too. gRPC links
  // without Hawser's TLS have checksums anyway, unless they are on loopback. They detect errors
  // that the checks of the network miss, and cost 4 bytes and one pass over each frame.
  bool checksums = false;
  // Compresses the entries of appends and the bodies of snapshots on gRPC links
  // (docs/networks.md). Even with TLS, the sizes of compressed payloads can reveal something
  // about them, and with `stream` also about other entries (docs/security.md).
  Compression compression = Compression::kOff;
  // Delivers consecutive appends that have arrived together as one append, and only the last of
  // consecutive successful responses to appends (docs/plug_in.md, "Merged runs"). Nothing waits for
  // this, and the sender needs no option. A Raft that expects one response for each append must
  // leave it off.
  bool merge_runs = false;
  // For Rafts that replicate as etcd-raft does: Send cuts an append that exceeds the limits, and
  // leaves out the entries that the follower has, that are on their way, or that it would reject
  // (docs/plug_in.md, "Flow rules"). SendBatch also merges consecutive appends and their responses.
  // Do not report an append that a full queue refuses to the Raft.
  bool flow_rules = false;

  // --- Diagnosis ---

  // Receives the log lines of this transport, on any thread. Must not block. If empty, they go
  // to the sink of SetLogSink, or to stderr. Does not receive the lines of an admin server.
  LogSink log_sink;
  // An existing directory in which all frames of all links are recorded, in plain text
  // (docs/troubleshooting.md). This reduces performance. If empty, nothing is recorded.
  std::string record_directory;

  // --- RDMA (docs/rdma.md) ---

  // Where to listen for RDMA connections, as "IP:port". Can have several addresses, separated by
  // commas, and wildcards. With port 0, the kernel chooses a port. If empty, this is the host of
  // listen_address, or the addresses of all RDMA devices if that is a wildcard. Devices and
  // addresses that appear later are used as well.
  std::string rdma_listen_address;
  // The size of a receive slot, which holds one frame: 8, 16 or 64 KiB. This is also the size of
  // the largest frame that is sent on RDMA links.
  uint32_t rdma_slot_bytes = 8 * 1024;
  // The number of receive slots for each peer. The transport also allocates an eighth as many spare
  // slots, which replace slots that leases hold, and a quarter as many send slots. All slots are
  // locked memory (docs/production.md).
  uint32_t rdma_receive_slots = 256;
  // The size of the part of payload_pool() that RDMA links can send without copying it. Each device
  // registers this memory when the application calls payload_pool() for the first time.
  uint64_t rdma_pool_bytes = 4 * 1024 * 1024;
  // The traffic class of RDMA packets, which is 4 times the DSCP plus the ECN bits. RoCE networks
  // lose fewer packets of a certain class, usually 106 (docs/rdma.md). All nodes should have
  // the same value. 0 means the default of the kernel.
  uint32_t rdma_traffic_class = 0;

  // --- Sizes ---

  // The size of the largest message. A message counts with its payload, 224 bytes, and 42 more for
  // each entry, although its encoding is usually shorter. Send refuses a message above the limit of
  // either node. A node with little memory lowers its limit (docs/production.md).
  uint32_t message_bytes_max = kLargestMessageBytes;
  // The maximum number of entries in one append.
  uint32_t message_entries_max = 65536;
  // The maximum number of calls to a peer that wait for a response, and of calls from a peer.
  uint32_t calls_max = 4096;
  // The maximum number of peers.
  uint32_t peers_max = 128;
  // The limit for the memory of all peers and groups together (docs/production.md).
  // At least 16 MiB; 0 means the limit of the container, or else the memory of the machine.
  uint64_t memory_bytes_max = 0;

  // --- Snapshots and streamed bodies ---

  // The average rate at which this node sends bodies, to all peers together and to each of them.
  // 0 means that there is no limit.
  uint64_t content_bytes_per_s_max = 0;
  uint64_t peer_content_bytes_per_s_max = 0;
  // How many snapshots this node receives and installs at a time, from all senders together.
  // Further ones wait at their senders (docs/snapshots.md). From 4 to 1024.
  uint32_t incoming_snapshots_max = 16;

  // --- Queues and windows of each peer ---

  // The maximum payload of the queued messages of a lane. Send refuses further messages. A queue
  // that is half empty accepts a message of any size.
  uint64_t append_queue_bytes_max = 256 * 1024 * 1024;
  uint64_t bulk_queue_bytes_max = 256 * 1024 * 1024;
  // How many bytes a peer may send on gRPC before this node has handled them. Credit is granted in
  // steps of 8 KiB. The default is enough for 1 Gbit/s at a round-trip time of 100 ms. The sender
  // uses less of it if the data would only wait in the network or for the handler.
  uint32_t receive_window_bytes = 16 * 1024 * 1024;
  // The maximum size of the received messages that the application keeps with leases, for each
  // peer, including their arrays. If leases use more than half of it, received messages are copied
  // to separate memory.
  uint64_t leased_bytes_max = 64 * 1024 * 1024;
  // The queueing delay that appends and bodies may cause before this node sends less of them at a
  // time. A third of the round trip and the time between two acknowledgements come on top. The node
  // sends less only while that does not reduce the rate, so few programs need another value.
  uint32_t queue_delay_us = 100;

  // --- Peers and elections ---

  // If nothing arrives from a peer on any link for this time, the peer is reported as disconnected.
  // After a fifth of this time without frames on the gRPC link, a second connection is tried
  // (docs/failover.md). Keepalives are at least 100 ms apart, so values from 20 to 299 count as
  // 300, with a warning in the log.
  uint32_t peer_silent_ms = 5000;
  // How long an unused peer from Transport::SetPeerOnDemand stays active. A connected one stays for
  // at least half of provisional_peer_ms, and is then drained. An idle peer is neither dialed nor
  // shown, until the next message, call or connection. A node that has connected without being a
  // peer is forgotten after this time without a connection or use. With 0, no peer becomes idle,
  // and all count for peers_max.
  uint32_t peer_idle_ms = 0;
  // Replaces a leader as soon as a majority of the voters has evidence against it, instead of
  // after an election timeout (docs/elections.md). All voters must set this option.
  // Reads from a lease stay safe if the rates of the clocks differ by at most 5 %, and a node id
  // belongs to one process at a time. Use kOn behind a sidecar, a proxy, a port mapping or a
  // firewall that rejects: kDirect would take their refusal for the end of the leader.
  FastElection fast_election = FastElection::kOff;
  // With fast_election, a peer counts as silent after this time. Must be at least 1.2 times the
  // lease of the Raft's leader. A leader whose process pauses for 100 ms less than this can be
  // replaced. An application that polls late does not count as paused for up to peer_silent_ms.
  uint32_t peer_suspect_ms = 600;

  // --- Tuning ---

  // Values that are right for almost every application. They can change with each version.
  Tuning tuning;

  bool tls() const { return !tls_certificate_file.empty(); }
  bool listens() const { return listen_address != kNoListener; }
  // Returns listen_address, or the address that applies if it is "auto".
  std::string listen_address_or_default() const {
    return listen_address == kAutoListener ? "127.0.0.1:0" : listen_address;
  }
  // Returns rdma_security, or the value that applies if it is not set.
  RdmaSecurity rdma_security_or_default() const {
    if (rdma_security != RdmaSecurity::kUnset) return rdma_security;
    return tls() || !listens() ? RdmaSecurity::kAead : RdmaSecurity::kTrustFabric;
  }

  // Returns memory_bytes_max, or the value that applies if it is 0, for which it reads files.
  uint64_t memory_bytes_max_or_default() const;

  // Sets the option `name`, which can be a field of `tuning`, from text. Lists are separated by
  // commas, tls_identities gets further items "NAME:NODE", and values of enums are written like
  // "trust_fabric". Returns InvalidArgument if the value does not fit its type, or if there is no
  // such option. loop_mode, log_sink and rdma_pool_bytes cannot be set in this way.
  absl::Status Set(absl::string_view name, absl::string_view value);

  // Returns InvalidArgument if an option is invalid. The message names the option and its value,
  // and explains how to correct it.
  absl::Status Validate() const;
  // Returns InvalidArgument if fast_election could replace a silent leader within its lease, which
  // lasts `lease_ms` after a majority has heard it.
  absl::Status ValidateLease(uint64_t lease_ms) const;
};

// The maximum number of addresses that a node announces to its peers.
inline constexpr int kAddressesMax = 8;

// The number of RDMA receive slots for which no credit is granted: up to 16 wait to be posted
// again, one contains the frame that is being handled, and one is for HELLO.
inline constexpr uint32_t kRdmaUngrantedSlots = 18;

// The size of the largest frame on RDMA links. Each frame uses one unit of credit, whatever its
// size.
inline constexpr uint32_t kRdmaCreditUnitBytes = 64 * 1024;

// The number of bytes that one unit of credit allows on gRPC links.
inline constexpr uint32_t kGrpcCreditUnitBytes = 8 * 1024;

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_OPTIONS_H_
