#include "tests/adapters/libraft/file_hook.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <uv.h>

#include <atomic>

#include "absl/strings/match.h"

namespace hawser::libraft {
namespace {

std::atomic<FileHook> file_hook = nullptr;

// Calls the function `name` of libuv unless the hook returns an error.
template <typename... Arguments>
int CallLibuv(const char* name, FileCall call, const char* path, Arguments... arguments) {
  const FileHook hook = file_hook;
  if (const int error = hook == nullptr ? 0 : hook(call, path); error != 0) return error;
  return reinterpret_cast<int (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(arguments...);
}

}  // namespace

void SetFileHook(FileHook hook) { file_hook = hook; }

extern "C" int uv_fs_open(uv_loop_t* loop, uv_fs_t* req, const char* path, int flags, int mode,
                          uv_fs_cb cb) {
  const bool closes = (flags & O_ACCMODE) == O_RDWR && absl::StrContains(path, "/open-");
  const FileCall call = closes ? FileCall::kOpenSegmentToClose : FileCall::kOther;
  return CallLibuv("uv_fs_open", call, path, loop, req, path, flags, mode, cb);
}

extern "C" int uv_fs_rename(uv_loop_t* loop, uv_fs_t* req, const char* path, const char* new_path,
                            uv_fs_cb cb) {
  return CallLibuv("uv_fs_rename", FileCall::kOther, path, loop, req, path, new_path, cb);
}

extern "C" int uv_fs_unlink(uv_loop_t* loop, uv_fs_t* req, const char* path, uv_fs_cb cb) {
  return CallLibuv("uv_fs_unlink", FileCall::kOther, path, loop, req, path, cb);
}

}  // namespace hawser::libraft
