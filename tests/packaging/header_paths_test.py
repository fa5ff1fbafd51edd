"""Checks that each public header has the same path with Bazel, CMake and pkg-config."""

import os
import re
import sys
import tempfile
import unittest
from pathlib import Path
from typing import NamedTuple

import installed

sys.path.insert(0, os.path.abspath("tools/packaging"))
import install_files  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]


class Library(NamedTuple):
    """A row of the table "Libraries to link" in docs/reference/libraries.md."""
    cmake: list[str]
    pkg_config: list[str]
    label: str
    header: str


def documented_libraries() -> list[Library]:
    text = Path("docs/reference/libraries.md").read_text(encoding="utf-8")
    libraries = []
    for row in re.findall(r"(?m)^\|.*\| `hawser::.*", text.partition("## Libraries to link")[2]):
        cmake, pkg_config, label, header = (
            " ".join(re.findall(r"`([^`]+)`", cell)) for cell in row.split("|")[2:6])
        libraries.append(Library(cmake.split(), pkg_config.split(), label, f"hawser/{header}"))
    return libraries


def headers_of_labels() -> dict[str, set[str]]:
    lines = Path("tests/packaging/public_labels.txt").read_text(encoding="utf-8").splitlines()
    return {label: {path for directory in directories for path in installed.files_below(directory)}
            for label, *directories in map(str.split, lines)}


class HeaderPathsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        scratch = tempfile.TemporaryDirectory()
        cls.addClassCleanup(scratch.cleanup)
        cls.build, cls.prefix = f"{scratch.name}/build", f"{scratch.name}/prefix"
        installation = install_files.Installation(installed.BUILT, cls.prefix, "lib")
        installation.headers()
        installation.pkg_config(cls.prefix)
        installation.cmake()
        cls.headers = set(installed.files_below(f"{cls.prefix}/include"))
        installed.run(["cmake", "-S", str(ROOT), "-B", cls.build, "-DHAWSER_ADMIN=ON",
                       "-DHAWSER_LIBRAFT=ON"])
        installed.run(["cmake", "--build", cls.build, "--target", "hawser_headers",
                       "hawser_pkg_config"])
        cls.libraries = documented_libraries()

    def test_labels_of_bazel_have_the_installed_headers(self) -> None:
        self.assertIn("hawser/base/log.h", self.headers)
        self.assertEqual(self.headers, set().union(*headers_of_labels().values()))

    def test_build_with_cmake_has_the_installed_headers(self) -> None:
        self.assertEqual(self.headers, set(installed.files_below(f"{self.build}/include")))

    def test_each_label_alone_has_its_header_and_those_of_the_transport(self) -> None:
        headers = headers_of_labels()
        self.assertEqual(set(headers), {library.label for library in self.libraries})
        for library in self.libraries:
            self.assertIn(library.header, headers[library.label])
            self.assertLessEqual(headers["@hawser"], headers[library.label], library.label)

    def test_each_package_of_pkg_config_finds_its_header(self) -> None:
        environment = {**os.environ, "PKG_CONFIG_PATH": f"{self.prefix}/lib/pkgconfig"}
        for library in self.libraries:
            flags = installed.run(["pkg-config", "--cflags-only-I", *library.pkg_config],
                                  env=environment).split()
            self.assertTrue(any(Path(flag[2:], library.header).exists() for flag in flags), library)
            for name in library.pkg_config:
                self.assertIn(f"{name}.pc", os.listdir(f"{self.build}/lib/pkgconfig"))

    def test_both_packages_of_cmake_have_each_target(self) -> None:
        targets = {target for library in self.libraries for target in library.cmake}
        (exported,) = Path(self.build).glob("CMakeFiles/Export/**/hawserTargets.cmake")
        self.assertLessEqual(targets, set(re.findall(r"add_library\((\S+)",
                                                     exported.read_text(encoding="utf-8"))))
        script = Path(self.prefix, "CMakeLists.txt")
        components = " ".join(target.removeprefix("hawser::") for target in targets)
        script.write_text("cmake_minimum_required(VERSION 3.18)\nproject(user CXX)\n"
                          f"find_package(hawser REQUIRED {components})\n", encoding="utf-8")
        installed.run(["cmake", "-S", self.prefix, "-B", f"{self.build}/user",
                       f"-DCMAKE_PREFIX_PATH={self.prefix}"])


if __name__ == "__main__":
    installed.require("cmake", "g++", "make", "pkg-config", "protoc")
    installed.run_tests()
