#ifndef HAWSER_ADAPTERS_NURAFT_ASIO_PROBE_H_
#define HAWSER_ADAPTERS_NURAFT_ASIO_PROBE_H_

// The name under which earlier releases have installed compat_asio_probe.h.

#include "adapters/nuraft/internal/compat_asio_probe.h"  // IWYU pragma: export

#endif  // HAWSER_ADAPTERS_NURAFT_ASIO_PROBE_H_
