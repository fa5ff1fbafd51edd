/* Takes the place of libhawser_c.so of version 0.1, for programs that only create a node. It has
 * the functions of that version, and cannot read records with unknown fields. It does not know the
 * option that the variable UNKNOWN_OPTION names. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void* hawser_create(const char* options, char* error, size_t error_bytes) {
  static char node;
  const char* const unknown = getenv("UNKNOWN_OPTION");
  if (unknown == NULL || strstr(options, unknown) == NULL) return &node;
  snprintf(error, error_bytes, "%s: unknown option", unknown);
  return NULL;
}

int64_t hawser_send(void* node, void* records, size_t bytes) { return -1; }
void hawser_stop(void* node, uint32_t patience_ms) {}
void hawser_destroy(void* node) {}

/* The loader looks for these functions, but a program must not get as far as calling them. */
void hawser_borrow(void) { abort(); }
void hawser_describe(void) { abort(); }
void hawser_descriptor(void) { abort(); }
void hawser_id_of(void) { abort(); }
void hawser_listen_address(void) { abort(); }
void hawser_receive(void) { abort(); }
void hawser_remove_peer(void) { abort(); }
void hawser_send_snapshot(void) { abort(); }
void hawser_send_snapshot_bytes(void) { abort(); }
void hawser_set_peer(void) { abort(); }
void hawser_set_removed(void) { abort(); }
void hawser_set_status(void) { abort(); }
void hawser_wake(void) { abort(); }
