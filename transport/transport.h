#ifndef HAWSER_TRANSPORT_TRANSPORT_H_
#define HAWSER_TRANSPORT_TRANSPORT_H_

// The public API of Hawser, a transport for Raft messages.
//
//   hawser::Options options;
//   options.node_id = 1;
//   options.cluster_id = "orders";
//   options.listen_address = "127.0.0.1:7001";
//   auto transport = hawser::Transport::Create(options, &my_raft);  // my_raft: a RaftHandler
//   absl::Status status = transport.status();
//   if (status.ok()) status = (*transport)->AddPeer(2, {"127.0.0.1:7002"});
//   if (status.ok()) status = (*transport)->Start();
//   if (!status.ok()) ...  // The status names the option and the problem.
//   (*transport)->Send(2, /*group=*/0, message);
//
// docs/plug_in.md explains how to connect a Raft implementation to this API. docs/architecture.md
// describes how a message travels from Send to the handler of the receiver.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "codec/message_view.h"
#include "transport/batch.h"
#include "transport/call.h"
#include "transport/connection.h"
#include "transport/content.h"
#include "transport/election.h"
#include "transport/lane.h"
#include "transport/options.h"
#include "transport/ownership.h"
#include "transport/payload_pool.h"
#include "transport/raft_handler.h"
#include "transport/send_result.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {

// Counts memory of the application for Options::memory_bytes_max until its last copy is destroyed,
// which can happen on any thread, also after the transport has gone. See Transport::Charge.
using MemoryCharge = std::shared_ptr<void>;

// Sends and receives the Raft messages of one node.
//
// A process has one Transport for each node id, usually one in total. The application creates and
// owns it. The Transport owns its sockets, its buffers and, except in LoopMode::kPoll, a thread for
// its event loop. Whatever can block or is slow has a further thread:
//
//   a thread                                    exists
//   writes log lines to stderr                  once for the process
//   looks up a host name                        for each lookup
//   reads or writes a snapshot's file, pipe     for each transfer, unless the application passes an
//     or socket                                 executor for the file; Stop does not wait for it
//   stores received snapshots                   in the C interface
//   reloads certificates                        with TLS
//   compresses payloads, and another one        with Options::compression
//     trains dictionaries
//   sends keepalives                            with Options::fast_election in LoopMode::kPoll
//   calls the kernel and the firmware of        if there are any
//     RDMA devices
//   writes recordings                           with Options::record_directory
//   serves the admin service from copies of     several, with an admin server
//     the state
//
// These are Hawser's only effects on the whole process:
// - After the first line for stderr, an atexit function waits up to 200 ms for log lines.
// - The C interface delivers streamed bodies through socket pairs. After the first such body,
//   pthread_atfork handlers close Hawser's ends of these sockets in every forked child process.
// - If RDMA may be used, libibverbs and librdmacm are loaded with global symbols. Before Linux
//   5.12, ibv_fork_init is called.
// - gRPC's default health service is enabled while an admin server starts.
//
// Threads: every method can be called on any thread unless its comment says otherwise. The
// callbacks run one at a time, on the thread that runs the event loop (see LoopMode).
//
// Guarantees (docs/architecture.md has the full list):
// - Messages of one group that are sent to one node in one lane arrive in order, unchanged, and at
//   most once. Only Options::merge_runs and Options::flow_rules change appends, and drop
//   responses that a later one implies.
// - Every accepted message is accounted for (see Ledger), and OnUnreachable reports losses.
// - A slow receiver causes back-pressure, not losses.
class Transport {
 public:
  // Checks the options and starts to listen. `handler` must not be destroyed before the transport
  // has stopped. Blocks for a name lookup if listen_address contains a host name.
  //
  // Errors:
  // - InvalidArgument: an option is invalid. The message explains which one, and how to correct it.
  // - Unavailable: listen_address is in use, or does not belong to this machine.
  // - FailedPrecondition: link_policy is kRdma, but the options or missing libraries prevent RDMA.
  // - ResourceExhausted: the process has no free file descriptor.
  static absl::StatusOr<std::unique_ptr<Transport>> Create(const Options& options,
                                                           RaftHandler* handler);

