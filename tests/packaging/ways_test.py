#!/usr/bin/env python3
"""Builds examples/hello.cc in other projects, as docs/reference/libraries.md describes it.

The projects get Hawser from a local repository with the files of this tree, and compile the whole
transport without optimization. HAWSER_BAZEL_9 is the path of a later Bazel than Debian's, and
HAWSER_BAZEL_9_FLAGS its flags. HAWSER_BAZEL_REGISTRY=1 allows this Bazel to use libraries of the
Bazel Central Registry.
"""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import installed

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))
# The address of the repository in the documentation.
URL = "https://example.com/hawser.git"


def run(*command: str, cwd: str = ROOT) -> str:
    return installed.run(command, cwd=cwd)


def section(title: str) -> str:
    """Returns the code blocks of a section of docs/reference/libraries.md."""
    with open("docs/code/reference/libraries.md", encoding="utf-8") as file:
        return file.read().partition(f"\n### {title}\n")[2].partition("\n##")[0]


class ProjectTest(unittest.TestCase):
    """The base of tests that need a directory for another project."""

    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.directory = os.path.join(os.path.realpath(scratch.name), "project")
        self.repository = os.path.join(os.path.realpath(scratch.name), "hawser.git")

    def make_repository(self) -> str:
        """Commits the files of this tree to a new repository, and returns the commit."""
        run("git", "init", "--quiet", "--bare", self.repository)
        git = ("git", f"--git-dir={self.repository}", f"--work-tree={ROOT}", "-c", "user.name=test",
               "-c", "user.email=", "-c", "commit.gpgSign=false", "-c", "gc.auto=0")
        run(*git, "add", "--all")
        run(*git, "commit", "--quiet", "--no-verify", "--message=Hawser")
        return run(*git, "rev-parse", "HEAD").strip()

    def make_project(self, title: str) -> None:
        """Writes the files of a section of the manual, and hello.cc, to a new directory.

        The section names each file in the line before its text.
        """
        commit = self.make_repository()
        os.mkdir(self.directory)
        shutil.copy(os.path.join(ROOT, "examples/hello.cc"), self.directory)
        files = re.findall(r"^`([\w.]+)`:\n\n```\w*\n(.*?)^```$", section(title),
                           re.MULTILINE | re.DOTALL)
        self.assertTrue(files, title)
        for name, content in files:
            content = content.replace(URL, f"file://{self.repository}").replace("COMMIT", commit)
            with open(os.path.join(self.directory, name), "w", encoding="utf-8") as file:
                file.write(content)

    def append(self, name: str, text: str) -> None:
        with open(os.path.join(self.directory, name), "a", encoding="utf-8") as file:
            file.write("\n" + text)

    def check_program(self, program: str) -> None:
        self.assertIn('node 1 sent "hello"\n', run(os.path.join(self.directory, program)))


class FetchContentTest(ProjectTest):

    def test_project_builds_and_runs(self) -> None:
        self.make_project("CMake")
        run("cmake", "-S", ".", "-B", "build", cwd=self.directory)
        run("cmake", "--build", "build", "--parallel", "2", cwd=self.directory)
        self.check_program("build/hello")
        # The project builds only what it uses, and installs nothing of Hawser.
        self.assertEqual(["libhawser.a"], [name for name in os.listdir(
            os.path.join(self.directory, "build/_deps/hawser-build")) if name.startswith("libh")])
        run("cmake", "--install", "build", "--prefix", "prefix", cwd=self.directory)
        self.assertEqual([], installed.files_below(os.path.join(self.directory, "prefix")))


class BazelWorkspaceTest(ProjectTest):

    def bazel(self, *arguments: str) -> str:
        # In such a short run, the optimizing compiler of Java costs more time than it saves.
        return run("bazel", "--batch", f"--output_base={self.directory}.out",
                   "--host_jvm_args=-XX:TieredStopAtLevel=1", *arguments, cwd=self.directory)

    def test_project_builds_and_runs(self) -> None:
        self.make_project("Bazel 4.2")
        self.bazel("build", "//:hello")
        self.check_program("bazel-bin/hello")

    def test_own_messages_compile_with_both_paths_of_a_header(self) -> None:
        self.make_project("Bazel 4.2")
        self.append("BUILD.bazel", section("Your messages with Bazel").split("```")[1]
                    .partition("\n")[2])
        self.append("BUILD.bazel", 'cc_library(name = "member", srcs = ["member.cc"], deps = ['
                                   '":raft_proto", "@hawser//:raft_network", "@hawser//admin"])')
        self.append("raft.proto", 'syntax = "proto3"; message Entry { bytes data = 1; }')
        for header in ("hawser/adapters/raft_network/raft_network.h", "hawser/admin/admin_server.h",
                       "admin/admin_server.h", "raft.pb.h"):
            self.append("member.cc", f'#include "{header}"\n')
        self.bazel("build", "--output_groups=compilation_outputs", "//:member", "//:raft_proto")

    def test_transport_needs_no_plugin_of_grpc(self) -> None:
        self.make_project("Bazel 4.2")
        actions = self.bazel("aquery", "mnemonic(ProtoCpp, deps(//:hello))")
        self.assertIn("wire.proto", actions)
        self.assertNotIn("grpc_cpp_plugin", actions)


