#ifndef HAWSER_ADMIN_SERVER_DEVICE_COUNTERS_H_
#define HAWSER_ADMIN_SERVER_DEVICE_COUNTERS_H_

// Reads the counters of RDMA devices and of their network interfaces.

#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Adds the counters that are not 0: all of the RDMA devices, and the pause frames of their network
// interfaces. Tests can use `root` as the root directory of all files.
void AddDeviceCounters(const std::string& root, Diagnosis* diagnosis);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_DEVICE_COUNTERS_H_
