#ifndef HAWSER_TOOLS_KV_DEMO_KV_SERVER_H_
#define HAWSER_TOOLS_KV_DEMO_KV_SERVER_H_

// A server of the demo, with libraft over Hawser, a store, and a port for clients.

#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "adapters/libraft/raft_io.h"
#include "admin/admin_server.h"
#include "tools/kv_demo/handover.h"
#include "tools/kv_demo/kv_store.h"
#include "tools/kv_demo/put_forwarder.h"
#include "tools/kv_demo/recent_puts.h"
#include "transport/time_histogram.h"

namespace hawser::kv {

struct KvServerOptions {
  struct Member {
    std::string raft_address;
    std::string client_address;
  };
  raft_id id = 0;
  std::map<raft_id, Member> members;  // The initial configuration, with this server.
  std::string directory;              // An existing directory for the log and snapshots.
  // Stores `members` in an empty directory, to create a cluster. Otherwise, a server without data
  // neither votes nor leads until a leader has sent it the configuration.
  bool bootstrap = false;
  // Allows a client address other than loopback. Clients are not authenticated.
  bool allow_any_client = false;
  libraft::RaftIoOptions io;
  // Without a listen address, there is no admin server.
  admin::AdminOptions admin;
  // The number of entries between two snapshots.
  unsigned snapshot_entries = 1024;
};

// Runs libraft and responds to clients on the thread that calls Run.
//
// A client connects, sends one line and reads the response until the server closes the connection:
//     put KEY VALUE    ok INDEX | unavailable | failed REASON
//     once ID TERM INDEX KEY VALUE    like put | unchecked
//     get KEY          value VALUE | none | redirect ADDRESS | unavailable | failed REASON
//     status           several lines of text
//     transfer [ID]    ok | redirect ADDRESS | unavailable | failed REASON
// The leader executes puts and gets. A follower forwards a put to the leader, and redirects a get.
// A get reflects all entries that were committed before it. A put can take effect even if the
// response is "failed". `once` is a put that the client may repeat; its numbers are those of
// PutOnce in kv.proto. "unchecked" means that the leader has not executed it, because it cannot
// find out whether an earlier attempt was applied. `transfer` makes another server the leader;
// without an ID, libraft chooses it.
class KvServer {
 public:
  explicit KvServer(const KvServerOptions& options);
  ~KvServer();
  KvServer(const KvServer&) = delete;
  KvServer& operator=(const KvServer&) = delete;

  // Runs until SIGINT or SIGTERM. A leader then hands over its leadership before it ends. Returns
  // an error if the disk fails.
  absl::Status Run();

 private:
  struct Client;
  struct Proposal;
  struct Read;
  struct Transfer;
  struct Snapshot {
    KvStore store;
    std::string bytes;
    raft_buffer buffer;  // Refers to `bytes`.
  };

  absl::StatusOr<sockaddr_in> ClientAddress() const;
  absl::Status OpenRaft();
  absl::Status Bootstrap();
  absl::Status OpenAdmin();
  absl::Status Listen(const sockaddr_in& address);
  // Stops the server if its disk has failed.
  void CheckDisk();
  void Stop();
  void Close();

  void OnConnection();
  // Executes a request of `client`.
  void Respond(Client* client, absl::string_view line);
  void StartPut(Client* client, absl::string_view key, absl::string_view value);
  // Returns false if `line` is no request `once`.
  bool StartOnce(Client* client, absl::string_view line);
  void StartGet(Client* client, absl::string_view key);
  // Makes `to` the leader, or another server if `to` is 0.
  void StartTransfer(Client* client, raft_id to);
  static void Reply(Client* client, const std::string& text);
  // Returns the leader, or 0 if there is none or if this server is the leader.
  raft_id Leader() const;
  std::string Redirect() const;
  std::string Status();
  // Passes the role of this server and some figures to the admin server, every second.
  void ReportStatus();

  // kv_puts.cc
  absl::Status ServePuts();
  // Proposes a put if this server leads, and if no other attempt with its id was or can be applied.
  void Execute(const PutOnce& request, PutEnd end);
  // Take the ownership of `proposal`.
  void Continue(Proposal* proposal);
  void Propose(Proposal* proposal);
  void End(Proposal* proposal, CallStatus status, absl::string_view text, uint64_t index = 0);
  RecentPuts* recent_puts();

  static int Apply(raft_fsm* fsm, const raft_buffer* buffer, void** result);
  // Take a snapshot in three steps: a copy of the store, its bytes, and the release of both. The
  // second step runs on another thread, because it can take seconds.
  static int BeginSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count);
  static int WriteSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count);
  static int EndSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count);
  static int Restore(raft_fsm* fsm, raft_buffer* buffer);

  const KvServerOptions options_;
  uv_loop_t loop_{};
  uv_tcp_t listener_{};
  uv_signal_t interrupt_{};
  uv_signal_t terminate_{};
  raft raft_{};
  raft_io io_{};
  raft_fsm fsm_{};
  std::unique_ptr<admin::AdminServer> admin_;
  uv_timer_t disk_timer_{};
  absl::Status disk_status_;
  uv_timer_t report_timer_{};
  TimeHistogram commit_times_;           // From raft_apply until the entry is applied.
  TimeHistogram reported_commit_times_;  // Those that the last ReportStatus has considered.
  KvStore store_;
  std::unique_ptr<Snapshot> snapshot_;  // The one that libraft takes; null if there is none.
  RecentPuts recent_puts_;
  bool restored_ = false;  // True if `recent_puts_` does not know about the last Restore yet.
  std::set<std::string> proposed_ids_;  // The ids of all Proposals.
  std::unique_ptr<PutForwarder> forwarder_;
  std::unique_ptr<Handover> handover_;
  bool closing_ = false;  // The server stops, and refuses requests.
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_KV_SERVER_H_
