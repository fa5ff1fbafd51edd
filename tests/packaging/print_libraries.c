/* Creates a node with the options in the argument, and prints the files that the process maps. */
#include <stdio.h>
#include <string.h>

#include "hawser/adapters/c/hawser.h"

int main(int argc, char **argv) {
  char options[256];
  char text[4096];
  /* A node with RDMA also opens the libraries of rdma-core. */
  snprintf(options, sizeof options, "node_id=1\ncluster_id=orders\nlink_policy=grpc\n%s",
           argc > 1 ? argv[1] : "");
  hawser_node *node = hawser_create(options, text, sizeof text);
  if (node == NULL) {
    fprintf(stderr, "%s\n", text);
    return 1;
  }
  hawser_set_status(node, "leader");
  hawser_describe(node, text, sizeof text);
  if (strstr(text, "\"orders\"") == NULL) return 2;
  FILE *maps = fopen("/proc/self/maps", "r");
  if (maps == NULL) return 3;
  while (fgets(text, sizeof text, maps) != NULL) fputs(text, stdout);
  fclose(maps);
  hawser_destroy(node);
  return 0;
}