  // Stops the transport without waiting for messages if Stop was not called. Must not run inside a
  // callback.
  ~Transport();
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  // Starts to connect to peers, to accept connections and to run callbacks. Can be called once.
  // Errors: FailedPrecondition, ResourceExhausted (there is no thread or file descriptor; the
  // transport has stopped).
  absl::Status Start();

  // Refuses new messages, waits until all accepted messages are acknowledged or `patience` has
  // passed, and closes all links. Messages that are left are lost (LossReason::kStopped). Every
  // Call is completed and every Hold is released. Content that is being transferred stops.
  //
  // Returns at most about 200 ms after `patience` has passed, unless a callback takes longer. If an
  // RDMA device does not respond, Stop waits 1 s for it, and longer only while the device may read
  // payloads that are sent without a copy. No message is delivered after `patience`, and no
  // callback runs after Stop has returned. Further calls have no effect. Inside a callback of the
  // event loop, Stop returns immediately and takes effect at the end of the turn.
  void Stop(absl::Duration patience);

  // --- Peers ---

  // Makes `node` a peer and connects to it. The `addresses` ("host:port", or see
  // kAppAddressPrefix) are tried in turn. If there are none, only the peer can connect.
  // Errors: InvalidArgument (`node` is 0 or this node, or an address is malformed or does not suit
  // the options), AlreadyExists, ResourceExhausted (there are peers_max peers), FailedPrecondition
  // (the transport has stopped).
  absl::Status AddPeer(NodeId node, std::vector<std::string> addresses);

  // Changes the addresses of `node`, and ends a drain (see DrainPeer). Does not interrupt an
  // existing connection.
  // Errors: NotFound, InvalidArgument, FailedPrecondition (the transport has stopped).
  absl::Status UpdatePeer(NodeId node, std::vector<std::string> addresses);

  // Closes the stream to `node` and removes the peer. Messages that are not acknowledged are lost
  // (LossReason::kPeerRemoved) without a call of OnUnreachable. The node can be added again
  // immediately. Until then, RaftHandler::OnUnknownPeer decides whether it can connect.
  // Errors: NotFound, FailedPrecondition (the transport has stopped).
  absl::Status RemovePeer(NodeId node);

  // Closes the stream to `node` without losing messages. From now on, Send refuses messages to
  // `node` (SendResult::kDraining), and the Send of `node` refuses messages to this node. The links
  // are closed when all accepted messages of this node are acknowledged, and those of `node` as
  // well or hello_timeout_ms have passed. Then OnPeerChange reports CloseReason::kDrained.
  //
  // The node remains a peer, but there is no connection to it until UpdatePeer is called.
  // UpdatePeer also cancels a drain that is not complete. There is no time limit for the messages
  // of this node. If a link fails during a drain, the messages in flight on it are lost as usual.
  // Errors: NotFound, FailedPrecondition (the transport has stopped).
  absl::Status DrainPeer(NodeId node);

  // Sends messages to `node` on links of the kind `link` whenever there is one. With kNone, the
  // transport chooses the link again (docs/failover.md).
  // Errors: NotFound, FailedPrecondition (this node cannot use such links, or the transport has
  // stopped).
  absl::Status PinLink(NodeId node, LinkKind link);

  // Measures the links to `node`: the shortest round trip, the bandwidth of short bursts, and the
  // MTU. Takes 16 round trips, and sends at most 640 KiB on each link. Describe() returns the
  // results in LinkStatus::measured. Has no effect less than 1 s after the last measurement has
  // started.
  // Errors: NotFound, FailedPrecondition (the transport has stopped).
  absl::Status MeasureLinks(NodeId node);

  // Sets the members of `group`, including this node. Call it at the start and after each change of
  // the configuration, and with an empty list when this node leaves the group. The status then
  // judges the cluster by its voters, and uses their names. A voter and the other members stay
  // connected even if they were added with SetPeerOnDemand. Does not add or remove peers.
  // Errors: InvalidArgument (a node is 0, or appears twice), FailedPrecondition (the transport has
  // stopped).
  absl::Status SetMembers(GroupId group, std::vector<GroupMember> members);

  // --- Connections of the application (docs/connections.md) ---

