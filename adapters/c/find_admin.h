#ifndef HAWSER_ADAPTERS_C_FIND_ADMIN_H_
#define HAWSER_ADAPTERS_C_FIND_ADMIN_H_

// Finds the admin server for the C interface. Each build links one of three definitions:
//
//   find_admin_linked.cc   in static libraries
//   find_admin_loaded.cc   in libhawser_c.so
//   find_admin_absent.cc   if CMake has not found the libraries of the admin server

#include "absl/status/statusor.h"
#include "admin/admin_module.h"

namespace hawser {

// An admin server, and the functions with which it was started.
struct RunningAdmin {
  const admin::AdminModule* module = nullptr;
  admin::AdminModule::Server server{nullptr, nullptr};
};

// Returns the functions of the admin server, which stay valid until the process ends. Thread-safe.
absl::StatusOr<const admin::AdminModule*> FindAdminModule();

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_FIND_ADMIN_H_
