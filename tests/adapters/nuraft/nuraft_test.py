"""Builds and runs programs that use the NuRaft adapter, with an installed Hawser.

NuRaft (https://github.com/eBay/NuRaft) is in no Debian package. HAWSER_NURAFT is the prefix of its
installation, or its source tree with the libraries in build/. Without this variable, the tests are
skipped unless the compiler finds NuRaft by itself.

If HAWSER_NURAFT_SOURCE is the directory with the sources of the installed NuRaft, also runs
NuRaft's own tests over Hawser, which takes about 20 minutes:

    bazel test --config=opt --test_timeout=3600 --test_env=HAWSER_NURAFT=/path/to/nuraft \\
        --test_env=HAWSER_NURAFT_SOURCE=/path/to/sources //tests/adapters/nuraft:nuraft_test

Before NuRaft's commit 9200476, its test "state machine catch-up" can fail with any transport: an
empty server elects itself before it is added, and then denies the pre-votes of the others.
"""

import glob
import os
import re
import shutil
import sys
import unittest
from pathlib import Path
from xml.etree import ElementTree

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402
from builds import Build  # noqa: E402


# NuRaft's tests that use the network.
TESTS_OF_NURAFT = ("asio_service_test", "custom_quorum_test", "priority_based_election_test",
                   "raft_stream_mode_test", "req_resp_meta_test", "stream_transport_layer_test")

# Creates a certificate for each of the servers 1 to 3, which the tests with SSL use.
CERTIFICATES = """
new="openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
$new -x509 -subj /CN=CA -keyout ca.key -out hawser_ca.crt
for id in 1 2 3; do
  echo "subjectAltName=URI:hawser://nuraft/$id" > extensions
  $new -subj /CN=$id -keyout hawser$id.key -out request
  openssl x509 -req -in request -CA hawser_ca.crt -CAkey ca.key -CAcreateserial \\
      -extfile extensions -out hawser$id.crt
done
"""


class WithNuRaft(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.nuraft = toolchains.flags_for_nuraft()
        if cls.nuraft is None:
            raise unittest.SkipTest(toolchains.NO_NURAFT)
        cls.scratch = installed.make_scratch()
        cls.prefix = installed.make_prefix(cls.scratch)

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.scratch)

    def run_situations(self, cases):
        Build(Path.cwd(), Path(self.scratch), Path(self.prefix)).build_member("nuraft")
        results = os.path.join(self.scratch, "situations.xml")
        installed.run([sys.executable, "tests/situations/rafts_test.py", cases],
                      env={**os.environ, "PROGRAMS": self.scratch, "XML_OUTPUT_FILE": results})
        for skipped in ElementTree.parse(results).iter("skipped"):
            with self.subTest():
                self.skipTest(skipped.get("message"))


class ReleasesTest(WithNuRaft):

    def test_members_of_older_releases(self):
        self.run_situations("NuraftReleases")


class NuRaftTest(WithNuRaft):

    def output_of(self, sources, *flags, timeout=60):
        """Compiles and runs a program and returns its output."""
        lib = os.path.join(self.prefix, "lib")
        hawser = installed.run(["pkg-config", "--cflags", "--libs", "hawser"], env={
            **os.environ, "PKG_CONFIG_PATH": os.path.join(lib, "pkgconfig")}).split()
        program = os.path.join(self.scratch, os.path.basename(sources[0]) + ".out")
        installed.run(["g++", "-std=c++17", *sources, "-o", program, *flags, *self.nuraft,
                       "-lnuraft", "-lssl", "-lcrypto", "-pthread", *hawser])
        path = ":".join(filter(None, [lib, os.environ.get("LD_LIBRARY_PATH")]))
        return installed.run([program], timeout=timeout, cwd=self.scratch,
                             env={**os.environ, "LD_LIBRARY_PATH": path})

    def test_clang_tidy_has_no_findings(self):
        if "version 14." not in installed.run(["clang-tidy", "--version"]):
            self.skipTest("needs version 14, which Debian 12 has")
        headers = self.nuraft[:2]  # The other flags are for the linker.
        sources = [path for path in glob.glob("tests/adapters/nuraft/*.cc")
                   if not path.endswith("asio_service.cc")]  # Needs the sources of NuRaft.
        installed.run(["clang-tidy", "--quiet", "--config-file=.clang-tidy", *sources,
                       "examples/counter.cc", *glob.glob("tests/situations/nuraft/*.cc"), "--",
                       "-std=c++17", "-I.", f"-I{self.prefix}/include", *headers])

    def test_example(self):
        self.assertIn("sum: 6\n" * 3, self.output_of(
            ["examples/counter.cc"], "-Wall", "-Wextra", "-Werror"))

    def test_adapter(self):
        installed.run(["sh", "-ec", CERTIFICATES], cwd=self.scratch)
        installed.copy_sources(self.scratch, "tests/lease")
        for path in sorted(glob.glob("tests/adapters/nuraft/*_test.cc")):
            with self.subTest(os.path.basename(path)):
                self.assertIn("PASSED", self.output_of(
                    [path], "-Wall", "-Werror", "-I.", "-lgtest", "-lgtest_main", timeout=180))

    def test_state_machine_of_the_member(self):
        self.assertIn("PASSED", self.output_of(["tests/situations/nuraft/machine_test.cc"], "-I.",
                                               "-lgtest", "-lgtest_main"))

    def test_situations(self):
        self.run_situations("Nuraft")

    def test_tests_of_nuraft(self):
        source = os.environ.get("HAWSER_NURAFT_SOURCE")
        if source is None:
            self.skipTest("HAWSER_NURAFT_SOURCE is not set")
        installed.run(["sh", "-ec", CERTIFICATES], cwd=self.scratch)
        include = [f"-I{source}/{directory}" for directory in (
            "include/libnuraft", "examples", "src", "tests", "tests/unit")]
        for name in TESTS_OF_NURAFT:
            with self.subTest(name):
                output = self.output_of(
                    [f"{source}/tests/asio/{name}.cxx", "tests/adapters/nuraft/asio_service.cc",
                     f"{source}/tests/unit/fake_network.cxx", f"{source}/examples/logger.cc",
                     f"{source}/examples/in_memory_log_store.cxx"], *include, timeout=900)
                plain = re.sub(r"\x1b\[[\d;]*m", "", output)  # Without colors.
                passed, total = re.findall(r"(\d+) tests passed.* out of (\d+)", plain)[-1]
                self.assertEqual(total, passed, output[-20000:])


if __name__ == "__main__":
    installed.main("g++", "openssl", "pkg-config")
