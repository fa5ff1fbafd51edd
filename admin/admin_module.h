#ifndef HAWSER_ADMIN_ADMIN_MODULE_H_
#define HAWSER_ADMIN_ADMIN_MODULE_H_

// The entry point of libhawser_admin.so for the C interface, which opens this library on demand.

#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "admin/admin_options.h"
#include "transport/transport.h"

namespace hawser::admin {

class AdminServer;

// The functions of AdminServer, for a caller that is not linked with them.
struct AdminModule {
  using Server = std::unique_ptr<AdminServer, void (*)(AdminServer*)>;

  absl::StatusOr<Server> (*start)(Transport* transport, const AdminOptions& options);
  void (*set_status)(AdminServer* server, absl::string_view text);
};

}  // namespace hawser::admin

extern "C" const hawser::admin::AdminModule* hawser_private_admin_module();

#endif  // HAWSER_ADMIN_ADMIN_MODULE_H_