  // Takes a connection that the application has accepted, or has made for RaftHandler::OnDial. The
  // transport adds no TLS, so the application decides who may connect, and as which node
  // (HandedConnection::node). Takes ownership of the descriptors, also after an error, and closes a
  // dialed connection that it no longer needs. The dialing end sends first, and begins with the
  // byte 'P'. Errors: InvalidArgument (`socket` is no stream socket, or listen_address is "auto"),
  // Unavailable (it is not connected), ResourceExhausted (1024 connections wait for the event
  // loop), FailedPrecondition (the transport has stopped). An error also ends the dial.
  absl::Status AddConnection(const HandedConnection& connection);

  // Ends a dial of RaftHandler::OnDial without a connection. `reason` appears in the log and the
  // status. If the TCP connection itself was refused, `refused_by` is the "IP:port" that has
  // refused it. FastElection::kDirect counts that as evidence if the last dial has reached the peer
  // at this IP address and port.
  void FailDial(uint64_t dial, absl::string_view reason, absl::string_view refused_by = {});

  // --- Messages ---

  // Sends a message of `group` to `node`. Never blocks and never throws. Allocates no memory in the
  // steady state. Takes no lock inside a callback, except briefly with Options::flow_rules.
  //
  // kAccepted means that the message was queued. Messages that are lost afterwards are reported by
  // RaftHandler::OnUnreachable. `hold` determines who owns the bytes of the message (see Hold).
  // If the environment has HAWSER_SELF_CHECK=1 when the transport is created, the process aborts
  // when memory has changed before its Hold is released. This check is meant for tests.
  // In a fallback, the Holds of payloads that the RDMA card was sending are released when the peer
  // has fallen back too.
  //
  // Waking the event loop takes longer than writing a message. If the loop's own thread sleeps and
  // nothing is in flight to the peer, the calling thread therefore writes to the link itself. Send
  // needs at most 6 KB of its caller's stack, so it can run on a coroutine. With TLS, allow 8 KB,
  // most of which OpenSSL needs.
  SendResult Send(NodeId node, GroupId group, const MessageView& message, Hold hold = {});

  // Like Send for each of `messages` in turn, which can be for any groups and nodes. Sets each
  // result, and returns how many messages were refused. The event loop gets them together, so
  // they share frames and writes, and need one wake-up (docs/many_groups.md). With
  // Options::flow_rules, a group's consecutive appends to a node can travel as one and share their
  // result, and so can its successful responses.
  size_t SendBatch(absl::Span<BatchMessage> messages);

  // --- Calls ---
  //
  // A call waits for a connection until its deadline, or for a minute if it has none; then it ends
  // with kNotSent. It fails immediately if the peer has refused the last connection. If the link
  // fails before the response has arrived, the call ends with kUnavailable, and it is unknown
  // whether the call was executed. At most calls_max calls to a peer can wait for a response;
  // further calls end with kNotSent. A call whose caller no longer waits counts until its response
  // arrives, because the peer may be working on it.
  //
  // `done` runs exactly once, on the thread of the event loop or that of SetExecutor, and not
  // inside the method that starts the call. Exception: after Stop, `done` runs inside that method,
  // so it must not repeat a call whose CallResult::refusal is SendResult::kStopped.

  // Calls `endpoint` of `node`. `request` is copied. Calls in one lane arrive in the order in which
  // they were made, and so do their responses. Requests and responses over 1 KiB
  // (kUrgentMessageBytesMax) use the lane kAppend instead of kUrgent. Use kBulk for large requests
  // that are not urgent: that lane pauses now and then if it slows down the appends to `node`.
  CallId Call(NodeId node, absl::string_view endpoint, absl::string_view request,
              absl::Time deadline, CallDone done, Lane lane = Lane::kAppend);

  // Sends `message`, which must be a MsgApp, and waits for the response. Appends to one node and
  // group arrive in the order in which they were sent. So do responses of up to 1 KiB, even if the
  // peer responds in another order. If an append is lost, the queued appends of its group behind it
  // end with kNotSent, and OnUnreachable reports the loss as well. Unlike that of Send, `hold` is
  // released exactly once in all cases, before or after `done` runs.
  CallId CallAppend(NodeId node, GroupId group, const MessageView& message, Hold hold,
                    absl::Time deadline, CallDone done);

