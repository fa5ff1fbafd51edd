#ifndef HAWSER_ADAPTERS_C_HAWSER_H_
#define HAWSER_ADAPTERS_C_HAWSER_H_

/* The C interface of Hawser, for programs in C, Go, Rust, Java and other languages.
 *
 * Messages and events are records in a buffer: flat structs without pointers. One call sends or
 * receives many of them. Messages need no callback and no thread of the library: the event loop
 * runs inside hawser_receive and hawser_borrow, and hawser_send writes to the network itself unless
 * another thread runs the event loop.
 *
 *     char error[256];
 *     hawser_node *node = hawser_create("node_id=1\ncluster_id=orders\n"
 *                                       "listen_address=127.0.0.1:7001", error, sizeof error);
 *     hawser_set_peer(node, 2, "127.0.0.1:7002", error, sizeof error);
 *     for (;;) {
 *       const void *records;
 *       int64_t bytes = hawser_borrow(node, &records, 100);
 *       ...
 *     }
 *
 * docs/c_api.md describes how to use this interface. Every function can be called on any thread at
 * any time. Functions with `error` write the reason of a failure there, as UTF-8 text of at most
 * `error_bytes` including the final 0. `error` can be NULL.
 *
 * A node that is NULL, was destroyed or was never created behaves like a node that has stopped:
 * hawser_receive returns HAWSER_END, hawser_send refuses all messages with HAWSER_STOPPED, and the
 * other functions fail or have no effect.
 *
 * No argument crashes the process, except memory that does not exist or is smaller than its size.
 * If `error` is too small, the middle of the text is left out. Text that is not UTF-8 is refused
 * where it has a meaning; the texts of errors and events are always UTF-8.
 *
 * A process can load libhawser_c together with Hawser's other shared libraries. */

/* NOLINTBEGIN(modernize-deprecated-headers,readability-identifier-naming): this is C. */

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* The version of this header, as major * 10000 + minor * 100 + patch. */
#define HAWSER_VERSION_NUMBER 400

