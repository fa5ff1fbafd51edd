// Takes the place of admin/admin_server.cc in the benchmark that CMake builds.

#include "admin/admin_server.h"

#include <string>

namespace hawser::admin {

class AdminServer::Impl {
 public:
  std::string no_address;
};

absl::StatusOr<std::unique_ptr<AdminServer>> AdminServer::Start(Transport* transport,
                                                                const AdminOptions& options) {
  return absl::UnimplementedError(
      "the benchmark was built without the admin server; use "
      "'bazel run --config=opt //bench:replicate'");
}

AdminServer::~AdminServer() = default;
const std::string& AdminServer::listen_address() const { return impl_->no_address; }
std::string AdminServer::http_address() const { return impl_->no_address; }
void AdminServer::SetStatus(absl::string_view text) {}
uint64_t AdminServer::refused() const { return 0; }
uint64_t AdminServer::looks() const { return 0; }

}  // namespace hawser::admin
