#include <dlfcn.h>
#include <unistd.h>

#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/c/find_admin.h"

namespace hawser {
namespace {

// The build defines HAWSER_SOVERSION.
constexpr char kAdminLibrary[] = "libhawser_admin.so." HAWSER_SOVERSION;

// Returns the path of the admin server's library in the directory of this library. If it is not
// there, returns its name, for which dlopen searches. The RUNPATH of this library is not enough,
// because it has no effect in a program whose sanitizer intercepts dlopen.
std::string AdminLibraryPath() {
  Dl_info self = {};
  if (dladdr(kAdminLibrary, &self) == 0) return kAdminLibrary;
  const absl::string_view file = absl::NullSafeStringView(self.dli_fname);
  if (file.empty() || file.front() != '/') return kAdminLibrary;
  const std::string beside = absl::StrCat(file.substr(0, file.rfind('/') + 1), kAdminLibrary);
  return access(beside.c_str(), F_OK) == 0 ? beside : kAdminLibrary;
}

}  // namespace

absl::StatusOr<const admin::AdminModule*> FindAdminModule() {
  // The library is never closed, because gRPC's threads outlive the servers.
  void* const library = dlopen(AdminLibraryPath().c_str(), RTLD_NOW | RTLD_LOCAL);
  void* const entry = library == nullptr ? nullptr : dlsym(library, "hawser_private_admin_module");
  if (entry == nullptr) {
    const absl::string_view reason = absl::NullSafeStringView(dlerror());
    return absl::FailedPreconditionError(absl::StrCat(
        reason, "; install ", kAdminLibrary, " of this version and the libraries that it needs"));
  }
  return reinterpret_cast<decltype(&hawser_private_admin_module)>(entry)();
}

}  // namespace hawser
