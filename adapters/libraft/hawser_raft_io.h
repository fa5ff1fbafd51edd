#ifndef HAWSER_ADAPTERS_LIBRAFT_HAWSER_RAFT_IO_H_
#define HAWSER_ADAPTERS_LIBRAFT_HAWSER_RAFT_IO_H_

/* The C interface of the C-Raft adapter: a raft_io that stores its log and reads the clock with
 * raft_uv and sends its messages over Hawser. See docs/libraft.md.
 *
 *     struct hawser_raft_io_options options;
 *     hawser_raft_io_options_init(&options);
 *     options.cluster_id = "orders";
 *     hawser_raft_io_init(&io, &loop, "/var/lib/orders", &options);
 *     raft_init(&raft, &io, &fsm, 1, "127.0.0.1:7001");
 *     ...
 *     raft_close(&raft, closed);     (in `closed`: hawser_raft_io_close(&io))
 *
 * The id of a libraft server is its Hawser node id, and Hawser connects to its libraft address. All
 * functions must be called on the thread that runs the libuv loop, and no other thread may poll the
 * transport. The loop can be run in every way that libuv supports, including UV_RUN_NOWAIT and
 * uv_backend_fd. Several raft_ios can share a loop.
 *
 * Members. A server becomes a peer when a configuration contains it, committed or not, and stops
 * being one when a committed configuration no longer does. A server that joins without a
 * configuration accepts every server of the cluster. A server that was removed while this one ran
 * is refused (peer_removed) until a configuration contains it. It is accepted while this server
 * knows no leader, because it may have been added again and be the leader. The status judges the
 * cluster by the voters of the latest configuration; standby and spare servers do not count.
 *
 * Entries. If the length of an entry is no multiple of 8, raft_apply returns RAFT_INVALID,
 * raft_errmsg names the length, and nothing is stored or sent. libraft 0.22 has then freed the
 * buffer and counted the entry, so its server must be restarted. The limits in the options bound
 * the memory that a slow follower takes in the transport, but not the length of libraft's log. A
 * follower accepts no further entries while those that wait for its disk take a third of
 * memory_bytes_max. An entry above message_bytes_max of either server is refused and logged. That
 * follower still gets heartbeats, but no later entry until a snapshot has replaced the large one.
 *
 * With libraft 0.22, the adapter adds heartbeats, so that an occasional write need not wait for
 * libraft's next tick. That wait of up to 100 ms remains for the first write of a term, and if a
 * round trip takes longer than a tick.
 *
 * A follower of libraft 0.22 misses the commit of a change of members if other new entries precede
 * the change in its append, or if the next change arrives before or with that commit. The adapter
 * therefore passes such appends in parts, and commits a change before it passes the next one, which
 * proves that commit. It also corrects the members in a snapshot that libraft takes before it has
 * noted such a commit.
 *
 * Disks. A leader of libraft 0.22 refuses entries with RAFT_NOSPACE while a majority has reserved
 * less than raft_set_capacity_threshold. Each follower applies its own threshold, from the time at
 * which it has first reached it. This needs segments of at least half the threshold, and at most
 * 21 MiB.
 *
 * If a write of its log, its term, its vote or its leader's snapshot fails, a server logs the
 * reason and closes its streams. Its open requests end with RAFT_LEADERSHIPLOST, and can still be
 * committed by the next leader. The comment of hawser_raft_io_failure lists the cases, and those in
 * which the server waits for its disk instead.
 *
 * raft_uv closes a segment by renaming it from open-N to the range of its indexes, which needs a
 * free descriptor. If that fails, raft_uv reports nothing and continues. At the next start, it
 * would load that segment at the end of the log, and the server would apply wrong commands.
 *
 * If raft_uv has failed to close a segment and would load it at wrong indexes, raft_init changes no
 * file and returns RAFT_CORRUPT. Keep its directory, remove the server from the configuration, and
 * add it again with an empty directory. The leader of libraft 0.22 would otherwise rely on the old
 * log.
 *
 * A truncation or a snapshot can remove the evidence of such a segment, so the adapter first marks
 * the current segment with a temporary hard link, mark-N-INDEX. Writes wait until raft_uv has
 * closed all full segments, and the server leaves its cluster if that takes a minute. A running
 * server also looks for such a segment once a second while it writes, and leaves if it finds one.
 * These checks run on the server's loop, so a file system that hangs also delays its heartbeats.
 *
 * The adapter deletes and replaces no segment. It sets a segment aside by putting "unused-" before
 * its name, and logs that. raft_uv ignores such a file, so it stays until you delete it.
 * - A kill during a truncation can leave two segments that overlap. raft_init sets the shorter one
 *   aside if the longer one begins with the same entries, and no open segment has entries.
 * - If the snapshot has all entries of overlapping segments, raft_init sets them and the earlier
 *   ones aside. It refuses any other overlap, even in the rare case that the log is sound.
 * - The first write after raft_start sets aside the segments that raft_uv has not loaded, as after
 *   an interrupted installation of a snapshot.
 *
 * If a truncation fails, as on a full disk, raft_uv stores the next append at wrong indexes. The
 * adapter sets that append aside before it is confirmed. In case of a kill before that, the
 * temporary file mark-after-N-INDEX makes raft_init refuse the log.
 *
 * The check in raft_init has these limits, because an open segment contains no index:
 * - A directory has no marks if the stock transport wrote it, or if its file system had no room or
 *   no support for the link. The check then judges by the names, terms and modification times of
 *   the files. It can miss a segment that was left open within the last seconds of writing, if a
 *   truncation or a snapshot followed, unless the server has reported that failure. Without a
 *   mark, it also misses the append after a failed truncation.
 * - If the stock transport has used a directory that still has a mark-after file, and its process
 *   was killed, the check can refuse a sound log.
 * - In a copy of a killed server's directory that has lost the times or the links of the files, the
 *   check can miss damage, or in rare cases refuse a sound log.
 * - After a kill, the check can also refuse a sound log if the clock was set back while the disk
 *   was full, or if libraft 0.15 had failed to create a segment and was just closing the one before
 *   it.
 * - If a server has already started from a damaged log without this check, its files look sound.
 *   Only a comparison of the servers' data shows the difference.
 *
 * Snapshots. The leader and the follower each hold a snapshot in memory once, in addition to what
 * raft_uv needs to compress it. A transfer ends only if it makes no progress for libraft's
 * install_snapshot_timeout, so there is no need to change that. It continues after a lost
 * connection, and under a new leader whose snapshot has the same index and term. With libraft 0.15,
 * a newer snapshot replaces it. The leader logs its start, its progress once a minute, and its end.
 *
 * If a follower cannot restore a snapshot, both servers log that. The follower then needs
 * a newer snapshot or a restart, and with libraft 0.22 a restart. The leader remembers what a
 * server has acknowledged. If that server has lost its data and the leader's snapshot is not newer,
 * libraft 0.15 brings it up to date only after install_snapshot_timeout.
 *
 * Closing. raft_close runs all outstanding send callbacks with RAFT_CANCELED, closes the streams,
 * waits for outstanding writes, and then runs its own callback. With fast_election, the other
 * voters then elect at once, unless the leadership was transferred before. With libraft 0.22, wait
 * for open writes before raft_transfer. That version sends TimeoutNow only once, and a follower
 * ignores this message unless it has the whole log. */

