#!/usr/bin/env python3
"""Builds with CMake and runs ctest, with the current compiler and libraries of conda-forge."""

import os
import pwd
import shutil
import unittest

import installed

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))
CLIENT = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
PACKAGES = ("cmake", "gmock", "gtest", "gxx", "libabseil", "libnghttp2", "libprotobuf", "make",
            "openssl", "pkg-config", "rdma-core", "xxhash", "zlib", "zstd")


@unittest.skipUnless(CLIENT, "no conda client; install micromamba, mamba or conda")
class CondaTest(unittest.TestCase):

    def test_core_passes_ctest(self) -> None:
        scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, scratch)
        conda, build = f"{scratch}/conda", f"{scratch}/build"
        # The client has its settings and its downloads in the home directory.
        environment = {**os.environ, "HOME": pwd.getpwuid(os.getuid()).pw_dir,
                       "PATH": f"{conda}/bin:{installed.DEBIAN_FIRST}"}
        # Bazel's variables would make all cases write to the files of this test.
        environment = {name: value for name, value in environment.items()
                       if not name.startswith(("TEST_", "XML_"))}
        jobs = str(len(os.sched_getaffinity(0)))

        def run(*command: str) -> None:
            print(installed.run(command, env=environment), flush=True)

        run(CLIENT, "create", "--yes", "--prefix", conda, "--override-channels",
            "--channel=conda-forge", *PACKAGES)
        # The optional parts would find Debian's libraries.
        run("cmake", "-S", ROOT, "-B", build, "-DCMAKE_BUILD_TYPE=Release", "-DHAWSER_TESTS=ON",
            f"-DCMAKE_PREFIX_PATH={conda}", f"-DCMAKE_CXX_COMPILER={conda}/bin/c++",
            "-DHAWSER_RDMA=ON", "-DHAWSER_ADMIN=OFF", "-DHAWSER_LIBRAFT=OFF")
        run("cmake", "--build", build, "--parallel", jobs)
        run("ctest", "--test-dir", build, "--parallel", jobs, "--output-on-failure",
            "--no-tests=error")


if __name__ == "__main__":
    installed.run_tests()
