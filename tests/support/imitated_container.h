#ifndef HAWSER_TESTS_SUPPORT_IMITATED_CONTAINER_H_
#define HAWSER_TESTS_SUPPORT_IMITATED_CONTAINER_H_

// Makes the test's process believe that it runs in a container with little memory.

#include <cstddef>

namespace hawser {

// Replaces `open` for the files of the cgroups while the object exists. The process is alone in a
// cgroup of version 2, whose usage is the resident memory. As in a real one, each mapping succeeds.
// The kernel enforces nothing. At most one instance may exist. Thread-safe.
class ImitatedContainer {
 public:
  // Sets the limit to `free_bytes` above the present usage. With `has_full_cache`, the cache of
  // files takes all memory that the process leaves free.
  explicit ImitatedContainer(size_t free_bytes, bool has_full_cache = false);
  ~ImitatedContainer();
  ImitatedContainer(const ImitatedContainer&) = delete;
  ImitatedContainer& operator=(const ImitatedContainer&) = delete;

  // Returns true if the resident memory is above the limit now.
  bool IsExceeded() const;
  // Returns how many files of the cgroup the process has tried to open.
  int opened_files() const;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_IMITATED_CONTAINER_H_
