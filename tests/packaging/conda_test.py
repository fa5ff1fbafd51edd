#!/usr/bin/env python3
"""Runs ctest and the benchmark with the current compiler and libraries of conda-forge."""

import os
import pwd
import shutil
import tempfile
import unittest

import installed

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))
CLIENT = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
# Bazel's variables would make all cases write to the files of this test.
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("TEST_", "XML_"))}

CTEST = """
program=conda_test
source tools/lib/common.sh
source tools/lib/conda.sh
use_conda "$1/conda" gmock gnutls gtest libgrpc libmicrohttpd prometheus-cpp
cmake -S . -B "$1/build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DHAWSER_TESTS=ON -DHAWSER_RDMA=ON \\
    -DHAWSER_ADMIN=ON
cmake --build "$1/build" --parallel "$(nproc)"
ctest --test-dir "$1/build" --parallel "$(nproc)" --output-on-failure --no-tests=error
"""


@unittest.skipUnless(CLIENT, "no conda client; install micromamba, mamba or conda")
class CondaTest(unittest.TestCase):

    def setUp(self) -> None:
        # Other users cannot enter Bazel's directories.
        self.scratch = self.enterContext(tempfile.TemporaryDirectory(dir="/tmp"))

    def test_core_and_admin_server_pass_ctest(self) -> None:
        # The client has its settings and its downloads in the home directory.
        print(installed.run(["bash", "-euc", CTEST, "-", self.scratch], cwd=ROOT,
                            env={**ENVIRONMENT, "HOME": pwd.getpwuid(os.getuid()).pw_dir}))

    def test_benchmark_runs_without_root(self) -> None:
        tree = f"{self.scratch}/hawser"
        shutil.copytree(ROOT, tree, symlinks=True,
                        ignore=shutil.ignore_patterns(".git", "out", "target"))
        user, switch = pwd.getpwuid(os.getuid()), {}
        home = user.pw_dir
        if user.pw_uid == 0:
            user, home = pwd.getpwnam("nobody"), self.scratch
            switch = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
            installed.run(["chown", "-R", user.pw_name, self.scratch])
        output = installed.run(["tools/benchmark", "--conda"], cwd=tree, **switch,
                               env={**ENVIRONMENT, "HOME": home, "TMPDIR": self.scratch})
        print(output)
        self.assertRegex(output, r"\| CPU us.*\| +[\d.]+ \| +[\d.]+ \|")
        self.assertRegex(output, r"\| commit in us, RDMA, TLS, 1 client.*\| +[\d.]+ \| +[\d.]+ \|")


if __name__ == "__main__":
    installed.run_tests()
