"""Builds the member for C-Raft with an installed Hawser, and runs the short form."""

import os
import shutil
import sys
import unittest

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402


class LibraftTest(unittest.TestCase):

    def test_situations(self):
        scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, scratch)
        prefix, member = installed.make_prefix(scratch), f"{scratch}/member"
        environment = {**os.environ, "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig",
                       "LD_LIBRARY_PATH": f"{prefix}/lib"}
        flags = installed.run(["pkg-config", "--cflags", "--libs", "hawser-raft", "hawser-admin"],
                              env=environment)
        installed.run(["g++", "-std=c++17", "-Wall", "-I.", "tests/situations/libraft/member.cc",
                       "-o", member, *flags.split()], env=environment)
        installed.run_situations(prefix, member)
        installed.run_contests("libraft", prefix, member)


if __name__ == "__main__":
    installed.main("g++", "pkg-config")