  // --- Calls and snapshots with content ---
  //
  // Content has any size and is sent in segments, behind all other messages (Lane::kBulk). Neither
  // node keeps more than a few MiB of it. If the link is lost, the transfer continues with the next
  // link where it has stopped. It ends with kUnavailable if the process of `node` has ended, or if
  // the nodes were not connected for a minute (kNotSent if the transfer has not started by then).
  // A slow reader or writer ends it only through `timeouts`. `done` runs exactly once. Up to 64
  // transfers to each node run at the same time. Further ones wait in order; they stall only while
  // all of those do, and end with kNotSent if the node cannot be reached, or if 4096 wait already
  // (for all nodes together, at most a third of RLIMIT_NOFILE). That does not count the snapshots
  // whose ContentSize says that they have no descriptor.

  // Sends a MsgSnap without data, and its data as `content`. RaftHandler::OnSnapshot of `node`
  // handles it.
  //
  // `node` receives one snapshot at a time for each group and message.to. While one arrives, it
  // refuses a snapshot with a lower term. Otherwise the earlier transfer fails. If
  // the new snapshot is the same, it continues where the earlier one has ended
  // (RaftHandler::OnSnapshotResumed). Two snapshots are the same if all fields of their messages
  // except `from` and `term` are equal. If their contents differ, the new transfer fails once.
  //
  // `node` drops what it has received when the sender cancels or reaches its deadline, and 60 s
  // after the sender has ended, or earlier if it needs the place. So do not cancel a snapshot
  // because the leader steps down: the next leader can continue it. `message` has at most 3 KiB.
  //
  // A snapshot waits until `node` has a place for it (Options::incoming_snapshots_max). Any number
  // can wait. Neither that wait nor one for a rate limit counts for `timeouts`.
  //
  // A snapshot ends with kSuperseded if a later one was started for the same `node`, `group` and
  // message.to. Report all other results to the Raft.
  CallId SendSnapshot(NodeId node, GroupId group, const MessageView& message,
                      std::unique_ptr<ContentReader> content, absl::Time deadline, CallDone done,
                      ContentTimeouts timeouts = {});

  // Calls `endpoint` of `node`, which must have been registered with RegisterContentEndpoint.
  // `content` contains what this node sends and where it writes what it receives. Both can be
  // missing, as the endpoint expects it. `request` has at most 3 KiB.
  CallId CallWithContent(NodeId node, absl::string_view endpoint, absl::string_view request,
                         CallContent content, absl::Time deadline, CallDone done,
                         ContentTimeouts timeouts = {});

  // Handles calls with content to `endpoint` from the nodes that `options` allows. Must be called
  // before Start. Errors are those of RegisterEndpoint.
  absl::Status RegisterContentEndpoint(absl::string_view endpoint, ContentHandler handler,
                                       EndpointOptions options = {});

  // Ends `call` with kCancelled, unless it has already ended. `done` runs later.
  void Cancel(CallId call);

  // Handles calls to `endpoint` from the nodes that `options` allows. Must be called before Start.
  // Errors: FailedPrecondition, AlreadyExists, InvalidArgument (the name is invalid).
  absl::Status RegisterEndpoint(absl::string_view endpoint, EndpointHandler handler,
                                EndpointOptions options = {});

  // --- Fast elections (docs/elections.md). Without Options::fast_election, nothing happens. ---

  // Reports that `leader`, which can be this node, leads `group` in `term`. Call it whenever the
  // Raft accepts a message of a new leader or term, becomes the leader, or hears a leader after
  // RaftHandler::OnLeaderLost. The report is about the process of `leader` that is heard at the
  // time of the call, so it should not wait in a long queue. If the term follows that of a lost
  // leader, the log and the status show the election. 0 as `leader` means that there is no leader
  // to watch.
  void ReportLeader(GroupId group, NodeId leader, uint64_t term);

  // Responds to RaftHandler::OnLeaderLost. If the result is true, the Raft must forget its leader
  // before it handles another message, so that it grants votes. When a majority has done so, the
  // voters get OnCampaign one by one, the best log first. Returns false if the last response can
  // still count for the leader's lease; OnLeaderLost is then repeated when that time has passed.
  bool ConfirmLoss(const LeaderLoss& loss, const VoterState& state);

  // Promises that this process leads no group, serves no reads from a lease, and will do neither
  // again. Call it after the Raft has ended, and before Stop: peers then get Evidence::kStopped.
  void Resign();

