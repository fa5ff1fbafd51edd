#ifndef HAWSER_TESTS_ADAPTERS_LIBRAFT_FILE_HOOK_H_
#define HAWSER_TESTS_ADAPTERS_LIBRAFT_FILE_HOOK_H_

// Lets a test observe the calls with which raft_uv changes files, and make them fail.

#include "absl/strings/string_view.h"

namespace hawser::libraft {

enum class FileCall { kOpenSegmentToClose, kOther };

// Returns 0 to let the call run, or the error of libuv with which it fails. Runs on any thread.
using FileHook = int (*)(FileCall call, absl::string_view path);

// Sets the hook of the process, or removes it if `hook` is null.
void SetFileHook(FileHook hook);

}  // namespace hawser::libraft

#endif  // HAWSER_TESTS_ADAPTERS_LIBRAFT_FILE_HOOK_H_
