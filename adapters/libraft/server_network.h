#ifndef HAWSER_ADAPTERS_LIBRAFT_SERVER_NETWORK_H_
#define HAWSER_ADAPTERS_LIBRAFT_SERVER_NETWORK_H_

// The network part of a raft_io: sends and receives libraft's messages over a Transport.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "adapters/libraft/admission.h"
#include "adapters/libraft/disk_capacity.h"
#include "adapters/libraft/large_appends.h"
#include "adapters/libraft/leader_watch.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/matched_log.h"
#include "adapters/libraft/raft_io_options.h"
#include "adapters/libraft/raft_members.h"
#include "adapters/libraft/raft_messages.h"
#include "adapters/libraft/send_requests.h"
#include "adapters/libraft/snapshot_installer.h"
#include "adapters/libraft/snapshot_sender.h"
#include "adapters/libraft/uv_transport.h"
#include "base/log_limiter.h"
#include "transport/transport.h"

namespace hawser::libraft {

// Sends messages for libraft and passes received messages to libraft.
//
// Send never returns an error, because libraft 0.15 frees the entries of an append twice if it
// cannot send the response. The callback of a message that Hawser refused runs in the next Turn.
//
// There is one per raft_io, which owns it. It owns the Transport from Open to Close. Must be used
// on the thread that runs the libuv loop; callbacks of libraft run only inside Turn and Stop.
class ServerNetwork final : public RaftHandler {
 public:
  // `io` is the raft_io that was passed to raft_init. It must outlive this object.
  ServerNetwork(raft_io* io, const RaftIoOptions& options);
  ~ServerNetwork() override;
  ServerNetwork(const ServerNetwork&) = delete;
  ServerNetwork& operator=(const ServerNetwork&) = delete;

  // Returns the argument for raft_uv_init.
  raft_uv_transport* disk_transport() { return uv_transport_.for_disk(); }
  // Lets `application` make all connections. Must precede Open.
  void ConnectWith(raft_uv_transport* application) {
    admission_.emplace(io_, &options_.transport, &uv_transport_, application);
  }

  // Creates the transport, which binds its listener. `address` is this server's address in libraft.
  absl::Status Open(raft_id id, const char* address);
  // Starts the transport. Received messages are passed to `receive`.
  absl::Status Start(raft_io_recv_cb receive);

  void Send(raft_io_send* request, const raft_message& message, raft_io_send_cb callback);

  // Applies changes of libraft's configuration to the transport's peers, sends urgent heartbeats,
  // and continues with snapshots. Must be called before every tick of libraft.
  void BeforeTick();

  // Polls the transport once, without waiting, and runs the callbacks of completed requests. Call
  // it when the transport's descriptor is readable, and before the loop sleeps if HasWork is true.
  void Turn();
  // Like Turn, for the time right before the loop sleeps.
  void TurnBeforeSleep();
  // Returns true if libraft has sent a message since the last Turn, a callback is due, or polls().
  bool HasWork() const { return sent_ || polls_ || requests_.due(); }
  // Returns true if the loop must not sleep before the next Turn (Transport::PollOnce).
  bool polls() const { return polls_; }

  // Reports changes of the members and of the leadership to the transport, and continues a fast
  // election and the handshakes. Has the conditions of LeaderWatch::Advance.
  void BeforeSleep(raft_io_tick_cb tick);

  // Logs `why` the server cannot go on, and shows it in the status. Sends no further message.
  void Fail(absl::string_view why);
  bool has_failed() const { return !failure_.empty(); }
  const std::string& failure() const { return failure_; }
  void LogError(absl::string_view text) const;

  // Stops the transport and runs the callbacks of all outstanding requests with RAFT_CANCELED. Must
  // not be called inside a function of libraft or a callback of Hawser. libraft must have ended.
  void Stop();
  // Destroys the transport and its admin server, after Stop.
  void Close();

  // Returns nullptr before Open and after Close.
  Transport* transport() { return transport_.get(); }
  // Returns the charge for the entries that libraft is receiving, or null. It must last until they
  // are on the disk: a leader of libraft 0.15 sends entries whether or not the follower stores
  // them.
  const MemoryCharge& received_entries() const { return received_entries_; }
  DiskCapacity* disk_capacity() { return &disk_capacity_; }
  // Returns the options of the transport, which can be changed until Open.
  Options* transport_options() { return &options_.transport; }
  // Keeps the admin server of the transport until Close.
  void set_admin(std::shared_ptr<void> admin) { admin_ = std::move(admin); }
  bool has_admin() const { return admin_ != nullptr; }

