#ifndef HAWSER_BASE_PATH_CLAIM_H_
#define HAWSER_BASE_PATH_CLAIM_H_

// Lets the users of a path take turns without blocking a thread.

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"

namespace hawser {

// The exclusive use of a path within this process. Ends when the last copy is destroyed.
using PathClaim = std::shared_ptr<const void>;

// Calls `granted` when all earlier claims of `path` have ended: at once, or on the thread that ends
// the last of them. Does not wait for a disk, and therefore follows no symbolic links. Thread-safe.
void ClaimPath(const std::string& path, absl::AnyInvocable<void(PathClaim) &&> granted);

// Gives an owner to the calls of ClaimPath that this thread makes while the object exists. If the
// owner has gone when their turn comes, `granted` gets an empty claim. A transfer thus reaches its
// writer of files even if the application has wrapped that in its own.
class PathOwnerScope {
 public:
  explicit PathOwnerScope(std::shared_ptr<const void> owner);
  ~PathOwnerScope();
  PathOwnerScope(const PathOwnerScope&) = delete;
  PathOwnerScope& operator=(const PathOwnerScope&) = delete;

 private:
  const std::shared_ptr<const void> owner_;
  const std::shared_ptr<const void>* const before_;
};

}  // namespace hawser

#endif  // HAWSER_BASE_PATH_CLAIM_H_
