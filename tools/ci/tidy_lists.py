"""Exceptions from the rules of tidy.py, with their reasons.

An entry that ends with "/" applies to a directory. tidy.py reports entries that are not needed.
"""

from typing import Dict

# Functions, as "path:function", that may be longer than FUNCTION_LINES_MAX.
LONG_FUNCTIONS: Dict[str, str] = {}

# The layers of the transport, highest first (source_tree.md). A file belongs to the layer
# with the longest prefix that matches its path, and may include files of this layer and of lower
# ones.
LAYERS = (
    ("transport/internal/",),
    ("transport/transport", "transport/raftpb_transport.", "transport/typed_call."),
    ("transport/node/",),
    ("transport/transfers/",),
    ("transport/peer/",),
    ("transport/elections/",),
    ("transport/calls/",),
    ("transport/stream/",),
    ("transport/link/",),
    ("transport/wire/", "transport/memory/"),
    # Plain values, which all layers use.
    ("transport/", "transport/internal/group_states.",
     "transport/link/address.", "transport/link/link_ticket.",
     "transport/memory/checked_hold.", "transport/memory/content_share.",
     "transport/memory/held_copy.", "transport/memory/segment_buffers."),
    ("codec/", "raftpb/"),
    ("base/",),
)

# Files that may read a clock. All other code gets the time as a parameter.
CLOCK_READERS = {
    "admin/admin_server.cc": "the status page shows when events have happened",
    "admin/server/status_poller.cc": "the history has the times of events",
    "codec/compression_worker.cc": "measures processor time",
    "base/log.cc": "log lines have a time",
    "base/monotonic.cc": "implements the clock of the event loops",
    "transport/transport.cc": "deadlines of the application are wall-clock times",
    "adapters/c/confirmed_reader.cc": "limits the wait for a confirmation",
    "adapters/c/file_caller.cc": "timeouts are passed on as deadlines",
    "adapters/c/node.cc": "timeouts are passed on as deadlines",
    "adapters/c/node_send.cc": "timeouts are passed on as deadlines",
    "adapters/nuraft/internal/forwards.h": "limits the wait for a replaced leader",
    "adapters/nuraft/internal/read_lease.h": "a lease counts from the sending of an append",
    "adapters/nuraft/internal/servers.h": "timeouts are passed on as deadlines",
    "adapters/nuraft/voter.h": "a lease of NuRaft counts from the last response",
    "base/file_times.cc": "the times of files are wall-clock times",
    "transport/link/grpc/grpc_connection_open.cc": "certificates expire at wall-clock times",
    "transport/link/security/certificate_files.cc": "certificates expire at wall-clock times",
    "bench/": "measures time",
    "examples/": "example applications",
    "tests/": "tests wait with a deadline",
    "tools/": "measures time",
}

# Files that may start threads. All other code runs on the loop thread or on the caller's thread.
THREAD_STARTERS = {
    "adapters/nuraft/internal/loop.h": "polls the transport, also while NuRaft waits for a disk",
    "adapters/nuraft/internal/timers.h": "runs the timers of NuRaft",
    "admin/server/admin_port.cc": "accepts the callers of the admin server",
    "admin/server/admin_port.h": "accepts the callers of the admin server",
    "admin/server/status_poller.h": "reads the transport's status without blocking the callers",
    "base/detached_thread.cc": "sources of snapshots, which can block for any time",
    "base/one_thread.h": "work that may block, for applications and adapters",
    "base/stderr_writer.cc": "writes log lines, which can block",
    "examples/ready_loop.cc": "an application, which runs three members",
    "examples/replicated_log.cc": "an application, which reads its input beside its ticks",
    "examples/shards.cc": "an application, whose nodes have several threads",
    "transport/node/loop.h": "the loop thread",
    "transport/node/loop.cc": "the loop thread",
    "transport/link/security/certificate_files.cc": "reads files, which can block the event loop",
    "transport/link/security/certificate_files.h": "reads files, which can block the event loop",
    "transport/link/grpc/connector.cc": "getaddrinfo can block for seconds",
    "bench/": "benchmarks run leaders and followers on threads",
    "tests/": "tests use the library on several threads",
    "tools/card/": "the strict card transmits and completes sends late, as hardware does",
}

# Directories in which headers of a library may be included.
LIBRARY_HEADERS = {
    ("infiniband/", "rdma/"): ("transport/link/rdma/", "tools/card/", "tests/tools/card/",
                               "bench/check/own_cuts.cc", "tests/bench/planted_faults.cc"),
    ("uv.h", "raft.h", "raft/"): ("adapters/libraft/libraft.h", "tests/adapters/"),
    ("grpcpp/", "grpc/"): ("admin/", "bench/", "tools/", "tests/"),
    ("nghttp2/",): ("transport/link/grpc/",),
    ("zstd.h", "zdict.h"): ("codec/",),
}

# Public headers. They must not include headers of the libraries below, directly or through other
# headers of the project.
PUBLIC_HEADERS = (
    "transport/transport.h",
    "transport/raft_handler.h",
    "transport/options.h",
    "transport/tuning.h",
    "codec/message_view.h",
)
NOT_IN_PUBLIC_HEADERS = ("grpc", "google/", "infiniband/", "rdma/")
NOT_IN_PUBLIC_HEADERS_SUFFIX = (".pb.h",)

# Directories whose BUILD files may make their targets visible to all packages.
PUBLIC_PACKAGES = {
    "base/": "every package uses these targets",
}

# Options that only C++ programs can set.
OPTIONS_ONLY_IN_CPP = {
    "loop_mode": "the C interface has its own way to poll",
    "log_sink": "a function; the C interface has the option log_records",
    "rdma_pool_bytes": "registered memory of the application",
}

# Headers with functions that applications call or implement.
HEADERS_OF_APPLICATIONS = (
    "transport/transport.h", "transport/raft_handler.h", "transport/content.h",
    "transport/content_io.h", "transport/raftpb_transport.h", "transport/typed_call.h",
)
# Functions of these headers that were released before they had a user outside of tests.
UNUSED_FUNCTIONS = ("OnNotRaftpb", "ReadDescriptor")
