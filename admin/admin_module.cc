#include "admin/admin_module.h"

#include "admin/admin_server.h"

namespace hawser::admin {
namespace {

absl::StatusOr<AdminModule::Server> StartForModule(Transport* transport,
                                                   const AdminOptions& options) {
  absl::StatusOr<std::unique_ptr<AdminServer>> server = AdminServer::Start(transport, options);
  if (!server.ok()) return server.status();
  return AdminModule::Server(server->release(), [](AdminServer* owned) { delete owned; });
}

void SetStatusForModule(AdminServer* server, absl::string_view text) { server->SetStatus(text); }

constexpr AdminModule kModule = {&StartForModule, &SetStatusForModule};

}  // namespace
}  // namespace hawser::admin

const hawser::admin::AdminModule* hawser_private_admin_module() { return &hawser::admin::kModule; }