#include <stdint.h> /* NOLINT(modernize-deprecated-headers): for C */

#ifdef __cplusplus
extern "C" {
#endif

struct raft_io;
struct raft_uv_transport;
struct uv_loop_s;

/* The options of one raft_io. Strings are copied; NULL means "". */
struct hawser_raft_io_options {
  const char* cluster_id; /* 1 to 64 characters of [A-Za-z0-9._-]. */
  /* "host:port". If empty, the server's address in libraft. Set it behind a proxy, or if the name
   * of the server may not resolve yet, for example to "0.0.0.0:7001". The peers still get the
   * address that you have passed to raft_init. */
  const char* listen_address;
  /* PEM files. Set all three or none. Without them, all addresses must be loopback addresses,
   * unless allow_insecure_network is set. */
  const char* tls_certificate_file;
  const char* tls_key_file;
  const char* tls_ca_file;
  int allow_insecure_network;
  int grpc_only; /* Never use RDMA. */
  /* Maximum size of a message, and so of an entry. The default is the maximum, almost 2 GiB. */
  uint32_t message_bytes_max;
  uint32_t append_bytes_max;       /* Maximum bytes of entries in one message. */
  uint32_t append_queue_bytes_max; /* Maximum bytes of entries queued for one follower. */
};

/* Sets the limits to their defaults and all other options to 0 or NULL. */
void hawser_raft_io_options_init(struct hawser_raft_io_options* options);

/* Initializes `io`, which can then be passed to raft_init. `io` stores its log in `directory` and
 * runs on `loop`. Returns 0 or a libraft error code with a description in io->errmsg. Options are
 * not checked here: raft_init fails if one is invalid. */
int hawser_raft_io_init(struct raft_io* io, struct uv_loop_s* loop, const char* directory,
                        const struct hawser_raft_io_options* options);

/* Makes all connections with `transport`, which the application would pass to raft_uv_init. Hawser
 * then opens no port and adds no TLS, and two servers exchange messages only after each has dialed
 * the other and accepted a connection from it. A server must have the id that `transport` reports
 * for it. Call it before raft_init, on all servers, and leave listen_address empty. Also works for
 * a raft_io of the C++ interface.
 *
 * Like raft_uv, `io` initializes, starts and closes `transport`, uses its field `data`, and frees
 * its streams with raft_free. The streams must be TCP or Unix sockets that work in both directions.
 * `transport` must live until the callback of raft_close, which waits for its open connects.
 *
 * RDMA is off until you set rdma_listen_address, and only admitted servers can use that port. Use
 * fast_election=on, because `transport` does not report the refused connections that direct needs.
 *
 * An address can be any text of up to 228 bytes without commas or control characters. The status
 * shows it as app://ID@ADDRESS. A server dials the address that the other one has passed to
 * raft_init.
 *
 * With Hawser, followers also dial each other. If N other servers have the role RAFT_VOTER or
 * RAFT_STANDBY, expect up to 2N + 2 pending calls of `connect`: two for each of them, and two for
 * all servers with the role RAFT_SPARE together. If `connect` blocks in libuv's thread pool, a
 * UV_THREADPOOL_SIZE of 2N + 6 therefore leaves four threads for the disk.
 *
 * For example, cowsql needs these changes. The first four are in its src/server.c.
 * 1. Replace raft_uv_init with hawser_raft_io_init and hawser_raft_io_set_transport.
 * 2. Replace raft_uv_close with hawser_raft_io_close. Call it also in cowsql__close, after
 *    uv_loop_close, to free a node that has never run.
 * 3. Pass hawser_raft_io_disk(&io) instead of &io to each raft_uv_set_... function.
 * 4. Exit when the disk has failed, and let a supervisor such as systemd restart the process. In
 *    taskRun, call uv_prepare_start(&d->monitor, exitAfterFailure) after uv_prepare_init:
 *
 *        static void exitAfterFailure(uv_prepare_t *monitor) {
 *          struct cowsql_node *d = monitor->data;
 *          const char *failure = d->running ? hawser_raft_io_failure(&d->raft_io) : NULL;
 *          if (failure == NULL) return;
 *          fprintf(stderr, "%s\n", failure);
 *          _Exit(1);
 *        }
 *
 * 5. In transportDefaultConnect of src/transport.c, set the socket's SO_SNDTIMEO to 2 s before
 *    connect. A function that you pass to cowsql_node_set_connect_func needs a time limit too.
 *    Without one, a lost machine delays cowsql_node_stop by two minutes, and four lost machines
 *    stop all writes.
 *
 * Returns 0, or RAFT_INVALID with a description in io->errmsg. */
int hawser_raft_io_set_transport(struct raft_io* io, struct raft_uv_transport* transport);

/* Sets an option of transport/options.h by its name, such as "rdma_listen_address" or "spin_us",
 * from the text that hawser_create would take. Call it before raft_init, which checks whether the
 * options work together. It cannot set node_id, options that exist only in C++, or options that
 * exist only for hawser_create. Returns 0, or RAFT_INVALID with a description in io->errmsg. */
int hawser_raft_io_set_option(struct raft_io* io, const char* name, const char* value);

/* Sets the options fast_election ("off", "on" or "direct") and peer_suspect_ms (0: the default),
 * with which a leader that has gone is replaced early; see docs/elections.md. Call it before
 * raft_init. Unless the value is "off", raft_start fails without raft_set_pre_vote. Returns 0, or
 * RAFT_INVALID with a description in io->errmsg.
 *
 * libraft copies entries on the loop, which sends nothing meanwhile. Raise peer_suspect_ms for
 * entries of tens of MiB, and set the election timeout above the time that libraft needs to copy
 * and checksum such an entry. Heartbeats overtake it, so its time on the link does not count. */
int hawser_raft_io_set_fast_election(struct raft_io* io, const char* fast_election,
                                     uint32_t peer_suspect_ms);

/* Starts the admin server for hawserctl, the status page and metrics (docs/operating.md), which
 * runs until raft_close. Call it after raft_init. `options` has the format of hawser_create, for
 * example "admin_address=127.0.0.1:7101\nadmin_http_address=127.0.0.1:7201"; options that do not
 * concern the admin server have no effect. If its addresses or permissions need TLS, it uses the
 * files of `io`. A static program must also link hawser-admin-static. Returns 0, RAFT_INVALID, or
 * RAFT_IOERR if an address is in use or the admin server is not installed, with a description in
 * io->errmsg. */
int hawser_raft_io_start_admin(struct raft_io* io, const char* options);

/* Returns NULL, or why the disk of `io` has failed. Such a server takes no part in its cluster any
 * more: close it, and start it again when the disk works. The text is valid until
 * hawser_raft_io_close. Also works for a raft_io of the C++ interface.
 *
 * After a failure, raft_apply returns RAFT_NOTLEADER. raft_state is RAFT_UNAVAILABLE with libraft
 * 0.15, and RAFT_FOLLOWER without a leader with 0.22.
 *
 * raft_uv writes its log to segment files, which it prepares in advance. With both versions of
 * libraft, a server leaves its cluster in these cases:
 * - A write of its log, its term or its vote fails.
 * - It cannot close a segment, or has no room to truncate its log.
 * - It has no free descriptor when it stores a term or a vote, or completes its leader's snapshot.
 * - The kernel refuses to begin a write (io_submit). raft_close may then never finish inside
 *   raft_uv, so do not wait for it without a time limit.
 *
 * With libraft 0.15:
 * - If no new segment can be created, as on a full disk, the server leaves when its prepared
 *   segments are full. It does the same if a new segment is created but not synced, as when that
 *   segment takes the last descriptor.
 * - It leaves if it has no free descriptor when it moves to a prepared segment.
 * - If it has no free descriptor when it begins a truncation or a snapshot, it waits for one, and
 *   leaves if that takes a minute.
 * - If it has no room for a snapshot of its own, it logs the error, keeps its log, and tries again.
 * - It leaves if it has no room for the leader's snapshot.
 *
 * With libraft 0.22:
 * - If no new segment can be created, the server waits when its prepared segments are full.
 * - A new segment that is created but not synced blocks all retries of raft_uv. The server leaves
 *   after about a minute in which its writes wait, or its reserve is below
 *   raft_set_capacity_threshold.
 * - If it has no free descriptor when it moves to a prepared segment, or begins a truncation or a
 *   snapshot, it waits until four descriptors have been free for 2 s, and leaves if that takes a
 *   minute. With segments above 21 MiB, every append needs these descriptors. Over the stock
 *   transport, three can suffice. A server whose clients keep using up its descriptors therefore
 *   stores almost nothing, because each attempt to close a segment could damage its log.
 * - It leaves if it has no free descriptor to complete a snapshot of its own.
 * - If it has no room for a snapshot of its own, it tries again silently. Meanwhile, entries that
 *   overwrite the end of its log wait for up to 6 s.
 * - It waits if it has no room for the leader's snapshot.
 *
 * While a server waits, this function returns NULL. The server stays in its cluster, tries again at
 * least every 5 s, and catches up when the disk works again. After 6 s, it logs "writes are waiting
 * for the disk", and raft_close no longer waits for those writes. A leader that waits keeps
 * leading, and commits while the other voters form a majority. It keeps all new entries in memory
 * until it has stored them. */
const char* hawser_raft_io_failure(struct raft_io* io);

/* Frees the resources of `io`. Call it inside or after the callback of raft_close, or right after
 * raft_init if that failed. */
void hawser_raft_io_close(struct raft_io* io);

/* Returns the raft_io of raft_uv that `io` uses for its disk. Pass it to functions such as
 * raft_uv_set_segment_size. */
struct raft_io* hawser_raft_io_disk(struct raft_io* io);

/* The state of the stream to one server. */
struct hawser_raft_io_stream {
  int up;           /* 1 if the server is connected, otherwise 0. */
  char link[8];     /* "grpc", "rdma" or "none" */
  char reason[128]; /* Why this link is used. */
  int64_t rtt_us;   /* Round-trip time; 0 if it was not measured yet. */
  uint64_t sent_messages;
  uint64_t received_messages;
  uint64_t lost_messages;
};

/* Writes the state of the stream to `server` to `stream`. Returns 0, or RAFT_NOTFOUND if `server`
 * is not a peer. */
int hawser_raft_io_describe(struct raft_io* io, unsigned long long server,
                            struct hawser_raft_io_stream* stream);

#ifdef __cplusplus
}
#endif

#endif /* HAWSER_ADAPTERS_LIBRAFT_HAWSER_RAFT_IO_H_ */