  // --- Memory ---
  //
  // Without a Hold, an RDMA link first copies a message into the queue if it is larger than the
  // free part of the send ring, or if another thread sends it while the event loop is busy. A link
  // that encrypts reads a large entry with a Hold straight from the application's memory, which
  // need not be registered. It copies an entry without a Hold first, and encrypts it in a second
  // pass.
  //
  // Without encryption, MACs, checksums and a recording, the NIC reads a payload in place if it has
  // at least 8 KiB, is sent with a Hold, and lies in the first rdma_pool_bytes of payload_pool() or
  // in memory that was passed to RegisterMemory. This works for up to three entries in a frame.
  // Payloads of up to an eighth of a slot are still copied if they can share a frame.
  //
  // A process with registered memory may fork, but the child must not use the transport. Before
  // Linux 5.12 and rdma-core 35, the child lacks every page with registered memory, so register
  // only whole pages there.

  // Returns a pool of buffers that RDMA links can send without copying them. gRPC links can do this
  // with any memory. If this node has RDMA, the first call registers rdma_pool_bytes with the
  // device, which takes milliseconds.
  PayloadPool* payload_pool();

  // Lets RDMA links send from `memory` without copying it. Takes milliseconds if this node has
  // RDMA, and has no effect otherwise. Memory that maps a file is accepted, but its payloads are
  // copied. The pages of anonymous memory, also huge ones, must stay while it is registered: after
  // munmap, mremap, or madvise with MADV_DONTNEED, MADV_FREE or MADV_REMOVE, the NIC would send
  // their old bytes. Freeing heap memory can cause such calls. A link that encrypts, as it does by
  // default with TLS, gains nothing from registered memory (docs/rdma.md).
  //
  // Files are not registered because truncating one replaces its pages. That includes a memfd and a
  // file on hugetlbfs. Payloads are also copied from System V shared memory, from a static array
  // that shares a page with the program's file, and in a process that cannot read /proc/self/maps.
  // The log says so once.
  //
  // Errors: InvalidArgument (`memory` is empty), ResourceExhausted (there are already 64
  // registrations, or no device accepts the memory).
  absl::StatusOr<std::unique_ptr<MemoryRegistration>> RegisterMemory(absl::Span<char> memory);

  // --- Running the event loop (LoopMode::kPoll and LoopMode::kShared) ---

  // Runs callbacks, sends queued messages, and returns the number of events that were handled. If
  // there is nothing to do, waits until `deadline`; absl::InfinitePast() means not to wait.
  // Different threads can call Poll, one at a time. Returns -1 without doing anything if another
  // thread is inside Poll, or in LoopMode::kThread. With Options::fast_election, a thread of the
  // transport sends keepalives while the next call is late (docs/elections.md).
  //
  // In LoopMode::kShared, call Poll instead of waiting on a condition variable, and without holding
  // a lock that a callback takes. It returns 1 when a callback has run on any thread, or Wake was
  // called, since this thread's last call. So nothing is missed between a look at the application's
  // queue and Poll. It can also return 1 without such a cause. It returns 0 at `deadline`, and does
  // not wait before Start, after Stop or inside a callback. Any number of threads can call it, and
  // none has to: the transport's thread takes over 2 ms after Poll has returned. If work often
  // waits for the next call, that thread keeps the event loop, and Poll only waits.
  int Poll(absl::Time deadline);

  // Like Poll without waiting, for applications that watch WaitFd. Returns true if work may be
  // left: then call it again, because WaitFd need not become readable. After false, new work causes
  // a new event, also in an edge-triggered event loop. Finding that out needs no system call.
  // Also returns true while the transport polls (Options::spin_us, RDMA), which can go on as long
  // as the traffic does. So let the other work of the thread run between two calls. If WaitFd was
  // called and another thread is sending, can return false without a turn; a new event follows.
  // Does nothing except in LoopMode::kPoll.
  bool PollOnce();

  // Makes the current Poll return, or the next Poll return without waiting. Use it if other threads
  // have work for the polling thread. After Stop, each call causes a new event of WaitFd, which
  // then stays readable. In LoopMode::kShared, this applies to each thread that calls Poll. Takes
  // no lock, so a signal handler can call it.
  void Wake();

