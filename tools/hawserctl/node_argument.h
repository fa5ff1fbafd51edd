#ifndef HAWSER_TOOLS_HAWSERCTL_NODE_ARGUMENT_H_
#define HAWSER_TOOLS_HAWSERCTL_NODE_ARGUMENT_H_

// Finds the node that an argument of a command stands for. No I/O.

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "admin/admin.pb.h"

namespace hawser::ctl {

// The nodes that an admin server knows, with their names.
class KnownNodes {
 public:
  // `history` adds the nodes that have left.
  explicit KnownNodes(const admin::StreamList& list, const admin::History& history = {});

  // Returns the node with the name or the id `argument`. "id:N" always stands for the node N. An
  // id need not be known. Returns InvalidArgument if no node or more than one node fits.
  absl::StatusOr<uint64_t> Find(const std::string& argument) const;

 private:
  // Adds a node that is not a member. Leaves out its name if another node has taken it over.
  void AddOther(uint64_t node, const std::string& name);
  absl::Status Unknown(const std::string& argument) const;

  std::map<uint64_t, std::string> names_;  // Empty for a node without a name.
};

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_NODE_ARGUMENT_H_
