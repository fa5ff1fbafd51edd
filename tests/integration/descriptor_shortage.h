#ifndef HAWSER_TESTS_INTEGRATION_DESCRIPTOR_SHORTAGE_H_
#define HAWSER_TESTS_INTEGRATION_DESCRIPTOR_SHORTAGE_H_

// Lets the process run out of file descriptors.

#include <fcntl.h>
#include <sys/resource.h>

#include "base/check.h"

#ifdef __has_feature
#if __has_feature(undefined_behavior_sanitizer) && !defined(HAWSER_NO_VPTR_CHECK)
#define HAWSER_SANITIZER_NEEDS_DESCRIPTORS
#endif
#endif

namespace hawser {

// While an instance exists, the process can open only `spare` more descriptors than it closes.
class DescriptorShortage {
 public:
  // UndefinedBehaviorSanitizer opens a pipe to check the type of an object.
#ifdef HAWSER_SANITIZER_NEEDS_DESCRIPTORS
  static constexpr bool kPossible = false;
#else
  static constexpr bool kPossible = true;
#endif

  explicit DescriptorShortage(int spare) {
    HAWSER_CHECK(getrlimit(RLIMIT_NOFILE, &usual_) == 0);
    int end = 0;
    while (fcntl(end, F_GETFD) >= 0 || spare-- > 0) ++end;
    const rlimit limit = {static_cast<rlim_t>(end), usual_.rlim_max};
    HAWSER_CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
  }
  ~DescriptorShortage() { setrlimit(RLIMIT_NOFILE, &usual_); }
  DescriptorShortage(const DescriptorShortage&) = delete;
  DescriptorShortage& operator=(const DescriptorShortage&) = delete;

 private:
  rlimit usual_ = {};
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_DESCRIPTOR_SHORTAGE_H_
