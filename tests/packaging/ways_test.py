#!/usr/bin/env python3
"""Builds examples/hello.cc in other projects, as docs/packaging.md describes it.

The projects get Hawser from a local clone of this tree, with its committed files. Each of them
compiles the whole transport, which takes minutes, so these tests run only if HAWSER_TEST_BUILDS is
set. HAWSER_BAZEL_9 is the path of a later Bazel, and HAWSER_BAZEL_9_FLAGS its flags.
HAWSER_BAZEL_REGISTRY=1 allows this Bazel to use libraries of the Bazel Central Registry.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from xml.sax import saxutils

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))
BUILDS = unittest.skipUnless(os.environ.get("HAWSER_TEST_BUILDS"),
                             "compiles the transport for minutes; set HAWSER_TEST_BUILDS=1")
BAZEL_9 = unittest.skipUnless(os.environ.get("HAWSER_BAZEL_9"), "HAWSER_BAZEL_9 is not set")
REGISTRY = unittest.skipUnless(
    os.environ.get("HAWSER_BAZEL_REGISTRY"),
    "downloads libraries from the Bazel Central Registry; set HAWSER_BAZEL_REGISTRY=1")
# The address of the repository in the documentation.
URL = "https://example.com/hawser.git"


def run(*command: str, cwd: str = ROOT) -> str:
    """Runs a command and returns its output. Raises an error with the output if it fails."""
    done = subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(command)}: exit code {done.returncode}\n{done.stdout}")
    return done.stdout


def section(title: str) -> str:
    """Returns the text of a section of docs/packaging.md."""
    with open(os.path.join(ROOT, "docs/packaging.md"), encoding="utf-8") as file:
        return file.read().partition(f"\n### {title}\n")[2].partition("\n##")[0]


class WaysTest(unittest.TestCase):

    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.directory = os.path.join(os.path.realpath(scratch.name), "project")
        self.clone = os.path.join(os.path.realpath(scratch.name), "hawser.git")

    def make_project(self, title: str) -> None:
        """Writes the files of a section of docs/packaging.md, and hello.cc, to a new directory.

        The section names each file in the line before its text.
        """
        run("git", "clone", "--quiet", "--no-local", ROOT, self.clone)
        commit = run("git", "rev-parse", "HEAD").strip()
        os.mkdir(self.directory)
        shutil.copy(os.path.join(ROOT, "examples/hello.cc"), self.directory)
        files = re.findall(r"^`([\w.]+)`:\n\n```\w*\n(.*?)^```$", section(title),
                           re.MULTILINE | re.DOTALL)
        self.assertTrue(files, title)
        for name, content in files:
            content = content.replace(URL, f"file://{self.clone}").replace("COMMIT", commit)
            with open(os.path.join(self.directory, name), "w", encoding="utf-8") as file:
                file.write(content)

    def check_program(self, program: str) -> None:
        self.assertIn('node 1 sent "hello"\n', run(os.path.join(self.directory, program)))

    @BUILDS
    def test_cmake_fetch_content(self) -> None:
        self.make_project("CMake")
        run("cmake", "-S", ".", "-B", "build", cwd=self.directory)
        run("cmake", "--build", "build", "--parallel", "2", cwd=self.directory)
        self.check_program("build/hello")

    def bazel(self, program: str, command: str, *arguments: str) -> str:
        """Runs Bazel in the project. Stops its server and deletes its output after the test."""
        self.addCleanup(subprocess.run, [program, "clean", "--expunge"], cwd=self.directory,
                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        return run(program, command, *arguments, cwd=self.directory)

    def bazel_9(self, command: str, *arguments: str) -> str:
        return self.bazel(os.environ["HAWSER_BAZEL_9"], command, *arguments,
                          *os.environ.get("HAWSER_BAZEL_9_FLAGS", "").split())

    @BUILDS
    def test_bazel_workspace(self) -> None:
        self.make_project("Bazel 4.2")
        self.bazel("bazel", "build", "//:hello")
        self.check_program("bazel-bin/hello")

    def append(self, name: str, text: str) -> None:
        with open(os.path.join(self.directory, name), "a", encoding="utf-8") as file:
            file.write("\n" + text)

    @BUILDS
    @BAZEL_9
    def test_bazel_module(self) -> None:
        self.make_project("Bazel 7 and later")
        self.bazel_9("build", "//:hello")
        self.check_program("bazel-bin/hello")

    @BAZEL_9
    def test_bazel_module_replaces_library(self) -> None:
        """Checks that the transport depends on the module's own nghttp2."""
        self.make_project("Bazel 7 and later")
        self.append("BUILD.bazel", 'filegroup(name = "my_nghttp2")\n')
        self.append("MODULE.bazel", """libraries = use_extension(
    "@hawser//third_party/debian:extension.bzl", "libraries")
libraries.replace(name = "nghttp2", targets = ["//:my_nghttp2"])
""")
        self.assertIn("//:my_nghttp2", self.bazel_9("query", "somepath(//:hello, //:my_nghttp2)"))

    @BUILDS
    @BAZEL_9
    @REGISTRY
    def test_bazel_registry(self) -> None:
        self.make_project("Bazel 7 and later")
        self.append("MODULE.bazel", section("Other libraries with Bazel").split("```")[1]
                    .partition("\n")[2])
        self.bazel_9("build", "//:hello")
        self.check_program("bazel-bin/hello")

    @unittest.skipUnless(shutil.which("cmake"), "cmake is not installed (tools/setup --tests)")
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

    @unittest.skipUnless(shutil.which("protoc"), "protoc is not installed (tools/setup)")
    def test_transport_compiles_without_rdma(self) -> None:
        """Compiles the only file that depends on the header which CMake replaces without RDMA."""
        os.mkdir(self.directory)
        run("protoc", "--proto_path=hawser=.", f"--cpp_out={self.directory}",
            "hawser/transport/wire/wire.proto")
        run("g++", "-std=c++17", "-fsyntax-only", "-Itools/packaging/cmake/without_rdma", "-I.",
            f"-I{self.directory}", f"-I{self.directory}/hawser", "transport/transport.cc")


def main() -> int:
    """Runs the tests, and reports skipped ones to Bazel with their reasons."""
    result = unittest.main(exit=False).result
    reasons = {test.id().rpartition(".")[2]: f"<skipped message={saxutils.quoteattr(reason)}/>"
               for test, reason in result.skipped}
    if reasons and result.wasSuccessful() and "XML_OUTPUT_FILE" in os.environ:
        cases = "".join(
            f'<testcase name="{name}">{reasons.get(name, "")}</testcase>'
            for name in unittest.defaultTestLoader.getTestCaseNames(WaysTest))
        with open(os.environ["XML_OUTPUT_FILE"], "w", encoding="utf-8") as file:
            file.write(f'<testsuites><testsuite name="ways">{cases}</testsuite></testsuites>\n')
    return 0 if result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
