#ifndef HAWSER_EXAMPLES_RAFT_NETWORK_H_
#define HAWSER_EXAMPLES_RAFT_NETWORK_H_

// Deprecated: include "hawser/adapters/raft_network/raft_network.h", and use hawser::RaftNetwork.
// This file keeps the names and the includes on which existing programs rely.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "hawser/adapters/raft_network/raft_network.h"
#include "hawser/base/log.h"
#include "hawser/transport/content_io.h"
#include "hawser/transport/transport.h"

using hawser::ProtobufFields;  // NOLINT(google-global-names-in-headers)
using hawser::RaftNetwork;     // NOLINT(google-global-names-in-headers)

#endif  // HAWSER_EXAMPLES_RAFT_NETWORK_H_
