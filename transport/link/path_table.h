#ifndef HAWSER_TRANSPORT_LINK_PATH_TABLE_H_
#define HAWSER_TRANSPORT_LINK_PATH_TABLE_H_

// PathTable chooses the addresses between which an RDMA link to a peer is made.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "transport/link/link_ticket.h"
#include "transport/link_reason.h"

namespace hawser {

// Contains the paths to one peer, in the order in which they are tried.
//
// A path consists of an address of this node and an address of the peer, of the same IP version.
// The path that was used last comes first. The others are ordered by the length of the prefix that
// the two addresses share, because such addresses are usually in the same network (rule 9 of RFC
// 6724). After a failure, paths without an address of the failed path come first.
//
// Each Peer has one instance. Performs no I/O. Loop thread only.
class PathTable {
 public:
  struct Entry {
    LinkPath path;
    // True if the path has failed since an RDMA link was last used, or since all paths had failed.
    bool failed = false;
    std::string failure;    // The last failure; empty if there was none or the path was used since.
    int64_t failed_ns = 0;  // The time of the last failure.
    bool current = false;   // True if this is the path of the last attempt.
  };
  // Paths beyond this number are ignored.
  static constexpr size_t kPathsMax = 16;

  // Sets the addresses ("IP:port") at which the two nodes accept RDMA connections. Keeps what is
  // known about paths between the same hosts. Entries of `remote` may be malformed.
  void Update(const std::vector<std::string>& own, const std::vector<std::string>& remote);
  const std::vector<std::string>& own() const { return own_; }
  const std::vector<std::string>& remote() const { return remote_; }
  // Returns kNoRdmaHere or kNoRdmaThere if one of the nodes has no address, otherwise kNoLink.
  LinkReason obstacle() const;

  // Returns the path for the next attempt, or nullptr if there is none. If all paths have failed,
  // starts again with the first one.
  const LinkPath* Next();
  // Records that messages are sent on an RDMA link over the path of the last attempt.
  void OnUsed();
  // Records that the last attempt, or the link that it has made, has failed.
  void OnFailed(absl::string_view text, int64_t now_ns);
  // Records a failure that does not depend on the path, so that no other path can help.
  void OnAllFailed();
  // Returns true if the last attempt has failed and there is a path that has not.
  bool CanFailOver() const;

  const std::vector<Entry>& entries() const { return entries_; }
  // Returns true if `entry` belongs to the last attempt and has not failed.
  static bool IsCurrent(const Entry& entry) { return entry.current && !entry.failed; }

 private:
  // Returns how many failed paths have an address in common with `path`.
  std::ptrdiff_t FailedNeighbors(const LinkPath& path) const;
  // Returns the path of the last attempt, or the end of entries_.
  std::vector<Entry>::iterator Current() {
    return std::find_if(entries_.begin(), entries_.end(),
                        [](const Entry& entry) { return entry.current; });
  }

  std::vector<std::string> own_;
  std::vector<std::string> remote_;
  std::vector<Entry> entries_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_PATH_TABLE_H_
