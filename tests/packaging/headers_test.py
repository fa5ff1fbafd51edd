"""Checks that each installed header compiles alone and includes only permitted headers."""

import os
import re
import shutil
import unittest
from concurrent import futures

import installed

# Directories of /usr/include that belong to the compiler and the C library.
SYSTEM = ("arpa", "asm-generic", "c++", "linux", "net", "netinet", "rpc",
          "x86_64-linux-gnu")
# The compiler's own headers, and where Debian 13 has those of the kernel.
OUTSIDE = ("/usr/lib/gcc/", "/usr/lib/linux/uapi/")

# The directories and files of /usr/include that each header may include. Headers that are not in
# MORE_THAN_ABSL may include only Abseil.
RAFTPB = ("absl", "google")
LIBRAFT = ("absl", "raft", "raft.h", "uv", "uv.h")
MORE_THAN_ABSL = {
    "hawser/raftpb/hawser_raftpb.pb.h": RAFTPB,
    "hawser/transport/raftpb_transport.h": RAFTPB,
    "hawser/adapters/libraft/libraft.h": LIBRAFT,
    "hawser/adapters/libraft/raft_io.h": LIBRAFT,
    "hawser/adapters/c/hawser.h": (),
    "hawser/adapters/libraft/hawser_raft_io.h": (),
}
OF_LIBRARIES = ("absl", "google", "grpc", "grpc++", "grpcpp", "infiniband", "openssl", "raft",
                "raft.h", "rdma", "uv", "uv.h")

# Headers that need a library which Debian does not contain. tests/adapters compiles them.
NOT_HERE = "hawser/adapters/nuraft/"


class HeadersTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.scratch = installed.make_scratch()
        cls.include = os.path.join(installed.make_prefix(cls.scratch), "include")
        cls.headers = [header for header in installed.files_below(cls.include)
                       if not header.startswith(NOT_HERE)]

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.scratch)

    def includes_of(self, header, compiler, *flags):
        """Compiles the header alone and returns the files that it includes."""
        source = os.path.join(self.scratch, re.sub(r"\W", "_", header) + ".cc")
        with open(source, "w", encoding="utf-8") as file:
            file.write(f'#include "{header}"\n')
        depends = source + compiler + ".d"
        installed.run([compiler, *flags, "-Wall", "-Wextra", "-Werror",
                       f"-I{self.include}", "-fsyntax-only", "-MD", "-MF", depends, source])
        with open(depends, encoding="utf-8") as file:
            return [os.path.realpath(path) for path in re.findall(r"(/\S+)", file.read())]

    def check_includes(self, header, files):
        allowed = MORE_THAN_ABSL.get(header, ("absl",))
        for path in files:
            if path.startswith((self.scratch, *OUTSIDE)):
                continue
            self.assertTrue(path.startswith("/usr/include/"), f"{header} includes {path}")
            top, _, rest = path[len("/usr/include/"):].partition("/")
            known = top in SYSTEM or (not rest and top not in OF_LIBRARIES)
            self.assertTrue(known or top in allowed, f"{header} includes {path}")

    def test_each_header_compiles_alone(self):
        self.assertIn("hawser/transport/transport.h", self.headers)
        with futures.ThreadPoolExecutor(2) as pool:
            for header, files in zip(self.headers, pool.map(
                    lambda header: self.includes_of(header, "g++", "-std=c++17"), self.headers)):
                with self.subTest(header=header):
                    self.check_includes(header, files)

    def test_c_headers_in_c(self):
        for header in ("hawser/adapters/libraft/hawser_raft_io.h", "hawser/adapters/c/hawser.h"):
            self.check_includes(header, self.includes_of(header, "gcc", "-xc", "-std=c99",
                                                         "-pedantic"))

    def test_includes_use_full_paths(self):
        """Checks that Hawser's headers cannot include a file of the application by mistake."""
        for header in self.headers:
            with open(os.path.join(self.include, header), encoding="utf-8") as file:
                for name in re.findall(r'#\s*include\s*"([^"]+)"', file.read()):
                    self.assertRegex(name, r"^(hawser|absl)/", header)


class StageHeadersTest(unittest.TestCase):

    def stage(self, text: str) -> str:
        """Returns what becomes of a header with this text."""
        scratch = installed.make_scratch()
        header = os.path.join(scratch, "a.h")
        with open(header, "w", encoding="utf-8") as file:
            file.write(text)
        installed.run(["tools/packaging/stage_headers.py", "--out", scratch, "--generated",
                       scratch, "--header", header, "--root", header])
        with open(os.path.join(scratch, "hawser/a.h"), encoding="utf-8") as file:
            return file.read()

    def test_included_header_without_a_target_is_refused(self):
        with self.assertRaisesRegex(AssertionError, "codec/b.h"):
            self.stage('#include "codec/b.h"\n')

    def test_includes_of_libraries_are_kept(self):
        text = '#include "absl/types/span.h"\n#include "google/protobuf/runtime_version.h"\n'
        self.assertEqual(text, self.stage(text))


if __name__ == "__main__":
    installed.main("g++", "gcc")
