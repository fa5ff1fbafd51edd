/* Node 1 sends a snapshot from a pipe to node 2, which stores it in DIRECTORY:
 *     snapshot_pipe DIRECTORY */
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "hawser/adapters/c/hawser.h"

static const char kState[] = "the state of the application\n";
static char error[256];

static void fail(const char *text) {
  fprintf(stderr, "%s\n", text);
  exit(1);
}

static hawser_node *create(int id, const char *directory) {
  char options[4096];
  snprintf(options, sizeof options,
           "node_id=%d\ncluster_id=example\nlisten_address=127.0.0.1:0\nsnapshot_directory=%s", id,
           directory);
  hawser_node *node = hawser_create(options, error, sizeof error);
  if (node == NULL) fail(error);
  return node;
}

static void send_snapshot(hawser_node *node) {
  hawser_message message = {
      .record = {.bytes = sizeof message, .kind = HAWSER_MESSAGE, .node = 2},
      .type = 7, /* MsgSnap */
      .to = 2,
      .from = 1,
      .term = 1};

  int ends[2];
  uint64_t id;
  signal(SIGPIPE, SIG_IGN); /* A failed transfer then ends the write with EPIPE. */
  if (pipe2(ends, O_CLOEXEC) != 0) fail("cannot create a pipe");
  /* Hawser closes ends[0]. */
  if (hawser_start_content(node, &message, ends[0], 0, &id) != HAWSER_ACCEPTED) fail("refused");
  /* A snapshot that does not fit into the pipe is written on a thread of its own. */
  const ssize_t bytes = write(ends[1], kState, sizeof kState - 1);
  close(ends[1]);
  if (bytes == sizeof kState - 1) hawser_finish_content(node, id, (uint64_t)bytes);
}

/* Runs the event loop of a node once. Returns 1 if a record has the kind `wanted`. */
static int handle_records(hawser_node *node, int wanted) {
  const char *records;
  const int64_t bytes = hawser_borrow(node, (const void **)&records, 1);
  if (bytes < 0) fail("cannot receive");
  int found = 0;
  for (int64_t at = 0; at < bytes; at += ((const hawser_record *)(records + at))->bytes) {
    const hawser_record *record = (const hawser_record *)(records + at);
    found |= record->kind == wanted;
    if (record->kind == HAWSER_UNREACHABLE) fail("the connection is lost");
    if (record->kind == HAWSER_RESPONSE && record->result == HAWSER_CONTENT_LOST) {
      fail("the snapshot has failed");
    }
    if (record->kind != HAWSER_SNAPSHOT_FILE) continue;
    /* The message has no entries, context or metadata, so the path follows it directly. */
    const hawser_message *message = (const hawser_message *)record;
    printf("the snapshot is in %.*s\n", (int)message->snapshot_bytes, (const char *)(message + 1));
  }
  return found;
}

int main(int argc, char **argv) {
  if (argc != 2) fail("usage: snapshot_pipe DIRECTORY");
  hawser_node *one = create(1, argv[1]);
  hawser_node *two = create(2, argv[1]);
  if (hawser_set_peer(one, 2, hawser_listen_address(two), error, sizeof error) != 0) fail(error);
  if (hawser_set_peer(two, 1, hawser_listen_address(one), error, sizeof error) != 0) fail(error);
  while (!handle_records(one, HAWSER_CONNECTED)) handle_records(two, 0);
  send_snapshot(one);
  for (int handled = 0, received = 0; !handled || !received;) {
    handled |= handle_records(one, HAWSER_RESPONSE);
    received |= handle_records(two, HAWSER_SNAPSHOT_FILE);
  }
  hawser_destroy(one);
  hawser_destroy(two);
  return 0;
}