#ifdef __cplusplus
extern "C" {
#endif

/* The kinds of records. hawser_send accepts messages, calls, responses and cancellations. */
enum {
  HAWSER_MESSAGE = 1,          /* A hawser_message. */
  HAWSER_CONNECTED = 2,        /* `node` is connected, or uses another link. `text` has its kind.
                                * `messages` is 1 if `node` has dialed the gRPC link, otherwise 0.
                                * The record is repeated when that changes. Messages and calls of
                                * `node` can precede it. */
  HAWSER_DISCONNECTED = 3,     /* `node` is disconnected. `text` has the reason. */
  HAWSER_UNREACHABLE = 4,      /* Messages of `group` to `node` or the connection were lost. */
  HAWSER_SNAPSHOT_HANDLED = 5, /* `node` has handled a MsgSnap of `group`. */
  HAWSER_WRITABLE = 6,         /* A queue to `node` that was full has room again. */
  HAWSER_REFUSED = 7,          /* `node` refuses to connect. `text` begins with the reason. */
  HAWSER_SNAPSHOT_FILE = 8,    /* A hawser_message with a snapshot in a file, whose path is the
                                * data of the snapshot. Delete the file when it is not needed. */
  HAWSER_CALL = 9,             /* A hawser_call with a request, which needs a response. */
  HAWSER_RESPONSE = 10,        /* A hawser_call with the response to a request, or its failure. */
  HAWSER_CANCEL = 11,          /* A hawser_call, only for hawser_send: cancels the call or transfer
                                * `id`, or all snapshots of `group` to `node` if `id` is 0. */
  HAWSER_LOG = 12,             /* A log line, if the option log_records is true. `messages` is the
                                * level: 0 is information, 1 a warning, 2 an error. */
  HAWSER_HELD_MESSAGE = 13,    /* Only for hawser_send: see HAWSER_AT_ADDRESS. */
  HAWSER_RELEASED = 14,        /* The HAWSER_HELD_MESSAGE whose tag is `messages` is released. */
  HAWSER_CONTENT_CALL = 15,    /* Like HAWSER_CALL, with content: see hawser_open_content. Only if
                                * the option content_endpoints is set. */
  HAWSER_EVIDENCE = 16,        /* Evidence about a process of `node`, if fast_election is set.
                                * `result` is HAWSER_EVIDENCE_SILENT, ..., `text` has its name, and
                                * `messages` is the incarnation of the process. */
  HAWSER_CAMPAIGN = 17,        /* A majority of `group` has lost the leader of the term `messages`,
                                * and this node should start an election. `node` is 0. */
  HAWSER_LEADER_LOST = 18, /* `node`, which leads `group` in the term `messages`, is lost because
                            * of the evidence `result`. See hawser_confirm_loss. */
  HAWSER_UNWATCHED = 19,   /* No evidence will come about the process `messages` of `node`. It
                            * lacks fast_election, or was replaced while it led no group. */
  HAWSER_DIAL = 20,        /* A hawser_dial: the program should make a connection. */
};

/* Added to the type of an entry whose data is not in the record. The hawser_entry is followed by
 * the address of the data, as a uint64_t. This saves copies of entries of about 16 KiB and more.
 *
 * Sending: a HAWSER_HELD_MESSAGE is a hawser_message that can have such entries, and ends with any
 * uint64_t as a tag. The record itself is copied. If it is accepted, the data at the addresses must
 * not change until HAWSER_RELEASED with the tag, which comes exactly once and before HAWSER_END.
 * With HAWSER_SELF_CHECK=1 in the environment of hawser_create, a change aborts the process.
 *
 * Receiving: only hawser_turn returns such entries. It copies them instead if the peer already uses
 * much receive memory. The data is valid as long as the record. Remove the bit to get the type. */
enum { HAWSER_AT_ADDRESS = 0x40000000 };

/* The size from which the data of a received entry can be adopted: see hawser_adopt_entry. */
enum { HAWSER_ADOPT_BYTES_MIN = 0x400000 };

/* Why a node is disconnected or refuses to connect. transport/close_reason.h has all numbers. */
enum {
  HAWSER_REASON_LOCAL_STOP = 1,       /* This node has stopped. */
  HAWSER_REASON_PEER_STOP = 2,        /* The peer has stopped. */
  HAWSER_REASON_PEER_REMOVED = 3,     /* This node was removed from the cluster for good. */
  HAWSER_REASON_WRONG_CLUSTER = 4,    /* The two nodes have different cluster ids. */
  HAWSER_REASON_WRONG_NODE = 5,       /* Another node responds at the address. */
  HAWSER_REASON_UNKNOWN_PEER = 6,     /* One node is not a peer of the other one. */
  HAWSER_REASON_OWN_ID = 7,           /* The two nodes have the same id. */
  HAWSER_REASON_DUPLICATE_NODE = 8,   /* Another process with the same node id is running. */
  HAWSER_REASON_VERSION_MISMATCH = 9, /* A wire version or a required feature is missing. */
  HAWSER_REASON_LINK_ERROR = 21,      /* The network or the other process has failed. */
  HAWSER_REASON_PEER_SILENT = 22,     /* Nothing has arrived for too long. */
  HAWSER_REASON_UNAUTHENTICATED = 27, /* A node has not proven its identity. */
  HAWSER_REASON_RESTARTED = 30,       /* The peer was restarted. */
  HAWSER_REASON_DRAINED = 31,         /* The stream was drained, or was idle (peer_idle_ms). */
};

/* Why messages were lost. If a group has lost messages for several reasons, this is
 * HAWSER_LOSS_OVER_PEER_LIMIT if that is among them, and otherwise the first one. */
enum {
  HAWSER_LOSS_LINK_LOST = 32,       /* The link has failed. The messages may have arrived. */
  HAWSER_LOSS_PEER_RESTARTED = 33,  /* The peer was restarted before it acknowledged them. */
  HAWSER_LOSS_BEHIND_GAP = 34,      /* An earlier message of the group was lost. */
  HAWSER_LOSS_EXPIRED = 35,         /* They have waited too long for a link. */
  HAWSER_LOSS_OVER_PEER_LIMIT = 38, /* One is larger than the peer accepts, or has memory for. */
};

/* What is known about a process of a peer. Every value except the first allows a voter to forget a
 * leader in that process. Evidence follows the last message of the process. */
enum {
  HAWSER_EVIDENCE_HEARD = 0,     /* It has connected for the first time, or responds again. */
  HAWSER_EVIDENCE_SILENT = 1,    /* Nothing has arrived for peer_suspect_ms. */
  HAWSER_EVIDENCE_REFUSED = 2,   /* All its addresses refuse connections (fast_election=direct). */
  HAWSER_EVIDENCE_STOPPED = 3,   /* It has stopped after hawser_resign. */
  HAWSER_EVIDENCE_RESTARTED = 4, /* It has gone, and another one has connected in its place. */
};

/* The results of a message that was sent. */
enum {
  HAWSER_ACCEPTED = 0,
  HAWSER_UNKNOWN_PEER = 1,
  HAWSER_NOT_CONNECTED = 2,
  HAWSER_QUEUE_MESSAGES = 3, /* The queue has too many messages. HAWSER_WRITABLE follows. */
  HAWSER_QUEUE_BYTES = 4,    /* The queue has too many bytes. HAWSER_WRITABLE follows. */
  HAWSER_DRAINING = 5,
  HAWSER_STOPPED = 6,
  HAWSER_LOCAL_ONLY_TYPE = 7,
  HAWSER_TOO_LARGE = 8,
  HAWSER_MALFORMED = 9,
  HAWSER_UNKNOWN_CALL = 10, /* A response to a call that already has one, or that never existed. */
  HAWSER_CONTENT_LOST = 11, /* Only in a response: the content of the call has failed. */
};

/* How a call has ended. A program should respond with one of the first five. If it responds with
 * another one of these, the caller gets HAWSER_CALL_SERVER_ERROR with the text. A response with an
 * unknown value is HAWSER_MALFORMED, and the call waits for a correct one. */
enum {
  HAWSER_CALL_OK = 0,
  HAWSER_CALL_REQUEST_ERROR = 1, /* The peer considers the request invalid. */
  HAWSER_CALL_SERVER_ERROR = 2,  /* The peer has failed to handle the call. */
  HAWSER_CALL_UNKNOWN_ENDPOINT = 3,
  HAWSER_CALL_PERMISSION_DENIED = 4,
  HAWSER_CALL_UNAVAILABLE = 5,       /* The link was lost. The call may have been executed. */
  HAWSER_CALL_DEADLINE_EXCEEDED = 6, /* There was no response within timeout_ms. */
  HAWSER_CALL_CANCELLED = 7,
  HAWSER_CALL_NOT_SENT = 8,   /* The call was not executed. */
  HAWSER_CALL_SUPERSEDED = 9, /* A later snapshot has replaced this one. Do not report it. */
};

/* The order of calls. Calls of one lane to one node arrive in the order in which they were sent.
 * Urgent calls overtake the others. Bulk calls are for large requests that are not urgent. */
enum { HAWSER_LANE_NORMAL = 0, HAWSER_LANE_URGENT = 1, HAWSER_LANE_BULK = 2 };

/* The beginning of each record. All numbers have the byte order of the machine.
 *
 * In a record that is received, `result` is the reason that the text has in words, or 0:
 * - HAWSER_DISCONNECTED and HAWSER_REFUSED: HAWSER_REASON_PEER_STOP, ...
 * - HAWSER_UNREACHABLE with lost messages: HAWSER_LOSS_LINK_LOST, ...
 * - HAWSER_RESPONSE with HAWSER_CALL_NOT_SENT, if a message would have been refused as well:
 *   HAWSER_UNKNOWN_PEER, HAWSER_QUEUE_BYTES, ...
 * Test the number in `result`. The texts are for people, and can change. */
typedef struct hawser_record {
  uint32_t bytes;  /* The size of the whole record, a multiple of 8. */
  uint16_t kind;   /* HAWSER_MESSAGE, ... */
  uint16_t result; /* Written by hawser_send. */
  uint64_t node;   /* The peer: the receiver of a message to send, the sender of a received one. */
  uint64_t group;  /* The Raft group. */
} hawser_record;

/* A Raft message, with the fields and the numbers of etcd's raftpb.Message. It is followed by the
 * entries, the context, the metadata of the snapshot (a raftpb.SnapshotMetadata, or any bytes) and
 * the data of the snapshot. Each of them is padded to a multiple of 8 bytes. The rest of the record
 * has the fields that raftpb lacks, if there are any: see hawser_fields. */
typedef struct hawser_message {
  hawser_record record;
  uint32_t type; /* 3 is MsgApp, 4 MsgAppResp, 5 MsgVote, ... */
  uint32_t reject;
  uint64_t to; /* The replica, which can differ from the node. */
  uint64_t from;
  uint64_t term;
  uint64_t log_term;
  uint64_t index;
  uint64_t commit;
  uint64_t reject_hint;
  uint64_t vote;
  uint32_t entries;       /* The number of entries. */
  uint32_t context_bytes; /* 0 if there is no context. */
  uint32_t metadata_bytes;
  uint32_t snapshot_bytes; /* Both are 0 if there is no snapshot. */
} hawser_message;

/* A log entry. It is followed by its data, padded to a multiple of 8 bytes. */
typedef struct hawser_entry {
  uint64_t term;
  uint64_t index;
  uint32_t type; /* 0 is a normal entry, 1 EntryConfChange, 2 EntryConfChangeV2. */
  uint32_t data_bytes;
} hawser_entry;

/* The owners of a hawser_fields that are not entries. */
enum { HAWSER_OF_SNAPSHOT = 0x7ffffffe, HAWSER_OF_MESSAGE = 0x7fffffff };

/* Fields that etcd's raftpb lacks, such as the context of an entry in raft-rs. It is followed by
 * the fields in the wire format of protobuf, padded to a multiple of 8 bytes. They arrive byte for
 * byte.
 *
 * After the data of the snapshot, a message has one hawser_fields for each entry, snapshot or
 * message with such fields, in ascending order of `owner`. In a HAWSER_HELD_MESSAGE, the tag
 * follows them. A program that does not need them can ignore them. A record is HAWSER_MALFORMED if
 * a field is incomplete, or if raftpb has a field with the same number and wire type.
 *
 * The fields are in the record even if the data of the entry is at an address, or the snapshot is
 * in a file. These are those of raft-rs, whose request_snapshot belongs in `vote` instead:
 *
 *     Entry.context                 0x32, the length as a varint, the context
 *     Message.deprecated_priority   0x70, a varint
 *     Message.commit_term           0x78, a varint
 *     Message.priority              0x80 0x01, a varint */
typedef struct hawser_fields {
  uint32_t owner; /* The position of an entry in the record, from 0, or HAWSER_OF_SNAPSHOT, ... */
  uint32_t bytes; /* Not 0. */
} hawser_fields;

/* A call, the response to a call, or a cancellation. It is followed by the name of the endpoint and
 * by the data: the request, the response, or the text of an error. Each of them is padded to a
 * multiple of 8 bytes.
 *
 * Each call that was sent ends with exactly one HAWSER_RESPONSE, unless it is open when HAWSER_END
 * is returned. A call waits for a connection, but fails at once if the peer refuses to connect. If
 * it reaches its timeout without a connection, its text has the last error, such as "Connection
 * refused". */
typedef struct hawser_call {
  hawser_record record; /* `group` is used by cancellations. In a response with
                         * HAWSER_CALL_NOT_SENT, it is the node that was found at the address
                         * instead of the peer, or 0. */
  uint64_t id;          /* Identifies the call. hawser_send writes it into a call. A response
                         * needs the id of the received call. */
  uint64_t tag;         /* Any number of the caller. The response that it receives has it, too. */
  uint32_t status;      /* The status of a response: HAWSER_CALL_OK, ... */
  uint32_t timeout_ms;  /* The time for the response to a call that is sent. With 0, the call
                         * waits while the peer is connected, and a minute for a connection. */
  uint32_t lane;        /* The lane of a call that is sent: HAWSER_LANE_NORMAL, ... */
  uint32_t endpoint_bytes; /* At most 64. 0 except in calls. */
  uint32_t data_bytes;
  uint32_t reserved; /* 0. */
} hawser_call;

/* Every record except messages, calls and dials. It is followed by `text`, padded to a multiple of
 * 8 bytes.
 *
 * If the text of a HAWSER_UNREACHABLE begins with "over_peer_limit", sending the message again does
 * not help until the peer has a higher limit, or memory again. If `snapshot` is 1, the text has the
 * reason, and the Raft must learn of the failure (etcd-raft: ReportSnapshot). */
typedef struct hawser_event {
  hawser_record record;
  uint64_t messages; /* HAWSER_UNREACHABLE: the number of lost messages. Can be 0. */
  uint32_t snapshot; /* HAWSER_UNREACHABLE: 1 if a MsgSnap was lost. */
  uint32_t text_bytes;
} hawser_event;

/* Asks the program to connect to an address that was set as "app://text". It is followed by `text`,
 * padded to a multiple of 8 bytes. It has the layout of a hawser_event, and can be read as one.
 *
 * In a brief outage, the node asks for a new dial every 50 ms at first, and uses the first that
 * succeeds. The pauses are longer on a long path, and grow to 1 s while no dial has a result. If
 * the program honors the timeouts, the node dials a hung peer about 40 times in 10 s, with at most
 * 8 dials open at once. The same holds for RaftHandler::OnDial in C++. */
typedef struct hawser_dial {
  uint32_t bytes;      /* The size of the whole record. */
  uint16_t kind;       /* HAWSER_DIAL. */
  uint16_t result;     /* 0. */
  uint64_t node;       /* 0. */
  uint64_t timeout_ms; /* The time for the connection. */
  uint64_t id;         /* For hawser_add_connection or hawser_fail_dial. */
  uint32_t reserved;   /* 0. */
  uint32_t text_bytes;
} hawser_dial;

typedef struct hawser_node hawser_node;

/* Creates a node, which then listens and connects. `options` has one option per line, as
 * name=value. The names and the defaults are those of transport/options.h. Lists are separated by
 * commas. Two more options start an admin server (docs/operating.md): admin_address for hawserctl,
 * and admin_http_address for the status page. snapshot_directory is a directory for snapshots of
 * other nodes; without it, they are refused. The node creates the directory if it is missing, and
 * never deletes a complete snapshot. `endpoints` are the names under which peers can call this
 * node. Other nodes, such as one that joins or a former member, can call only those that are also
 * in `joining_endpoints`. Returns NULL if an option is invalid, or if the address cannot be used.
 *
 * Lines that begin with # are comments. If a name has several lines, the last one counts.
 *
 * Several nodes can share a snapshot_directory. This function removes only the incomplete files of
 * processes that have died. */
hawser_node* hawser_create(const char* options, char* error, size_t error_bytes);

/* Refuses new messages, waits up to `patience_ms` until the accepted ones are acknowledged, and
 * closes all connections. While it waits, calls of other nodes fail, and messages are dropped if
 * more than 16 MiB of records wait. Afterwards, hawser_receive and hawser_borrow return the
 * remaining records and then HAWSER_END, and the descriptor of the node stays readable. */
void hawser_stop(hawser_node* node, uint32_t patience_ms);

/* Stops the node if necessary, and frees it. Waits until the other threads that are inside
 * functions of the node have left them, and up to 5 s for writes to snapshot_directory. */
void hawser_destroy(hawser_node* node);

/* Returns the address at which the node listens, with the port that the kernel has chosen if the
 * option has port 0. Returns "" if there is no such node. The text outlives the node, so another
 * thread can call hawser_destroy while it is read. */
const char* hawser_listen_address(hawser_node* node);

/* Makes `peer` a peer, or changes its addresses: "host:port" or "app://...", separated by commas.
 * If there are no addresses (""), only the peer can connect. Returns 0, or -1 for an invalid
 * address. */
int hawser_set_peer(hawser_node* node, uint64_t peer, const char* addresses, char* error,
                    size_t error_bytes);

/* Like hawser_set_peer, for a peer that becomes idle while nothing uses it, unless hawser_set_peer
 * is called for it as well, before or afterwards.
 *
 * A peer that is not connected becomes idle after peer_idle_ms without messages or calls. One that
 * is connected stays for at least 30 s; both nodes then get HAWSER_DISCONNECTED with
 * HAWSER_REASON_DRAINED. An idle peer is not dialed, is not in the status, and does not count for
 * peers_max. The node keeps only its addresses and counters.
 *
 * The next message or call to the peer, or a connection from it, makes it active again. So do not
 * wait for HAWSER_CONNECTED before sending, and give each node the addresses of all nodes to which
 * it may begin to send. */
int hawser_set_peer_on_demand(hawser_node* node, uint64_t peer, const char* addresses, char* error,
                              size_t error_bytes);

/* Closes the stream to `peer` and forgets the peer. It can be added again. Returns 0, or -1 if
 * there is no such peer. */
int hawser_remove_peer(hawser_node* node, uint64_t peer);

/* Hands the node a connected stream socket: one that the program has made for the HAWSER_DIAL
 * `dial`, or has accepted (`dial` is 0). The node adds no TLS, so the program decides who may
 * connect (docs/connections.md). The other end of an accepted connection can claim any id, unless
 * the program uses hawser_add_proven_connection. The option listen_address must be set.
 *
 * If `fd` is one end of a socketpair, and the program copies the bytes of the other end, then
 * `network_fd` is a duplicate of the TCP socket, whose state shows outages and queues in the
 * network, and otherwise -1. `remote_address` is "IP:port"; if it is NULL, the node asks the TCP
 * socket. The node closes both descriptors, also after an error. Returns 0, or -1 if `fd` is not a
 * connected stream socket, if 1024 connections wait for the event loop, or if the node has
 * stopped. */
int hawser_add_connection(hawser_node* node, uint64_t dial, int fd, int network_fd,
                          const char* remote_address, char* error, size_t error_bytes);

/* Carries the bytes of a connection through a layer of the program, such as its TLS. The functions
 * run one at a time, on any thread, and must not block or call the library. `read` and `write`
 * return a number of bytes, 0 if they cannot continue now, or -1 if the connection has ended. */
typedef struct hawser_layer {
  uintptr_t context;
  int64_t (*read)(uintptr_t context, void* bytes, size_t room);
  /* Heartbeats wait behind accepted bytes, so return 0 while a few kilobytes are unsent. */
  int64_t (*write)(uintptr_t context, const struct iovec* segments, size_t count);
  /* Runs once, as the last one. The program should still deliver what `write` has accepted. */
  void (*close)(uintptr_t context);
} hawser_layer;

/* Like hawser_add_connection, but the bytes pass `layer`, which is copied. After a function of the
 * layer has returned 0, the node calls it again when `fd` has a new event. `fd` is a duplicate of
 * the TCP socket below the layer, or an eventfd. `read` follows each event, so it can send the
 * bytes that the layer still holds. Calls `close` also after an error. Returns -1 if the layer or
 * one of its functions is NULL. */
int hawser_add_layered_connection(hawser_node* node, uint64_t dial, int fd, int network_fd,
                                  const char* remote_address, const hawser_layer* layer,
                                  char* error, size_t error_bytes);

/* Like hawser_add_layered_connection, or hawser_add_connection if `layer` is NULL, for an accepted
 * connection whose other end has proven to the program that it is the node `peer`. The connection
 * is closed if the other end claims another id. Returns -1 if `peer` is 0. */
int hawser_add_proven_connection(hawser_node* node, uint64_t peer, int fd, int network_fd,
                                 const char* remote_address, const hawser_layer* layer, char* error,
                                 size_t error_bytes);

/* Ends the HAWSER_DIAL `dial` without a connection. `text` has the reason. If the TCP connection
 * itself was refused, `refused_by` is the "IP:port" that has refused it, which can be evidence for
 * fast_election=direct. Otherwise it is NULL. */
void hawser_fail_dial(hawser_node* node, uint64_t dial, const char* text, const char* refused_by);

/* A node with a replica of a Raft group. */
typedef struct hawser_member {
  uint64_t node;
  const char* name; /* By which the operator of the Raft knows the node. Can be NULL. */
  int votes;        /* 0 for a member without a vote. */
} hawser_member;

/* Sets the members of `group`, including this node. Call it at the start and after each change of
 * the configuration, and without members when this node leaves the group. The status then judges
 * the cluster by its voters, and uses their names. A voter and the other members stay connected
 * even if they are peers on demand. Returns 0, or -1 if a node is 0 or appears twice. */
int hawser_set_members(hawser_node* node, uint64_t group, const hawser_member* members,
                       size_t count, char* error, size_t error_bytes);

/* Sets the list of nodes that were permanently removed from the cluster. Their connections are
 * refused, so that they can shut down. Has no effect if `nodes` is NULL and `count` is not 0. */
void hawser_set_removed(hawser_node* node, const uint64_t* nodes, size_t count);

/* Sends the messages, calls and responses in `records`, and writes a result into each record.
 * Copies them, and never blocks. The messages of one call share frames, so it costs less to send
 * several together. Returns the number of records that were refused, or -1 if the buffer is not a
 * sequence of records. After -1, the records before the invalid one were sent.
 *
 * Never waits for another thread. If no thread runs the event loop, writes to the network itself,
 * including the messages that other threads send meanwhile. A MsgSnap can be sent in this way if
 * it fits into a message. */
int64_t hawser_send(hawser_node* node, void* records, size_t bytes);

/* Starts a transfer whose content is read from `fd`, which is a file, a pipe or a socket, and is
 * closed in any case. `record` is a HAWSER_CALL, or a HAWSER_MESSAGE with a MsgSnap. A failure
 * closes `fd` early, so the program that writes to a pipe or socket must ignore SIGPIPE.
 * The end of `fd` proves nothing: the receiver gets the content as complete only after
 * hawser_finish_content. A file must not change until the transfer has ended: if its size or its
 * time of modification changes, the transfer fails.
 *
 * Each source is read on a thread of its own, so one that stalls holds up neither other transfers
 * nor hawser_destroy. hawser_describe has the progress in `transfers`.
 *
 * Writes `result` into the record and returns it. After HAWSER_ACCEPTED, `*id` names the transfer,
 * and exactly one HAWSER_RESPONSE with that id ends it, for a snapshot too: no
 * HAWSER_SNAPSHOT_HANDLED, and no HAWSER_UNREACHABLE with `snapshot`, is reported for it. Another
 * thread can receive the response before this function has returned. If the transfer fails,
 * `result` of the response is HAWSER_CONTENT_LOST. A HAWSER_CANCEL with the id cancels exactly this
 * transfer.
 *
 * There is no limit for the size. Other messages overtake the content, and it continues after a
 * lost link. The transfer ends with HAWSER_CALL_DEADLINE_EXCEEDED if no content has moved for
 * `stall_ms`, whether because of the source, the network or the reader, or if a call has no
 * response `timeout_ms` after the peer has all content. 0 means no limit, except that the peer can
 * be away for only a minute. Content moves in steps of 120 KiB. The peer gives up if it hears
 * nothing of a call for `stall_ms`, but at least 0.5 s and at most a minute. Up to 64 transfers can
 * run to one peer, and up to 256 calls with content can wait for the response of a node.
 *
 * The response to a call has what the program of the peer responds. If the endpoint is not among
 * the content_endpoints of the peer, or the request has over 1 MiB, the content goes through a file
 * in the peer's snapshot_directory. Only one such call to the peer can be made at a time. A peer
 * that sets content_endpoints, even to an empty list, gets it as a HAWSER_CONTENT_CALL for any of
 * its endpoints, once the file is complete. If the peer's `endpoints` contain "hawser.data", it
 * gets such calls for every name of up to 255 bytes.
 *
 * A drain of the stream ends the call, and refuses the request that would notify the peer. The peer
 * can therefore wait up to a minute for the rest of the content. The caller repeats that request
 * during the minute, so that the wait ends as soon as the stream is resumed. The status counts each
 * repetition as a refused send.
 *
 * The record of a snapshot has no snapshot data. The snapshot arrives as a HAWSER_SNAPSHOT_FILE,
 * for which the peer needs the option snapshot_directory. Its response has no tag and no data
 * except the text of an error. Report each result except HAWSER_CALL_SUPERSEDED to the Raft.
 *
 * A successful response to a snapshot, like HAWSER_SNAPSHOT_HANDLED, means that the peer has it,
 * but not that it is installed. Ask the peer with a call before reporting success to the Raft
 * (etcd-raft: ReportSnapshot); a leader that reports it earlier sends a large snapshot twice. */
int hawser_start_content(hawser_node* node, void* record, int fd, uint32_t stall_ms, uint64_t* id);

/* Confirms that the content of the transfer `id` has exactly `bytes` bytes. The writer can call it
 * before, while or after writing, and at once for a file; `fd` must still end. The transfer fails
 * if `fd` has another length, or if `fd` ends and neither this confirmation nor a cancellation
 * follows within `stall_ms` (a minute if that is 0). Only the first confirmation counts. Returns 0,
 * or -1 if there is no such transfer, or if it has ended. */
int hawser_finish_content(hawser_node* node, uint64_t id, uint64_t bytes);

/* Returns a descriptor from which the content of the HAWSER_CONTENT_CALL `id` can be read while it
 * arrives. The program closes it. Returns -1 if there is no such call, or if it was opened before.
 *
 * At the end of the descriptor, ask hawser_content_complete before using the content. If the call
 * is cancelled or its caller has gone, one `read` fails with ECONNRESET, but later ones return 0,
 * and `recv` with MSG_WAITALL can hide the error.
 *
 * Respond with up to 1 MiB when the content is installed, or earlier to end the call without the
 * rest, which closes the caller's pipe. If the content has failed, a response with HAWSER_CALL_OK
 * is refused with HAWSER_CONTENT_LOST, and the call needs no other response.
 *
 * The descriptor is a socket that blocks, or a file without a name if the content went through a
 * file. A handler of pthread_atfork closes Hawser's own end of the socket in a child process, so
 * that a child does not hide a failure from the reader. */
int hawser_open_content(hawser_node* node, uint64_t id);

/* Returns 1 if the source of the HAWSER_CONTENT_CALL `id` has finished with exactly `bytes` bytes
 * and the checksum is right, otherwise 0. Call it with the number of bytes that were read, after
 * `read` has returned 0. Never blocks. The result stays available after the response, for the last
 * 1024 calls. */
int hawser_content_complete(hawser_node* node, uint64_t id, uint64_t bytes);

/* Checks the options against the lease of the Raft's leader, which is 0 if there is none. Returns 0
 * if fast_election is off, 1 if it is on and safe, and -1 if peer_suspect_ms is too short. */
int hawser_check_fast_election(hawser_node* node, uint64_t lease_ms, char* error,
                               size_t error_bytes);

/* Reports that `leader`, which can be this node, leads `group` in `term`. Call it whenever the Raft
 * accepts a message of a new leader or term, becomes the leader, or hears a leader after
 * HAWSER_LEADER_LOST. 0 as `leader` means that there is no leader to watch. */
void hawser_report_leader(hawser_node* node, uint64_t group, uint64_t leader, uint64_t term);

/* Responds to the HAWSER_LEADER_LOST `loss`, when the Raft has handled the messages before it and
 * is still in that term. The next two arguments describe the last entry in its log. If the leader
 * counts its lease from the arrival of responses, `since_response_ms` is the time since the last
 * response to it; otherwise it is UINT64_MAX.
 *
 * If the result is 1, the Raft must forget its leader before it handles another message, so that it
 * grants votes. When a majority has done so, the voters get HAWSER_CAMPAIGN one by one, the best
 * log first. Returns 0 if the last response can still count for the lease; HAWSER_LEADER_LOST is
 * then repeated when that time has passed. Also returns 0 if `loss` is NULL or of another kind. */
int hawser_confirm_loss(hawser_node* node, const hawser_event* loss, uint64_t last_log_term,
                        uint64_t last_log_index, uint64_t since_response_ms);

/* Promises that this process leads no group, and never will again. Call it after the Raft has
 * ended, and before hawser_stop: peers then get HAWSER_EVIDENCE_STOPPED. */
void hawser_resign(hawser_node* node);

/* What hawser_receive and hawser_borrow return instead of a number of bytes. */
enum {
  HAWSER_END = -1,     /* The node has stopped, and there are no more records. */
  HAWSER_BUSY = -2,    /* Another thread is inside one of the two functions. */
  HAWSER_INVALID = -3, /* `records` is NULL. */
};

/* Runs the event loop until there is a record, until hawser_wake, or for `timeout_ms` (negative: no
 * limit). Writes records to `buffer` and returns their size. If the buffer is NULL or too small for
 * the next record, returns the negative number of bytes that it needs. Align the buffer to 8 bytes
 * to use the records in place. 64 KiB is a good size.
 *
 * Call this function repeatedly, even if no messages are expected: heartbeats, connections and
 * everything that was sent depend on it. Any thread can call it, but only one at a time.
 *
 * A received message needs memory twice: as it has arrived, and as a record. If there is none for
 * the record, the link is closed with resource_exhausted, and the sender gets HAWSER_UNREACHABLE,
 * or HAWSER_CALL_UNAVAILABLE for a call. This node then announces a lower limit. A request below 8
 * MiB fails with HAWSER_CALL_SERVER_ERROR instead, and the link stays. */
int64_t hawser_receive(hawser_node* node, void* buffer, size_t bytes, int timeout_ms);

/* Like hawser_receive, but stores a pointer to memory of the library in `records`. The records are
 * valid until the next call of one of the two functions. This saves a copy. Returns HAWSER_INVALID
 * if `records` is NULL. */
int64_t hawser_borrow(hawser_node* node, const void** records, int timeout_ms);

/* Like hawser_borrow with a timeout of 0, for programs that wait for hawser_descriptor. Sets
 * `*more` to 1 if the program must call it again before it waits, and to 0 if new work causes a new
 * event. That needs no system call. Large entries are not copied (HAWSER_AT_ADDRESS). While another
 * thread writes to the network in hawser_send, does not wait for it, and a new event follows.
 * `*more` is also 1 while the node polls (spin_us, RDMA), so let other work run between two calls
 * (uv_idle, call_soon). It can be 1 although no record was returned.
 *
 * In Go and with tokio, this is the fastest way: a goroutine that waits inside hawser_borrow blocks
 * a thread, and each message then wakes two threads. */
int64_t hawser_turn(hawser_node* node, const void** records, int* more);

/* Lets the program keep the data of a large entry beyond the next hawser_turn. A copy would stop
 * the event loop, and so the heartbeats, for about a second per GiB. `data` is the address of an
 * entry of the last hawser_turn that has HAWSER_AT_ADDRESS and at least HAWSER_ADOPT_BYTES_MIN.
 *
 * Returns 1 if the data is now valid until hawser_free_entry, even after hawser_destroy. It keeps
 * the memory of its whole message, and like a copy counts for no limit of the node, so a log can
 * keep it. Returns 0 for any other address, for an entry that is adopted already, and while
 * another thread receives or stops the node. Then copy the data. */
int hawser_adopt_entry(hawser_node* node, const void* data);

/* Frees the data of an adopted entry. Has no effect for any other address. */
void hawser_free_entry(const void* data);

/* Makes the current or the next hawser_receive or hawser_borrow return without waiting. */
void hawser_wake(hawser_node* node);

/* Returns a file descriptor that is readable when the event loop has work, timers included, and
 * after hawser_stop. Returns -1 if there is no such node.
 *
 * Programs with their own event loop call hawser_receive or hawser_borrow with a timeout of 0 until
 * it returns 0, and then wait until the descriptor is readable. This is right for level-triggered
 * and edge-triggered event loops: after 0 was returned, new work causes a new event. */
int hawser_descriptor(hawser_node* node);

/* Writes the state of the node and of its streams as JSON, with the fields of admin/stream.proto,
 * and a final 0. Returns the length without the 0. If that is not less than `bytes`, the text is
 * incomplete. Returns 0 if there is no such node. */
size_t hawser_describe(hawser_node* node, char* text, size_t bytes);

/* Adds lines and figures of the application to the status of this node, which the status pages and
 * `hawserctl cluster` show for every node, for example "leader, term 4\ncommit_ms=3.5". Replaces
 * those of the last call. docs/operating.md describes the format. Has no effect without
 * admin_address and admin_http_address. */
void hawser_set_status(hawser_node* node, const char* text);

/* What a Raft knows of a member from its stock transport. */
enum {
  HAWSER_STOCK_UNUSED = 0,  /* Hawser's stream shows the state of the member. */
  HAWSER_STOCK_UNKNOWN = 1, /* It may use that transport, but exchanges nothing with this node. */
  HAWSER_STOCK_REACHED = 2, /* It responds over that transport. */
  HAWSER_STOCK_LOST = 3     /* It does not respond there. */
};

/* The role of a Raft. A candidate counts as a follower. */
enum { HAWSER_ROLE_UNKNOWN = 0, HAWSER_ROLE_FOLLOWER = 1, HAWSER_ROLE_LEADER = 2 };

/* Gives the admin server the view of a Raft that also has its stock transport, until the next call.
 * `members` includes this node and those without Hawser, and `contacts` has a HAWSER_STOCK_ value
 * for each. The verdict counts them instead of those of hawser_set_members, unless the node has
 * several groups. `alarm` says why the application refuses requests even with a quorum, and can be
 * NULL. Affects neither connections nor elections. Returns 0, or -1 for an invalid argument. */
int hawser_set_raft_view(hawser_node* node, const hawser_member* members, const int* contacts,
                         size_t count, int role, const char* alarm);

/* Returns the option memory_bytes_max, or the value that applies if it is not set. Returns 0 for an
 * unknown node. */
uint64_t hawser_memory_bytes_max(hawser_node* node);

/* Returns how many bytes of payload fit into a message with `entries` entries to `peer`, or -1 if
 * that is too many entries. The payload is all data, contexts and hawser_fields. A call or response
 * is one entry, whose payload includes the name of the endpoint. Applies the limits of this node,
 * and those that `peer` has announced when it last connected, which are lower while it lacks
 * memory. */
int64_t hawser_payload_bytes_max(hawser_node* node, uint64_t peer, size_t entries);

/* Counts `bytes` bytes that the program keeps for `group` and `peer`, such as appends that wait for
 * a disk, for memory_bytes_max. Returns an id for hawser_uncharge, or 0 if the group has used up
 * its share (docs/reference/options.md): then refuse or drop the message, which Raft repeats. */
uint64_t hawser_charge(hawser_node* node, uint64_t peer, uint64_t group, uint64_t bytes);

/* Ends a charge. Has no effect if `id` is 0, or has already ended. */
void hawser_uncharge(hawser_node* node, uint64_t id);

/* Returns a node id for a system whose members have names or addresses instead of numbers. The same
 * name has the same id everywhere, and different names have different ids unless there are billions
 * of them. Returns 0, which is not a valid id, if `name` is NULL. */
uint64_t hawser_id_of(const char* name);

#ifdef __cplusplus
}
#endif

/* NOLINTEND(modernize-deprecated-headers,readability-identifier-naming) */

#endif /* HAWSER_ADAPTERS_C_HAWSER_H_ */
