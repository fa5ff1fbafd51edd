"""The tests that may be skipped, and why. Any other skip is a failure of tools/test."""

import fnmatch
from typing import NamedTuple


class Skip(NamedTuple):
    """Patterns as in the shell, for the name of a step, of a case, and for the case's reason."""
    step: str
    case: str
    reason: str


ALLOWED = (
    # NuRaft is in no package. `tools/test nuraft` takes a copy that the user provides.
    Skip("tests", "//tests/adapters/nuraft:*", "NuRaft is in no package; *"),
    Skip("tests", "//tests/adapters/nuraft:nuraft_test *", "HAWSER_NURAFT_SOURCE is not set"),

    # Bazel 7 and later are in no package. The variables in the reasons run these cases.
    Skip("build", "//tests/packaging:bazel_module_test *", "Debian has no Bazel 7 or later; *"),
    Skip("build", "//tests/packaging:bazel_module_test *", "downloads libraries; *"),

    # Debian 12 has no client for conda-forge.
    Skip("tests", "//tests/packaging:conda_test *", "no conda client; *"),
    Skip("tests", "//tests/packaging:own_protobuf_test *", "no conda client; *"),

    # The alert for lost RDMA needs Prometheus in the virtual machine, and no part runs it there.
    # tests/operating/alerts_test.yml checks the rule of this alert with given values.
    Skip("tests", "//tests/operating:prometheus_test", "OK (skipped=1)"),

    # These cases run in the other builds.
    Skip("tests", "//tests/transport/transfers:transfer_chaos_test TransferPlantedBugTest.*",
         "this build contains no planted bugs"),
    Skip("?san", "//tests/transport[/:]*", "sanitizers *"),
    Skip("?san", "//tests/transport:paused_sender_test *",
         "a paused thread can hold locks of a sanitizer"),
)

# Only a release checks the types of objects, for which the sanitizer opens a pipe. The optimized
# build and ThreadSanitizer then run these cases.
ALLOWED_FOR_A_RELEASE = (
    Skip("asan", "//tests/integration:admin_http*", "this sanitizer needs descriptors"),
)

# What another system, a container, a user without root or a shallow clone can lack. CI must have
# all of it.
ALLOWED_OUTSIDE_OF_CI = (
    Skip("*", "*", "this machine has no IPv6"),
    Skip("*", "*", "*cannot create network namespaces*"),
    Skip("*", "*", "cannot count *"),
    Skip("*", "*", "the repository lacks the commit *"),

    # Other compilers and processors need other instructions.
    Skip("tests", "//tests/costs:costs_test *", "no table of costs for *"),

    # Debian 13 has only later versions, which have other findings.
    Skip("clang-format", "clang-format", "needs version 14, *"),
    Skip("clang-tidy", "clang-tidy", "needs version 14, *"),
    Skip("tests", "//tests/adapters/nuraft:nuraft_test *", "needs version 14, *"),

    # Debian 13 has libraft 0.22.
    Skip("*", "//tests/adapters/libraft:raft_io_test *", "needs libraft 0.15, *"),
)


def is_allowed(step: str, case: str, reason: str, in_ci: bool, release: bool = False) -> bool:
    allowed = (*ALLOWED, *(() if in_ci else ALLOWED_OUTSIDE_OF_CI),
               *(ALLOWED_FOR_A_RELEASE if release else ()))
    return any(all(map(fnmatch.fnmatchcase, (step, case, reason), skip)) for skip in allowed)