class BazelModuleTest(ProjectTest):

    @classmethod
    def setUpClass(cls) -> None:
        if not os.environ.get("HAWSER_BAZEL_9"):
            raise unittest.SkipTest("Debian has no Bazel 7 or later; set HAWSER_BAZEL_9")

    def bazel_9(self, command: str, *arguments: str) -> str:
        """Runs Bazel in the project. Stops its server and deletes its output after the test."""
        program = os.environ["HAWSER_BAZEL_9"]
        self.addCleanup(subprocess.run, [program, "clean", "--expunge"], cwd=self.directory,
                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        return run(program, command, *arguments,
                   *os.environ.get("HAWSER_BAZEL_9_FLAGS", "").split(), cwd=self.directory)

    def test_bazel_module(self) -> None:
        self.make_project("Bazel 7 and later")
        self.bazel_9("build", "//:hello")
        self.check_program("bazel-bin/hello")

    def test_bazel_module_replaces_library(self) -> None:
        """Checks that the transport depends on the module's own nghttp2."""
        self.make_project("Bazel 7 and later")
        self.append("BUILD.bazel", 'filegroup(name = "my_nghttp2")\n')
        self.append("MODULE.bazel", """libraries = use_extension(
    "@hawser//third_party/debian:extension.bzl", "libraries")
libraries.replace(name = "nghttp2", targets = ["//:my_nghttp2"])
""")
        self.assertIn("//:my_nghttp2", self.bazel_9("query", "somepath(//:hello, //:my_nghttp2)"))

    @unittest.skipUnless(os.environ.get("HAWSER_BAZEL_REGISTRY"),
                         "downloads libraries; set HAWSER_BAZEL_REGISTRY=1")
    def test_bazel_registry(self) -> None:
        self.make_project("Bazel 7 and later")
        self.append("MODULE.bazel",
                    Path(ROOT, "examples/libraries.MODULE.bazel").read_text(encoding="utf-8"))
        self.bazel_9("build", "//:hello")
        self.check_program("bazel-bin/hello")


class SourcesTest(ProjectTest):

    def test_cmake_has_the_sources_of_bazel(self) -> None:
        """Checks that CMake finds the sources of //transport and //transport:raftpb_transport."""
        found = run("cmake", "-P", "tools/packaging/cmake/sources.cmake").split()
        self.assertEqual(sorted(set(found)), sorted(found))
        with open(os.path.join(os.environ["TEST_SRCDIR"], os.environ["TEST_WORKSPACE"],
                               "tests/packaging/transport_sources"), encoding="utf-8") as file:
            wanted = {label[2:].replace(":", "/") for label in file.read().split()
                      if label.startswith("//") and label.endswith(".cc")}
        self.assertGreater(len(wanted), 100)
        self.assertEqual(set(), wanted - set(found))

    def test_private_names_do_not_collide_in_the_largest_unit_of_cmake(self) -> None:
        """Bazel joins only the sources of one package."""
        build = self.directory
        run("cmake", "-S", ".", "-B", build, "-DHAWSER_ADMIN=OFF", "-DHAWSER_LIBRAFT=OFF")
        run("protoc", "--proto_path=hawser=.", f"--cpp_out={build}",
            "hawser/transport/wire/wire.proto")
        run("g++", "-std=c++17", "-fsyntax-only", "-I.", f"-I{build}", f"-I{build}/hawser",
            f"{build}/CMakeFiles/hawser.dir/Unity/unity_core_cxx.cxx")

    def test_cmake_installs_the_manual(self) -> None:
        """tests/tools/install_test.py checks the pages and links of the same manual.py."""
        build, prefix = f"{self.directory}/build", f"{self.directory}/prefix"
        run("cmake", "-S", ".", "-B", build, "-DHAWSER_ADMIN=OFF", "-DHAWSER_LIBRAFT=OFF")
        run("cmake", "--build", build, "--target", "hawser_manual")
        run("cmake", "--install", build, "--prefix", prefix, "--component", "manual")
        found = set(installed.files_below(f"{prefix}/share/doc/hawser"))
        pages = {str(page.relative_to(f"{ROOT}/docs")) for page in Path(ROOT).glob("docs/**/*.md")
                 if page.parent.name != "internals"}
        self.assertLessEqual({*pages, "index.md", "LICENSE", "SECURITY.md", "examples/hello.cc"},
                             found)
        readme = Path(prefix, "share/doc/hawser/README.md").read_text(encoding="utf-8")
        self.assertNotIn("](docs/", readme)

    def test_transport_compiles_without_rdma(self) -> None:
        """Compiles the only file that depends on the header which CMake replaces without RDMA."""
        os.mkdir(self.directory)
        run("protoc", "--proto_path=hawser=.", f"--cpp_out={self.directory}",
            "hawser/transport/wire/wire.proto")
        run("g++", "-std=c++17", "-fsyntax-only", "-Itools/packaging/cmake/without_rdma", "-I.",
            f"-I{self.directory}", f"-I{self.directory}/hawser", "transport/transport.cc")


class OldLibrariesTest(ProjectTest):
    """Configures the build with packages that claim to be old."""

    def configure(self, files: dict[str, str], *options: str) -> str:
        for name, text in files.items():
            path = Path(self.directory, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return run("cmake", "-S", ".", "-B", f"{self.directory}/build", "-DHAWSER_ADMIN=OFF",
                   f"-DCMAKE_PREFIX_PATH={self.directory}", *options)

    def test_each_old_library_is_named(self) -> None:
        with self.assertRaisesRegex(AssertionError, "(?s)Abseil 20220623 .* found 20210324.*"
                                    "zstd .* 1.3.8.*xxHash .* 0.7.3.*tools/benchmark --conda"):
            self.configure({
                "abslConfig.cmake": "add_library(absl::strings INTERFACE IMPORTED)",
                "abslConfigVersion.cmake": "set(PACKAGE_VERSION 20210324)",
                "lib/pkgconfig/libzstd.pc": "Name: zstd\nDescription: old\nVersion: 1.3.8\n",
                "include/xxhash.h": "#define XXH_VERSION_MAJOR 0\n#define XXH_VERSION_MINOR 7\n"
                                    "#define XXH_VERSION_RELEASE 3\n"})

    def test_project_that_finds_another_protobuf_after_hawser_is_warned(self) -> None:
        header = Path(self.directory, "google/protobuf/stubs/common.h")
        header.parent.mkdir(parents=True)
        header.write_text("#define GOOGLE_PROTOBUF_VERSION 3014000\n", encoding="utf-8")
        Path(self.directory, "CMakeLists.txt").write_text(
            f"cmake_minimum_required(VERSION 3.18)\nproject(late CXX)\nadd_subdirectory({ROOT} h)\n"
            f"set(Protobuf_INCLUDE_DIRS {self.directory})\n", encoding="utf-8")
        output = run("cmake", "-S", ".", "-B", "build", "-DHAWSER_ADMIN=OFF", cwd=self.directory)
        self.assertRegex(output, "(?s)protobuf 3.14.0.*before you add Hawser")

    def test_untested_library_is_accepted(self) -> None:
        files = {"lib/pkgconfig/libnghttp2.pc": "Name: nghttp2\nDescription: old\nVersion: 1.40\n"}
        self.assertRegex(self.configure(files), "not tested with nghttp2 below")

    def test_unsupported_libraft_is_left_out_unless_it_is_required(self) -> None:
        files = {"lib/pkgconfig/raft.pc": "Name: raft\nDescription: old\nVersion: 0.18.1\n"}
        self.assertRegex(self.configure(files), "without the adapter for C-Raft.* found 0.18.1")
        with self.assertRaisesRegex(AssertionError, "HAWSER_LIBRAFT needs libraft 0.15 or 0.22"):
            self.configure(files, "-DHAWSER_LIBRAFT=ON")


if __name__ == "__main__":
    installed.require("bazel", "cmake", "g++", "git", "make", "protoc")
    installed.run_tests()
