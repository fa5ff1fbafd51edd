/* A member of a cluster of three, which greets the other two and ends when both have greeted it:
 *     member 1 & member 2 & member 3 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "hawser/adapters/c/hawser.h"

static const char *const kAddresses[] = {"127.0.0.1:7801", "127.0.0.1:7802", "127.0.0.1:7803"};

/* Sends an append with one entry, in which a Raft would store a command. */
static void greet(hawser_node *node, uint64_t from, uint64_t to) {
  struct {
    hawser_message message;
    hawser_entry entry;
    char data[16];
  } append = {{{sizeof append, HAWSER_MESSAGE, 0, to, 0}, 3, 0, to, from, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0},
              {1, 1, 0, sizeof append.data},
              "hello from C"};
  if (hawser_send(node, &append, sizeof append) != 0) printf("cannot greet %d\n", (int)to);
}

static int fail(const char *text) {
  fprintf(stderr, "%s\n", text);
  return 1;
}

int main(int argc, char **argv) {
  const uint64_t self = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
  if (self < 1 || self > 3) return fail("usage: member 1|2|3");
  char options[256];
  char error[256];
  snprintf(options, sizeof options, "node_id=%d\ncluster_id=example\nlisten_address=%s", (int)self,
           kAddresses[self - 1]);
  hawser_node *node = hawser_create(options, error, sizeof error);
  if (node == NULL) return fail(error);
  for (uint64_t peer = 1; peer <= 3; ++peer) {
    if (peer != self && hawser_set_peer(node, peer, kAddresses[peer - 1], error, sizeof error) != 0) {
      return fail(error);
    }
  }
  for (int greeted = 0; greeted < 2;) {
    const char *records;
    const int64_t bytes = hawser_borrow(node, (const void **)&records, -1);
    if (bytes < 0) {
      fprintf(stderr, "cannot receive: error %d\n", (int)bytes);
      return 1;
    }
    for (int64_t at = 0; at < bytes; at += ((const hawser_record *)(records + at))->bytes) {
      const hawser_record *record = (const hawser_record *)(records + at);
      if (record->kind == HAWSER_CONNECTED) greet(node, self, record->node);
      if (record->kind != HAWSER_MESSAGE) continue;
      const hawser_entry *entry = (const hawser_entry *)((const hawser_message *)record + 1);
      printf("%d: %s\n", (int)record->node, (const char *)(entry + 1));
      ++greeted;
    }
  }
  hawser_stop(node, 5000); /* Waits until the others have received the greetings. */
  hawser_destroy(node);
  return 0;
}