 private:
  // RaftHandler:
  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override;
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& view) override;
  bool IsRemoved(NodeId node) override;
  UnknownPeerVerdict OnUnknownPeer(NodeId node, absl::Span<const std::string> addresses) override;
  void OnLeaderLost(const LeaderLoss& loss) override;
  void OnCampaign(GroupId group, uint64_t term) override;
  bool OnDial(const DialRequest& request) override;

  raft* server() const { return static_cast<raft*>(io_->data); }
  void SendAppend(SendRequest* request, const raft_message& message);
  // Handles an append whose first entry is above the limit of this server or of the follower.
  void SendTooLarge(SendRequest* request, const raft_message& message);
  // Sends a heartbeat to each follower whose appends have not advanced since the last tick.
  void SendUrgentHeartbeats();
  // Returns the owner of the first `count` entries of `append`, which `parts_` must show:
  // `request`, or a new request with a copy of them. Returns nullptr if there is no memory for the
  // copy.
  SendRequest* LenderOf(SendRequest* request, const raft_append_entries& append, unsigned count);
  void SendSnapshot(SendRequest* request, const raft_message& message);
  void SendSmall(SendRequest* request, const raft_message& message);
  void UpdateMembers();
  // Converts a message of `from`. Returns false, and logs at a limited rate, if it is not a message
  // of libraft.
  bool Read(NodeId from, GroupId group, const MessageView& view, raft_message* message);
  // Like Read. Leaves out the entries of an append if there is no room for them, and otherwise sets
  // `charge`.
  bool ReadWithinMemory(NodeId from, GroupId group, const MessageView& view, raft_message* message,
                        MemoryCharge* charge);
  void LogDropped(NodeId from, absl::string_view what, absl::string_view why);
  void Receive(NodeId from, GroupId group, const MessageView& view);
  void ReceiveAppend(raft_message* message, MemoryCharge charge);
  // Passes a copy of `message` to the transport, with the first `count` entries of an append.
  SendResult PassCopy(const raft_message& message, unsigned count);
  // Passes `view` to the transport. If the receiver is not a peer, adds it first.
  SendResult Pass(const raft_message& message, const MessageView& view, Hold hold);
  // Returns the transport's form of `address`, which `node` has in libraft.
  std::string PeerAddress(NodeId node, const char* address) const;
  void AddPeer(NodeId node, const char* address);
  // Completes `request` with RAFT_NOCONNECTION. Logs `why` at a limited rate.
  void Refuse(SendRequest* request, const raft_message& message, absl::string_view why);
  // Changes a rejection that libraft would mistake for the rejection of a snapshot.
  void AmendRejection(raft_message* message) const;

  raft_io* const io_;
  RaftIoOptions options_;
  raft_io_recv_cb receive_ = nullptr;
  SendRequests requests_;
  RaftMembers members_;
  ViewParts parts_;
  LargeAppends large_appends_;
  MemoryCharge received_entries_;
  DiskCapacity disk_capacity_;
  SnapshotSender snapshot_sender_;
  SnapshotInstaller snapshot_installer_;
  LeaderWatch leader_watch_;
  MatchedLog matched_log_;
  UvTransport uv_transport_;
  std::optional<Admission> admission_;  // Set if the application makes the connections.
  std::string failure_;
  bool sent_ = false;
  bool polls_ = false;
  // The index of the last entry that was passed to the transport for each server.
  absl::flat_hash_map<NodeId, raft_index> sent_until_;
  bool received_ = false;  // libraft has received a message since the last Turn has begun.
  uint64_t refused_ = 0;
  uint64_t dropped_ = 0;
  LogLimiter refusal_log_;
  LogLimiter drop_log_;
  std::unique_ptr<Transport> transport_;
  std::shared_ptr<void> admin_;  // Has no type, so that this class needs no library of the server.
};

// Returns the network of a raft_io that InitRaftIo has initialized.
ServerNetwork* NetworkOf(raft_io* io);

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_SERVER_NETWORK_H_
