#!/usr/bin/env python3
"""Prints digests of what tests read without Bazel's knowledge, as a workspace status.

The results of these tests are kept until the digests change (build_defs/BUILD.bazel).
"""

import hashlib
import os
import subprocess
import uuid

# Patterns of Git for the files that no build or test of C++ reads.
_WITHOUT_CPP = ("*.md", "*.go", "*/go.mod", "*/go.sum", "*/Cargo.*", ".ci", "adapters/etcd",
                "adapters/rust")
# What the builds of users do not read. The tests of these builds are in tests/packaging, and
# tools/benchmark uses the driver and a member of tests/situations.
NOT_IN_BUILDS = (*_WITHOUT_CPP, "bench/tables", "tools/ci", "tools/vm", "tests/[!ps]*",
                 "tests/sim", "tests/support")
NOT_IN_VIRTUAL_MACHINE = (*_WITHOUT_CPP, "*.rs", "adapters/nuraft", "tests/adapters", "tests/lease",
                          "tests/packaging", "tests/situations", "tests/tidy")


def source_digest(excluded: tuple[str, ...]) -> str:
    """Returns a digest of the files in the current directory. It is random if git lists none."""
    listing = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--",
         *(f":(exclude){pattern}" for pattern in excluded)],
        capture_output=True, check=False)
    if not listing.stdout:
        return uuid.uuid4().hex
    digest = hashlib.sha256()
    for path in sorted(listing.stdout.split(b"\0")):
        if os.path.isfile(path):
            with open(path, "rb") as file:
                digest.update(b"%s %d " % (path, os.access(path, os.X_OK)))
                digest.update(hashlib.sha256(file.read()).digest())
    return digest.hexdigest()


def machine_digest() -> str:
    """Returns a digest of the installed packages of packages.txt, and of the history's start."""
    script = """
        dpkg-query -W $(awk '!/^#/ { print $1 }' third_party/debian/packages.txt)
        git rev-list --max-parents=0 HEAD"""
    return hashlib.sha256(subprocess.run(["sh", "-c", script], capture_output=True,
                                         check=False).stdout).hexdigest()


if __name__ == "__main__":
    print("STABLE_SOURCES", source_digest(NOT_IN_BUILDS))
    print("STABLE_MACHINE", machine_digest())
