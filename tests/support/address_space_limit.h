#ifndef HAWSER_TESTS_SUPPORT_ADDRESS_SPACE_LIMIT_H_
#define HAWSER_TESTS_SUPPORT_ADDRESS_SPACE_LIMIT_H_

// Makes allocations of the test's process fail.

#include <sys/resource.h>
#include <unistd.h>

#include <cstddef>
#include <fstream>

namespace hawser {

// Lets the address space of the process grow by at most `bytes` while the object exists. The
// allocators of sanitizers abort at this limit.
class AddressSpaceLimit {
 public:
  explicit AddressSpaceLimit(size_t bytes) {
    size_t pages = 0;
    std::ifstream("/proc/self/statm") >> pages;
    getrlimit(RLIMIT_AS, &before_);
    const rlimit limit = {pages * static_cast<size_t>(getpagesize()) + bytes, before_.rlim_max};
    setrlimit(RLIMIT_AS, &limit);
  }
  ~AddressSpaceLimit() { setrlimit(RLIMIT_AS, &before_); }
  AddressSpaceLimit(const AddressSpaceLimit&) = delete;
  AddressSpaceLimit& operator=(const AddressSpaceLimit&) = delete;

 private:
  rlimit before_ = {};
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_ADDRESS_SPACE_LIMIT_H_
