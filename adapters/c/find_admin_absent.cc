#include "absl/status/status.h"
#include "adapters/c/find_admin.h"

namespace hawser {

absl::StatusOr<const admin::AdminModule*> FindAdminModule() {
  return absl::UnimplementedError(
      "Hawser was built without it; install gRPC, libmicrohttpd, GnuTLS and prometheus-cpp "
      "(docs/packaging.md), and build Hawser again");
}

}  // namespace hawser
