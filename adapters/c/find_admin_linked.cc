#include "adapters/c/find_admin.h"

namespace hawser {

absl::StatusOr<const admin::AdminModule*> FindAdminModule() {
  return hawser_private_admin_module();
}

}  // namespace hawser