  // Returns a file descriptor that is readable when Poll has work, which includes timers and
  // messages that were sent between two calls of Poll. An application can watch the descriptor in
  // its own poll, epoll or libuv loop, and call Poll(absl::InfinitePast()) whenever it is readable.
  // The transport owns the descriptor. Returns -1 except in LoopMode::kPoll.
  int WaitFd();

  // --- Status ---

  // Returns a copy of the transport's state. If another thread runs the event loop, waits up to 1 s
  // for the next turn. If there is none, returns the last known state. AddPeer and other commands
  // show in the state after the next turn.
  TransportStatus Describe();

  // Returns the address on which the transport listens. If the option listen_address has port 0,
  // the result contains the port that the kernel has chosen.
  const std::string& listen_address() const;

  // --- For adapters and for interfaces of other languages ---

  // For Rafts that pass an address with each request, and never report that a server has left.
  // Like AddPeer, but the peer becomes idle while nothing uses it (Options::peer_idle_ms), and does
  // not count for peers_max. Like UpdatePeer if `node` is a peer. A peer for which AddPeer was
  // called, before or afterwards, never becomes idle. Any other one that is not connected
  // becomes idle at once when its addresses are taken away. While 1024 peers are active, a new one
  // begins as idle.
  // Errors: those of AddPeer, except AlreadyExists.
  absl::Status SetPeerOnDemand(NodeId node, std::vector<std::string> addresses);

  // Lets `executor` run the application's code for calls, in place of the event loop: the handler
  // of each endpoint that is registered from now on without an executor, and `done` of Call,
  // CallAppend and CallWithContent. Of their content, it runs ContentWriter::Finish. Stop completes
  // the calls that still wait for `executor` on its own thread, and drops the other work. Call this
  // method at most once, before Start and before the first call.
  void SetExecutor(CallExecutor executor);

  // Returns how many bytes of payload fit into a message with `entries` entries to `node`, or -1 if
  // that is too many entries. The payload is all data, contexts and unknown fields. A call or
  // response is one entry, whose payload includes the name of the endpoint. Applies the limits of
  // this node, and those that `node` has announced when it last connected, which are lower while it
  // lacks memory. Takes no lock.
  int64_t PayloadBytesMax(NodeId node, size_t entries) const;

  // Counts `bytes` bytes that the application keeps for `group` and `node`, such as appends that
  // wait for a disk, in the same budget as the transport's queues. Returns null if the group has
  // used up its share: then refuse or drop the message, which Raft repeats.
  //
  // A group gets up to a third of what is free, and the groups of a node together half. A charge
  // that is too large for that passes on top of the limit, unless the group already keeps more than
  // `bytes`. Each node has one such charge at a time, or up to four if they last over 2 s.
  //
  // The other users of this budget, which is Options::memory_bytes_max, have these shares:
  // - One queue gets half of what all other users leave free. A queued message counts as twice its
  //   payload, plus 112 bytes per entry, plus 512 bytes. While the queued responses to one peer's
  //   calls exceed the share of a queue, further responses over 1 KiB fail.
  // - The messages of one peer that the application holds, by buffer leases or charges, get half of
  //   what all other users leave free.
  // - All snapshots and other transfers get a sixteenth of the budget, or up to half if many of
  //   them stall.
  MemoryCharge Charge(NodeId node, GroupId group, uint64_t bytes);

  // Gives the admin server the view of a Raft that also has its stock transport, until the next
  // call. The verdict then counts its members instead of those of SetMembers, unless the node has
  // several groups. Affects neither connections nor elections.
  void SetRaftView(RaftView view);

 private:
  friend class AdapterApi;
  struct Impl;
  explicit Transport(std::unique_ptr<Impl> impl);

  // AdapterApi describes these methods.
  bool SendTogether(absl::FunctionRef<void()> send);
  void CountRefused(NodeId node, SendResult reason);
  void RejectMessage();
  void ShareStatus(std::string status);
  void AskForStatus(NodeId node, absl::Time deadline, CallDone done);
  bool DescribeGroups(GroupId first, size_t count, struct GroupStates* states);
  void WatchConnections(std::function<void(NodeId, LinkKind, bool)> on_connected);
  void* node();

  std::unique_ptr<Impl> impl_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSPORT_H_
